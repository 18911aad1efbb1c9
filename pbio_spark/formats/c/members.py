"""Where the members of a C struct lie in its bytes. Its format may have them at other offsets (see `unpacking`)."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from math import prod

from ecode.types import Array, Field, Ref
from pbio_spark.formats.body.struct_layout import FieldLayout
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.c.unpacking import BitField, ByteCopy, Nested, Unpacking, WideText
from pbio_spark.formats.format import Format


@dataclass(frozen=True, slots=True)
class MemberPlace:
    """A member in the bytes of the struct that declares it.

    Attributes:
        offset: of its first byte; 0 for a bit field.
        size: of one element there.
        unpacking: of a struct, or of a number in the other byte order; None if it lies as in the format.
        bits: if it is a bit field.
        text: if it is an array of wide characters that becomes text.
    """

    offset: int
    size: int
    unpacking: Unpacking | None = None
    bits: BitField | None = None
    text: WideText | None = None

    def end(self, field: Field) -> int:
        """The offset after its last byte."""
        if self.bits is not None:
            return (self.bits.bit + self.bits.width + 7) // 8
        if self.text is not None:
            return self.offset + self.text.count * self.text.size
        return self.offset + self.size * count_elements(field)


def locate_member(laid: FieldLayout, unpacking: Unpacking | None) -> MemberPlace:
    """The place of the member that becomes a field, given the unpacking of its struct."""
    for step in () if unpacking is None else unpacking.steps:
        match step:
            case ByteCopy(source, target, size) if target <= laid.offset < target + size:
                return MemberPlace(source + laid.offset - target, laid.size)
            case BitField() if step.target == laid.offset:
                return MemberPlace(0, laid.size, bits=step)
            case Nested(source, target, _, inner) if target == laid.offset:
                return MemberPlace(source, inner.size, inner)
            case WideText() if step.target == laid.offset:
                return MemberPlace(step.source, step.unit_size, text=step)
    return MemberPlace(laid.offset, laid.size)


def has_place(field: Field) -> bool:
    """Whether a field is a member of a fixed size, and not a flexible array or the hidden count of one."""
    return not (field.notes.hidden or (isinstance(field.type, Array) and field.type.is_dynamic))


def count_elements(field: Field) -> int:
    return prod(map(int, field.type.dims)) if isinstance(field.type, Array) else 1


def find_member_ends(struct: CStruct) -> dict[str, int]:
    """The offset after each member that is read, by its path. An inner struct is represented by its members.

    For `struct { struct { char a, b; } head; int values[2]; }`, that is `{"head.a": 1, "head.b": 2, "values": 12}`.
    """
    return dict(_find_ends(struct.format, struct.format.name, struct.unpacking))


def _find_ends(form: Format, name: str, unpacking: Unpacking | None) -> Iterator[tuple[str, int]]:
    for laid, field in zip(form.struct(name).fields, form.record.struct(name).fields, strict=True):
        if not has_place(field):
            continue
        place = locate_member(laid, unpacking)
        if isinstance(field.type, Ref):
            for path, end in _find_ends(form, field.type.name, place.unpacking):
                yield f"{field.name}.{path}", place.offset + end
        else:
            yield field.name, place.end(field)
