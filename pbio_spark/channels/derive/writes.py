"""Programs that assign to a shared block. They run with the block as a field of `state`, so that a trap undoes their
writes; the committer lends them the master copy, and commits what it gets back."""

from __future__ import annotations

import json
from dataclasses import replace
from functools import lru_cache
from typing import Any

from ecode.limits import Limits
from ecode.syntax.lexer import Lexer
from pbio_spark.channels.commits.derivation import NO_BLOCK, Derivation, ParameterBlock, block_to_inputs
from pbio_spark.engine.reading.request import PARAMETERS, STATE

FIELD = "shared_param"
PROGRAMS = "filter", "transform", "dequeue", "period"


def as_run(how: Derivation) -> Derivation:
    """A derivation as it is compiled and run: if it writes, without parameters.

    >>> as_run(Derivation(1, "{ return ++param.n > input.param; }", writes=True)).filter
    '{ return ++state.shared_param.n > input.param; }'
    """
    if not how.writes:
        return how
    text = json.dumps(how.state.first_values | {FIELD: block_to_inputs(how.parameters.first_values)})
    programs: dict[str, Any] = {what: _moved(source) for what in PROGRAMS if (source := getattr(how, what))}
    return replace(how, parameters=NO_BLOCK, state=ParameterBlock(text, text), writes=False, **programs)


@lru_cache(4096)
def _moved(source: str) -> str:
    parts, done, before = [], 0, ""
    for token in Lexer(source, set(), Limits().nesting):
        if token.text == PARAMETERS and before not in (".", "->"):
            parts += [source[done : token.at], f"{STATE}.{FIELD}"]
            done = token.at + len(PARAMETERS)
        before = token.text
    return "".join([*parts, source[done:]])


def as_written(text: str) -> str:
    """A text that quotes a program as it is run, with `param` as the user has written it."""
    return text.replace(f"{STATE}.{FIELD}", PARAMETERS)


def written(block: ParameterBlock, field: dict[str, Any]) -> ParameterBlock:
    """A block with the values that programs have left in its field. Raises ValueError for those that it cannot hold."""
    return replace(block.changed(_without_counts(field, block.first_values)), doubt=block.doubt)


def _without_counts(value: Any, first: Any) -> Any:
    if isinstance(first, dict):
        return {name: _without_counts(value[name], own) for name, own in first.items()}
    return [_without_counts(element, first[0]) for element in value] if isinstance(first, list) else value


def has_lengths(value: Any, first: Any) -> bool:
    """Whether all lists in a value are as long as in another of its type, as those of `state` must be."""
    if isinstance(first, dict):
        return all(has_lengths(value[name], own) for name, own in first.items())
    return not isinstance(first, list) or (len(value) == len(first) and all(has_lengths(v, first[0]) for v in value))
