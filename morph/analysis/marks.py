"""The ways in which a program asks whether a place is null, and makes one null."""

from __future__ import annotations

from dataclasses import replace

from ecode.typed import (
    Arithmetic,
    Assign,
    Compare,
    CompoundAssign,
    Constant,
    Convert,
    Element,
    FieldOf,
    Not,
    Place,
    Present,
    Read,
    Structs,
    Typed,
    Unset,
)
from ecode.types import Basic, Kind, Pointer


def find_tested(condition: Typed, structs: Structs, *, by_bits: bool = True) -> tuple[Place, bool] | None:
    """The place that a condition tests for null, and whether it is true if the place is present.

    Args:
        by_bits: whether a test of the bit in the hidden field counts.
    """
    marked: Place | None = None
    match condition:
        case Not(value=value):
            test = find_tested(value, structs, by_bits=by_bits)
            return test and (test[0], not test[1])
        case Compare(op="==" | "!=", left=value, right=Constant(value=None)):
            test = find_tested(value, structs, by_bits=by_bits)
            return test and (test[0], test[1] == (condition.op == "!="))
        case Present(place=place) | Read(type=Pointer() | Basic(Kind.STRING), place=place):
            return place, True
        case Read(place=mark):
            marked = find_marked(mark, structs)
        case Arithmetic(op="&", left=Convert(value=Read(place=byte)), right=Constant(value=mask)) if by_bits:
            marked = _find_masked(byte, mask, structs)
    return None if marked is None else (marked, False)


def find_nulled(node: Typed, structs: Structs) -> Place | None:
    """The place that an assignment makes null: by `unset`, by NULL, or by its mark in a hidden field."""
    match node:
        case Unset(place=field):
            return field
        case Assign(place=place, value=Constant(value=None)):
            return place
        case Assign(place=mark, value=Constant(value=int(number))) if number:
            return find_marked(mark, structs)
        case CompoundAssign(op="|", place=byte, value=Constant(value=mask)):
            return _find_masked(byte, mask, structs)
    return None


def find_marked(mark: Place, structs: Structs) -> Place | None:
    """The element that a byte of a hidden array can make null."""
    if not (isinstance(mark, Element) and isinstance(mark.array, FieldOf)):
        return None
    fields = structs[mark.array.struct].fields
    name = next((array.name for array in fields if array.notes.null_items == mark.array.name), None)
    return None if name is None else replace(mark, array=replace(mark.array, name=name))


def list_masked(byte: Place, structs: Structs) -> dict[int, Place]:
    """If a place is in the hidden field of bits: the fields that have one, by its number."""
    if not (isinstance(byte, Element) and isinstance(byte.array, FieldOf)):
        return {}
    struct = structs[byte.array.struct]
    fields = struct.fields if struct.null_bits == struct.find(byte.array.name) else ()
    return {f.notes.null_bit: replace(byte.array, name=f.name) for f in fields if f.notes.null_bit is not None}


def _find_masked(byte: Place, mask: object, structs: Structs) -> Place | None:
    match byte, mask:
        case Element(index=Constant(value=int(number))), int(bit) if 0 < bit < 256 and bit.bit_count() == 1:
            return list_masked(byte, structs).get(8 * number + bit.bit_length() - 1)
    return None
