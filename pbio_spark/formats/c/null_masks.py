"""A C struct -> the same struct with a format whose fields can be null, for `cShortRecords=null`.

The record and each struct in it get a mask after their fields, as with `nulls=mask`, and later fields move back by the
room that it takes. A bit of a mask is set if the record is too short for its member. With the members `int lat` and
`char sats`, the bit of `lat` is set if the record has fewer than 4 bytes, and that of `sats` if it has fewer than 5.

An array is null as a whole, so the structs in arrays need no masks. An inner struct is null if all its members are.
"""

from __future__ import annotations

from dataclasses import replace

from ecode.semantics.layout import align
from ecode.types import NULL_BITS, UINT8, Array, Field, Notes, Ref, references
from pbio_spark.formats.body.opt_info import notes_to_opt_info
from pbio_spark.formats.body.struct_layout import FieldLayout, StructLayout
from pbio_spark.formats.body.type_string import type_to_type_string
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.c.members import MemberPlace, count_elements, has_place, locate_member
from pbio_spark.formats.c.unpacking import ByteCopy, Nested, NullMask, Step, Unpacking
from pbio_spark.formats.format import Format
from pbio_spark.formats.layout import unused_name
from pbio_spark.formats.machine import Machine


def with_null_masks(struct: CStruct, machine: Machine) -> CStruct:
    """Return a struct that makes those members null which the given one fills with zeros."""
    assert struct.short_records is not None
    masking = _Masking(struct)
    top, _ = masking.add_mask(struct.format.name, struct.unpacking, 0, 0)
    top = replace(top, record_length=align(top.record_length, 8))
    inner = [layout for layout in masking.layouts.values() if layout.name != top.name]
    flexible = struct.flexible
    if flexible is not None:
        count, array = top.fields[-3:-1]  # before the mask
        flexible = replace(flexible, count=count.offset, slot=array.offset)
    return replace(
        struct,
        format=Format.from_structs((top, *inner), machine),
        unpacking=Unpacking(struct.size, top.record_length, tuple(masking.steps)),
        flexible=flexible,
        short_records=replace(struct.short_records, masks=tuple(masking.masks)),
    )


class _Masking:
    """One walk over a struct and those in it. The offsets of its steps and masks count from the start of the record."""

    def __init__(self, struct: CStruct) -> None:
        self.layouts = {layout.name: layout for layout in struct.format.structs}
        self.steps: list[Step] = []
        self.masks: list[NullMask] = []
        self._struct = struct
        record = struct.format.record
        arrays = (field.type for own in record.structs for field in own.fields if isinstance(field.type, Array))
        elements = {name for array in arrays for name in references(array)}
        self._in_arrays = {own.name for name in elements for own in record.subrecord(name).structs}

    def add_mask(self, name: str, unpacking: Unpacking | None, source: int, target: int) -> tuple[StructLayout, int]:
        """Return the layout of a struct with its mask, and the least length of a record that has one of its members.

        Args:
            source, target: the offsets of the struct in the record's bytes, and in the record of the new format.
        """
        form = self._struct.format
        layout = form.struct(name)
        laid_fields: list[FieldLayout] = []
        fields: list[Field] = []
        min_lengths: list[int] = []
        growth = 0
        for laid, field in zip(layout.fields, form.record.struct(name).fields, strict=True):
            place = locate_member(laid, unpacking)
            moved = replace(laid, offset=laid.offset + growth)
            min_length = self._struct.size  # of a flexible array
            if isinstance(field.type, Ref):
                inner, min_length = self.add_mask(
                    field.type.name, place.unpacking, source + place.offset, target + moved.offset
                )
                growth += inner.record_length - laid.size
                moved = replace(moved, type=inner.name, size=inner.record_length)
            elif has_place(field):
                min_length = source + place.end(field)
                self.steps.append(_to_step(field, place, source, target + moved.offset))
            laid_fields.append(moved)
            if field.notes.hidden:
                fields.append(field)
            else:
                fields.append(replace(field, notes=replace(field.notes, null_bit=len(min_lengths))))
                min_lengths.append(min_length)
        mask = _make_mask(fields, len(min_lengths))
        offset = layout.record_length + growth
        self.masks.append(NullMask(target + offset, tuple(min_lengths)))
        masked = StructLayout(
            unused_name(name, {own.name for own in form.structs}) if name in self._in_arrays else name,
            (*laid_fields, FieldLayout(mask.name, type_to_type_string(mask.type), 1, offset)),
            offset + align(count_elements(mask), 8),
            opt_info=notes_to_opt_info([*fields, mask]),
        )
        self.layouts[masked.name] = masked
        return masked, min(min_lengths)


def _make_mask(fields: list[Field], bits: int) -> Field:
    name = unused_name("nulls", {field.name for field in fields})
    return Field(name, Array(UINT8, ((bits + 7) // 8,)), Notes(logical=NULL_BITS, hidden=True))


def _to_step(field: Field, place: MemberPlace, source: int, target: int) -> Step:
    """The step that unpacks a member of the struct at the offset `source`."""
    if place.bits is not None:
        return replace(place.bits, bit=8 * source + place.bits.bit, target=target)
    if place.text is not None:
        return replace(place.text, source=source + place.offset, target=target)
    if place.unpacking is not None:
        return Nested(source + place.offset, target, count_elements(field), place.unpacking)
    return ByteCopy(source + place.offset, target, place.size * count_elements(field))
