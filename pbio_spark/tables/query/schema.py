"""Found formats -> the wanted ones, and the columns of their union."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

import pyarrow as pa

from ecode.support.escaping import printable
from ecode.support.remedies import Remedies, Remedy
from ecode.support.suggest import did_you_mean
from ecode.types import Record, Struct
from morph.planning.binding import Binder
from morph.planning.padded import with_padded_nulls
from morph.planning.reader import ReaderSpec
from morph.shapes import record_to_shape
from morph.twins import list_fixed_arrays
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.names import is_mentioned, renamed
from pbio_spark.engine.reading.plan import CORRUPT_TYPE
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.tags import with_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.formats_to_graph import formats_to_history
from pbio_spark.formats.history import are_one_history, prior_ids, without_history
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.tables.options.options import Options, declared_formats
from pbio_spark.tables.query.request import find_channel_type, options_to_catalogue, presentation_of
from pbio_spark.versioning.catalogue import Catalogue, append_histories
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.wire.indexes.sidecar import FileIndex

if TYPE_CHECKING:
    from pbio_spark.engine.reading.planner import ReadPlanner
    from pbio_spark.versioning.catalogue import Catalogue

log = logging.getLogger("pbio_spark.source")


def formats_with_records(file_indexes: Iterable[FileIndex]) -> dict[Format, int]:
    """The formats that have records, in the order of their first files, with their numbers of records.

    If no file has a record, the formats that files describe, except those that are only there as a history.
    """
    counts: dict[Format, int] = {}
    described: dict[Format, None] = {}
    for file_index in file_indexes:
        for form, count in zip(file_index.formats, file_index.counts, strict=True):
            described[form] = None
            if count:
                counts[form] = counts.get(form, 0) + count
    return counts or dict.fromkeys(without_history(described), 0)


def wanted_formats(file_indexes: Sequence[FileIndex], options: Options) -> list[Format]:
    """The formats to read, in order of appearance; formats without records only if nothing has any, or `cHeader` does.

    Raises PBIO_SEVERAL_FORMATS, and PBIO_NO_SCHEMA if `formatName` or `formatId` names a format that certainly does not
    exist.
    """
    counts = dict.fromkeys(declared_formats(options), 0) | formats_with_records(file_indexes)
    names, ids = options.format_name, options.format_id
    wanted = [f for f in counts if is_wanted(f, options)]
    has_all = (options.c_header is not None and options.c_header.is_all_raw) or all(
        file_index.is_whole for file_index in file_indexes
    )
    if not wanted and counts and (names or ids) and has_all:
        raise no_such_format(options, counts)
    described = (form for file_index in file_indexes for form in file_index.formats)
    from pbio_spark.engine.reading.planning.own_transforms import list_linked_names

    own = list_linked_names(options.transforms, wanted)
    if not (names or ids or options.reader_format or are_one_history((form.name for form in wanted), described, own)):
        at_least = "" if all(file_index.is_whole for file_index in file_indexes) else "at least "
        totals: dict[str, int] = {}
        for format in wanted:  # noqa: A001
            totals[format.name] = totals.get(format.name, 0) + counts[format]
        raise several_formats(
            f"{name} ({at_least}{count} records)" if count or not at_least else name for name, count in totals.items()
        )
    return wanted


def is_wanted(format: Format, options: Options) -> bool:  # noqa: A002 - the project's word for the thing
    """Whether `formatName` and `formatId` select a format."""
    return (not options.format_name or format.is_called(options.format_name)) and (
        not options.format_id or format.id in options.format_id
    )


def no_such_format(options: Options, formats: Iterable[Format]) -> PbioError:
    """PBIO_NO_SCHEMA, if `formatName` and `formatId` select none of the formats."""
    names, present = options.format_name, sorted({form.name for form in formats})
    missing = ", ".join((*names, *(format_id.hex() for format_id in options.format_id)))
    hint = (did_you_mean(names[0], present) if names else "") or f"known: {', '.join(present)}"
    return PbioError("PBIO_NO_SCHEMA", f"no file has a format {missing}", hint=hint)


def several_formats(names: Iterable[str]) -> PbioError:
    return PbioError(
        "PBIO_SEVERAL_FORMATS",
        f"the files hold formats of several names: {', '.join(names)}",
        hint=Remedy(
            "say which to read with the option {formatName}; several names, separated by commas, are read as one union"
        ),
    )


def announce(format: Format, options: Options) -> None:  # noqa: A002
    """Log that a format appears in a stream, unless `onNewFormat` is to ignore it, or to fail later.

    Planning refuses a format that would change a column's meaning or lose its values. So this is a warning only if the
    stream has inferred its columns, and leaves new fields out although nobody has chosen that.
    """
    if options.on_new_format == "log":
        fields = ", ".join(field.name for field in format.record.fields if not field.notes.hidden)
        title = printable(f"{format.name} ({format.id.hex()}) with {fields}")
        is_inferred = options.schema_inference and not (options.reader_format or options.schema_location)
        log.log(
            logging.WARNING if is_inferred else logging.INFO,
            "a new format appeared in the stream: %s",
            title,
            extra={"code": "PBIO_NEW_FORMAT"},
        )


def new_format(format: Format) -> PbioError:  # noqa: A002
    return PbioError(
        "PBIO_NEW_FORMAT",
        "a format appeared that is new to the stream",
        format=f"{format.name} ({format.id.hex()})",
        hint="check whether the stream's columns are still right; a restarted stream continues",
    )


def infer_schema(
    formats: Sequence[Format],
    options: Options,
    described: Sequence[Format] = (),
    *,
    is_exact: bool = False,
    lineage: Sequence[Format] = (),
) -> pa.Schema:
    """The columns of `readerFormat`, else the union of all formats, or with `mergeSchema=false` the columns of the last
    one.

    Args:
        described: more formats that `readerFormat` may name.
        is_exact: whether a name that changes its letter case makes two columns.
        lineage: the versions of channels, whose events are converted to the columns.

    Raises PBIO_NO_SCHEMA without formats, PBIO_CANNOT_MERGE, and what `record_to_arrow` raises.
    """
    if not formats and not options.reader_format:
        raise PbioError(
            "PBIO_NO_SCHEMA",
            "there is no file, or no file has a format",
            hint=Remedies(
                Remedy("check the path, and set {recursiveFileLookup}=true for files in subfolders"),
                Remedy("name the columns with {schema}"),
                by="; or ",
            ),
        )
    catalogue = options_to_catalogue(options, (*described, *formats), find_channel_type(options, formats))
    planner = _make_planner(options, catalogue)
    mentions = f"{' '.join(options.columns)} {options.predicate} {options.field_aliases}"
    is_needed = partial(is_mentioned, mentions) if options.columns else None
    union = planner.find_table_type(
        formats if options.merge_schema or options.reader_format else formats[-1:],
        is_needed,
        None if is_exact else options.field_aliases.values(),
    )
    if lineage and list_fixed_arrays(union):
        union = with_padded_nulls(union, formats_to_history(_add_successors(lineage, catalogue)))
    if not options.reader_format and any(form.record != formats[0].record for form in formats):
        union = _without_defaults(union)
    return renamed(record_to_arrow(union, presentation_of(options)), options.field_aliases)


def _add_successors(lineage: Sequence[Format], catalogue: Catalogue) -> tuple[Format, ...]:
    """Add the stored versions that descend from those of a channel. A sender may be ahead of its channel."""
    found, others = {form.id: form for form in lineage}, catalogue.list_all()
    while later := [form for form in others if form.id not in found and not found.keys().isdisjoint(prior_ids(form))]:
        found |= {form.id: form for form in later}
    return tuple(found.values())


def _make_planner(options: Options, catalogue: Catalogue) -> ReadPlanner:
    from pbio_spark.engine.reading.planner import ReadPlanner  # which tasks and most writes do not need

    request = ReadRequest(reader_types=options.reader_format, transforms=options.transforms)
    return ReadPlanner(request, catalogue)


def tag_columns(
    schema: pa.Schema,
    formats: Sequence[Format],
    options: Options,
    described: Sequence[Format],
    *,
    is_plain: bool = False,
) -> pa.Schema:
    """The columns of `infer_schema`, each tagged with its version, unless they say all about it by themselves.

    Args:
        is_plain: see `PLAIN_KEY`.
    """
    if len(options.reader_format) > 1 or options.transform or options.field_aliases:
        return schema
    catalogue = options_to_catalogue(options, (*described, *formats), find_channel_type(options, formats))
    known = catalogue.all_versions() if options.reader_format else catalogue.met_versions()
    if options.reader_format:
        (wanted,) = _make_planner(options, catalogue).find_types(formats)
        version = known.history.find_version(wanted.record)
        form = wanted.format or (None if version is None else known.formats_of(version)[0])
        tagged = dict.fromkeys(schema.names, form) if form and form.id in known.by_id else {}
    elif options.transforms:
        return schema
    elif known.has_steps:
        tagged = _bind_table(formats, options, known)
    elif len({record_to_shape(form.record) for form in formats}) == 1 and not _is_told(formats[0], schema):
        tagged = dict.fromkeys(schema.names, formats[0])
    else:
        return schema
    carriers = {form: known.with_ancestors((*known.find_carriers(form), form)[0]) for form in set(tagged.values())}
    has_steps = known.has_steps and any(known.version_of(form) in known.history.linked for form in carriers)
    is_corrected = has_steps and _replaces_step(options.transforms, catalogue, formats, carriers.values())
    tags = {name: carriers[form] for name, form in tagged.items()}
    return with_tags(schema, tags, has_steps=has_steps, is_plain=is_plain, is_corrected=is_corrected)


def _replaces_step(
    entries: Iterable[TransformText], catalogue: Catalogue, read: Sequence[Format], tags: Iterable[Format]
) -> bool:
    """Whether an entry of `transforms` has both ends in the history that some tags carry."""
    history = {form.id for form in append_histories(tags)}
    for entry in (entry for entry in entries if entry.source and entry.target):
        with suppress(PbioError):  # the plan reports it
            if all(find_format(end, catalogue, read).id in history for end in (entry.source, entry.target)):
                return True
    return False


def _is_told(form: Format, schema: pa.Schema) -> bool:
    """Whether a write of some columns makes a format's type anyway. A plain frame thus gets its own schema back."""
    try:
        return record_to_shape(columns_to_record(schema, DEFAULT_NAME)) == record_to_shape(form.record)
    except PbioError:  # they cannot be written
        return True


