"""A `Placement` says which version the rows of a write are, and makes the formats in which they are stored.

A version has several formats: one for each machine, and for each way to store nulls. So the version is decided once,
and `model` is one of its formats. `to_format` then makes the format that each writing process, a *task*, needs:

    the placement has               the format has
    `exact`                         nothing of its own: it is that very format
    no `model`                      the type of the columns or `record`, and the `steps` that the writer declares
    `record` equal to the model's   that type, and the steps of the version
    `record`, with more fields      that type, and a note that it extends `model`

Whoever makes the placement chooses `record`, and it has a field for each column. It may say more than the columns do,
such as that a number is unsigned or narrow.

For example, rows of `trip@2` are written without room for nulls. At the first null, the task asks for a format with
*masks*, bits that say which values are null. That has another ID, but a step to `trip@1` too, so it is still `trip@2`:

>>> from pbio_spark.formats.evolve import evolve
>>> second = evolve({"trip": {"km": "float64"}}, {"trip": {"length": "float64"}}, changes={"km": "length"})
>>> columns = pa.schema({"length": pa.float64()})
>>> placement = Placement(columns, "trip", record=second.record, model=second, relatives=(second,))
>>> masked = placement.to_format("mask", "native")
>>> placement.to_format("none", "native") == second, masked == second, KnownVersions.of_format(masked).label(masked)
(True, False, 'trip@2')

With a further column, the format extends that version. It gets no number of its own:

>>> wider = pa.schema({"length": pa.float64(), "fare": pa.float64()})
>>> placement = Placement(wider, "trip", record=columns_to_record(wider, "trip"), model=second, relatives=(second,))
>>> extension = placement.to_format("none", "native")
>>> [field.name for field in extension.record.fields], KnownVersions.of_format(extension).label(extension)
(['length', 'fare'], 'trip@2')
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

import pyarrow as pa

from ecode.types import Field, Record, Struct
from morph import MorphError
from morph.planning.columns import field_to_kind
from morph.shapes import record_to_shape
from morph.shortform.numbers import is_moment_and_number
from morph.twins import with_null_elements, with_null_values
from morph.units import Path, record_to_fields, struct_at
from pbio_spark.base.doubts import Strict
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import VOID
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.history import base_id
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.rows.copied_types import keep_copied_types


@dataclass(frozen=True, slots=True)
class Placement:
    """The version of some rows. It is decided on the driver, and pickled for the tasks.

    Attributes:
        schema: the columns, in the types to which the rows are cast.
        name: of the records.
        record: their type, if a version decides it. Columns do not show unsigned numbers, fixed arrays and so on.
        model: a format of the version that the rows are, or extend if they have another type.
        relatives: the formats of the model's history.
        steps: the declared parents, each with the step that leads to it.
        exact: the format itself, if the writer gave its file, ID or type.
        origin: the versions from which the rows were copied, which each file notes for later writes.
        strict: whether a doubt about the expressions of `steps` is an error.
    """

    schema: pa.Schema
    name: str
    record: Record | None = None
    model: Format | None = None
    relatives: tuple[Format, ...] = ()
    steps: tuple[tuple[Format, TransformText], ...] = ()
    exact: Format | None = None
    origin: CopyOrigin | None = None
    strict: Strict | None = False

    @property
    def relative_versions(self) -> KnownVersions:
        """The versions of the model's history."""
        return KnownVersions(self.relatives)

    def to_format(self, nulls: Nulls, machine: str) -> Format:
        """Return the format, with its history. An exact format is returned as it is, whatever the arguments are.

        Raises what `columns_to_record`, `record_to_format` and `evolve` raise.
        """
        if self.exact is not None:
            return self.exact
        record = self._make_record(nulls)
        if self.record is not None and not is_same_type(self.record, record):
            record = with_masks(self.record) if nulls == "mask" else self.record
        # A column that a step only copies may need the type of the parent's field, such as an enumeration.
        record = keep_copied_types(record, self.steps, nulls)
        form = record_to_format(record, machine)
        for parent, text in self.steps:
            from pbio_spark.formats.evolve import evolve

            form = evolve(parent, form, text.ecode, changes=text.changes, upgrade=text.upgrade, strict=self.strict)
        if self.model is None:
            return form
        known = self.relative_versions
        if is_same_type(self.model.record, record):
            return inherit_steps(form, self.model, known)
        return extend(form, known.with_ancestors(self.model))

    def is_plain(self, form: Format) -> bool:
        """Return True if one of its formats is neither a version that was chosen nor an extension of it."""
        return self.model is None or not (base_id(form) or is_same_type(self.model.record, form.record))

    def widen(self) -> Placement:
        """Return the placement in the columns' own type, which holds all their values; itself if it has that type."""
        if self.record is None:
            return self
        record = self._make_record("none")
        return self if is_same_type(self.record, record) else replace(self, record=record)

    def _make_record(self, nulls: Nulls) -> Record:
        """Return the type of the columns, with the units of their version."""
        record = columns_to_record(self.schema, self.name, nulls)
        return record if self.record is None else with_units(record, self.record)


def extend(form: Format, base: Format) -> Format:
    """Return a format as an *extension* of another: one with further or wider fields, and no `@N` of its own.

    If no program can copy its fields to the base, it stays as it is, and readers match them by name.
    """
    from morph.evolution.complete import write_program
    from pbio_spark.formats.evolve import with_base

    own_fields = record_to_fields(form.record)
    # A field that has only nulls on one side has no type there, so nothing can be copied to it.
    untyped = [
        ".".join(path)
        for path, field in record_to_fields(base.record).items()
        if VOID in (field.notes.logical, own_fields.get(path, field).notes.logical)
    ]
    try:
        write_program(base.record, form.record, dict.fromkeys(untyped), None)
    except MorphError:
        return form
    return with_base(form, base)


def is_same_type(record: Record, other: Record) -> bool:
    """Return True if two types differ at most in order, defaults, comments, and how they store nulls."""
    return record_to_shape(record) == record_to_shape(other)


def has_type(record: Record, model: Record) -> bool:
    """Return True if the type of some columns is that of `model`, apart from units that they do not state."""
    return is_same_type(with_units(record, model), model)


def with_units(record: Record, model: Record | Mapping[Path, Field]) -> Record:
    """Give each column without a unit that of the model's field with its path. A unit that a column states stays."""
    own = record_to_fields(record)
    model_fields = record_to_fields(model) if isinstance(model, Record) else model
    units = {
        (struct_at(record, path[:-1]).name, path[-1]): field.notes.units
        for path, field in model_fields.items()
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
    """Return True if a column can have a field's unit. Text or a time that was made from a number cannot."""
    becomes_text = field_to_kind(column)[0] == "text" and field_to_kind(field)[0] != "text"
    return not (becomes_text or is_moment_and_number(column.notes, field.notes))


def with_masks(record: Record) -> Record:
    """Return the variant of a record type in which all visible fields may be null."""
    return with_null_elements(with_null_values(record, record_to_fields(record)))
