"""A format -> the table of `struct pbio_node` by which `runtime.h` walks its records."""

from __future__ import annotations

from dataclasses import dataclass, replace

from ecode.types import STRING, Array, Basic, Kind, Pointer, Ref, Type, static_count
from pbio_spark.formats import Format
from pbio_spark.wire.images import StructImage, images_of


@dataclass(frozen=True, slots=True)
class WalkNode:
    """A `struct pbio_node`; `kind` is the name of its constant without `PBIO_`."""

    kind: str
    offset: int
    size: int
    count: int = 0
    child: int = 0
    next: int = 0
    counts: int = 0


def format_to_nodes(form: Format) -> list[WalkNode]:
    """The table, with the record first. Neighbouring values without pointers and padding are one node.

    >>> from pbio_spark.formats.record_json import json_to_record
    >>> form = Format.of(json_to_record('{"r": {"n": "int32", "x": "float32[3]", "unit": "string"}}'), "x86-64")
    >>> [(node.kind, node.offset, node.size) for node in format_to_nodes(form)]
    [('STRUCT', 0, 24), ('BYTES', 0, 16), ('STRING', 16, 8)]
    """
    return _Table(form).nodes


class _Table:
    def __init__(self, form: Format) -> None:
        self._images = images_of(form)
        self._first: dict[str, int] = {}
        """The first member of each struct, whose place is reserved while the members are made: they may point to it."""
        self._plain: dict[str, bool] = {}
        self.nodes = [WalkNode("BYTES", 0, 0)]
        self.nodes[0] = self._node(Ref(form.name), 0, self._images.top)

    def _node(self, type_: Type, offset: int, home: StructImage) -> WalkNode:
        """The node of a value, which is not in the table yet. `home` has the fields that count its elements."""
        size = self._images.size(type_)
        match type_:
            case _ if self._is_plain(type_):
                return WalkNode("BYTES", offset, size)
            case Ref(name):
                return WalkNode("STRUCT", offset, size, child=self._members(self._images.struct(name)))
            case Pointer(target):
                return WalkNode("POINTER", offset, size, 1, self._add([self._node(target, 0, home)]))
            case Array(element, dims):
                child = self._add([self._node(element, 0, home)])
                counts = self._add([self._count(home, dim) for dim in dims if isinstance(dim, str)])
                return WalkNode(
                    "POINTER" if counts else "ARRAY", offset, size, static_count(type_), child, counts=counts
                )
        return WalkNode("STRING", offset, size)

    def _is_plain(self, type_: Type) -> bool:
        """Whether every byte of a value is data."""
        match type_:
            case Array():
                return not type_.is_dynamic and self._is_plain(type_.element)
            case Ref(name):
                if name not in self._plain:
                    struct = self._images.struct(name)
                    is_full = sum(self._images.size(field.type) for field in struct.fields) == struct.length
                    self._plain[name] = is_full and all(self._is_plain(field.type) for field in struct.fields)
                return self._plain[name]
        return isinstance(type_, Basic) and type_ != STRING

    def _members(self, struct: StructImage) -> int:
        if struct.name not in self._first:
            first = self._first[struct.name] = self._add([WalkNode("BYTES", 0, 0)])
            members: list[WalkNode] = []
            for field in struct.fields:
                node = self._node(field.type, field.offset, struct)
                last = members[-1] if members else None
                if last is not None and last.kind == node.kind == "BYTES" and last.offset + last.size == node.offset:
                    node = replace(members.pop(), size=last.size + node.size)
                members.append(node)
            self.nodes[first] = replace(members[0], next=self._add(members[1:]))
        return self._first[struct.name]

    def _count(self, home: StructImage, name: str) -> WalkNode:
        field = home.field(name)
        assert isinstance(field.type, Basic)
        kind = "SIGNED_COUNT" if field.type.kind is Kind.INTEGER else "UNSIGNED_COUNT"
        return WalkNode(kind, field.offset, field.type.size)

    def _add(self, nodes: list[WalkNode]) -> int:
        """Append nodes, each leading to the next. Returns the place of the first; 0 for none."""
        first = len(self.nodes)
        self.nodes += [replace(node, next=first + at if at < len(nodes) else 0) for at, node in enumerate(nodes, 1)]
        return first if nodes else 0
