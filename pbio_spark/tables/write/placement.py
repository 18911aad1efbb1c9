"""`Placement`: where the columns of a write belong in the history of its target."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from dataclasses import dataclass

import pyarrow as pa

from ecode.types import STRING, Pointer, Record
from morph import MorphError
from morph.twins import is_nullable, with_null_bit, with_null_elements
from morph.units import field_at, record_to_fields
from morph.versions import record_to_shape
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.claims import are_columns_of, find_claim
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.evolve import evolve
from pbio_spark.formats.known_versions import KnownVersions
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.options.options import Options, name_of, nulls_of
from pbio_spark.reading.version_names import LATEST
from pbio_spark.tables.query.request import options_to_catalogue
from pbio_spark.tables.write.parents import find_parent, find_taken

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class Placement:
    """It is decided once, and pickles: the twin that a task starts at its first null is the same version.

    Attributes:
        name: of the records.
        steps: the parents, each with the changes from it.
        model: a format of the existing version that the columns are.
        relatives: the formats of the model's history.
    """

    schema: pa.Schema
    name: str
    steps: tuple[tuple[Format, TransformText], ...] = ()
    model: Format | None = None
    relatives: tuple[Format, ...] = ()

    def to_format(self, nulls: Nulls, machine: str) -> Format:
        """The format with its history. Raises what `columns_to_record`, `record_to_format` and `evolve` raise."""
        record = columns_to_record(self.schema, self.name, nulls)
        if self.model is None:
            form = record_to_format(record, machine)
            for parent, text in self.steps:
                form = evolve(parent, form, text.ecode, changes=text.changes, upgrade=text.upgrade)
            return form
        if not _has_type(self.model, record):  # columns do not show unsigned numbers, fixed arrays and the like
            record = _with_masks(self.model.record) if nulls == "mask" else self.model.record
        return KnownVersions(self.relatives).inherit(record_to_format(record, machine), self.model)


def names_version(options: Options, schema: pa.Schema) -> bool:
    """Whether `to` or a claim refers to a version, which may be in any file of the target."""
    return options.write_format is None and (bool(options.transforms) or find_claim(schema) is not None)


def place_columns(options: Options, schema: pa.Schema, held: Sequence[Format], *, is_append: bool) -> Placement:
    """Place columns by `transforms`, or else by their claim, or else, in an append, by their type.

    Args:
        held: the formats that the target describes.

    Raises what `find_parent` and `columns_to_record` raise, and MORPH_BAD_CHANGES.
    """
    known = KnownVersions(options_to_catalogue(options, held).with_stored() if names_version(options, schema) else held)
    if options.transforms:
        return _place_steps(options, schema, known, held)
    if (claimed := _find_claimed(options, schema, known)) is not None:
        return _place_as(claimed, schema, known)
    if is_append and known.has_steps:
        version = known.history.find_version(columns_to_record(schema, name_of(options), nulls_of(options)))
        if version is not None and version.parents:
            return _place_as(known.formats_of(version)[-1], schema, known)
    if not is_append and (lost := known.by_id.get(find_claim(schema) or b"")):
        log.warning(
            "the columns were read as %s (%s), but are written as another type, without its history; to keep that, "
            "read one version with readerFormat, or give the option transforms",
            lost.name,
            lost.id.hex(),
        )
    return Placement(schema, name_of(options))


def _place_as(model: Format, schema: pa.Schema, known: KnownVersions) -> Placement:
    family = set(known.history.find_family([known.history.version_of(model.id.hex())]))
    relatives = tuple(form for form in known.formats if known.version_of(form) in family)
    return Placement(schema, model.name, model=model, relatives=relatives)


def _place_steps(options: Options, schema: pa.Schema, known: KnownVersions, held: Sequence[Format]) -> Placement:
    name = name_of(options)
    record = columns_to_record(schema, name, nulls_of(options))
    read = [form for form in held or known.formats if form.name == record.name] or held
    try:
        steps = tuple((find_parent(text, record, known, read), text) for text in options.transforms)
    except PbioError as error:
        if error.code in ("PBIO_NO_SCHEMA", "PBIO_SEVERAL_FORMATS"):
            error.hint = 'in the option transforms, let "to" be the number, the ID or the record type of the parent'
        raise
    for parent, text in steps:
        if text.target.lower() == LATEST and _has_type(parent, record) and not any(find_taken(text, record, known)):
            if len(steps) == 1 and text.is_idle:
                return _place_as(parent, schema, KnownVersions((*known.formats, parent)))
            raise _has_other_changes(parent, KnownVersions((*known.formats, parent)))
    return Placement(schema, name, steps)


def _has_other_changes(latest: Format, known: KnownVersions) -> MorphError:
    version = known.history.version_of(latest.id.hex())
    reason = f"the latest version, {known.history.label(version)}, has the type of these columns, but not these changes"
    hint = 'let "to" name the parent by its number or ID'
    if version.parents:
        hint += f"; to correct the changes of the latest version, name {known.history.label(version.parents[0])}"
    return MorphError("MORPH_BAD_CHANGES", reason, latest.name, hint)


def _find_claimed(options: Options, schema: pa.Schema, known: KnownVersions) -> Format | None:
    """The format that all columns claim, if it is known and they still are its fields."""
    claimed = known.by_id.get(find_claim(schema) or b"")
    if claimed is None or (options.format_name and not claimed.is_called([name_of(options)])):
        return None
    if _has_type(claimed, columns_to_record(schema, claimed.name)):
        return claimed
    if nulls_of(options) != "pointer" and are_columns_of(schema, claimed.record):
        return claimed
    return None


def _has_type(form: Format, record: Record) -> bool:
    return record_to_shape(form.record) == record_to_shape(record)


def _with_masks(record: Record) -> Record:
    """The twin of a record type in which all visible fields may be null."""
    for path in record_to_fields(record):
        field = field_at(record, path)
        if field is not None and not (is_nullable(field) or field.type == STRING or isinstance(field.type, Pointer)):
            record = with_null_bit(record, path)
    return with_null_elements(record)
