"""`Placement`: the answer of `place_rows`, and the formats in which its rows are stored.

A version has several formats: one for each machine, and for each way to store nulls. A placement names the version,
and `to_format` makes the format that a task needs:

1. The record type is that of the columns, or the version's own where columns cannot show it, as for unsigned numbers.
2. Each step that the writer declared is added with `evolve`.
3. If the type is that of `model`, the format inherits its steps. If it has further or wider fields, it extends `model`.

For example, rows of `trip@2` are written without masks. At the first null, the task asks for `to_format("mask", ...)`.
That format has another ID, and the same step to `trip@1`, so it is still `trip@2`.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from dataclasses import dataclass, replace

import pyarrow as pa

from ecode.types import Field, Record, Struct
from morph import MorphError
from morph.planning.columns import field_to_kind
from morph.shortform.numbers import is_moment_and_number
from morph.twins import with_null_elements, with_null_values
from morph.units import Path, record_to_fields, struct_at
from morph.versions import record_to_shape
from pbio_spark.base.doubts import Doubt, Strict, report_doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import VOID
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.rows.copied_types import keep_copied_types

log = logging.getLogger("pbio_spark.source.write")


@dataclass(frozen=True, slots=True)
class Placement:
    """It is decided once, on the driver, and pickles.

    Attributes:
        schema: the columns, in the types to which the rows are cast.
        name: of the records.
        record: their type, if a version decides it. Columns do not show unsigned numbers, fixed arrays and so on.
        model: a format of the version that the rows are, or extend if they have another type.
        relatives: the formats of the model's history.
        steps: the declared parents, each with the changes from it.
        exact: the format itself, if the writer gave its file, ID or type.
        doubt: what the caller must hear, if anything.
        unless_restarted: that doubt, if it must be an error unless the rows come from a stream that may have restarted.
        new_doubt: one that has no say in the placement or its origin, and counts only if there is no other.
        origin: what each file notes for later writes.
        strict: whether a doubt about the expressions of `steps` is an error.
    """

    schema: pa.Schema
    name: str
    record: Record | None = None
    model: Format | None = None
    relatives: tuple[Format, ...] = ()
    steps: tuple[tuple[Format, TransformText], ...] = ()
    exact: Format | None = None
    doubt: Doubt | None = None
    new_doubt: Doubt | None = None
    unless_restarted: Doubt | None = None
    origin: CopyOrigin | None = None
    strict: Strict | None = False

    def to_format(self, nulls: Nulls, machine: str) -> Format:
        """The format with its history. Raises what `columns_to_record`, `record_to_format` and `evolve` raise."""
        if self.exact is not None:
            return self.exact
        record = self._spell(nulls)
        if self.record is not None and not is_same_type(self.record, record):
            record = with_masks(self.record) if nulls == "mask" else self.record
        record = keep_copied_types(record, self.steps, nulls)
        form = record_to_format(record, machine)
        for parent, text in self.steps:
            from pbio_spark.formats.evolve import evolve

            form = evolve(parent, form, text.ecode, changes=text.changes, upgrade=text.upgrade, strict=self.strict)
        if self.model is None:
            return form
        known = KnownVersions(self.relatives)
        if is_same_type(self.model.record, record):
            return inherit_steps(form, self.model, known)
        return extend(form, known.with_ancestors(self.model))

    def warn(self, place: str) -> None:
        """Report the doubt of a write that has succeeded. A strict one has failed in `place_rows`."""
        if self.doubt is not None:
            report_doubt(self.doubt, strict=False, place=place, log=log)

    def widen(self) -> Placement:
        """The placement in the columns' own type, which holds all their values; itself if it has that type."""
        if self.record is None or is_same_type(self.record, record := self._spell("none")):
            return self
        return replace(self, record=record)

    def _spell(self, nulls: Nulls) -> Record:
        record = columns_to_record(self.schema, self.name, nulls)
        return record if self.record is None else with_units(record, self.record)


def extend(form: Format, base: Format) -> Format:
    """A format as an extension of another. If no program can copy its fields, it stays as it is: they match by name."""
    from morph.evolution.complete import write_program
    from pbio_spark.formats.evolve import with_base

    own, fields = record_to_fields(form.record), record_to_fields(base.record)
    empty = (path for path in fields if VOID in (fields[path].notes.logical, own.get(path, fields[path]).notes.logical))
    try:
        write_program(base.record, form.record, dict.fromkeys(map(".".join, empty)), None)
    except MorphError:
        return form
    return with_base(form, base)


def is_same_type(record: Record, other: Record) -> bool:
    return record_to_shape(record) == record_to_shape(other)


def has_type(record: Record, model: Record) -> bool:
    """Whether a record type of columns is another, apart from units that it does not state."""
    return is_same_type(with_units(record, model), model)


def with_units(record: Record, model: Record | Mapping[Path, Field]) -> Record:
    """A record type of columns, in which fields without a unit have that of the model's field with their path."""
    own = record_to_fields(record)
    units = {
        (struct_at(record, path[:-1]).name, path[-1]): field.notes.units
        for path, field in (record_to_fields(model) if isinstance(model, Record) else model).items()
        if field.notes.units and path in own and _is_same_sort(own[path], field)
    }

    def add_units(struct: Struct) -> Struct:
        fields = (
            replace(field, notes=replace(field.notes, units=field.notes.units or units.get((struct.name, field.name))))
            for field in struct.fields
        )
        return Struct(struct.name, tuple(fields))

    return Record(tuple(map(add_units, record.structs))) if units else record


def _is_same_sort(column: Field, field: Field) -> bool:
    """Text and times that are made from a number do not have its unit."""
    becomes_text = field_to_kind(column)[0] == "text" != field_to_kind(field)[0]
    return not (becomes_text or is_moment_and_number(column.notes, field.notes))


def with_masks(record: Record) -> Record:
    """The variant of a record type in which all visible fields may be null."""
    return with_null_elements(with_null_values(record, record_to_fields(record)))
