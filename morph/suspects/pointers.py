"""Finds writes through a pointer of the output that the program never sets. Each ends its record."""

from __future__ import annotations

from collections.abc import Iterator

from ecode.analysis.slices import find_output_path
from ecode.typed import AddressOf, Assign, CompoundAssign, CopyRecord, Read, Target, root, walk
from ecode.types import Pointer, Record
from morph.suspects.find import Suspect
from morph.transforms import compile_transform


def check_pointers(old: Record, new: Record, ecode: str) -> Iterator[Suspect]:
    """Yield one suspect for each such pointer of a complete step. Raises MORPH_BAD_TRANSFORM."""
    nodes = list(walk(compile_transform(ecode, new, old).checked.body))
    settled = {
        find_output_path(node.place)
        for node in nodes
        if isinstance(node, CopyRecord | AddressOf) or (isinstance(node, Assign) and isinstance(node.type, Pointer))
    }
    for place in (node.place for node in nodes if isinstance(node, Assign | CompoundAssign | CopyRecord)):
        match root(place):
            case Target(pointer=Read() as read) if pointer := find_output_path(read.place):
                if not any(pointer[:depth] in settled for depth in range(len(pointer) + 1)):
                    settled.add(pointer)
                    name, outer = ".".join(find_output_path(place) or ()), ".".join(pointer)
                    reason = f"`ecode` writes {name!r} through the pointer {outer!r}, which it never sets"
                    yield Suspect(reason, f'fill the field by changes={{"{name}": ...}}, and not in `ecode`')
