"""Turns source text into a syntax tree: with `copies` if the program only copies fields, or else with `parser`."""

from __future__ import annotations

from collections.abc import Iterable

from ecode.errors import Category, CompileError, diagnostic
from ecode.limits import Limits
from ecode.syntax import tree as syntax
from ecode.syntax.copies import parse_copies


def text_to_syntax(source: str, type_names: Iterable[str] = (), limits: Limits | None = None) -> syntax.Tree:
    """Parses a program.

    Args:
        source: the program text.
        type_names: record types of the host, whose names cannot be variables.
        limits: bounds on source, nesting and the number of mistakes.

    Raises:
        CompileError: with every syntax mistake.
    """
    limits = limits or Limits()
    if len(source) > limits.source:
        message = f"the program has {len(source):,} characters, more than {limits.source:,}"
        hint = "split it into several transforms, or allow more with Limits(source=...)"
        raise CompileError([diagnostic(source[:200], 0, Category.PARSE, message, hint)])
    type_names = set(type_names)
    if (copies := parse_copies(source, type_names)) and copies.depth <= limits.nesting:
        return syntax.Tree(source, (), copies)
    from ecode.syntax.parser import parse  # It loads lark, which a job without E-code does not need.

    return parse(source, type_names, limits)
