"""The suspects of a text, a program or a step: what C reads otherwise than it looks, and results in a wrong unit.

>>> from ecode.types import FLOAT64, Notes, record
>>> old = record("disk", [Field("free", FLOAT64, Notes(units="GB"))])
>>> new = record("disk", [Field(name, FLOAT64, Notes(units="MB")) for name in ("total", "used")])
>>> (suspect,) = check_step(old, new, {"free": "total - used"}, None, None)
>>> print(suspect.reason)
changes['free']: the value has the unit MB, but the field 'free' has GB
"""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Collection, Iterator
from typing import NamedTuple

from ecode import Diagnostic, Mode, Program
from ecode.syntax.suspects import find_suspects
from ecode.syntax.text_to_syntax import text_to_syntax
from ecode.types import FLOAT32, FLOAT64, Field, Record
from morph.analysis.assignments import program_to_writes
from morph.comparison.convertible import shape
from morph.refusals import OVERFLOW, TRAP
from morph.shortform.exact import TermReader
from morph.shortform.expressions import NotExpressibleError, split_list, text_to_path
from morph.shortform.fills import Changes, parse_fills
from morph.shortform.inverse import draft_upgrade, find_field
from morph.shortform.writer import NO_SOURCE
from morph.stored_steps.inner_units import convert_inner_units, find_unconverted
from morph.suspects.copies import find_number_copies, has_coded_fields
from morph.suspects.quantities import find_mismatch
from morph.suspects.unit_flow import UnitFlow, Value, field_to_quantity, node_to_place
from morph.transforms import compile_transform
from morph.units import Path, field_at, has_units, record_to_fields, with_inner_units

_CASTS = [f"{word}) " for word in ("char", "short", "int", "long", "double")]


class Concern(NamedTuple):
    """The expression of a step that a finding is about.

    Attributes:
        field: the one that it fills: an old field, or with `is_upgrade` a new one.
        is_inherited: whether the finding also holds for the inverse that is derived from the expression.
    """

    field: Path
    is_upgrade: bool = False
    is_inherited: bool = True


class Suspect(NamedTuple):
    """Code that is valid, and probably gives a wrong value.

    Attributes:
        reason: it begins with the place.
        concern: None if it is about a whole program.
    """

    reason: str
    hint: str
    is_about_units: bool = False
    concern: Concern | None = None
    is_about_scales: bool = False

    def __str__(self) -> str:
        return f"{self.reason}; {self.hint}"


def check_text(
    place: str, text: str, *, is_expression: bool = False, constants: Collection[str] = ()
) -> Iterator[Suspect]:
    """The suspects that need no types. `place` names the argument that has the text."""
    for warning in find_suspects(text, is_expression=is_expression, constants=constants):
        yield _warning_to_suspect(place, warning)


def check_stored(program: Program) -> Iterator[Suspect]:
    """The suspects of a stored step."""
    place = "the stored transform"
    for warning in find_suspects(program.source):
        # Where `evolve` adds a cast or a check, it spells the expression anew, without the brackets that C can spare.
        may_be_rewritten = any(mark in warning.excerpt for mark in (OVERFLOW, TRAP, *_CASTS))
        if not (may_be_rewritten and warning._is_about_brackets):
            yield _warning_to_suspect(place, warning)
    yield from check_units(place, program)
    yield from _check_copies(place, program)


def _check_copies(place: str, program: Program) -> Iterator[Suspect]:
    """A copy that shares its field with other assignments may be one case of a conversion."""
    copies = find_number_copies(program)
    writes = Counter(_list_assigned(program) if copies else ())
    for copy in copies:
        if writes[copy.target] <= 1:
            concern = Concern(copy.target)
            yield Suspect(f"{place}: {copy.reason}", copy.hint, concern=concern, is_about_scales=not copy.numbers)


def _list_assigned(program: Program) -> Iterator[Path]:
    """Give the field of each write of a value, and not only of a length or a null."""
    for write in program_to_writes(program.checked):
        if not (write.is_resize or write.marks or write.null_with or write.refuses_null):
            yield write.path


def _warning_to_suspect(place: str, warning: Diagnostic) -> Suspect:
    return Suspect(f"{place}, line {warning.line}, column {warning.column}: {warning.message}", warning.hint)


def check_units(place: str, program: Program) -> Iterator[Suspect]:
    """The fields of a program's output that get a value in another unit than they state."""
    records = {param: param.type for param in program.params if isinstance(param.type, Record)}
    inputs = {param.name: record for param, record in records.items() if param.mode is Mode.IN}
    outputs = {param.name: record for param, record in records.items() if param.mode is Mode.OUT}
    if not (any(map(has_units, inputs.values())) and any(map(has_units, outputs.values()))):
        return
    flow = UnitFlow({name: (record, ()) for name, record in inputs.items()})
    flow.follow(text_to_syntax(program.source, program.type_names, program.limits).body)
    for (name, *path), value in flow.assigned.items():
        if name in outputs and (field := field_at(outputs[name], tuple(path))):
            yield from _check_value(place, ".".join(path), field, value, None)


