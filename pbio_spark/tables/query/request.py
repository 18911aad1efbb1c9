"""Options -> the request and the catalogue of a `ReadPlanner`."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import UTC, tzinfo
from typing import Protocol

import pyarrow as pa

from morph import Policy
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.binding import bound
from pbio_spark.engine.pushdown.predicates import Predicate, all_of
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.plan import CORRUPT_TYPE, METADATA_TYPE
from pbio_spark.engine.reading.request import BatchLimits, ErrorPolicy, ReadRequest, Selection, resolve_strictness
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_ddl
from pbio_spark.formats.arrow.nesting import list_parts
from pbio_spark.formats.arrow.schema import Presentation
from pbio_spark.formats.open_store import open_store
from pbio_spark.formats.store import FormatStore
from pbio_spark.tables.options.options import Options, Unstated, declared_formats, tolerates_tail
from pbio_spark.versioning.catalogue import Catalogue


def options_to_request(
    options: Options,
    schema: pa.Schema,
    *,
    is_projection: bool,
    pushdown: Pushdown | None = None,
    folders: Sequence[str] = (),
    metadata_type: pa.StructType = METADATA_TYPE,
) -> ReadRequest:
    """What options ask for.

    Args:
        schema: the columns of the table, special ones included.
        is_projection: whether the user named them.
        pushdown: what the query needs of them, besides the option `predicate`; None for everything.
        folders: the names of the `k=v` folders of the files.
        metadata_type: the possible parts of the metadata column.

    Raises PBIO_INCOMPATIBLE_TYPE if a special column has a wrong type, and what `options_to_pushdown` raises.
    """
    pushdown = options_to_pushdown(options, schema, pushdown)
    selection = _options_to_selection(options, schema, folders, metadata_type, is_projection)
    names_leaves = options.columns and not any(list_parts(field.type) for field in schema)
    follows_formats = not options.reader_format or "latest" in options.reader_format
    is_inferred = follows_formats and not (is_projection or names_leaves)
    is_tail_error = not tolerates_tail(options)
    return ReadRequest(
        selection=replace(selection, is_inferred=is_inferred),
        is_projection=is_projection,
        reader_types=options.reader_format,
        policy=Policy(options.diff_threshold, options.mismatch_threshold, tuple(options.field_weights.items())),
        has_threshold=not isinstance(options.mismatch_threshold, Unstated),
        transforms=options.transforms,
        filter=options.filter or None,
        transform=options.transform or None,
        pushdown=pushdown,
        on_reject=options.on_reject,
        on_unfilled=options.on_unfilled,
        errors=ErrorPolicy(
            options.mode,
            "error" if is_tail_error else "ignore",
            options.ignore_corrupt_files,
            options.resync,
            takes_zeros="zeros" in options.accept_doubts,
        ),
        limits=BatchLimits(options.records_per_batch, options.max_batch_bytes),
        strict=resolve_strictness(options.strict),  # tasks may run where the variable is not set
        type_names=tuple(type_ for type_ in options.reader_format if isinstance(type_, str)),
        has_options=True,
        machine_doubts=() if options.c_header is None else options.c_header.doubts,
        headers=() if options.c_header is None else options.c_header.headers,
    )


def options_to_catalogue(options: Options, formats: Iterable[Format] = (), channel: Format | None = None) -> Catalogue:
    """A catalogue of some formats, with those that the options give. Raises what `open_store` raises."""
    return Catalogue((*options.format_bodies, *formats), store_of(options), declared_formats(options), channel=channel)


def find_channel_type(options: Options, read: Sequence[Format]) -> Format | None:
    """The type of the one channel that options name, whose own history fixes its numbers; None for other reads."""
    return read[0] if options.channel is not None and len(read) == 1 else None


def store_of(options: Options) -> FormatStore | None:
    """The format store that options name, if any. Raises what `open_store` raises."""
    if options.format_store is None:
        return None
    return open_store(options.format_store, options.kafka, options.format_wait)


def presentation_of(options: Options) -> Presentation:
    return Presentation(
        options.char_arrays_as, options.unsigned_long_as, options.encoding, options.recursive_field_max_depth
    )


class PredicateOptions(Protocol):
    """The options that select rows."""

    @property
    def predicate(self) -> Predicate | None: ...
    @property
    def time_zone(self) -> tzinfo | None: ...


def options_to_pushdown(options: PredicateOptions, table: pa.Schema, asked: Pushdown | None) -> Pushdown | None:
    """What a query needs of a table, with the option `predicate`; None for all of it. Raises what `bound` raises."""
    pushdown = asked or Pushdown(table)
    if options.predicate is not None:
        own = bound(options.predicate, table, options.time_zone or UTC)
        pushdown = replace(pushdown, predicate=all_of([own, pushdown.predicate]))
    return None if pushdown == Pushdown(table) else pushdown


def options_to_stream_pushdown(options: Options, table: pa.Schema, asked: Pushdown | None) -> Pushdown | None:
    """The same for a batch of a stream, whose query tests the rows again.

    A stream reports how many bad records it has dropped, so in a lenient mode it skips none for the query's sake.
    """
    if asked is not None and options.mode != "FAILFAST":
        asked = Pushdown(asked.schema)
    return options_to_pushdown(options, table, asked)


def _options_to_selection(
    options: Options, schema: pa.Schema, folders: Sequence[str], metadata_type: pa.StructType, is_projection: bool
) -> Selection:
    # Otherwise a column of that name was inferred from a field, as of bad records that a query has saved.
    is_asked_for = is_projection or options.mode == "PERMISSIVE"
    corrupt, metadata = options.column_name_of_corrupt_record if is_asked_for else None, options.metadata_column
    check_special(schema, corrupt, CORRUPT_TYPE, "columnNameOfCorruptRecord")
    check_special(schema, metadata, metadata_type, "metadataColumn")
    by_folded = {name.lower(): name for name in schema.names}
    return Selection(
        schema=schema,
        presentation=presentation_of(options),
        aliases=options.field_aliases,
        defaults=options.defaults,
        names=options.format_name,
        ids=options.format_id,
        corrupt_column=corrupt if corrupt in schema.names else None,
        metadata_column=metadata if metadata in schema.names else None,
        partition_columns=tuple(by_folded[name.lower()] for name in folders if name.lower() in by_folded),
    )


def check_special(schema: pa.Schema, name: str | None, type_: pa.StructType, option: str) -> None:
    """Check that a special column has its type, or is a structure of some of its parts."""
    if name is None or name not in schema.names:
        return
    asked = schema.field(name).type
    known = {part.name: part.type for part in type_}
    is_part = pa.types.is_struct(asked) and all(known.get(part.name) == part.type for part in asked)
    if not (is_part or (type_ is CORRUPT_TYPE and pa.types.is_binary(asked))):
        raise PbioError(
            "PBIO_INCOMPATIBLE_TYPE",
            f"the column of the option {option} cannot be {asked}",
            field=f"$.{name}",
            hint=f"it is {arrow_to_ddl(pa.schema([pa.field(name, type_)]))}, or some parts of that"
            + (", or BINARY for the bytes alone" if type_ is CORRUPT_TYPE else ""),
        )
