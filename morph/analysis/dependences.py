"""`find_dependences`: which inputs each field of a transform's output depends on, and which nulls of them empty it.

E-code has C's meaning, so a program that reads a null number gets 0. Readers must get a null instead, unless the
program has an answer for that null. An input whose null leaves a field without a value is *strict* for that field.
Four rules name the strict inputs: `unexpected_nulls` for what the program reads, and the others for its null checks.

Inputs are given as *slots*: the places of a record that may hold a null (`slots`). `flow` has followed the values.

>>> from ecode.types import FLOAT64, Field, record
>>> from morph.transforms import compile_transform
>>> new = record("r", [Field("width", FLOAT64), Field("height", Pointer(FLOAT64))])
>>> old = record("r", [Field("area", FLOAT64)])
>>> program = compile_transform("old.area = new.height ? new.width * *new.height : 0;", new, old)
>>> area = find_dependences(program.checked, new, old).fields["area",]
>>> sorted(area.read), sorted(area.tested), sorted(area.strict)
([('height',), ('width',)], [('height',)], [('width',)])

So `area` is 0 without a height, as the program says. If a writer stores a null for `width`, `area` is null.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from ecode import Mode
from ecode.in_a_row import EACH
from ecode.passes.fold_constants import fold_constants
from ecode.typed import TypedProgram
from ecode.types import STRING, Array, Pointer, Record, Type, flat
from morph.analysis.flow import Cell, Facts, Flow, Purpose, Use, find_targets
from morph.analysis.slots import FOR_NULLABLE_TWINS, Slot, list_fields, list_prefixes, record_to_slots, slot_to_path
from morph.units import Path


@dataclass(frozen=True, slots=True)
class Dependence:
    """What a field or a statement depends on. For a structure, only what decides whether it is there, and how often.

    Attributes:
        read: the slots of the input that flow into it, as values or through conditions.
        tested: those of them that the program checks for null.
        strict: the slots whose null leaves it without a value, where the structure around the slot is present.
        statements: the statements that it needs and that may trap, by their positions in the text.
        is_moved: whether the field comes within a whole structure or behind a pointer, and so keeps its nulls.
    """

    read: frozenset[Slot]
    tested: frozenset[Slot]
    strict: frozenset[Slot]
    statements: frozenset[int]
    is_moved: bool = False


class Dependences(NamedTuple):
    """Has the dependence of each field of the output, and of each statement by its position in the text."""

    fields: Mapping[Path, Dependence]
    statements: Mapping[int, Dependence]


class _Trace(NamedTuple):
    """The way from the top of the output down to the values of one field.

    Attributes:
        cells: where the values may lie: in the output, or wherever a pointer of the output leads.
        facts: what has flowed into the values, and into the pointers and lengths on the way.
        guards: the slots that are strict because the program checks them before it writes something on the way.
    """

    cells: set[Cell]
    facts: Facts = frozenset()
    guards: frozenset[Slot] = frozenset()


def find_dependences(program: TypedProgram, source: Record, target: Record) -> Dependences:
    """Analyse a checked program from `source` to `target`. Raises MORPH_TOO_COMPLEX."""
    slots = record_to_slots(source)
    flow = Flow(fold_constants(program), slots)
    # A program for nullable twins sees a mark on each slot, so its type says nothing of what it expects.
    is_for_twins = program.source.startswith(FOR_NULLABLE_TWINS)
    nullable = set() if is_for_twins else {slot for slot, is_nullable in slots.items() if is_nullable}

    traces: dict[Path, _Trace] = {(): _Trace({Cell(Mode.OUT)})}
    fields = {}
    for path, field in list_fields(target):  # structures come before their parts
        trace = traces[path] = _trace_field(flow, traces[path[:-1]], path, flat(field.type))
        is_moved = all(cell.owner is Mode.IN or cell in flow.copied for cell in trace.cells)
        fields[path] = _sum_up(trace.facts, nullable, trace.guards, is_moved=is_moved)
    statements = {position: _sum_up(facts, nullable) for position, facts in flow.operands.items()}
    return Dependences(fields, statements)


def _trace_field(flow: Flow, structure: _Trace, path: Path, type_: Type) -> _Trace:
    """Go on from a structure to one of its fields, and through that field's arrays and pointers to its values."""
    cells = flow.enter(structure.cells, path[-1])
    facts = structure.facts
    guards = structure.guards
    is_part = len(path) > 1
    while isinstance(type_, Array | Pointer):
        own_facts = flow.read(cells, type_)
        facts |= own_facts
        if isinstance(type_, Array):
            cells = flow.enter(cells, EACH)
            type_ = type_.element
            is_part = True
        else:
            guards |= guards_of_pointer(flow, cells)
            cells = find_targets(own_facts)
            type_ = type_.target
    facts |= flow.read(cells)

    is_string = type_ == STRING and not any(map(_is_element, cells))
    if is_string:
        guards |= guards_of_pointer(flow, cells)
    else:
        guards |= guards_that_pass_nulls_on(flow, cells, facts)
        if is_part:
            guards |= guards_around_source(flow, cells, facts)
    return _Trace(cells, facts, guards)


