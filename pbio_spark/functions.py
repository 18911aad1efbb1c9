"""Column functions for records in binary columns, as in Kafka; formats come out of band.

    from_pbio       binary -> structure
    to_pbio         structure -> binary
    schema_of_pbio  the columns of formats
    format_id_of    binary -> the ID of the record's format

Formats are given as `formats`, or found by ID in the store that the option `formatStore` names. The options are those
of the data source; docs/reference/options.md says which apply to each function.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import pyarrow as pa
from pyspark.sql import SparkSession
from pyspark.sql import functions as F  # noqa: N812 - as everyone calls it
from pyspark.sql.types import BinaryType, DataType, StructType

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.binary import ValueReader, structs_to_values
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.planning.own_transforms import list_linked_names
from pbio_spark.engine.reading.walking.raw import RawLayout
from pbio_spark.formats import Format, check_format
from pbio_spark.formats.arrow.arrow_to_ddl import arrow_to_spark_json
from pbio_spark.formats.history import are_one_history
from pbio_spark.spark.arrow import spark_to_arrow
from pbio_spark.spark.compat import arrow_function, refuse_unsigned
from pbio_spark.spark.errors import reason_first
from pbio_spark.tables.options.from_python import options_to_strings
from pbio_spark.tables.options.options import Options, Scope, declared_formats, machine_of, nulls_of
from pbio_spark.tables.options.parse import parse_options
from pbio_spark.tables.options.session import STRICT_SETTING, setting_to_strict
from pbio_spark.tables.query.request import options_to_catalogue, options_to_request, store_of
from pbio_spark.tables.query.schema import check_names, infer_schema, is_wanted, several_formats, tag_columns
from pbio_spark.tables.write.encoder import PlacedEncoder
from pbio_spark.tables.write.request import resolve_write
from pbio_spark.tables.write.write_format import find_label
from pbio_spark.versioning.rows.decision import place_rows
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget

if TYPE_CHECKING:
    from pyspark.sql import Column

__all__ = ["from_pbio", "to_pbio", "schema_of_pbio", "format_id_of"]

NO_OPTIONS: Mapping[str, Any] = {}


def from_pbio(
    data: Column | str,
    schema: StructType | str,
    formats: Iterable[Format] = (),
    options: Mapping[str, Any] = NO_OPTIONS,
    origin: Column | str | Sequence[str] | None = None,
) -> Column:
    """Decode a binary column, with one whole record and its header in each value, to a structure.

    With the option `cHeader`, each value is the bytes of one C struct instead.

    Fields are found by name; a field that a record's format lacks is null. A null, a record that `filter` refuses, and
    a record of a format that `formatName` or `formatId` exclude become null. A bad record, or one of an unknown format,
    is an error. With `mode=PERMISSIVE` it becomes null; or, if the structure has the field named by
    `columnNameOfCorruptRecord` (`_corrupt_record struct<reason: string, bytes: binary>`), a structure of nulls with
    that field, whose `offset` is null.

    Args:
        data: the column.
        schema: of the structure, as DDL or a type; `schema_of_pbio` makes one.
        formats: known ones; everything for these and those already in the store is compiled here. Others are looked
            up in the store when they appear.
        options: of the data source, names in any case.
        origin: where records come from, for errors: a column of structures, or the names of columns, such as
            `["topic", "partition", "offset"]`.

    Raises PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION, PBIO_SEVERAL_FORMATS, PBIO_INCOMPATIBLE_TYPE, PBIO_AMBIGUOUS_NAME.

    >>> import tempfile, pbio_spark as pbio
    >>> rows = pbio.spark_session().sql("SELECT named_struct('host', 'ada') AS row")
    >>> store = {"formatStore": tempfile.mkdtemp()}
    >>> messages = rows.select(pbio.to_pbio("row", "host string", store).alias("value"))
    >>> messages.select(pbio.from_pbio("value", "host string", options=store)).first()[0]
    Row(host='ada')
    """
    if isinstance(formats, Mapping):
        hint = "write from_pbio(data, schema, options={...})"
        raise PbioError("PBIO_BAD_OPTION", "the third argument of from_pbio must be formats", hint=hint)
    parsed = _parse(options, Scope.FROM)
    if parsed.mode == "DROPMALFORMED":
        raise PbioError(
            "PBIO_BAD_OPTION",
            "option 'mode' cannot be 'DROPMALFORMED' in from_pbio: a function returns one value for each record",
            hint="use PERMISSIVE and filter out the nulls",
        )
    struct = _struct(schema)
    known, raw = _known(formats, parsed), _raw_layout(parsed)
    request = options_to_request(parsed, spark_to_arrow(struct), is_projection=True)
    planner = ReadPlanner(replace(request, is_open=parsed.format_store is not None), options_to_catalogue(parsed))
    reader = ValueReader(planner.plan(InputSummary(_selected(known, parsed), known)), raw)

    # The adapter's check of units knows these two functions by their names.
    def decode(values: pa.Array) -> pa.Array:
        with reason_first():
            return reader.read(values)

    if origin is None:
        return arrow_function(decode, struct, [data])

    def decode_from(values: pa.Array, origins: pa.Array) -> pa.Array:
        with reason_first():
            return reader.read(values, origins)

    names = [origin] if isinstance(origin, str) else origin
    return arrow_function(decode_from, struct, [data, F.struct(*names) if isinstance(names, Sequence) else names])


def to_pbio(data: Column | str, schema: StructType | str, options: Mapping[str, Any] = NO_OPTIONS) -> Column:
    """Encode a column of structures to binary, one whole record with its header in each value; null stays null.

    Args:
        data: the column.
        schema: its type, as DDL or a type, which decides the format. One from `schema_of_pbio` names its version.
        options: `formatName`, `machine` and others of writing. With `formatStore`, the format is first stored there.

    Raises PBIO_UNKNOWN_OPTION, PBIO_BAD_OPTION, PBIO_UNSUPPORTED_TYPE, PBIO_BAD_LAYOUT.

    >>> import tempfile, pbio_spark as pbio
    >>> rows = pbio.spark_session().sql("SELECT named_struct('host', 'ada') AS row")
    >>> store = {"formatStore": tempfile.mkdtemp()}
    >>> messages = rows.select(pbio.to_pbio("row", "host string", store).alias("value"))
    >>> messages.dtypes
    [('value', 'binary')]
    """
    parsed = _parse(options, Scope.TO)
    arrow = spark_to_arrow(_struct(schema))
    store = store_of(parsed)
    target = WriteTarget(
        WriteMode.STORE, described=tuple(store or ()), takes_twins=False, keeps_formats=store is not None
    )
    placement = place_rows(resolve_write(parsed, arrow, target))
    if store is None or not find_label(parsed):  # tasks store no formats, so the first one is the only one
        placement = Placement(
            placement.schema, placement.name, exact=placement.to_format(nulls_of(parsed), machine_of(parsed))
        )
    encoder = PlacedEncoder(placement, parsed, wrap=False)
    if store is not None:
        store.put(encoder.format)
        if encoder.may_mask:
            store.put(placement.to_format("mask", machine_of(parsed)))

    def encode(structs: pa.Array) -> pa.Array:
        with reason_first():
            return structs_to_values(encoder.fork().encode, arrow, structs)

    return arrow_function(encode, BinaryType(), [data])


def schema_of_pbio(formats: Iterable[Format] = (), options: Mapping[str, Any] = NO_OPTIONS) -> StructType:
    """The columns of formats: the union of the versions of one format name, as in the data source.

    Raises PBIO_SEVERAL_FORMATS, PBIO_NO_SCHEMA, PBIO_CANNOT_MERGE, PBIO_NAME_COLLISION, PBIO_RECURSIVE_FORMAT.
    """
    parsed = _parse(options, Scope.FROM)
    known = _known(formats, parsed)
    selected = _selected(known, parsed)
    schema = tag_columns(infer_schema(selected, parsed, known), selected, parsed, known)
    check_names(schema)
    return StructType.fromJson(json.loads(arrow_to_spark_json(schema)))


def format_id_of(data: Column | str) -> Column:
    """The format ID at the start of a record in a binary column, in hexadecimal; null if there is none."""
    column = F.col(data) if isinstance(data, str) else data
    size = F.when(F.substring(column, 5, 4) == F.lit(bytes(4)), 8)
    for version, length in ((1, 10), (2, 12)):
        size = size.when(F.substring(column, 1, 1) == F.lit(bytes([version])), length)
    return F.when(F.length(column) >= size, F.lower(F.hex(column.substr(F.lit(1), size))))


def _parse(options: Mapping[str, Any], scope: Scope) -> Options:
    """The options of a function, with the active session's `spark.pbio.strict` as a default."""
    parsed = parse_options(options_to_strings(options), scope)
    refuse_unsigned(parsed.unsigned_long_as)
    session = SparkSession.getActiveSession()
    if parsed.strict is not None or session is None:
        return parsed
    return replace(parsed, strict=setting_to_strict(session.conf.get(STRICT_SETTING, None)))


