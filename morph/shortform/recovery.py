"""Recovers the expressions of a stored step from its program."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress

from ecode import Mode, Program
from ecode.analysis.slices import written_paths
from ecode.typed import Assign, Block, Evaluate, If, Logical, Loop, Structs, Typed, walk
from morph.analysis.assignments import is_refusal
from morph.analysis.marks import find_nulled, find_tested
from morph.analysis.pointees import without_pointees
from morph.effects import parameter_type
from morph.refusals import MISFIT, OVERFLOW, TRAP
from morph.shortform.expressions import NotExpressibleError, parse_formula
from morph.shortform.scales import find_scale_doubts
from morph.units import Path, record_to_leaves

_LOOP = re.compile(r"for \((i\d+) = 0; \1 < (?:\d+|\w+[.\[][^ ;]+); \1\+\+\) ")
_ASSIGNMENT = re.compile(r"[^=\n]*= ([^;\n]*);(  // .*)?\n")
_ACCESS = re.compile(r'("(?:\\.|[^"\\])*")|\[i\d+\]|\(\*([^()]*)\)')
"""A string, which stays; the index of a generated loop; a pointer that is followed."""


def warn_of_scales(program: Program) -> Iterator[str]:
    """For the expressions of a stored step. One of a single field may be a conversion that `evolve` has written."""
    source, prefix = parameter_type(program, Mode.IN), program.params[0].name
    fields = record_to_leaves(parameter_type(program, Mode.OUT))
    for path, text in recover_expressions(program).items():
        result = text.removesuffix(f" : {OVERFLOW}").partition(" ? ")[2] if text.endswith(OVERFLOW) else text
        with suppress(NotExpressibleError):  # it reads a variable
            if path in fields and len({*parse_formula(result, source, prefix).mentions}) > 1:
                doubts = find_scale_doubts(result, source, prefix, fields[path], is_generated=True)
                yield from (f"{'.'.join(path)}: {doubt}" for doubt in doubts)


def recover_expressions(program: Program) -> dict[Path, str]:
    """Of the fields that one assignment fills, in no loops but generated ones, wherever its inputs are present."""
    texts: dict[Path, str] = {}
    if not re.search(r"\b(?:return|goto|break|continue)\b", program.source):
        for path, text in _list_writes(without_pointees(program.checked.body), program):
            texts[path] = "" if path in texts else text
    return {path: text for path, text in texts.items() if text}


def _list_writes(node: Typed, program: Program) -> Iterator[tuple[Path, str]]:
    """The expression of each write; empty if it is not that simple."""
    structs = program.checked.structs
    match node:
        case Block():
            yield from (write for part in node.statements for write in _list_writes(part, program))
        case Loop() if _LOOP.match(program.source, node.at):
            yield from _list_writes(node.body, program)
        case If() if _tests_presence(node.condition, structs) and _gives_no_value(node.otherwise, structs):
            yield from _list_writes(node.then, program)
        case Evaluate(expression=Assign() as assign) if parts := _ASSIGNMENT.match(program.source, node.at):
            text = parts[1].replace(TRAP, OVERFLOW) if (parts[2] or "").endswith(MISFIT) else parts[1]
            has_test = re.search(r"!!|present\(", text) or any(
                isinstance(part, Logical) and find_tested(part.left, structs) for part in walk(assign.value)
            )
            for path in list(written_paths(assign, structs))[:1]:
                yield path, "" if has_test else _drop_accesses(text)
        case _:
            yield from ((path, "") for part in walk(node) for path in written_paths(part, structs))


def _drop_accesses(text: str) -> str:
    return _ACCESS.sub(lambda access: access[1] or _drop_accesses(access[2] or ""), text)


def _tests_presence(condition: Typed, structs: Structs) -> bool:
    if isinstance(condition, Logical) and condition.op == "&&":
        return _tests_presence(condition.left, structs) and _tests_presence(condition.right, structs)
    return (test := find_tested(condition, structs)) is not None and test[1]


def _gives_no_value(branch: Typed | None, structs: Structs) -> bool:
    if isinstance(branch, Evaluate):
        return is_refusal(branch.expression) or find_nulled(branch.expression, structs) is not None
    return branch is None
