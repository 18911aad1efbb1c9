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
import re
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Literal, NamedTuple

from ecode import Diagnostic, Mode, Program
from ecode.passes.written_fields import field_path
from ecode.syntax.suspects import find_suspects
from ecode.typed import Assign, CompoundAssign, walk
from ecode.typed.walking import is_of_output
from ecode.types import Field, Notes, Record
from morph.comparison.convertible import shape
from morph.effects import Unwritten, effect_at, parameter_type, programs_to_effects
from morph.errors import MorphError
from morph.refusals import OVERFLOW, TRAP
from morph.shortform.exact import TermReader, make_exact
from morph.shortform.expressions import NotExpressibleError, split_list, text_to_path
from morph.shortform.fills import Changes, parse_fills
from morph.shortform.inverse import draft_upgrade, find_field
from morph.shortform.recovered_fills import find_converted
from morph.shortform.recovery import recover_expressions
from morph.shortform.scales import is_scaled
from morph.shortform.terms import Term
from morph.shortform.writer import NO_SOURCE, ProgramDraft
from morph.stored_steps.inner_units import convert_inner_units, find_unconverted
from morph.suspects.lines import Correction, ProgramText, ValueMistake, apply_corrections
from morph.suspects.other_units import ADD_ZERO, convert_term, explain_units, find_other_units, is_float
from morph.suspects.quotients import find_cut_quotients, list_cut_quotients
from morph.suspects.renumbered import find_renumbered
from morph.suspects.rescaled import find_rescaled
from morph.suspects.unit_flow import UnitFlow, Value, field_to_quantity, node_to_place
from morph.suspects.zeros import find_zeros
from morph.transforms import compile_transform
from morph.units import Path, field_at, has_units, record_to_fields, with_inner_units

_CASTS = [f"{word}) " for word in ("char", "short", "int", "long", "double")]


