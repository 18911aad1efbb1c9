"""`SchemaTracker`: the stored schema as one query has loaded it."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.effects import find_exact_source
from morph.units import Path, Units, record_to_leaves
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import hints_for, without_options
from pbio_spark.engine.reading.names import new_columns
from pbio_spark.engine.reading.planning.own_transforms import list_linked_names
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_key
from pbio_spark.formats.history import are_one_history
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import presentation_of
from pbio_spark.tables.query.schema import several_formats
from pbio_spark.tables.stored_schema.growth import field_to_column, grow, plan_format, with_folders, with_formats
from pbio_spark.tables.stored_schema.location import update_schema
from pbio_spark.tables.stored_schema.schema import StoredSchema
from pbio_spark.tables.stored_schema.splits import find_splits
from pbio_spark.versioning.columns.restart import StreamMeanings

NO_FOLDERS = pa.schema([])
_WITH_LOCATION = without_options(
    "readerFormat", "transform", "fieldAliases", "schema", elsewhere="without pbio.schemaLocation"
)

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class InputTypes:
    """
    Attributes:
        formats: those whose records are read; `described` are others that steps may lead through.
        folders: the columns of `k=v` folders.
        leading: the formats that name the first columns, although they are not the oldest.
    """

    formats: Sequence[Format]
    described: Sequence[Format] = ()
    folders: pa.Schema = NO_FOLDERS
    leading: Sequence[Format] = ()


class SchemaTracker:
    """Made by `load()`, which adds the new fields that it finds. It pickles.

    Attributes:
        schema: whose columns the query has.

    Raises PBIO_NO_SCHEMA, PBIO_SEVERAL_FORMATS, PBIO_SPLIT_COLUMN, and what `update_schema` and `grow` raise.
    """

    def __init__(self, options: Options, types: InputTypes) -> None:
        assert options.schema_location is not None
        self._options, self._location, self._loaded = options, options.schema_location, types
        self._admitted: set[Format] = set()
        self._reported: set[Doubt] = set()
        self.schema = update_schema(self._location, lambda stored: self._add(stored, types))

    @property
    def columns(self) -> pa.Schema:
        return self.schema.to_arrow(presentation_of(self._options))

    @property
    def references(self) -> tuple[tuple[Path, str], ...]:
        """For offsets: each column with the ID of a format of its version."""
        return tuple((pin.column, pin.key) for pin in self.schema.pins)

    def start(self, kept: StreamMeanings, described: Sequence[Format] = ()) -> None:
        """Begin a run. A schema that no query has used takes over what the columns have meant in the checkpoint.

        Raises PBIO_CANNOT_MERGE if they disagree, and PBIO_NEW_COLUMNS if that has changed the columns.
        """
        meanings = kept.versions

        def adopt(stored: StoredSchema) -> StoredSchema:
            stored = with_formats(stored if stored.columns else self.schema, (*described, *meanings.values()))
            if meanings and not stored.is_in_use:
                own = (path for path, form in meanings.items() if path in record_to_leaves(form.record))
                loaded = {(column.column, column.format): column for column in stored.columns}  # maybe widened by hand
                meant = (field_to_column(path, meanings[path], path) for path in own)
                columns = (loaded.get((column.column, column.format), column) for column in meant)
                folders = tuple(column for column in stored.columns if not column.format)
                stored = replace(stored, columns=(*columns, *folders))
                stored = self._add(grow(stored, list(dict.fromkeys(meanings.values())), self._options), self._loaded)
                log.warning(
                    "%s takes over the meanings of a checkpoint, which records no types. If the query had a schema, "
                    "compare the types of its target with these columns: %s",
                    self._location,
                    ", ".join(f"{c.name!r} {c.type}" for c in stored.to_arrow(presentation_of(self._options))),
                )
            self._check_meanings(stored, meanings, kept.units)
            return replace(stored, is_in_use=True)

        loaded, stored = self.columns, update_schema(self._location, adopt)
        if stored.columns[: len(self.schema.columns)] == self.schema.columns and self.schema.is_in_use:
            stored = replace(stored, columns=self.schema.columns)  # another query's columns may never be needed
        if changed := _describe(stored.to_arrow(presentation_of(self._options))) ^ _describe(loaded):
            raise new_columns(sorted({(name,) for name, _ in changed})).at(file=self._location)
        self.schema = stored

    def admit(self, types: InputTypes) -> None:
        """Store what a batch brings. Raises PBIO_NEW_COLUMNS if the query lacks a column for it."""
        known = with_folders(with_formats(self.schema, types.described), types.folders)
        if known != self.schema:
            self._admitted.clear()  # new steps may change what the columns determine
        elif self._admitted.issuperset(types.formats):
            return
        if (grown := self._add(self.schema, types)) != self.schema:
            update_schema(self._location, lambda stored: self._add(stored, types) if stored.columns else grown)
        if lacking := grown.columns[len(self.schema.columns) :]:
            raise new_columns(column.column for column in lacking).at(file=self._location)
        self.schema = grown
        self._admitted.update(types.formats)

    def _add(self, stored: StoredSchema, types: InputTypes) -> StoredSchema:
        options, met = self._options, stored.formats if stored.is_in_use else ()
        schema = with_formats(stored, (*types.described, *types.formats))
        if not (options.format_name or options.format_id or options.reads_channels):
            bound = (schema.by_key[pin.key] for pin in schema.pins[:1])
            names = dict.fromkeys(form.name for form in (*bound, *types.formats))
            if not are_one_history(names, schema.formats, list_linked_names(options.transforms, schema.formats)):
                raise several_formats(names)
        schema = grow(schema if schema.pins else grow(schema, types.leading, options), types.formats, options, met)
        if not schema.pins:
            hint = Remedies(
                Remedy("check the path, {formatName} and {recursiveFileLookup}"), "the first start needs a record type"
            )
            reason = "no schema is stored yet, and the input has no format"
            raise PbioError("PBIO_NO_SCHEMA", reason, file=self._location, hint=hint)
        schema.to_arrow(presentation_of(options))  # a field that cannot be a column must not be stored
        for doubt in find_splits(stored, schema, types.formats, options):
            report_doubt(doubt, options.strict, place=self._location, reported=self._reported)
        return with_folders(schema, types.folders)

    def _check_meanings(self, schema: StoredSchema, meanings: Mapping[Path, Format], units: Units) -> None:
        if conflict := units.conflict(schema.to_record()):
            raise self._conflict(conflict.path, f"been in {conflict.wanted}", f"in {conflict.found}")
        for pin in schema.pins:
            if (form := meanings.get(pin.column)) is not None and form.id.hex() != pin.key:
                source = plan_format(schema, form, self._options).sources.get(pin.column)
                if source is None or find_exact_source(source.effect) != pin.field:
                    raise self._conflict(pin.column, f"meant the field of {form.id.hex()}", f"as that of {pin.key}")

    def _conflict(self, column: Path, before: str, now: str) -> PbioError:
        return PbioError(
            "PBIO_CANNOT_MERGE",
            f"the column has {before} in this checkpoint, but the stored schema has it {now}",
            file=self._location,
            field=".".join(column),
            hint=Remedy("give this query a new {pbio.schemaLocation}, which takes over the meanings of its checkpoint"),
        )


def _describe(columns: pa.Schema) -> set[tuple[str, bytes]]:
    return {(column.name, schema_key(pa.schema([column]))) for column in columns}


def stream_hints(options: Options) -> AbstractContextManager[None]:
    """A block whose hints name no option that `pbio.schemaLocation` excludes, if the stream has that."""
    return nullcontext() if options.schema_location is None else hints_for(_WITH_LOCATION)


def refuse_given_columns(options: Options, *, is_projection: bool) -> None:
    """Raise PBIO_BAD_OPTION for a stream with both `.schema()` and a stored schema."""
    if is_projection and options.schema_location is not None:
        hint = "leave one of them out; select and cast columns after load()"
        raise PbioError("PBIO_BAD_OPTION", "pbio.schemaLocation and .schema(...) both give the columns", hint=hint)
