"""Traces which nulls of a program's input make which fields of its output null (docs/internals/decisions/nulls.md).

E-code reads a null as zero, so nulls are tracked beside the program, once for each field of a record. The *causes* of
a field are the inputs that it is copied from, or computed from without a test. That cannot express the null of a single
element of an array. Unless the program handles it, there are these cases:

    old.area = new.w * new.h          `area` is null if `w` or `h` is
    old.sum += new.v[i]               `sum` is null if an element of `v` is
    old.u[i] = new.v[i]               the null is *lost*; that is an error if `u` becomes a column
    old.u[i] = new.v[i] * new.v[i]    the null is *refused*: the record is bad

Hand-written statements get flags instead (`null_flags`).
A *slot* is a path that tells an array from its elements, which it marks with `EACH`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from functools import cached_property

import ecode
from ecode.analysis.bounds import flat_statements
from ecode.in_a_row import EACH, InputField, Inputs
from ecode.passes.guard_statements import guard_statements
from ecode.passes.narrow_output import narrow_output
from ecode.program import replace_tree
from ecode.typed import walk
from ecode.types import STRING, Record, Struct
from morph.analysis.dependences import Dependences
from morph.analysis.slots import Slot, list_fields, list_prefixes, locate_values, record_to_slots, slot_to_path
from morph.chains.checks import add_checks
from morph.chains.null_flags.keeping import keep_nulls
from morph.comparison.convertible import shape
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
from morph.handwritten import find_handwritten
from morph.refusals import NOT_NULLABLE, TRAP, remark
from morph.shortform.recovered_fills import find_converted_bytes
from morph.shortform.recovery import recover_expressions
from morph.twins import can_be_null, is_array_pointer, is_in_key, list_inner_array_pointers
from morph.units import Path, field_at, record_to_fields, record_to_leaves, struct_at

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

    def may_be_null(self, slot: Slot) -> bool:
        """Whether a slot may be null where the one around it is not. One that the type lacks may be."""
        return record_to_slots(self.record).get(slot, True) or slot_to_path(slot) in self.absent


class NullPropagation:
    """How nulls pass through one program.

    Args:
        number: the position of the program in its chain.
        names: the outermost fields of its output that are needed.
        before, after: the effects of the chain without the program, and with it.
        idle: the nested values of these fields that are not needed.

    Attributes:
        null_with: for each field that may get a value, the inputs that make it null.
    """

    def __init__(
        self,
        program: ecode.Program,
        number: int,
        names: Collection[str],
        incoming: InputNulls,
        before: Effects,
        after: Effects,
        idle: Collection[Path],
    ) -> None:
        self._program = program
        self._number = number
        self._names = names
        self._idle = idle
        self._incoming = incoming
        self._before = before
        self._input = parameter_type(program, ecode.Mode.IN)
        self._output = parameter_type(program, ecode.Mode.OUT)
        self._effects = programs_to_effects([program])
        self.null_with: dict[Path, Inputs] = {}
        self._lost: dict[Path, Inputs] = {}
        self._refused: dict[Path, Inputs] = {}
        self._strings: set[Path] = set()
        null_elements = frozenset(filter(self._is_null_per_element, record_to_slots(self._input)))
        self._own_statements, self._own_fields = find_handwritten(program, null_elements)
        self._trace_outputs(after)

    @property
    def nullable(self) -> dict[Path, Inputs]:
        """The fields that have any causes, with these."""
        return {path: causes for path, causes in self.null_with.items() if causes}

    @property
    def loses_elements(self) -> bool:
        """Whether the null of a single element may have no place in the output."""
        refuses = NOT_NULLABLE in self._program.source and any(
            map(self._is_null_per_element, record_to_slots(self._input))
        )
        return bool(self._lost or self._refused) or refuses or any(map(self._mistakes_null, self.null_with))

    def _mistakes_null(self, path: Path) -> bool:
        """Whether a generated statement may refuse a null string, or make an empty array or zero bytes of a null.

        Programs see an array in place of a pointer to it, and so can neither write its null nor always read it.
        """
        field = record_to_fields(self._output).get(path)
        if field is None or path in self._idle:
            return False
        sources = list(filter(None, map(record_to_fields(self._input).get, self._effects[path].sources)))
        ends = (field, *sources)
        if len(path) > 1 and any(map(is_array_pointer, ends)):
            return True
        if path in self._structures or not isinstance(self._effects[path], Computed):
            return False
        has_room = can_be_null(field) and not shape(field.type).dims
        may_be_null = any(can_be_null(source) or shape(source.type).core == STRING for source in sources)
        return may_be_null and not has_room and find_converted_bytes(self._program, path) is not None

    def find_output_nulls(self, guarded: ecode.Program) -> InputNulls:
        """What the next program meets after the result of `guard`; it expects any string to be null."""
        absent = self.nullable.keys() - self._strings
        return InputNulls(parameter_type(guarded, ecode.Mode.OUT), absent, self._lost)

    def guard(self, *, fills_columns: bool) -> ecode.Program:
        """The part of the program that the fields need. It ends a record where a null element would count as zero."""
        refused = self._refused | self._lost if fills_columns else self._refused
        reason = f"gets a null in an array, where it {NOT_NULLABLE}"
        required = {f"{TRAP};{remark(path, reason)}": causes for path, causes in refused.items()}
        guarded = replace_tree(
            self._program, guard_statements(self._running.checked, self._find_preconditions, required)
        )
        if self._own_statements:
            guarded = keep_nulls(guarded, self._may_lack, written=self._program, among=self._own_statements)
        return guarded if fills_columns else replace_tree(guarded, narrow_output(guarded.checked))

    def _may_lack(self, slot: Slot) -> bool:
        """Whether a slot of the input may be null, or is a field that an earlier step has left without a value."""
        earlier = self._before.get(slot_to_path(slot)) if slot[-1:] != (EACH,) else None
        return self._incoming.may_be_null(slot) or (isinstance(earlier, Unwritten) and earlier.default is None)

    @cached_property
    def _running(self) -> ecode.Program:
        """The statements that the fields need, with the checks of their values."""
        return add_checks(self._program.writing(self._names), self._idle)

    @cached_property
    def _guarded(self) -> Dependences:
        """Checks make more statements that may trap."""
        has_checks = self._running.source != self._program.source
        return program_to_dependences(self._running if has_checks else self._program)

    def _trace_outputs(self, chain_effects: Effects) -> None:
        """Find the causes of each needed field, and those of parts before those of their structure."""
        marks = {name for struct in self._output.structs for name in struct.null_marks}
        input_structures = {path[:-1] for path, _ in list_fields(self._input)}
        shared_by_parts: dict[Path, Inputs] = {}
        origins: dict[Path, set[Path]] = {}
        for path, output in reversed(list(list_fields(self._output))):
            is_mark = output.notes.hidden and output.name in marks
            if is_mark or path[0] not in self._names or isinstance(chain_effects.get(path), Unwritten):
                continue
            causes = self._trace(path, is_structure=path in shared_by_parts)
            own_origins = origins.get(path) or self._find_read_values(path)
            # A structure is null with the one that all its parts come from, but not with a member of that one.
            for cause in shared_by_parts.get(path, _NONE):
                structure = slot_to_path(cause.path)
                # Other parts may come from a second copy of that structure, under another name.
                near = {origin for origin in own_origins if origin[:1] in ((), structure[:1])}
                is_member = bool(near) and near <= {*list_prefixes(structure[:-1])}
                if structure in input_structures and not is_member:
                    causes |= {cause}
            self.null_with[path] = causes
            if not output.notes.hidden:
                parent = path[:-1]
                shared_by_parts[parent] = shared_by_parts.get(parent, causes) & causes
                origins.setdefault(parent, set()).update(origin[:-1] for origin in own_origins)
            if output.type == STRING:
                self._strings.add(path)
        for path in filter(self._has_flags, self.null_with):
            self.null_with[path] &= self.null_with.get(path[:-1], _NONE)

    def _has_flags(self, path: Path) -> bool:
        """Whether hand-written code computes a value. That finds its own nulls, apart from those of its structure."""
        return path in self._own_fields and path not in self._structures

    def _find_read_values(self, path: Path) -> set[Path]:
        """Find the values of the input that a field is made of. The counts of arrays do not count."""
        return {source for source in self._effects[path].sources if source in self._input_values}

    @cached_property
    def _input_values(self) -> set[Path]:
        leaves = record_to_leaves(self._input)
        return {path for path in leaves if path[-1] not in struct_at(self._input, path[:-1]).controls}

    def _trace(self, path: Path, *, is_structure: bool) -> Inputs:
        """Return the causes of a field, and note the nulls of elements that it loses or refuses."""
        effect = self._effects[path]
        slots = set[Slot]()
        if isinstance(effect, Computed):
            slots |= program_to_dependences(self._program).fields[path].strict
        source = effect.source if isinstance(effect, Copy | Linear) else find_exact_source(effect)
        if source:
            slots.update(list_prefixes(locate_values(self._input).get(source, ())))
        looped = self._find_looped(path)
        slots |= looped
        causes = self._select_nullable(slots | self._find_counted(slots) if is_structure else slots)
        if is_structure and not isinstance(effect, Computed):
            return causes
        if self._has_flags(path) and not any(self._incoming.lost.get(source) for source in effect.sources):
            return causes
        per_element = {slot for slot in slots if self._is_null_per_element(slot) and not self._keeps_null(path, slot)}
        if any(inner in list_prefixes(path) for inner in list_inner_array_pointers(self._output)):
            per_element.update(filter(self._is_null_per_element, looped))  # the program can only leave it empty
        read = program_to_dependences(self._program).fields[path].read if is_structure else effect.sources
        lost = _NONE.union(*(self._incoming.lost.get(slot_to_path(slot), ()) for slot in read))
        elements = lost | {InputField(self._number, slot) for slot in per_element}
        if EACH not in locate_values(self._output)[path]:  # outside arrays, any null element makes the field null
            return causes | elements
        if path in self._idle:
            return causes
        if elements and source:
            self._lost[path] = elements
        elif elements:
            self._refused[path] = elements
        return causes

    def _find_looped(self, path: Path) -> set[Slot]:
        """Find the pointers to arrays over which a generated loop computes a field. It has no value for their nulls.

        A program that keeps pointers does not test them, so they are not among its strict inputs.
        """
        if not isinstance(self._effects[path], Computed) or EACH not in locate_values(self._output)[path]:
            return set()
        inputs = record_to_fields(self._input)
        read = program_to_dependences(self._program).fields[path].read
        arrays = (slot[:-1] for slot in read if slot[-1] == EACH)
        pointers = {slot for slot in arrays if (field := inputs.get(slot_to_path(slot))) and is_array_pointer(field)}
        if not pointers or path in recover_expressions(self._program):
            return pointers
        tested = program_to_dependences(self._program).fields[path].tested
        return set() if path in self._own_fields else pointers - tested

    def _find_counted(self, slots: Collection[Slot]) -> set[Slot]:
        """Find the outermost arrays whose hidden counts are among some slots. What has such a length has their null."""
        top = self._input.structs[0]
        counts = {field.name for field in top.fields if field.notes.hidden and (field.name,) in slots}
        arrays = (field for field in top.fields if counts and not field.notes.hidden)
        return {(field.name,) for field in arrays if Struct("", (field,)).controls & counts}

    def _select_nullable(self, slots: Iterable[Slot]) -> Inputs:
        """Those slots of the input that may be null, and then in all elements of the arrays around them."""
        fields = (slot for slot in slots if slot[-1] != EACH and not self._is_null_per_element(slot))
        return frozenset(InputField(self._number, slot) for slot in filter(self._incoming.may_be_null, fields))

    def _is_null_per_element(self, slot: Slot) -> bool:
        """Whether a slot of the input may be null in one element, and not in the next."""
        return EACH in slot and record_to_slots(self._incoming.record).get(slot, False)

    def _keeps_null(self, path: Path, slot: Slot) -> bool:
        """Whether the program itself gives the nulls of a slot in an array to a field."""
        dependence = program_to_dependences(self._program).fields[path]
        outputs = record_to_slots(self._output)
        places = list_prefixes(locate_values(self._output)[path])
        has_place = any(outputs[place] for place in places if EACH in place or EACH not in places[-1])
        field = field_at(self._output, path)
        is_string = field is not None and shape(field.type).core == STRING
        if is_string and self._effects[path] == Copy(slot_to_path(slot)):
            return True
        is_in_entry = slot.count(EACH) >= places[-1].count(EACH) and slot_to_path(slot) not in self._input_values
        is_around_key = is_in_entry and is_in_key(self._output, path)
        if is_around_key or not (has_place or is_string):  # neither a key nor its entry can be null
            return False
        return slot in dependence.tested or (dependence.is_moved and record_to_slots(self._input)[slot])

    @cached_property
    def _dependants(self) -> dict[int, list[Path]]:
        """The fields that need each statement."""
        dependants: dict[int, list[Path]] = {}
        for path, dependence in self._guarded.fields.items():
            for at in dependence.statements:
                dependants.setdefault(at, []).append(path)
        return dependants

    @cached_property
    def _structures(self) -> set[Path]:
        return {path[:-1] for path in self._effects}

    def _find_preconditions(self, at: int) -> Inputs | None:
        """The inputs without which a statement is of no use; None if it never is of any."""
        if at in self._dependants:
            values = [path for path in self._dependants[at] if path not in self._structures]
            if values and all(path in self._idle for path in values):
                return None
            causes = [self.null_with[path] for path in self._dependants[at] if path in self.null_with]
            return frozenset.intersection(*causes) if causes else None
        strict = self._guarded.statements[at].strict
        effects = (effect_at(self._before, slot_to_path(slot)) for slot in strict)
        is_dropped = any(isinstance(effect, Unwritten) and effect.default is None for effect in effects)
        return None if is_dropped else _NONE if at in self._handwritten else self._select_nullable(strict)

    @cached_property
    def _handwritten(self) -> frozenset[int]:
        """The places in the text of all parts of the hand-written statements."""
        statements = flat_statements(self._running.checked.body) if self._own_statements else ()
        return frozenset(node.at for outer in statements if outer.at in self._own_statements for node in walk(outer))
