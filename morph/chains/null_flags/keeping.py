"""`keep_nulls` rewrites a program for the nulls that its input may have.

>>> import ecode
>>> from ecode.types import FLOAT64, Field, record
>>> weather = ecode.Param("input", record("weather", [Field("celsius", FLOAT64)]))
>>> is_cold = ecode.compile("{ return input.celsius < 5; }", [weather])
>>> is_cold.run({"input": {}}).returned
1
>>> keep_nulls(is_cold, lambda slot: True).run({"input": {}}).returned
0
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import replace

from ecode import Mode, Program
from ecode.typed import (
    AddressOf,
    Block,
    CopyRecord,
    Element,
    Parameter,
    Present,
    Read,
    Statement,
    Target,
    Typed,
    TypedProgram,
    Unset,
    is_of_input,
    rewritten,
    walk,
)
from ecode.typed.walking import is_null_number
from ecode.types import STRING, Pointer, Record
from morph.analysis.place_slots import is_of_record, place_to_slot
from morph.analysis.slots import Slot, record_to_slots
from morph.chains.null_flags.optional_terms import find_optional_terms
from morph.chains.null_flags.places import Holder, NullPlaces
from morph.chains.null_flags.room import Room, find_holder, list_structs
from morph.chains.null_flags.statements import StatementWriter
from morph.effects import parameter_type


def keep_nulls(
    program: Program,
    may_be_null: Callable[[Slot], bool],
    *,
    written: Program | None = None,
    among: Collection[int] | None = None,
    has_fixed_output: bool = False,
) -> Program:
    """Return a program that keeps nulls; the program itself if it meets none. Its types may have further marks.

    Args:
        may_be_null: says of a slot of the input whether a record can have a null there. Any string can be null.
        written: the program without checks, if it has any. Only this one shows its sums as they are written.
        among: the places in the text of the outermost statements to rewrite; by default all.
        has_fixed_output: whether the output is stored as its type is, and so takes only the nulls that this declares.
    """
    tree, record = program.checked, parameter_type(program, Mode.IN)
    room = Room(tree, parameter_type(program, Mode.OUT) if has_fixed_output else None)
    nulled = {*_list_moved(tree, record, may_be_null)}
    nulled |= {own for node in walk(tree.body) if isinstance(node, Unset) and (own := find_holder(node.place))}
    if not _meets_null(tree, NullPlaces(tree, may_be_null, room, nulled)):
        return program
    optional = find_optional_terms((written or program).checked)
    while True:
        places = NullPlaces(tree, may_be_null, room, nulled, optional)
        body = _rewrite(places, among)
        if places.nulled == nulled:
            break
        nulled = places.nulled
    asked = (node.place for node in walk(body) if isinstance(node, Present) and isinstance(node.place, Element))
    flagged = places.traps.rebuild(_move_added(body, tree.body, places.traps.at))
    return room.add_marks(program, flagged, {*nulled, *map(find_holder, asked)})


def _meets_null(tree: TypedProgram, places: NullPlaces) -> bool:
    for node in walk(tree.body):
        if isinstance(node, Read | AddressOf) and places.find_flag(node.place) is not None:
            return True
        if is_null_number(node, tree.source) or (isinstance(node, Read) and places.list_hollow(node.place)):
            return True
        if isinstance(node, CopyRecord | AddressOf) or (isinstance(node, Present) and isinstance(node.place, Element)):
            return True
    return False


def _rewrite(places: NullPlaces, among: Collection[int] | None) -> Statement:
    tree, writer = places.program, StatementWriter(places)

    def rewrite(statement: Statement) -> Statement:
        if among is None or (statement.at in among and not isinstance(statement, Block)):
            return writer.rewrite(statement)
        if isinstance(statement, Block):
            return replace(statement, statements=tuple(map(rewrite, statement.statements)))
        return statement

    body = rewrite(tree.body)
    (given,) = (param for param in tree.params if param.mode is Mode.IN)
    checks = writer.check_pointers(Parameter(body.at, tree.param_types[given.name], given))
    return Block(body.at, (*checks, *(body.statements if isinstance(body, Block) else [body])))


def _move_added(body: Statement, original: Statement, added_at: int) -> Statement:
    """Place the new nodes after the text, where they count towards no limit."""
    known = {(type(node), node.at) for node in walk(original)}

    def move(node: Typed) -> Typed:
        return node if node.at > added_at or (type(node), node.at) in known else replace(node, at=added_at)

    return rewritten(body, move)


def _list_moved(tree: TypedProgram, record: Record, may_be_null: Callable[[Slot], bool]) -> Iterator[Holder]:
    """List what may be null in the structures of the input that a program copies or points to."""
    followed = {id(node.pointer) for node in walk(tree.body) if isinstance(node, Target)}
    for node in walk(tree.body):
        is_pointer = isinstance(node, Read | AddressOf) and isinstance(node.type, Pointer) and id(node) not in followed
        if isinstance(node, CopyRecord):
            place = node.source
        elif is_pointer and isinstance(node, Read | AddressOf):
            place = node.place
        else:
            continue
        if is_of_input(place) and not is_of_record(place):
            continue
        start = place_to_slot(place) if is_of_record(place) else ()
        related = (slot for slot in record_to_slots(record) if slot[: len(start)] == start[: len(slot)])
        has_nulls = any(map(may_be_null, related))
        for name in list_structs([place.type], tree.structs):
            for field in tree.structs[name].fields:
                if field.type == STRING or has_nulls:
                    yield from ((field.name, False), (field.name, True))
