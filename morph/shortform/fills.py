"""The arguments `changes` and `upgrade` -> what fills each field, and their errors."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import TypeAlias

from ecode.suggest import did_you_mean
from ecode.types import Record
from morph.errors import MorphError
from morph.shortform.expressions import Mention, NotExpressibleError, parse_formula, text_to_path
from morph.shortform.writer import NO_SOURCE, Fill, Take
from morph.units import Path, record_to_paths

Changes: TypeAlias = Mapping[str, str | None]
"""For a field, by its path with dots, the expression that fills it; None leaves it unwritten."""

_FILLED = {"changes": ("old", "new"), "upgrade": ("new", "old")}
"""For each argument, the version whose fields are its keys, and the version that its expressions read."""


def parse_fills(changes: Changes, argument: str, source: Record, target: Record) -> dict[Path, Fill]:
    """What the argument `changes` or `upgrade` says of each field of `target`. Raises MORPH_BAD_CHANGES."""
    filled, read = _FILLED[argument]
    example = f'give {argument}={{"{filled} field": "expression over the {read} fields"}}; None leaves a field out'
    if not isinstance(changes, Mapping):
        raise MorphError("MORPH_BAD_CHANGES", f"{argument} cannot be of type {type(changes).__name__}", hint=example)
    fills: dict[Path, Fill] = {}
    for name, text in changes.items():
        place = f"{argument}[{name!r}]"
        if not isinstance(name, str) or not isinstance(text, str | None):
            raise MorphError("MORPH_BAD_CHANGES", "a field and its expression must be strings", place, example)
        if (path := text_to_path(name, target)) is None:
            hint = did_you_mean(name, map(".".join, record_to_paths(target)))
            if text_to_path(name, source) is not None:
                is_turned = text is not None and text_to_path(text, target) is not None
                turned = json.dumps({text: name}, ensure_ascii=False)
                order = f"it is a field of the {read} type; if the two types are not swapped,"
                hint = f"{order} did you mean {turned}?" if is_turned else f"{order} {example}"
            raise MorphError("MORPH_BAD_CHANGES", f"the {filled} type has no field {name!r}", place, hint or example)
        try:
            fills[path] = None if text is None else _parse_fill(text, source, read)
        except NotExpressibleError as error:
            raise MorphError("MORPH_BAD_CHANGES", error.reason, place, error.hint or example) from None
    return fills


def _parse_fill(text: str, source: Record, prefix: str) -> Fill:
    formula = parse_formula(text, source, prefix)
    match formula.parts:
        case [Mention(path, is_tested=False)]:
            return Take(path)
    return formula


def check_gaps(gaps: Mapping[Path, NotExpressibleError], argument: str, target: Record) -> None:
    """Raise MORPH_BAD_CHANGES for the fields that a program does not fill."""
    filled, read = _FILLED[argument]
    for path, gap in gaps.items():
        names = [".".join(path)]
        reason = f"the {filled} field {names[0]!r} cannot be filled: {gap.reason}"
        if gap is NO_SOURCE:
            names = [".".join(other) for other in gaps if gaps[other] is NO_SOURCE]
            reason = f"nothing fills the {filled} field{'s' * (len(names) > 1)} {', '.join(map(repr, names))}"
        key = json.dumps(names[0], ensure_ascii=False)
        hint = f"give an expression over the {read} fields, {argument}={{{key}: ...}}, or None to leave the field null"
        raise MorphError("MORPH_BAD_CHANGES", reason, target.name, gap.hint or hint)
