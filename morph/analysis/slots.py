"""The places of a record type that may hold a null: its fields, and the elements of its arrays.

>>> from ecode.types import INT32, record
>>> slots = record_to_slots(record("r", [Field("v", Array(Pointer(INT32), (2,)))]))
>>> slots["v",], slots["v", EACH]
(False, True)
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import TypeAlias

from ecode.in_a_row import EACH
from ecode.types import Array, Field, Pointer, Record, flat, references
from morph.errors import check_paths
from morph.units import Path

FOR_NULLABLE_TWINS = "// for the nullable twins of both types\n"
"""The first line of a program whose parameters have a mark for each slot: `to_nullable_twin` of its two types."""

_EMPTY = "\n// without values: "
_EMPTY_LINE = re.compile(rf"{_EMPTY}((?:[0-9a-f]{{2}}|\.)+)$", re.MULTILINE)

Slot: TypeAlias = tuple[str, ...]
"""A path with `EACH` for the step from an array to its elements. Pointers add no step."""


def declare_empty(text: str, paths: Iterable[Path]) -> str:
    """Add a line to a program for each array that it only resizes, and that readers are to get as null.

    No such program is stored. Names may contain any character, so the lines have them in hexadecimal.
    """
    names = (".".join(name.encode(errors="surrogateescape").hex() for name in path) for path in paths)
    return text + "".join(f"{_EMPTY}{name}" for name in names)


def list_declared_empty(text: str) -> list[Path]:
    lines = (line.split(".") for line in _EMPTY_LINE.findall(text))
    return [tuple(bytes.fromhex(name).decode(errors="surrogateescape") for name in line) for line in lines]


def list_fields(record: Record) -> Iterator[tuple[Path, Field]]:
    """All fields, structures before their parts. One that contains itself is entered once. Raises MORPH_TOO_COMPLEX."""
    structs = {struct.name: struct for struct in record.structs}
    waiting: list[tuple[Path, tuple[str, ...]]] = [((), (record.name,))]
    count = 0
    for above, around in waiting:  # grows while it is walked
        check_paths(count := count + len(structs[around[-1]].fields))
        for field in structs[around[-1]].fields:
            yield (path := (*above, field.name)), field
            if len(structs) > 1:
                waiting += [(path, (*around, name)) for name in references(field.type) if name not in around]


@lru_cache(maxsize=1 << 10)
def record_to_slots(record: Record) -> Mapping[Slot, bool]:
    """All slots, outer ones first, and whether a pointer or a mark can make each null. Raises MORPH_TOO_COMPLEX."""
    slots: dict[Slot, bool] = {}
    innermost: dict[Path, Slot] = {(): ()}
    for path, field in list_fields(record):
        slot, type_ = (*innermost[path[:-1]], field.name), flat(field.type)
        slots[slot] = field.notes.null_bit is not None or isinstance(field.type, Pointer)
        while isinstance(type_, Array | Pointer):
            if isinstance(type_, Array):
                slot = (*slot, EACH)
                slots[slot] = field.notes.null_items is not None or isinstance(type_.element, Pointer)
            type_ = type_.element if isinstance(type_, Array) else type_.target
        innermost[path] = slot
    return slots


@lru_cache(maxsize=1 << 10)
def locate_values(record: Record) -> Mapping[Path, Slot]:
    """The innermost slot of each field: for an array, that of its elements."""
    return {slot_to_path(slot): slot for slot in record_to_slots(record)}


def slot_to_path(slot: Slot) -> Path:
    return tuple(step for step in slot if step != EACH) if EACH in slot else slot


def list_prefixes(slot: Slot) -> list[Slot]:
    """Those around a slot or a path, from the outermost on, and itself."""
    return [slot[: depth + 1] for depth in range(len(slot))]
