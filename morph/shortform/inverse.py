"""`invert_transform`: the program that undoes what can be undone of a transform.

>>> from ecode.types import FLOAT64, INT32, Field, record
>>> from morph.transforms import compile_transform
>>> old = record("r", [Field("id", INT32), Field("f", FLOAT64), Field("sum", INT32)])
>>> new = record("r", [Field("key", INT32), Field("c", FLOAT64), Field("a", INT32), Field("b", INT32)])
>>> down = compile_transform("old.id = new.key; old.f = new.c * 1.8 + 32; old.sum = new.a + new.b;", new, old)
>>> print(invert_transform(down, old, new, {"a": "sum"}).source)
{
    to.key = from.id;
    to.c = (from.f - 32.0) / 1.8;
    to.a = from.sum;
}
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

import ecode
from ecode.support.remedies import recall_hint
from ecode.types import CHAR, STRING, Array, Basic, Field, Kind, Record, Struct, references
from morph.analysis.assignments import program_to_writes
from morph.analysis.roundings import list_lines
from morph.analysis.samples import build_record, list_samples, list_values
from morph.analysis.slots import declare_empty
from morph.comparison.convertible import shape
from morph.effects import (
    Computed,
    Copy,
    Effect,
    Effects,
    Linear,
    Unwritten,
    effect_at,
    effect_to_assignment,
    parameter_type,
    program_to_value_effects,
    programs_to_effects,
)
from morph.errors import MorphError
from morph.field_map import fills_by_name
from morph.linear import constant_to_fraction, narrowest
from morph.shortform.expressions import Mention, parse_formula, path_to_text, struct_of
from morph.shortform.factors import SAME, Scale
from morph.shortform.fills import Changes, parse_fills
from morph.shortform.numbers import count_decimals
from morph.shortform.unfilled_arrays import list_unfilled
from morph.shortform.writer import NO_SOURCE, STEP_LIMITS, ElementList, Fill, ProgramDraft, Take, fill_to_mentions
from morph.twins import to_nullable_twin
from morph.units import Path, field_at, same_unit, units_differ, with_inner_units

_NAMES = ("from", "to")
"""The two records; `new` and `old` would mislead."""


def invert_transform(
    program: ecode.Program, old: Record, new: Record, upgrade: Changes, lacking: Collection[Path] = ()
) -> ecode.Program:
    """The program from `old` to `new` for one from `new` to `old`: `upgrade`, and the inverses of copies and of linear
    functions into floating-point fields. Other fields stay unwritten, and so does what depends on the old fields
    `lacking`.

    Raises MORPH_BAD_CHANGES, MORPH_TOO_COMPLEX; MORPH_BAD_TRANSFORM if it does not compile, or cannot copy a field that
    a reader would get by its name.
    """
    given = parse_fills(upgrade, "upgrade", old, new)
    effects = program_to_value_effects(program)
    takes = find_takes(program, old, new)
    takes = {path: take for path, take in takes.items() if not _reorders(program, take.path, effects[take.path])}
    fills: dict[Path, Fill] = {**dict(_gather_elements(program, old, new)), **takes}
    fills = {path: fill for path, fill in fills.items() if not any(path[:n] in given for n in range(len(path)))}
    noted = with_inner_units(old), with_inner_units(new)
    fills = add_structures(_leave_out(lacking, fills | given, old, new), *noted)
    fills |= {path: fill for path, fill in _merge_copies(effects, lacking, old, new) if path in fills.keys() - given}
    draft, source = draft_upgrade(*noted, fills)
    for path, gap in draft.gaps.items():
        if gap is not NO_SOURCE and fills_by_name(*noted, path):
            reason = f"its inverse cannot copy {'.'.join(path)}: {gap.reason}"
            raise MorphError("MORPH_BAD_TRANSFORM", reason, new.name, "write a transform to the newer type")
    inverse = compile_upgrade(draft, source, noted[1])
    strict = draft.find_lost_nulls(inverse)
    if strict:
        draft, source = draft_upgrade(*noted, fills, strict)
        inverse = compile_upgrade(draft, source, noted[1])
    lost = list_unfilled(inverse)  # they share a count with other arrays, and would get that many zeros
    return compile_upgrade(draft, source, noted[1], lost) if lost else inverse


def draft_upgrade(
    old: Record, new: Record, fills: Mapping[Path, Fill], strict: Collection[Path] = ()
) -> tuple[ProgramDraft, Record]:
    """The draft of a program that fills only some fields of `new`, and the type as which it sees `old`.

    No such program is stored, so it may see the old record as suits it: text in place as a string.
    """
    texts = set[tuple[str, str]]()
    for path, fill in fills.items():
        if isinstance(fill, Take) and find_field(new, path).type == STRING and _is_text(find_field(old, fill.path)):
            holder = next(references(find_field(old, fill.path[:-1]).type)) if fill.path[:-1] else old.name
            texts.add((holder, fill.path[-1]))

    def see(struct: Struct, field: Field) -> Field:
        return replace(field, type=STRING) if (struct.name, field.name) in texts else field

    source = Record(tuple(Struct(s.name, tuple(see(s, f) for f in s.fields)) for s in old.structs))
    return ProgramDraft(source, new, fills, by_name=False, names=_NAMES, strict=strict), source


def compile_upgrade(draft: ProgramDraft, source: Record, new: Record, empty: Collection[Path] = ()) -> ecode.Program:
    """Readers get null for the arrays that are `empty`. Raises MORPH_BAD_TRANSFORM."""
    if draft.uses_twins:
        source, new = to_nullable_twin(source), to_nullable_twin(new)
    params = [ecode.Param(_NAMES[0], source), ecode.Param(_NAMES[1], new, ecode.Mode.OUT)]
    try:
        return ecode.compile(declare_empty(draft.render(), empty), params, None, limits=STEP_LIMITS)
    except ecode.EcodeError as error:
        hint = recall_hint(error) or "`from` is the old record, `to` the new one"
        reason = f"the upgrade does not compile: {error.summary}"
        raise MorphError("MORPH_BAD_TRANSFORM", reason, new.name, hint) from error


def find_takes(program: ecode.Program, old: Record, new: Record) -> dict[Path, Take]:
    """Return `invert_effects` for a program as readers see it, however its types store nulls."""
    effects = program_to_value_effects(program)
    return invert_effects({path: _without_guard(path, effect) for path, effect in effects.items()}, old, new)


def invert_effects(effects: Effects, old: Record, new: Record) -> dict[Path, Take]:
    """For the fields of `new` that hold values, not parts, the old field that gives each back."""
    parents = {path[:-1] for path in effects}
    leaves = {path: effect for path, effect in effects.items() if path not in parents}
    leaves = {path: effect for path, effect in leaves.items() if (own := field_at(old, path)) and not own.notes.hidden}
    read = {source for effect in leaves.values() for source in effect.sources}
    takes: dict[Path, Take] = {}
    for path, effect in sorted(leaves.items(), key=lambda pair: _rank(*pair)):
        # A namesake stays one unless the transform says otherwise, as it does for readers without the transform.
        is_forgotten = isinstance(effect, Unwritten) and path not in read
        is_conditional = isinstance(effect, Computed) and effect.assigned == Copy(path)
        if isinstance(effect, Copy | Linear):
            if (scale := _invert(effect, find_field(old, path), field_at(new, effect.source))) is not None:
                takes.setdefault(effect.source, Take(path, scale))
        elif (is_forgotten or is_conditional) and fills_by_name(old, new, path):
            # A program copies stored numbers, so 115 cents that came from 1.15 must not go back as 115.00.
            # Two fields that state one unit have one amount, though.
            before, after = (find_field(record, path).notes for record in (old, new))
            has_one_unit = bool(before.units and after.units and same_unit(before.units, after.units))
            is_recounted = is_conditional and count_decimals(before) != count_decimals(after) and not has_one_unit
            takes.setdefault(path, Take(path, SAME if is_recounted else None))
    return takes


def _gather_elements(program: ecode.Program, old: Record, new: Record) -> Iterator[tuple[Path, Fill]]:
    """The fixed arrays of which each element is copied to an old field."""
    effects, arrays = programs_to_effects([program]), dict[Path, dict[int, Take]]()
    has_elements = any(isinstance(effect, Computed) and effect.sources for effect in effects.values())
    writes = (
        [
            write
            for write in program_to_writes(program.checked)
            if field_at(old, write.path) and write.element is not None
        ]
        if has_elements
        else []
    )
    rounded = {line.path: line.pieces for line in list_lines(program.checked) if line.has_half} if writes else {}
    for write in writes:
        effect, have = effect_at(effects, write.path), find_field(old, write.path)
        assigned = effect_to_assignment(effect) if len(effect.sources) == 1 and not shape(have.type).dims else None
        if assigned and (scale := _invert(assigned, have, field_at(new, assigned.source))):
            if len(pieces := rounded.get(write.path, ())) == 1:
                scale = Scale(pieces[0].factor, pieces[0].offset).invert()
            arrays.setdefault(assigned.source, {}).setdefault(write.element or 0, Take(write.path, scale))
    for path, takes in arrays.items():
        if shape(find_field(new, path).type).dims == (len(takes),) and sorted(takes) == [*range(len(takes))]:
            yield path, ElementList(tuple(takes[index] for index in sorted(takes)))


def _merge_copies(effects: Effects, lacking: Collection[Path], old: Record, new: Record) -> Iterator[tuple[Path, Fill]]:
    """A field that took the place of several equal ones gets the first that is not null."""
    copies: dict[Path, list[Path]] = {}
    for path, effect in effects.items():
        if isinstance(effect, Copy) and not any(path[: len(absent)] == absent for absent in lacking):
            copies.setdefault(effect.source, []).append(path)
    for source, paths in copies.items():
        if len(paths) > 1 and source not in paths and (want := field_at(new, source)):
            fields = [want, *(find_field(old, path) for path in paths)]
            sorts = {(shape(f.type), f.notes.units, f.notes.logical, f.notes.symbols) for f in fields}
            is_value = not (shape(want.type).dims or struct_of(new, want))
            if is_value and len(sorts) == 1:
                *others, last = names = [path_to_text(path, "old") for path in paths]
                choices = "".join(f"present({name}) ? {name} : " for name in others)
                none = " && ".join(f"!present({name})" for name in names)
                yield source, parse_formula(f"{none} ? NULL : {choices}{last}", old, "old")


def _without_guard(path: Path, effect: Effect) -> Effect:
    """A linear function also counts if it runs wherever the structure around its field is present."""
    if isinstance(effect, Computed) and isinstance(effect.assigned, Linear) and effect.is_in_place:
        return effect.assigned if effect.sources == {effect.assigned.source, path[:-1]} else effect
    return effect


def _reorders(program: ecode.Program, path: Path, effect: Effect) -> bool:
    """Whether a program that copies the elements of an array moves them, as a reversal does. One sample decides."""
    if not isinstance(effect, Computed) or effect.is_in_place or effect.assigned != Copy(path):
        return False
    new = parameter_type(program, ecode.Mode.IN)
    elements = list(filter(None, list_samples(new, path)))  # an element that is left out is zero
    source, target = (param.name for param in program.params)
    record = build_record(new, {path: elements})
    try:
        output = program.writing(path[:1]).run({source: record}).outputs[target]
    except ecode.Trap, ecode.ParameterError:
        return False
    given = list_values(record, path)
    return any(value != own and value in elements for own, value in zip(given, list_values(output, path), strict=False))


def _rank(path: Path, effect: Effect) -> tuple[bool, bool, bool, bool]:
    """Of several old fields that one new field fills, the most faithful comes first."""
    return (
        not isinstance(effect, Copy | Linear),
        effect.may_lose,
        isinstance(effect, Linear),
        path not in effect.sources,
    )


def _invert(effect: Copy | Linear, old: Field, new: Field | None) -> Scale | None:
    """None where the old value does not tell the new one."""
    if new is None or new.notes.hidden:
        return None
    have, want = shape(old.type).core, shape(new.type).core
    if not isinstance(have, Basic) or not isinstance(want, Basic):
        return SAME
    if narrowest(effect.operations[:-1]) or (have.kind is Kind.BOOLEAN and want.kind is not Kind.BOOLEAN):
        return None
    if isinstance(effect, Copy):
        return None if units_differ(old.notes.units, new.notes.units) else SAME
    if want.kind is not Kind.FLOAT or not effect.factor or not math.isfinite(effect.factor + effect.offset):
        return None
    return Scale(constant_to_fraction(effect.factor), constant_to_fraction(effect.offset)).invert()


def _leave_out(lacking: Collection[Path], fills: Mapping[Path, Fill], old: Record, new: Record) -> dict[Path, Fill]:
    """The fills that read none of some old fields. A structure with such a part is copied part by part."""
    kept: dict[Path, Fill] = {}
    waiting = list(fills.items())
    for path, fill in waiting:  # grows while it is walked
        sources = [mention.path for mention in fill_to_mentions(fill)]
        if any(source[: len(absent)] == absent for source in sources for absent in lacking):
            continue
        if not isinstance(fill, Take) or not any(absent[: len(fill.path)] == fill.path for absent in lacking):
            kept[path] = fill
        elif (struct := struct_of(new, find_field(new, path))) is not None:
            parts = (((*path, field.name), (*fill.path, field.name)) for field in struct.fields)
            waiting += [(part, Take(source)) for part, source in parts if field_at(old, source) and part not in fills]
    return kept


def add_structures(fills: dict[Path, Fill], old: Record, new: Record) -> dict[Path, Fill]:
    """The fills, with the old structure for each new one whose parts all come from it, so that its nulls stay. An
    unchanged structure is copied whole."""
    structures = {part[:depth] for part in fills for depth in range(1, len(part))} - fills.keys()
    for path in sorted(structures, key=len, reverse=True):
        parts = {part: fill for part, fill in fills.items() if part[:-1] == path}
        origins = {fill.path[:-1] for fill in parts.values() if isinstance(fill, Take)}
        mentions = (mention for fill in parts.values() for mention in fill_to_mentions(fill) or [Mention(())])
        origins = origins or {() if mention.is_tested else mention.path[:-1] for mention in mentions}
        if len(origins) != 1 or not (origin := origins.pop()):
            continue
        have, want = find_field(old, origin), find_field(new, path)
        if len(shape(have.type).dims) != len(shape(want.type).dims):
            continue
        fills[path] = Take(origin, SAME)
        before, after = (record.subrecord(next(references(f.type))) for record, f in ((old, have), (new, want)))
        is_flat = not any(len(part) > len(path) + 1 and part[: len(path)] == path for part in fills)
        if is_flat and before == after and all(_copies_of(after, path, origin, parts)):
            fills = {part: fill for part, fill in fills.items() if part not in parts}
    return fills


def _copies_of(record: Record, path: Path, origin: Path, parts: Mapping[Path, Fill]) -> Iterator[bool]:
    """For each visible field of a structure, whether it takes its namesake."""
    for field in record.fields:
        if not field.notes.hidden:
            yield parts.get((*path, field.name)) in (Take((*origin, field.name)), Take((*origin, field.name), SAME))


def _is_text(field: Field) -> bool:
    type_ = field.type
    return isinstance(type_, Array) and type_.element == CHAR and len(type_.dims) == 1 and not field.notes.logical


def find_field(record: Record, path: Path) -> Field:
    field = field_at(record, path)
    assert field is not None
    return field