def unexpected_nulls(facts: Facts, nullable: Collection[Slot]) -> frozenset[Slot]:
    """`old.area = new.width * 2;` does not expect a null in `width`, unless its type has a place for one."""
    unchecked = _select(facts, Purpose.READ) - _select(facts, Purpose.TESTED)
    return frozenset(slot for slot in unchecked if slot not in nullable)


def guards_of_pointer(flow: Flow, cells: Iterable[Cell]) -> frozenset[Slot]:
    """After `if (new.host) old.name = "known";`, a pointer or a string `name` stays null where `host` is null.

    That does not hold for the elements of an array, since one null element does not empty the field.
    """
    return _find_guards(flow, (cell for cell in cells if not _is_element(cell)))


def guards_that_pass_nulls_on(flow: Flow, cells: Iterable[Cell], facts: Facts) -> frozenset[Slot]:
    """`if (new.x is there) old.y = ...; else make old.y null;` checks `x`, but still has no value for its null.

    The same holds if the other branch refuses the record, because `y` has no place for a null.
    """
    return _find_guards(flow, cells) & _select(facts, Purpose.NULLS)


def guards_around_source(flow: Flow, cells: Iterable[Cell], facts: Facts) -> frozenset[Slot]:
    """`if (new.gps) old.place.lat = new.gps->lat;` has no value for `place.lat` where `gps` is null.

    Generated programs write this for the parts of a structure or an array that cannot itself be null.
    """
    around_sources = {slot[:-1] for slot in _select(facts, Purpose.READ)}
    return _find_guards(flow, cells) & around_sources


def _find_guards(flow: Flow, cells: Iterable[Cell]) -> frozenset[Slot]:
    """Find the slots of the input that the program has found present before each write to any of some cells."""
    guards = [flow.guards.get(cell, frozenset()) for cell in cells]
    return frozenset.intersection(*guards) if guards else frozenset()


def _is_element(cell: Cell) -> bool:
    return cell.slot[-1:] == (EACH,)


def _sum_up(
    facts: Facts, nullable: Collection[Slot], guards: frozenset[Slot] = frozenset(), *, is_moved: bool = False
) -> Dependence:
    return Dependence(
        read=_select(facts, Purpose.READ),
        tested=_select(facts, Purpose.TESTED),
        strict=unexpected_nulls(facts, nullable) | guards,
        statements=frozenset(fact for fact in facts if isinstance(fact, int)),
        is_moved=is_moved,
    )


def _select(facts: Facts, purpose: Purpose) -> frozenset[Slot]:
    return frozenset(fact.slot for fact in facts if isinstance(fact, Use) and fact.purpose is purpose)


def slots_to_sources(slots: Iterable[Slot]) -> frozenset[Path]:
    """Return the fields of some slots, without the structures that only lead to others.

    >>> sorted(slots_to_sources([("track",), ("track", EACH), ("track", EACH, "lat"), ("id",)]))
    [('id',), ('track', 'lat')]
    """
    paths = frozenset(map(slot_to_path, slots))
    return paths - {prefix for path in paths for prefix in list_prefixes(path[:-1])}
