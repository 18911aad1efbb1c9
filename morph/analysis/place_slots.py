"""Relates the places in a program to the slots of its records."""

from __future__ import annotations

from ecode import Mode
from ecode.in_a_row import EACH
from ecode.typed import Element, FieldOf, Parameter, Place, Read, Target
from morph.analysis.slots import Slot


def place_to_slot(place: Place) -> Slot:
    """Return the slot of a place in the parameter or variable that it is part of, or whose pointers lead to it."""
    match place:
        case FieldOf():
            return (*place_to_slot(place.record), place.name)
        case Element(array=Element() as row):
            return place_to_slot(row)
        case Element():
            return (*place_to_slot(place.array), EACH)
        case Target(pointer=Read(place=pointer)):
            return place_to_slot(pointer)
    return ()


def list_around(place: Place) -> list[Place]:
    """List a place and those that contain it or point to it, the outermost first."""
    match place:
        case FieldOf(record=outer) | Element(array=outer) | Target(pointer=Read(place=outer)):
            return [*list_around(outer), place]
    return [place]


def is_of_record(place: Place) -> bool:
    """Whether a place is in the arriving record."""
    base = list_around(place)[0]
    return isinstance(base, Parameter) and base.param.mode is Mode.IN
