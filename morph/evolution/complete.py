"""`complete_transform`: the whole program for the `changes` between two record types.

>>> from ecode.types import FLOAT64, INT64, Field, Notes, record
>>> old = record("s", [Field("id", INT64), Field("rh", FLOAT64), Field("t", FLOAT64, Notes(units="degF"))])
>>> new = record("s", [Field("id", INT64), Field("humidity", FLOAT64), Field("t", FLOAT64, Notes(units="degC"))])
>>> print(complete_transform(old, new, {"rh": "humidity"}).ecode)
{
    old.id = new.id;
    old.rh = new.humidity;
    old.t = new.t * 1.8 + 32.0;
}
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from ecode import Program
from ecode.limits import Limits
from ecode.passes.written_fields import written_fields
from ecode.syntax.lexer import Lexer
from ecode.types import Basic, Kind, Record
from morph.comparison.convertible import shape
from morph.effects import programs_to_effects
from morph.errors import MorphError
from morph.field_map import fills_by_name
from morph.shortform.division import check_divisions
from morph.shortform.expressions import NotExpressibleError, text_to_path
from morph.shortform.fills import Changes, check_gaps, parse_fills
from morph.shortform.inverse import compile_upgrade, draft_upgrade, invert_effects
from morph.shortform.numbers import notes_to_scale
from morph.shortform.writer import NO_SOURCE, ProgramDraft
from morph.transforms import Upgrade, compile_transform, record_to_meaning
from morph.units import Path, field_at


class CompleteTransform(NamedTuple):
    """What a `Transform` or a format carries."""

    ecode: str
    upgrade: Upgrade


def complete_transform(
    old: Record, new: Record, changes: Changes | None, ecode: str | None = None, upgrade: Changes | None = None
) -> CompleteTransform:
    """E-code that fills every field of `old` from `new`: as `changes` says, by `ecode`, or from the field of its name.
    Without `changes`, `ecode` is the whole program.

    The upgrade is the given one, and the copies that the analysis of the program would not find.

    Raises MORPH_BAD_CHANGES, MORPH_BAD_TRANSFORM, MORPH_TOO_COMPLEX.
    """
    implied: dict[str, str | None] = {}
    if changes is not None:
        program, draft = _write_program(old, new, changes, ecode)
        if ecode or upgrade or any(name != text for name, text in changes.items()):
            _check_distinct(old, new)
        ecode = program.source
        implied |= _list_hidden_copies(program, draft, old, new)
        for name in (name for name, text in changes.items() if text is None):
            path = text_to_path(name, old) or ()
            if path not in draft.copies.values() and fills_by_name(old, new, path):
                implied[name] = None  # a namesake that is not to be copied has another meaning
    assert ecode is not None
    if upgrade is not None:
        fills = parse_fills(upgrade, "upgrade", old, new)
        draft, source = draft_upgrade(old, new, fills)
        check_gaps({path: gap for path, gap in draft.gaps.items() if gap is not NO_SOURCE}, "upgrade", new)
        compile_upgrade(draft, source, new)
        check_divisions(fills, "upgrade", old, new)
        paths = {name: text_to_path(name, new) or () for name in implied}
        implied = {name: implied[name] for name in implied if all(paths[name][: len(path)] != path for path in fills)}
    return CompleteTransform(ecode, tuple((implied | dict(upgrade or {})).items()))


def _check_distinct(old: Record, new: Record) -> None:
    """Raise MORPH_BAD_CHANGES if readers cannot tell the versions apart."""
    if record_to_meaning(old) == record_to_meaning(new):
        reason = "both versions have the same record type, so no record would go through the changes"
        hint = 'let the types differ: declare the units, as in {"type": "float64", "units": "cm"}, or rename the field'
        raise MorphError("MORPH_BAD_CHANGES", reason, new.name, hint)


def _write_program(old: Record, new: Record, changes: Changes, ecode: str | None) -> tuple[Program, ProgramDraft]:
    fills = parse_fills(changes, "changes", new, old)
    block, includes, handwritten = "", tuple[str, ...](), frozenset[Path]()
    if ecode is not None:
        program = compile_transform(ecode, new, old)
        lexer = Lexer(program.source, (), Limits().nesting)
        block = program.source[next(iter(lexer)).at :].rstrip()
        includes, handwritten = lexer.includes, written_fields(program.typed, "old")
    if () in handwritten:
        handwritten = frozenset((field.name,) for field in old.fields)
    draft = ProgramDraft(new, old, fills, handwritten)
    check_gaps(draft.gaps, "changes", old)
    program = compile_transform(draft.render(block, includes), new, old)
    check_divisions(fills, "changes", new, old)
    if strict := draft.find_lost_nulls(program):
        draft = ProgramDraft(new, old, fills, handwritten, strict=strict)
        program = compile_transform(draft.render(block, includes), new, old)
    return program, draft


def _list_hidden_copies(program: Program, draft: ProgramDraft, old: Record, new: Record) -> Iterator[tuple[str, str]]:
    """The new fields that an old one gives back exactly, although checks or variables hide it from the analysis."""
    inverted = {
        path[:n] for path in invert_effects(programs_to_effects([program]), old, new) for n in range(len(path) + 1)
    }
    for target, source in draft.copies.items():
        names = ".".join(source), ".".join(target)
        is_named = (text_to_path(names[0], new), text_to_path(names[1], old)) == (source, target)
        if source not in inverted and is_named and _is_exact(old, new, target, source):
            inverted.add(source)
            yield names


def _is_exact(old: Record, new: Record, target: Path, source: Path) -> bool:
    """Whether the new field holds the old one's values without rounding them to whole numbers."""
    have, want = field_at(old, target), field_at(new, source)
    assert have is not None
    assert want is not None
    from_, to = shape(have.type).core, shape(want.type).core
    if not isinstance(from_, Basic) or not isinstance(to, Basic) or to.kind is Kind.FLOAT:
        return True
    with suppress(NotExpressibleError):
        factor, offset = notes_to_scale(have.notes, want.notes)
        return not offset and (factor == 1 or (from_.kind is not Kind.FLOAT and factor.denominator == 1))
    return False