def _struct(schema: StructType | str) -> StructType:
    """The type of the structures. Raises PBIO_UNSUPPORTED_TYPE for another type, or without columns."""
    found: object = StructType.fromDDL(schema) if isinstance(schema, str) else schema
    if isinstance(found, StructType) and found.fields:
        return found
    said = found.simpleString() if isinstance(found, DataType) else type(found).__name__
    raise PbioError(
        "PBIO_UNSUPPORTED_TYPE",
        f"the schema must be a structure with columns, and is {said}",
        hint="give the columns with their types, such as 'n bigint, unit string'",
    )


def _known(formats: Iterable[Format], options: Options) -> tuple[Format, ...]:
    """The formats of `cHeader`, given, and in the store. Raises PBIO_BAD_TYPE if something else is given."""
    formats = [formats] if isinstance(formats, Format | str) else list(formats)
    for form in formats:
        check_format(form)
    return tuple(dict.fromkeys((*declared_formats(options), *formats, *(store_of(options) or ()))))


def _raw_layout(options: Options) -> RawLayout | None:
    """What each value holds, with `cHeader`. Raises PBIO_BAD_OPTION for several versions."""
    if options.c_header is None:
        return None
    if options.c_header.has_list:
        reason = "option 'cHeader' cannot be a list in from_pbio: one value is too short to choose a header"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="decode each version by itself, and choose with when()")
    if len(options.c_header.versions) > 1:
        reason = "option 'cHeader' cannot have several patterns in from_pbio: values have no paths"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="decode each version by itself, and choose with when()")
    return options.c_header.versions[0].layout


def _selected(known: Iterable[Format], options: Options) -> list[Format]:
    """The formats that the options select. Raises PBIO_SEVERAL_FORMATS if none of several names is chosen."""
    selected = [form for form in known if is_wanted(form, options)]
    names = dict.fromkeys(form.name for form in selected)
    if not (
        options.format_name
        or options.format_id
        or options.reader_format
        or are_one_history(names, selected, list_linked_names(options.transforms, selected))
    ):
        raise several_formats(names)
    return selected
