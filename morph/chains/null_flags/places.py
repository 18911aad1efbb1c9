"""Says for each place of a program whether it is null, and how it is made null.

| the place                       | is null if               | takes a null                         |
| ------------------------------- | ------------------------ | ------------------------------------ |
| in the input                    | `present` says so        |                                      |
| a variable                      | a second variable is set | unless a pointer may read it later   |
| a string                        | it is NULL               | always                               |
| a field or an element elsewhere | its mark is set          | if `room` can give it a mark         |
| the hidden count of a list      | the list is null         | if the list does                     |

State takes none. Only places that some statement makes null get a flag, so a program is rewritten until it has no
further such place.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import replace
from functools import cached_property

from ecode import Mode
from ecode.support.escaping import printable
from ecode.typed import (
    AddressOf,
    Assign,
    Call,
    CompoundAssign,
    CopyRecord,
    Element,
    Expression,
    FieldOf,
    Local,
    Place,
    Present,
    Read,
    Target,
    Typed,
    TypedProgram,
    Unset,
    Variable,
    is_of_input,
    place_text,
    root,
    walk,
)
from ecode.typed.walking import innermost_field
from ecode.types import INT32, STRING, Array, Pointer, Ref, Struct, dimensions
from morph.analysis.place_slots import is_of_record, list_around, place_to_slot
from morph.analysis.slots import Slot, list_prefixes
from morph.chains.null_flags.nodes import any_of, assign, blank, negate, number, read
from morph.chains.null_flags.room import Room, find_holder
from morph.chains.traps import Traps
from morph.refusals import NULL_IN

type Holder = Variable | tuple[str, bool]
"""A variable; or the name of fields, and whether their elements are meant."""


class NullPlaces:
    """The places of one program, and the variables and traps that are added to it.

    Args:
        may_be_null: says of a slot of the input whether a record can have a null there.
        nulled: the holders that are known to get nulls.
        optional: where the places are in the text whose nulls count as zero.
    """

    def __init__(
        self,
        program: TypedProgram,
        may_be_null: Callable[[Slot], bool],
        room: Room,
        nulled: Collection[Holder],
        optional: Collection[int] = (),
    ) -> None:
        self.program, self.room = program, room
        self.may_be_null = may_be_null
        self.nulled = set(nulled)
        self._optional = optional
        self._is_filter = all(param.mode is not Mode.OUT for param in program.params)
        self.traps = Traps(program)
        self._flags: dict[Variable, Local] = {}

    def is_added(self, place: Place) -> bool:
        """Whether a place is a variable of a check or a flag, and so none of the program's own."""
        return isinstance(place, Local) and place.variable.at >= (self.program.added_at or self.traps.at)

    def has_effect(self, node: Typed) -> bool:
        """Whether a node changes anything that the program's own text can see."""
        parts = [part for part in walk(node) if isinstance(part, Assign | CompoundAssign | CopyRecord | Unset | Call)]
        return any(
            not (part.function.is_pure if isinstance(part, Call) else self.is_added(part.place)) for part in parts
        )

    # Finding nulls

    def find_flag(self, place: Place) -> Expression | None:
        """Return what says whether the value at a place is null; None if it never is. A pointer is its own null."""
        if lists := self.list_counted(place):
            return self.find_flag(lists[0])
        if isinstance(place, Local) and place.type != STRING:
            return read(self._find_variable_flag(place)) if place.variable in self.nulled else None
        field = innermost_field(place)
        if isinstance(place.type, Pointer) or (field and field.name in self.program.structs[field.struct].null_marks):
            return None
        if is_of_input(place):
            return self._find_in_input(place) if is_of_record(place) else None
        if place.type == STRING:
            return negate(Read(place.at, STRING, place)) if find_holder(place) in self.nulled else None
        parts = (part for part in list_around(place) if isinstance(part, FieldOf | Element))
        return any_of(_is_absent(part) for part in parts if find_holder(part) in self.nulled)

    def _find_in_input(self, place: Place) -> Expression | None:
        """An array is tested before its element, whose index is beyond a null array."""
        if place.at in self._optional:
            return None
        around = list_around(place)
        arrays = [part.array for part in around if isinstance(part, Element) and not isinstance(part.array, Element)]
        flags, depth = [], 0
        for part in (*arrays, place):
            slots = list_prefixes(place_to_slot(part))[depth:]
            if (
                part.type == STRING
                or any(map(self.may_be_null, slots))
                or (self._is_filter and self._has_own_count(part))
            ):
                flags.append(_is_absent(part))
            depth += len(slots)
        return any_of(flags)

    def list_hollow(self, place: Place) -> list[Expression]:
        """List what says that an array around a place is a null pointer, although its own count announces elements.

        Any C sender can store that, whatever its type declares. Flags for it would slow each loop that fills an array
        from such a one, so only a filter has them.
        """
        arrays = (part.array for part in list_around(place) if isinstance(part, Element) and is_of_record(place))
        counted = () if self._is_filter else filter(self._has_own_count, arrays)
        return [_is_absent(array) for array in counted if not self.may_be_null(place_to_slot(array))]

    def _has_own_count(self, array: Place) -> bool:
        if not (isinstance(array, FieldOf) and isinstance(array.type, Array)):
            return False
        names = (dim for dim in dimensions(array.type) if isinstance(dim, str))
        return any(count and not count.notes.hidden for count in map(self.program.structs[array.struct].find, names))

    def list_counted(self, place: Place) -> list[FieldOf]:
        """List the arrays whose hidden count a place is."""
        if not isinstance(place, FieldOf) or place.name not in (struct := self.program.structs[place.struct]).controls:
            return []
        count = struct.find(place.name)
        arrays = (field for field in struct.fields if place.name in Struct("", (field,)).controls)
        visible = (field for field in arrays if count and count.notes.hidden and not field.notes.hidden)
        return [replace(place, type=field.type, name=field.name) for field in visible]

    def _find_variable_flag(self, place: Local) -> Local:
        if place.variable not in self._flags:
            self._flags[place.variable] = self.traps.declare(INT32)
        return self._flags[place.variable]

    # Storing nulls

    def make_null(self, place: Place) -> list[Expression] | None:
        """Return the steps that make a place null; None if it takes no null."""
        at, base = place.at, root(place)
        if isinstance(base, Target) or (isinstance(base, Local) and base.variable.is_static):
            return None
        if lists := self.list_counted(place):
            steps = [self.make_null(array) for array in lists]
            return None if None in steps else [step for own in steps for step in own or ()]
        holder = find_holder(place)
        if holder is None or self._is_read_by_pointer(holder):
            return None
        if isinstance(place, Local) and place.type != STRING:
            if isinstance(place.type, Ref | Array):
                return None
            self.nulled.add(holder)
            return [assign(place, blank(at, place.type)), assign(self._find_variable_flag(place), number(at, 1))]
        is_own_null = place.type == STRING or isinstance(place.type, Pointer)
        if not (is_own_null or self.room.takes_null(place, place_to_slot(place))):
            return None
        self.nulled.add(holder)
        if is_own_null:
            return [Assign(at, place.type, place, blank(at, place.type))]
        assert isinstance(place, FieldOf | Element)
        return [Unset(at, None, place)]

    def make_present(self, place: Place) -> list[Expression]:
        """Return the steps that follow the assignment of a value. One to a field clears its mark by itself."""
        if not isinstance(place, Local) or place.type == STRING or place.variable not in self.nulled:
            return []
        return [assign(self._find_variable_flag(place), number(place.at, 0))]

    @cached_property
    def _pointing(self) -> list[AddressOf]:
        return [node for node in walk(self.program.body) if isinstance(node, AddressOf) and not is_of_input(node.place)]

    def _is_read_by_pointer(self, holder: Holder) -> bool:
        """A pointer takes the flag that a variable has at that moment, so the variable must be final by then."""
        if not (pointing := self._pointing):
            return False
        if not isinstance(holder, Variable):
            fields = (innermost_field(node.place) for node in pointing if not isinstance(node.type.target, Ref))
            return any(field and field.name == holder[0] for field in fields)
        writes = (node for node in walk(self.program.body) if isinstance(node, Assign | CompoundAssign | CopyRecord))
        last = max((node.at for node in writes if find_holder(root(node.place)) is holder), default=0)
        return any(node.at < last for node in pointing if find_holder(root(node.place)) is holder)

    # Bad records

    def refuse(self, node: Typed, reached: str) -> Expression:
        """Return an expression that ends the record, since a null in a node of the program reaches something."""
        names = " or ".join(dict.fromkeys(self._name_nulls(node))) or "a value"
        line = self.program.source.count("\n", 0, node.at) + 1
        return self.refuse_for(f"{names} reaches {reached} in line {line}")

    def refuse_for(self, reason: str) -> Expression:
        return self.traps.add((), printable(NULL_IN + reason))

    def _name_nulls(self, node: Typed) -> Iterator[str]:
        for part in walk(node):
            if (
                isinstance(part, Read | AddressOf)
                and not self.is_added(part.place)
                and self.find_flag(part.place) is not None
            ):
                yield place_text(next(iter(self.list_counted(part.place)), part.place))


def _is_absent(place: Place) -> Expression:
    return negate(Present(place.at, INT32, place))