def check_places(old: Record, new: Record, ecode: str, upgrade: Changes) -> Iterator[Suspect]:
    """The parts of a complete step that would work for a single value, but do not inside its list or map.

    Raises MORPH_BAD_TRANSFORM.
    """
    program = compile_transform(ecode, new, old)
    fills = parse_fills(upgrade, "upgrade", old, new)
    for path, gap in draft_upgrade(old, new, fills)[0].gaps.items() if fills else ():
        if gap is not NO_SOURCE and len(shape(find_field(new, path).type).dims) > 1:
            reason = f"old records cannot fill {'.'.join(path)!r}: {gap.reason}"
            yield Suspect(reason, f"keep its type; or give upgrade={ {'.'.join(path): None}!r} to leave it null")
    try:
        convert_inner_units(program)
    except NotExpressibleError as error:
        for path, origin in find_unconverted(program).items():
            reason = f"{'.'.join(path)!r} gets its values in another unit: {error.reason}"
            entry = json.dumps({".".join(path): f"{'.'.join(origin)} * FACTOR"}, ensure_ascii=False)
            yield Suspect(reason, f"convert them yourself, as in changes={entry}", is_about_units=True)


def check_step(
    old: Record, new: Record, changes: Changes | None, ecode: str | None, upgrade: Changes | None
) -> Iterator[Suspect]:
    """The suspects in the arguments of `complete_transform`, which has accepted them."""
    old = with_inner_units(old)
    new = with_inner_units(new)
    yield from _check_changes("changes", changes or {}, new, "new", old)
    yield from _check_changes("upgrade", upgrade or {}, old, "old", new)
    if ecode is not None:
        yield from check_text("ecode", ecode)
        if has_units(old) and has_units(new):
            yield from check_units("ecode", compile_transform(ecode, new, old, is_own=True))
        if has_coded_fields(old) and has_coded_fields(new):
            yield from _check_copies("ecode", compile_transform(ecode, new, old, is_own=True))


def _check_changes(argument: str, changes: Changes, source: Record, prefix: str, target: Record) -> Iterator[Suspect]:
    expressions = {name: text for name, text in changes.items() if text and text_to_path(text, source) is None}
    if not expressions:
        return
    notes = (field.notes for field in record_to_fields(source).values())
    constants = {name for note in notes for name, _ in note.symbols + note.constants}
    constants -= {field.name for field in source.fields}
    for name, text in expressions.items():
        place = f"{argument}[{name!r}]"
        path = text_to_path(name, target) or ()
        field = field_at(target, path)
        suspects = list(check_text(place, text, is_expression=True, constants=constants))
        # An expression that C reads otherwise than it looks has not yet the unit that is meant.
        if not suspects and field is not None and field.notes.units:
            for part in _list_elements(text):
                reader = TermReader(part, source, prefix, field)
                if not node_to_place(reader.tree):  # a copy converts its unit
                    read = {key: (source, own.path) for key, own in reader.mentions.items() if not own.is_tested}
                    suspects += _check_value(place, name, field, UnitFlow(read).follow(reader.tree), part)
        yield from (suspect._replace(concern=Concern(path, argument == "upgrade")) for suspect in suspects)


def _list_elements(text: str) -> list[str]:
    parts = split_list(text)
    return [text] if parts is None else [element for part in parts for element in _list_elements(part)]


def _check_value(place: str, name: str, field: Field, value: Value, text: str | None) -> Iterator[Suspect]:
    """`text` is the expression that gives the value, or None if a program computes it."""
    wanted = field_to_quantity(field)
    if wanted is None or not isinstance(value, frozenset):
        return
    mismatch, *others = {find_mismatch(unit, wanted) for unit in value}
    if mismatch is None and not others:
        return
    hint = f"convert each term so that the result is in {wanted}"
    if mismatch is not None and mismatch.factor is not None and not others:
        converted = _spell_conversion(f"({text or '...'})", mismatch.factor, mismatch.offset, field)
        hint = f"write `{converted}` for `{text}`" if text else f"assign `{converted}`"
        if text is None and converted.startswith("round"):
            hint += ", with #include <math.h>"
    units = " and ".join(sorted(set(map(str, value))))
    reason = f"{place}: the value has the unit {units}, but the field {name!r} has {wanted}"
    yield Suspect(reason, f"{hint}; or add 0 to say that the number is right", is_about_units=True)


def _spell_conversion(operand: str, factor: float, offset: float, field: Field) -> str:
    is_float = shape(field.type).core in (FLOAT32, FLOAT64)
    operator, number = ("*", factor) if factor >= 1 else ("/", 1 / factor)
    number = float(f"{number:.15g}")
    text = operand if number == 1 else f"{operand} {operator} {number!r}"
    if offset:
        text += f" {'+' if offset > 0 else '-'} {abs(offset)!r}"
    return text if is_float else f"round({text})"
