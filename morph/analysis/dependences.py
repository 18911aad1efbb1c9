"""What each field of a transform's output depends on, and which nulls of the input the program does not expect there.

It expects those that the type of its input shows, and those that it tests for. A guard that only passes a null on, or
refuses it for lack of a place, gives no value for it either.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, replace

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
    """Of a field; of a structure, only what decides whether it is there, and how many of it.

    Attributes:
        read, tested: slots of the input.
        strict: the slots whose null leaves the field without a value, where what is around them is present.
        statements: those that it needs and that may trap, by their places in the text.
        is_moved: whether it comes in a whole structure or behind a pointer, and so with its marks of nulls.
    """

    read: frozenset[Slot]
    tested: frozenset[Slot]
    strict: frozenset[Slot]
    statements: frozenset[int]
    is_moved: bool = False


class Dependences:
    """Of a checked program from `source` to `target`.

    Attributes:
        fields: of the output.
        statements: by their places in the text.

    Raises MORPH_TOO_COMPLEX.
    """

    def __init__(self, program: TypedProgram, source: Record, target: Record) -> None:
        slots = record_to_slots(source)
        self._is_nullable = dict.fromkeys(slots, False) if program.source.startswith(FOR_NULLABLE_TWINS) else slots
        self._flow = Flow(fold_constants(program), slots)
        self._reached: dict[Path, tuple[set[Cell], Facts, frozenset[Slot]]] = {
            (): ({Cell(Mode.OUT)}, frozenset(), frozenset())
        }
        self.fields = {path: self._follow(path, flat(field.type)) for path, field in list_fields(target)}
        self.statements = {at: self._sum_up(facts) for at, facts in self._flow.operands.items()}

    def _follow(self, path: Path, type_: Type) -> Dependence:
        """Goes from the cells of a structure to the values of one of its fields."""
        flow, (cells, facts, null_with) = self._flow, self._reached[path[:-1]]
        cells, is_part = flow.enter(cells, path[-1]), len(path) > 1
        while isinstance(type_, Array | Pointer):
            facts |= (own := flow.read(cells, type_))
            if isinstance(type_, Array):
                cells, type_, is_part = flow.enter(cells, EACH), type_.element, True
            else:
                null_with |= self._find_guards(cell for cell in cells if EACH not in cell.slot[-1:])
                cells, type_ = find_targets(own), type_.target
        facts |= flow.read(cells)
        self._reached[path] = cells, facts, null_with
        # Generated programs leave a structure or an array as it is, if it cannot be null and its source is.
        entered = {slot[:-1] for slot in _select(facts, Purpose.READ)} if is_part else set()
        stays_null = type_ == STRING and not any(EACH in cell.slot[-1:] for cell in cells)
        guards = self._find_guards(cells)
        null_with |= guards if stays_null else guards & (entered | _select(facts, Purpose.NULLS))
        is_moved = all(cell.owner is Mode.IN or cell in flow.copied for cell in cells)
        return replace(self._sum_up(facts, null_with), is_moved=is_moved)

    def _find_guards(self, cells: Iterable[Cell]) -> frozenset[Slot]:
        guards = [self._flow.guards.get(cell, frozenset()) for cell in cells]
        return frozenset.intersection(*guards) if guards else frozenset()

    def _sum_up(self, facts: Facts, null_with: Collection[Slot] = ()) -> Dependence:
        read, tested = _select(facts, Purpose.READ), _select(facts, Purpose.TESTED)
        strict = frozenset(slot for slot in read - tested if not self._is_nullable[slot]).union(null_with)
        return Dependence(read, tested, strict, frozenset(fact for fact in facts if isinstance(fact, int)))


def _select(facts: Facts, purpose: Purpose) -> frozenset[Slot]:
    return frozenset(fact.slot for fact in facts if isinstance(fact, Use) and fact.purpose is purpose)


def slots_to_sources(slots: Iterable[Slot]) -> frozenset[Path]:
    """The fields of some slots, without the structures that only lead to others."""
    paths = frozenset(map(slot_to_path, slots))
    return paths - {prefix for path in paths for prefix in list_prefixes(path[:-1])}