type SuspectTopic = Literal["code", "scales", "units"]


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
        concerns: empty if it is about a whole program.
        correction: of the program's text, if the hint has one.
    """

    reason: str
    hint: str
    topic: SuspectTopic = "code"
    concerns: tuple[Concern, ...] = ()
    correction: Correction | None = None

    def __str__(self) -> str:
        return f"{self.reason}; {self.hint}"


def check_text(
    place: str, text: str, *, is_expression: bool = False, constants: Collection[str] = ()
) -> Iterator[Suspect]:
    """The suspects that need no types. `place` names the argument that has the text."""
    for warning in find_suspects(text, is_expression=is_expression, constants=constants):
        yield _warning_to_suspect(place, warning)


def check_stored_text(place: str, program: Program) -> Iterator[Suspect]:
    """`check_text` for a stored step, parts of which may be generated."""
    for warning in find_suspects(program.source):
        # Where `evolve` adds a cast or a check, it spells the expression anew, without the brackets that C can spare.
        may_be_rewritten = any(mark in warning.excerpt for mark in (OVERFLOW, TRAP, *_CASTS))
        if not (may_be_rewritten and warning._is_about_brackets):
            yield _warning_to_suspect(place, warning)


def _warning_to_suspect(place: str, warning: Diagnostic) -> Suspect:
    return Suspect(f"{place}, line {warning.line}, column {warning.column}: {warning.message}", warning.hint)


@lru_cache(maxsize=1 << 9)
def check_values(
    place: str, program: Program, others: tuple[Program, ...] = (), started: tuple[Path, ...] = ()
) -> tuple[Suspect, ...]:
    """The places at which a program, generated or not, gives a number another scale, unit or name.

    Args:
        others: the programs that share its state.
        started: the places of state whose first value is not zero.
    """
    sides = [_list_records(program, mode) for mode in (Mode.IN, Mode.OUT)]
    has_names = all(any(notes.symbols for notes in _list_notes(side)) for side in sides)
    seen = [record for own in (program, *others) for mode in (Mode.IN, Mode.OUT) for record in _list_records(own, mode)]

    def find_scales(text: ProgramText) -> Iterator[ValueMistake]:
        return find_rescaled(text, list(map(ProgramText, others)), started)

    searches: tuple[tuple[SuspectTopic, Callable[[ProgramText], Iterator[ValueMistake]], bool], ...] = (
        ("units", find_other_units, all(any(map(has_units, side)) for side in sides)),
        ("scales", find_scales, any(map(is_scaled, _list_notes(seen)))),
        ("scales", find_cut_quotients, bool(sides[1] and list_cut_quotients(program))),
        ("code", find_renumbered, has_names),
    )
    if not any(is_needed for _, _, is_needed in searches):
        return ()
    text = ProgramText(program)
    found = [(topic, mistake) for topic, search, is_needed in searches if is_needed for mistake in search(text)]
    suspects = []
    for topic, mistake in found:
        fields = _list_concerned(program, mistake) if all(sides) and len(program.params) == 2 else []
        if len(fields) == 1 and _is_generated_copy(program, fields[0]) and topic == "scales":
            continue
        line = program.source.count("\n", 0, mistake.at) + 1
        reason = f"{place}, line {line}: {mistake.reason}"
        suspects.append(Suspect(reason, _spell_hint(mistake), topic, tuple(map(Concern, fields)), mistake.correction))
    return tuple(suspects)


@lru_cache(maxsize=1 << 9)
def check_zeros(place: str, program: Program) -> tuple[Suspect, ...]:
    """The fixed arrays in which a complete step may leave zeros."""
    hint = "if zeros are meant, first assign them to all elements in a loop; in one dimension, a number may be NULL"
    reason = "{}: the elements of {!r} that the program does not reach would be zero, and look like values"
    return tuple(
        Suspect(reason.format(place, ".".join(path)), hint, "code", (Concern(path),)) for path in find_zeros(program)
    )


def _list_records(program: Program, mode: Mode) -> list[Record]:
    return [param.type for param in program.params if param.mode is mode and isinstance(param.type, Record)]


def _list_notes(records: Iterable[Record]) -> Iterator[Notes]:
    return (field.notes for record in records for struct in record.structs for field in struct.fields)


def correct_program(program: Program, suspects: Iterable[Suspect]) -> str:
    """The text of a program with the corrections of its suspects."""
    return apply_corrections(program.source, (suspect.correction for suspect in suspects if suspect.correction))


def correct_expression(program: Program, suspect: Suspect, path: Path, prefix: str) -> str:
    """The corrected expression of a field in a generated program; empty if it has none to show.

    Args:
        prefix: the name of the record that the expression reads.
    """
    if suspect.correction is None:
        return ""
    text = correct_program(program, [suspect])
    corrected = Program(text, program.params, None, limits=program.limits)
    own = rf"(?<![\w.]){program.params[0].name}"
    return re.sub(rf"{own}\.", "", re.sub(rf"{own}(?=\[)", prefix, recover_expressions(corrected).get(path, "")))


def _spell_hint(mistake: ValueMistake) -> str:
    if mistake.correction is not None:
        return f"{mistake.correction.hint}; {mistake.other_way}"
    if mistake.other_way.startswith("or "):  # it lies in a structure, behind a pointer, or in bytes
        name = ".".join(mistake.field or ())
        return f"convert {name!r} in a line of its own; or in a step leave it to `changes`, whose copies convert it"
    return mistake.other_way


def _list_concerned(program: Program, mistake: ValueMistake) -> list[Path]:
    """List the fields of the output whose values depend on a mistake."""
    if mistake.field is not None:
        return [mistake.field]
    for node in walk(program.checked.body):
        if node.at == mistake.at and isinstance(node, Assign | CompoundAssign) and is_of_output(node.place):
            return [field_path(node.place)]
    names = (field.name for field in parameter_type(program, Mode.OUT).fields)
    return [
        (name,) for name in names if any(node.at == mistake.at for node in walk(program.slices.sliced([name]).body))
    ]


def _is_generated_copy(program: Program, path: Path) -> bool:
    """Whether a field has the very statements by which `evolve` converts it."""
    with suppress(MorphError, KeyError):  # it is too complex to tell, or no single value
        types = parameter_type(program, Mode.IN), parameter_type(program, Mode.OUT)
        return find_converted(program, path, *types) is not None
    return False


def check_places(old: Record, new: Record, ecode: str, changes: Changes, upgrade: Changes) -> Iterator[Suspect]:
    """The parts of a complete step that would work for a single value, but do not inside its list or map.

    Raises MORPH_BAD_TRANSFORM.
    """
    program = compile_transform(ecode, new, old)
    yield from check_zeros("ecode", program)
    for name in (name for name, text in changes.items() if text is not None):
        path = text_to_path(name, old) or ()
        if len(path) > 1 and isinstance(effect_at(programs_to_effects([program]), path), Unwritten):
            reason = f"changes[{name!r}] is not used, since `ecode` writes the list or the structure around that field"
            yield Suspect(reason, "fill the field in `ecode` too, or let `ecode` write only fields inside the list")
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
            yield Suspect(reason, f"convert them yourself, as in changes={entry}", "units")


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
        yield from check_values("ecode", compile_transform(ecode, new, old, is_own=True))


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
                    suspects += _check_unit(place, name, field, UnitFlow(read).follow(reader.tree), part)
        if not suspects and field is not None and field.notes.symbols and split_list(text) is None:
            exact = make_exact(text, source, prefix, field)
            suspects += () if exact.has_names else _check_names(argument, name, exact.text, source, target, prefix)
        yield from (suspect._replace(concerns=(Concern(path, argument == "upgrade"),)) for suspect in suspects)


def _check_names(argument: str, name: str, text: str, source: Record, target: Record, prefix: str) -> Iterator[Suspect]:
    """An expression that names no value of its enumeration passes numbers, as a program does."""
    with suppress(MorphError):  # it needs the other entries
        draft = ProgramDraft(source, target, parse_fills({name: text}, argument, source, target), by_name=False)
        program = compile_transform(draft.render(), source, target)
        for mistake in find_renumbered(ProgramText(program)):
            suspect = Suspect(f"{argument}[{name!r}]: {mistake.reason}", "", correction=mistake.correction)
            meant = correct_expression(program, suspect, mistake.field or (), prefix)
            hint = f"write `{meant}`" if meant else "write the names of the values, as in `s == OPEN ? OPEN : s`"
            yield Suspect(suspect.reason, f"{hint}; {mistake.other_way}")


def _list_elements(text: str) -> list[str]:
    parts = split_list(text)
    return [text] if parts is None else [element for part in parts for element in _list_elements(part)]


def _check_unit(place: str, name: str, field: Field, value: Value, text: str) -> Iterator[Suspect]:
    """`text` is the expression that gives the value."""
    wanted = field_to_quantity(field)
    if wanted is None or not (reason := explain_units(name, field, value)):
        return
    hint = f"convert each term so that the result is in {wanted}"
    if (term := convert_term(Term(f"({text})"), value, wanted)) is not None:
        hint = f"write `{term.text if is_float(field) else f'round({term.text})'}` for `{text}`"
    yield Suspect(f"{place}: {reason}", f"{hint}; {ADD_ZERO}", "units")