def _bind_table(formats: Sequence[Format], options: Options, known: KnownVersions) -> dict[str, Format]:
    """For each column of the union, a format of the version that it is bound to."""
    read = {known.history.version_of(form.id.hex()): form for form in formats}
    if len(read) > 1 and not options.merge_schema:
        return {}
    binder = Binder(known.history, ReaderSpec(read=tuple(form.id.hex() for form in formats)))
    references = binder.bind(None, set(known.history.versions), formats[0].id.hex()).references
    return {
        path[0]: read.get(version) or known.formats_of(version)[0]
        for path, version in references.items()
        if len(path) == 1
    }


def _without_defaults(record: Record) -> Record:
    """In a union, a field that a version lacks is null, also if the inferred columns are given as a schema."""
    plain = ([replace(f, notes=replace(f.notes, default=None)) for f in struct.fields] for struct in record.structs)
    return Record(tuple(Struct(s.name, tuple(fields)) for s, fields in zip(record.structs, plain, strict=True)))


def check_names(schema: pa.Schema) -> None:
    """Raise PBIO_NAME_COLLISION if Spark cannot distinguish two columns, including nested ones."""
    _check(schema, "$")


def _check(fields: Iterable[pa.Field], path: str) -> None:
    first: dict[str, str] = {}
    for field in fields:
        twin = first.get(field.name.lower())
        first[field.name.lower()] = field.name
        if twin is not None:
            parent = f"{path}.".removeprefix("$.")
            raise PbioError(
                "PBIO_NAME_COLLISION",
                f"Spark does not distinguish the columns {twin!r} and {field.name!r}",
                field=f"{path}.{field.name}",
                hint=Remedies(
                    Remedy('rename one with the option {fieldAliases}, {{"{}other name": "{}"}}', parent, field.name),
                    Remedy("set spark.sql.caseSensitive=true and name the columns with {schema}"),
                    by="; or ",
                ),
            )
        _check(_children(field.type), f"{path}.{field.name}")


def _children(arrow: pa.DataType) -> Iterable[pa.Field]:
    """The fields of the structure that a type is or contains."""
    while pa.types.is_list(arrow):
        arrow = arrow.value_type
    return list(arrow) if pa.types.is_struct(arrow) else ()


def with_special_columns(columns: Iterable[pa.Field], options: Options, metadata_type: pa.StructType) -> pa.Schema:
    """The schema of columns, with those that options request. Raises what `check_names` raises."""
    columns = list(columns)
    if options.mode == "PERMISSIVE":
        columns.append(pa.field(options.column_name_of_corrupt_record, CORRUPT_TYPE))
    if options.metadata_column is not None:
        columns.append(pa.field(options.metadata_column, metadata_type))
    schema = pa.schema(columns)
    special = {
        options.metadata_column: "metadataColumn",
        options.column_name_of_corrupt_record: "columnNameOfCorruptRecord",
    }
    try:
        check_names(schema)
    except PbioError as error:
        options_named = [option for name, option in special.items() if f"$.{name}" == error.field]
        if options_named:
            error.reason = f"the column of the option {options_named[0]} has the same name as another, ignoring case"
            error.hint = f"give another name with {options_named[0]}"
        raise
    return schema
