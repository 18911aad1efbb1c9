"""`complete_transform`: the whole program for the `changes` between two record types.

>>> from ecode.types import FLOAT64, INT64, Field, Notes, record
>>> old = record("s", [Field("id", INT64), Field("rh", FLOAT64), Field("t", FLOAT64, Notes(units="degF"))])
>>> new = record("s", [Field("id", INT64), Field("humidity", FLOAT64), Field("t", FLOAT64, Notes(units="degC"))])
>>> print(complete_transform(old, new, {"rh": "humidity"}))
{
    old.id = new.id;
    old.rh = new.humidity;
    old.t = new.t * 1.8 + 32.0;
}
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import TypeAlias

from ecode.limits import Limits
from ecode.passes.written_fields import written_fields
from ecode.suggest import did_you_mean
from ecode.syntax.lexer import Lexer
from ecode.types import Record
from morph.errors import MorphError
from morph.shortform.expressions import Mention, NotExpressibleError, parse_formula, text_to_path
from morph.shortform.writer import NO_SOURCE, Fill, ProgramDraft, Take
from morph.transforms import compile_transform
from morph.units import Path, record_to_paths

Changes: TypeAlias = Mapping[str, str | None]
"""For a field, by its path with dots, the expression that fills it; None leaves it unwritten."""

UPGRADE_NAMES = ("from", "to")
"""The records in a program towards the newer version, where `new` and `old` would mislead."""

_FILLED = {"changes": ("old", "new"), "upgrade": ("new", "old")}
"""For each argument, the version whose fields are its keys, and the version that its expressions read."""


def complete_transform(old: Record, new: Record, changes: Changes, ecode: str | None = None) -> str:
    """E-code that fills every field of `old` from `new`: as `changes` says, by `ecode`, or from the field of its name.

    Raises MORPH_BAD_CHANGES, MORPH_BAD_TRANSFORM, MORPH_TOO_COMPLEX.
    """
    fills = parse_fills(changes, "changes", new, old)
    block, includes, handwritten = "", tuple[str, ...](), frozenset[Path]()
    if ecode is not None:
        program = compile_transform(ecode, new, old)
        lexer = Lexer(program.source, (), Limits().nesting)
        block = program.source[next(iter(lexer)).at :].rstrip()
        includes, handwritten = lexer.includes, written_fields(program.typed, "old")
    draft = ProgramDraft(new, old, {} if () in handwritten else fills, handwritten, by_name=() not in handwritten)
    if () not in handwritten:
        check_gaps(draft.gaps, "changes", old)
    text = draft.render(block, includes)
    compile_transform(text, new, old)
    return text


def check_upgrade(old: Record, new: Record, upgrade: Changes) -> None:
    """Raise MORPH_BAD_CHANGES or MORPH_BAD_TRANSFORM unless each expression fills its field of `new` from `old`."""
    fills = parse_fills(upgrade, "upgrade", old, new)
    draft = ProgramDraft(old, new, fills, by_name=False, names=UPGRADE_NAMES)
    check_gaps({path: gap for path, gap in draft.gaps.items() if gap is not NO_SOURCE}, "upgrade", new)
    compile_transform(draft.render(), old, new, is_own=True)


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
            is_turned = text_to_path(name, source) is not None
            hint = "" if is_turned else did_you_mean(name, map(".".join, record_to_paths(target)))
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
