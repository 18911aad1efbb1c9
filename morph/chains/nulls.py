"""Which fields of a transform's output are null for which nulls of its input (docs/internals/decisions/nulls.md)."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property

import ecode
from ecode.in_a_row import EACH, InputField, Inputs
from ecode.passes.guard_statements import guard_statements
from ecode.passes.narrow_output import narrow_output
from ecode.program import replace_tree
from ecode.types import STRING, Record
from morph.analysis.slots import Slot, list_fields, list_prefixes, locate_values, record_to_slots, slot_to_path
from morph.effects import (
    Computed,
    Copy,
    Effects,
    Linear,
    Unwritten,
    effect_at,
    find_exact_source,
    parameter_type,
    program_to_dependences,
    programs_to_effects,
)
from morph.refusals import NOT_NULLABLE, TRAP, remark
from morph.units import Path

_NONE: Inputs = frozenset()


@dataclass(frozen=True, slots=True)
class InputNulls:
    """Where the records that enter a program may have nulls.

    Attributes:
        record: the type that they were written as.
        absent: the fields that earlier nulls may make null, in all elements of an array at once.
        lost: for fields in arrays, the earlier elements whose nulls they have as zeros.
    """

    record: Record
    absent: Collection[Path] = ()
    lost: Mapping[Path, Inputs] = field(default_factory=dict)


class NullPropagation:
    """How nulls pass through the program that has a number in its chain, into some outermost fields.

    Args:
        before, after: the effects of the chain without the program, and with it.

    Attributes:
        null_with: for each field that may get a value, the inputs that make it null.
    """

    def __init__(
        self,
        program: ecode.Program,
        number: int,
        names: Collection[str],
        arrival: InputNulls,
        before: Effects,
        after: Effects,
    ) -> None:
        self._program, self._number, self._names, self._arrival, self._before = program, number, names, arrival, before
        self._input, self._output = parameter_type(program, ecode.Mode.IN), parameter_type(program, ecode.Mode.OUT)
        self._inputs, self._effects = dict(list_fields(self._input)), programs_to_effects([program])
        self.null_with: dict[Path, Inputs] = {}
        self._lost: dict[Path, Inputs] = {}
        self._refused: dict[Path, Inputs] = {}
        self._strings: set[Path] = set()
        marks = {name for struct in self._output.structs for name in struct.null_marks}
        structures = {path[:-1] for path in self._inputs}
        shared: dict[Path, Inputs] = {}
        for path, own in reversed(list(list_fields(self._output))):
            if (
                path[0] not in names
                or isinstance(after.get(path), Unwritten)
                or (own.notes.hidden and own.name in marks)
            ):
                continue
            # A structure is null with the one that all its parts come from.
            wholes = (cause for cause in shared.get(path, ()) if slot_to_path(cause.path) in structures)
            causes = self.null_with[path] = self._trace(path, is_structure=path in shared).union(wholes)
            if not own.notes.hidden:
                shared[path[:-1]] = shared.get(path[:-1], causes) & causes
            if own.type == STRING:
                self._strings.add(path)

    @property
    def loses_elements(self) -> bool:
        """Whether the null of a single element may have no place in the output."""
        refuses = NOT_NULLABLE in self._program.source and any(map(self._is_single, record_to_slots(self._input)))
        return bool(self._lost or self._refused) or refuses

    @property
    def departure(self) -> InputNulls:
        """What the next program meets; it expects any string to be null."""
        absent = {path for path, causes in self.null_with.items() if causes} - self._strings
        return InputNulls(self._output, absent, self._lost)

    def guard(self, *, fills_columns: bool) -> ecode.Program:
        """The part of the program that the fields need. It ends a record where a null element would count as zero."""
        refused = self._refused | self._lost if fills_columns else self._refused
        reason = f"gets a null in an array, where it {NOT_NULLABLE}"
        required = {f"{TRAP};{remark(path, reason)}": causes for path, causes in refused.items()}
        sliced = self._program.slices.sliced(self._names)
        sliced = sliced if fills_columns else narrow_output(sliced)
        return replace_tree(self._program, guard_statements(sliced, self._find_needed, required))

    def _trace(self, path: Path, *, is_structure: bool) -> Inputs:
        """The inputs that make a field null. Notes those that are null for single elements of it."""
        effect, slots = self._effects[path], set[Slot]()
        if isinstance(effect, Computed):
            slots |= program_to_dependences(self._program).fields[path].strict
        if source := effect.source if isinstance(effect, Copy | Linear) else find_exact_source(effect):
            slots.update(list_prefixes(locate_values(self._input).get(source, ())))
        causes = self._select(slots)
        if is_structure and not isinstance(effect, Computed):
            return causes
        singles = (slot for slot in slots if self._is_single(slot) and not self._keeps_null(path, slot))
        read = program_to_dependences(self._program).fields[path].read if is_structure else effect.sources
        lost = _NONE.union(*(self._arrival.lost.get(slot_to_path(slot), ()) for slot in read))
        elements = lost | {InputField(self._number, slot) for slot in singles}
        if EACH not in locate_values(self._output)[path]:
            return causes | elements
        if elements:
            (self._lost if source else self._refused)[path] = elements
        return causes

    def _select(self, slots: Iterable[Slot]) -> Inputs:
        """Those slots of the input that may be null, and then in all elements of the arrays around them."""
        stored, absent = record_to_slots(self._arrival.record), self._arrival.absent
        fields = (slot for slot in slots if slot[-1] != EACH and not self._is_single(slot))
        nullable = (slot for slot in fields if stored.get(slot, True) or slot_to_path(slot) in absent)
        return frozenset(InputField(self._number, slot) for slot in nullable)

    def _is_single(self, slot: Slot) -> bool:
        """Whether a slot of the input may be null in one element, and not in the next."""
        return EACH in slot and record_to_slots(self._arrival.record).get(slot, False)

    def _keeps_null(self, path: Path, slot: Slot) -> bool:
        """Whether the program itself gives the nulls of a slot in an array to a field."""
        dependence, outputs = program_to_dependences(self._program).fields[path], record_to_slots(self._output)
        places = list_prefixes(locate_values(self._output)[path])
        has_room = any(outputs[place] for place in places if EACH in place or EACH not in places[-1])
        return has_room and (slot in dependence.tested or (dependence.is_moved and record_to_slots(self._input)[slot]))

    @cached_property
    def _dependants(self) -> dict[int, list[Path]]:
        """The fields that need each statement."""
        dependants: dict[int, list[Path]] = {}
        for path, dependence in program_to_dependences(self._program).fields.items():
            for at in dependence.statements:
                dependants.setdefault(at, []).append(path)
        return dependants

    def _find_needed(self, at: int) -> Inputs | None:
        """The inputs without which a statement is of no use; None if it never is of any."""
        if at in self._dependants:
            causes = [self.null_with[path] for path in self._dependants[at] if path in self.null_with]
            return frozenset.intersection(*causes) if causes else None
        strict = program_to_dependences(self._program).statements[at].strict
        effects = (effect_at(self._before, slot_to_path(slot)) for slot in strict)
        is_dropped = any(isinstance(effect, Unwritten) and effect.default is None for effect in effects)
        return None if is_dropped else self._select(strict)
