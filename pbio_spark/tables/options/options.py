"""Every option of the data source, in one table: `Options`. docs/reference/options.md is generated from it."""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field, fields
from datetime import tzinfo
from enum import StrEnum
from functools import cache
from typing import TYPE_CHECKING, Any, Literal

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Default, Record
from pbio_spark.base.doubts import Strict
from pbio_spark.base.encodings import parse_encoding
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns import NullValue, null_replacement
from pbio_spark.formats import Format
from pbio_spark.formats.body.opt_info import Nulls
from pbio_spark.formats.machine import machine_named
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.tables.options import values

if TYPE_CHECKING:
    from ecode import Function
    from pbio_spark.engine.pushdown.predicates import Predicate
    from pbio_spark.engine.reading.walking.raw_checksums import RecordChecksum
    from pbio_spark.tables.options.raw_files import RawFiles


KAFKA_PREFIX = "kafka."
"""The prefix of settings for Kafka's clients, each of which is an option."""

OLDER_NAMES = {"schema_location": "schemaLocation"}
"""By attribute, another name under which an option is accepted."""


class Scope(StrEnum):
    """Where an option applies, in Spark's terms."""

    READ = "read"
    STREAM = "readStream"
    WRITE = "write"
    WRITE_STREAM = "writeStream"
    FROM = "from_pbio"
    TO = "to_pbio"


READS = (Scope.READ, Scope.STREAM)
WRITES = (Scope.WRITE, Scope.WRITE_STREAM)
DECODES = (*READS, Scope.FROM)
ENCODES = (*WRITES, Scope.TO)


class Unstated(float):
    """A default that can be told from the same number given by the user."""


def option(parse: Callable[[str], object], default: object, *scopes: Scope, doc: str) -> Any:
    metadata = {"parse": parse, "scopes": scopes, "doc": doc}
    if default is dict:  # settings of other clients, which may be passwords
        return field(default_factory=dict, repr=False, metadata=metadata)
    return field(default=default, metadata=metadata)


@cache
def option_name(attribute: str) -> str:
    """
    >>> option_name("max_partition_bytes"), option_name("apply_unit_si")
    ('maxPartitionBytes', 'applyUnitSI')
    """
    if attribute == "schema_location":  # Delta takes the name without a prefix for its own option, in any stream
        return "pbio.schemaLocation"
    first, *rest = attribute.split("_")
    return first + "".join("SI" if word == "si" else word.capitalize() for word in rest)


@dataclass(frozen=True, slots=True)
class Options:
    """All options, parsed. The name of an option is the attribute's name in camelCase."""

    format_store: str | None = option(
        values.text,
        None,
        *DECODES,
        *ENCODES,
        doc="A format store (the folder that holds `_formats`, or a topic, `kafka://host:port/topic`) for records "
        "whose formats the files lack; `to_pbio` stores its format there.",
    )
    format_wait: float = option(
        values.seconds,
        0.0,
        *DECODES,
        doc="How long to wait for a format that `formatStore` lacks, once for each ID in each process. This helps "
        "with stores that are mirrored after the records.",
    )
    kafka: Mapping[str, str] = option(
        values.prefix,
        dict,
        *DECODES,
        *ENCODES,
        doc="A prefix, not one option: `kafka.security.protocol`, `kafka.sasl.jaas.config` and all other settings "
        "of Kafka's clients, for a `formatStore` in a topic, with the names of Spark's own Kafka source.",
    )
    storage: Mapping[str, Any] = option(
        values.arguments,
        dict,
        *Scope,
        doc="Also a prefix: `storage.endpoint_url`, `storage.key`, `storage.secret` and all other arguments of the "
        "file system of a URL, with fsspec's names; see [storage](../operating.md#storage).",
    )
    format_name: tuple[str, ...] = option(
        values.names,
        (),
        *DECODES,
        *ENCODES,
        doc="The names of the formats to read; other records are left out. Write bytes that are not UTF-8 as "
        "messages show them, `\\xf6`. For writing, the name of the format; without it, files that are added to a "
        "folder take the name of its records, if all have the same name, and others are called `record`.",
    )
    format_id: tuple[bytes, ...] = option(
        values.format_ids, (), *DECODES, doc="The IDs of the formats to read; other records are left out."
    )
    c_header: RawFiles | None = option(
        values.c_headers,
        None,
        *DECODES,
        doc="The C header whose struct the files hold as raw records, as `fwrite` stores them; in `from_pbio`, each "
        "value. Of a list, each file gets the header that fits its bytes; of patterns, the first that fits the end of "
        "its path. `readerFormat` and `transforms` may name versions by these paths and patterns. "
        "See [C structs](../c-logs.md).",
    )
    c_struct: str | Mapping[int | str, str] | None = option(
        values.c_structs,
        None,
        *DECODES,
        doc="The struct in `cHeader`, by its typedef or tag; by default the only one that no other contains. With "
        "`cTag`, the struct of each tag; each is a format of its name.",
    )
    c_frame: str | None = option(
        values.text,
        None,
        *READS,
        doc="The struct with which every record of a [framed log](../c-logs.md#logs-with-several-kinds-of-record) "
        "begins. `cSync`, `cLength` and `cTag` are expressions over its members; without it, over those of `cStruct`.",
    )
    c_sync: str | None = option(
        values.text, None, *READS, doc="The condition that each frame meets; other bytes are corruption."
    )
    c_length: str | None = option(
        values.text,
        None,
        *READS,
        doc="The bytes of a record, its frame included; by default the size of its struct.",
    )
    c_tag: str | None = option(
        values.text,
        None,
        *READS,
        doc="The kind of a record, which `cStruct` maps to a struct. Records with other tags are left out and counted; "
        "without `cLength` they are corruption.",
    )
    c_checksum: RecordChecksum | None = option(
        values.checksum,
        None,
        *READS,
        doc="The [checksum](c-logs.md#checksums) of each record, which decides what is a record "
        "and where reading resumes.",
    )
    c_trailer: int | None = option(
        values.size_from_zero,
        None,
        *READS,
        doc="The bytes at the end of a record that no array takes, and with `cShortRecords` no member; by default "
        "those of a checksum there. "
        "Without `cLength`, they follow the struct.",
    )
    c_short_records: Literal["fail", "null", "zero"] = option(
        values.one_of("fail", "null", "zero"),
        "fail",
        *READS,
        doc="What becomes of [a record that is shorter than its struct](c-logs.md#short-records) by `cLength`: a bad "
        "record; one whose missing members are null; or one whose missing bytes are zeros, as in MAVLink 2.",
    )
    c_file_header: str | None = option(
        values.text,
        None,
        *READS,
        doc="The struct at the start of each file. `skipBytes` and `recordCount` may be expressions over its members, "
        "and `cTag`, `cLength` and `cSync` may [read them](c-logs.md#the-files-header) as `file.version`.",
    )
    record_count: int | str | None = option(
        values.count_or_expression,
        None,
        *READS,
        doc="With `cHeader`: the number of records in each file. What follows them is not read.",
    )
    c_include_path: tuple[str, ...] = option(
        values.names, (), *DECODES, doc="The folders on the driver that `#include` searches, like the compiler's `-I`."
    )
    c_defines: tuple[str, ...] = option(
        values.names, (), *DECODES, doc="Macros for `cHeader`, as the compiler's `-D` takes them: `GPS,AXES=3`."
    )
    c_union_members: tuple[str, ...] = option(
        values.names, (), *DECODES, doc="The members of unions to read, by their paths from the record: `payload.gps`."
    )
    c_skip_fields: tuple[str, ...] = option(
        values.names, (), *DECODES, doc="The members of the struct to leave out, such as pointers, by their paths."
    )
    c_enums_as: Literal["name", "number"] = option(
        values.one_of("name", "number"),
        "name",
        *DECODES,
        doc="What the enums of `cHeader` become. As `name`, a value without a name makes a bad record.",
    )
    skip_bytes: int | str = option(
        values.size_or_expression,
        0,
        *DECODES,
        doc="With `cHeader`: the bytes before the first record of each file, by default those of "
        "`cFileHeader`; in `from_pbio`, of each value.",
    )
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] = option(
        values.one_of("FAILFAST", "PERMISSIVE", "DROPMALFORMED"),
        "FAILFAST",
        *DECODES,
        doc="What happens to a bad record: it fails the query, becomes a row of nulls with its bytes and the reason "
        "in the corrupt-record column, or is left out and counted in the log.",
    )
    column_name_of_corrupt_record: str = option(
        values.text,
        "_corrupt_record",
        *DECODES,
        doc="The column for bad records under `mode` PERMISSIVE; in `from_pbio` a field of the structure. Its "
        "`offset` is the item's, as `pbio hexdump --at` takes it. `length` and `bytes` are the record's, without "
        "the 8 bytes of the item's head; for corruption, they cover everything that is left out.",
    )
    metadata_column: str | None = option(
        values.text,
        None,
        *READS,
        doc="The name of a column with the origin of each row. Its `offset` and `length` are the item's, including "
        "the 8 bytes of its head.",
    )
    columns: tuple[str, ...] = option(
        values.names,
        (),
        *READS,
        doc="The columns to read, with the types that they have without this option; `a.b` is a part of a structure. "
        "Others are not decoded, except in a lenient `mode`.",
    )
    predicate: Predicate | None = option(
        values.predicate,
        None,
        *READS,
        doc="The rows to read, by the values that the table shows; it may name partition columns, and columns that "
        "`columns` leaves out. Folders, files, blocks and records that cannot meet it are skipped.",
    )
    time_zone: tzinfo | None = option(
        values.time_zone,
        None,
        *READS,
        doc="The zone of times without an offset in `predicate`, `modifiedBefore` and `modifiedAfter`; by default that "
        "of the session with the JVM adapter, and otherwise UTC.",
    )
    merge_schema: bool = option(
        values.boolean,
        True,
        *DECODES,
        doc="Whether the columns are the union of all versions of the format, or those of the last version that is "
        "found.",
    )
    path_glob_filter: str | None = option(values.glob, None, *READS, doc="Read only files whose names match this glob.")
    recursive_file_lookup: bool | None = option(
        values.boolean,
        None,
        *READS,
        doc="Whether to read files in all folders below the paths; `k=v` folders then make no columns. Without this "
        "option, another subfolder with files that the read would take is a doubt.",
    )
    base_path: str | None = option(
        values.text,
        None,
        *READS,
        doc="The folder below which `k=v` folders become columns, also those that a path or a glob names.",
    )
    partition_type_inference: bool = option(
        values.boolean,
        True,
        *READS,
        doc="Whether the values of `k=v` folders have their written or inferred types, or stay strings.",
    )
    modified_before: float | None = option(
        values.instant, None, *READS, doc="Read only files modified before this time."
    )
    modified_after: float | None = option(values.instant, None, *READS, doc="Read only files modified after this time.")
    ignore_missing_files: bool = option(
        values.boolean,
        False,
        *READS,
        doc="Whether a file may vanish between planning and reading; in a stream, also before all its rows are read.",
    )
    ignore_corrupt_files: bool = option(
        values.boolean,
        False,
        *READS,
        doc="Whether corruption between the records of a file is tolerated, even under FAILFAST; the data after it is "
        "left out.",
    )
    resync: bool = option(
        values.boolean,
        False,
        Scope.READ,
        doc="Whether reading resumes after corruption between the records of a file, at the next place where three "
        "valid items of known formats follow each other. Without it, reading resumes at the next item of an index "
        "or a sidecar index. A sidecar counts only while its file has the same size and time.",
    )
    truncated_tail: Literal["error", "ignore", "wait"] | None = option(
        values.one_of("error", "ignore", "wait"),
        None,
        *READS,
        doc="What happens to a file that ends inside a record: `error` (the default in batches), `ignore` the rest, "
        "which a batch logs, or `wait` (the default in streams) for it to grow; in a batch `wait` means `ignore`.",
    )
    max_partition_bytes: int | None = option(
        values.size,
        None,
        *READS,
        doc="Approximately how many bytes one task reads; by default 128 MB, or 32 MB of channels without a filter. "
        "With the JVM adapter, the default follows the number of cores.",
    )
    scan_limit: int = option(
        values.size,
        256 << 20,
        *READS,
        doc="How many bytes of files without index or sidecar the driver may walk when it plans a query, smallest "
        "files first. Files beyond this limit are not split, and a task that finds a further column in one "
        "fails.",
    )
    skip_blocks: bool = option(
        values.boolean,
        True,
        *READS,
        doc="Whether to skip blocks in which no record can pass `filter` or a predicate, by the min/max statistics in "
        "a file's sidecar index or at the end of a channel's data files, and to take counts from sidecars and logs. "
        "A corrupt record in such a block goes unnoticed. Streams of files skip nothing.",
    )
    records_per_batch: int = option(values.positive, 32768, *READS, doc="The most records in one Arrow batch.")
    max_batch_bytes: int = option(
        values.size, 16 << 20, *READS, doc="The approximate limit of bytes in one Arrow batch."
    )
    recursive_field_max_depth: int = option(
        values.depth,
        -1,
        *DECODES,
        doc="How often a structure may contain itself: -1 makes recursion an error, 1 drops fields that recur, 2 "
        "lets them recur once, and so on.",
    )
    char_arrays_as: Literal["string", "binary", "array"] = option(
        values.one_of("string", "binary", "array"),
        "string",
        *DECODES,
        doc="What `char[n]` becomes: a string up to the first NUL, or all bytes.",
    )
    unsigned_long_as: Literal["decimal", "long", "unsigned", "binary"] = option(
        values.one_of("decimal", "long", "unsigned", "binary"),
        "decimal",
        *DECODES,
        doc="What an unsigned integer of 8 bytes becomes. As `long`, a value of 2^63 or more makes a bad record. "
        "`unsigned` is Arrow's `uint64`, which Spark lacks.",
    )
    encoding: str = option(
        parse_encoding,
        "UTF-8",
        *DECODES,
        doc="The [encoding](types.md#encodings) of strings; `binary` leaves them as bytes. UTF-16 and UTF-32 make "
        "text of the arrays of wide characters in `cHeader`.",
    )
    column_notes: Literal["all", "units", "comment"] = option(
        values.one_of("all", "units", "comment"),
        "all",
        *READS,
        doc="The metadata of inferred columns. `units` leaves out the version tags. `comment` does too, and repeats "
        "each unit at the end of its column's comment; see [Delta and Iceberg](lakehouse.md#keeping-units).",
    )
    field_aliases: Mapping[str, str] = option(
        values.aliases, dict, *DECODES, doc="An additional name of a column's field; its own name takes precedence."
    )
    defaults: Mapping[str, Default] = option(
        values.scalars, dict, *DECODES, doc="The value of a column that a format lacks."
    )
    reader_format: tuple[str | Record, ...] = option(
        values.reader_formats,
        (),
        *DECODES,
        doc="The reader schemas: MaxMatch decides which of them, if any, each incoming format reaches through "
        "the transforms that formats carry. In JSON, a name that ends in `?` also fits records of another name.",
    )
    format_bodies: tuple[Format, ...] = option(
        values.format_bodies,
        (),
        *DECODES,
        *ENCODES,
        doc="Formats that `readerFormat`, `writeFormat` and `transforms` name by their IDs, if no file or store has "
        "them. The Python functions set it for each `Format` in these options.",
    )
    diff_threshold: float = option(
        values.count,
        math.inf,
        *DECODES,
        doc="The most fields of an incoming type that a reader schema may lack. For `readerFormat` and channels.",
    )
    mismatch_threshold: float = option(
        values.ratio,
        Unstated(0.5),
        *DECODES,
        doc="The largest share of the fields of a reader schema that may stay empty. For `readerFormat` and channels. "
        "The default rejects no linked version that fills any field.",
    )
    field_weights: Mapping[str, float] = option(
        values.weights,
        dict,
        *DECODES,
        doc="The weights of fields in MaxMatch, if not 1. For `readerFormat` and channels.",
    )
    transforms: tuple[TransformText, ...] = option(
        values.transforms,
        (),
        *DECODES,
        *WRITES,
        doc="How records of one type become those of another. `changes` gives, for a field of `to`, an expression over "
        "the fields of `from`, or null; other fields are copied by name. `ecode` fills `old` from `new`; in a reader's "
        "transform without `changes` also `to` from `from`, or `output` from `input`. For reading, these take "
        "precedence over the transforms that formats carry. For writing, the format carries them, and `to` names a "
        "version of the target, of `formatStore`, or of a channel's space.",
    )
    strict: Strict | None = option(
        values.strictness,
        None,
        *DECODES,
        *ENCODES,
        doc="Whether [a doubt](doubts.md) is an error. With `false` it is a warning, for a first look at damaged data; "
        "other errors stay. `all` is another spelling of `true`. `spark.pbio.strict` or `PBIO_STRICT` gives the "
        "default, which is otherwise `true`.",
    )
    on_reject: Literal["fail", "drop", "corrupt"] = option(
        values.one_of("fail", "drop", "corrupt"),
        "fail",
        *DECODES,
        doc="What happens to records that reach no reader schema: they fail the query, are left out and counted, or "
        "are bad records. For `readerFormat` and channels.",
    )
    on_unfilled: Literal["fail", "warn", "ignore"] | None = option(
        values.one_of("fail", "warn", "ignore"),
        None,
        *DECODES,
        doc="What happens to a column of `.schema()` or `readerFormat` that no record, transform or default can "
        "fill, a name in `defaults` or `fieldAliases` that matches nothing, and one of `transforms` that fits no "
        "type; also to a value that a record would lose on its way. By default, [lost values and likely mistakes]"
        "(versions.md#unfilled-columns) are errors.",
    )
    filter: str | None = option(
        values.text,
        None,
        *DECODES,
        doc="E-code that selects the records to read, `{ return input.price > 75; }`: it runs before anything else "
        "is decoded. `input` is the record as the reader schema or, without one, as the union of all versions.",
    )
    transform: str | None = option(
        values.text,
        None,
        *DECODES,
        doc="E-code that computes the columns of `.schema()`, `output`, from a record, `input`; it may return 0 to "
        "leave the record out.",
    )
    schema_inference: bool = option(
        values.boolean,
        False,
        Scope.STREAM,
        doc="Whether a stream without `.schema()` takes its columns from the existing files.",
    )
    schema_location: str | None = option(
        values.text,
        None,
        Scope.STREAM,
        doc="A folder in which a stream keeps its columns. Each keeps its name, type and meaning, and new fields "
        "become new columns; see [streams](../streams.md).",
    )
    max_files_per_trigger: int | None = option(
        values.positive, None, Scope.STREAM, doc="The most files that one micro-batch reads from."
    )
    max_bytes_per_trigger: int | None = option(
        values.size, None, Scope.STREAM, doc="Approximately how many bytes one micro-batch reads; at least one record."
    )
    max_file_age: float | None = option(
        values.age,
        None,
        Scope.STREAM,
        doc="A file that the stream has not read from is ignored while it is older than the newest one by more than "
        "this time. By default, a file is read whatever its time.",
    )
    accept_doubts: tuple[str, ...] = option(
        values.doubt_names,
        (),
        *READS,
        doc="The doubts about files that neither stop a read nor warn. It then delivers what it would with "
        "`strict=false`. A batch raises only the doubt named `lengths`; with `zeros`, it keeps a last record "
        "that may be half written.",
    )
    on_new_format: Literal["ignore", "log", "fail"] = option(
        values.one_of("ignore", "log", "fail"),
        "log",
        Scope.STREAM,
        doc="What happens when the stream meets a new format. Its records are read, except with `fail`.",
    )
    channel: str | None = option(
        values.text, None, *READS, *WRITES, doc="The channel to read or to publish to, if the path is a channel space."
    )
    channels: tuple[str, ...] = option(values.names, (), *READS, doc="Several channels to read, as one union.")
    channel_pattern: str | None = option(
        values.pattern,
        None,
        *READS,
        doc="The channels to read, by name; a stream also reads matching channels that are created while it runs.",
    )
    modulator: Any = option(  # a `Modulator` of channels, or None
        values.modulator,
        None,
        *READS,
        doc="Code that runs at the sources of the channel's events; the query reads its events: see [eager "
        "handlers](../code.md#from-spark). For a stream, sources run it while the query runs or, "
        "with `subscriber`, as long as that name is known; for a batch, from the first read with this code on. "
        "The query itself runs it on [earlier events](code.md#stored-events).",
    )
    parameters: Mapping[str, Any] | str | None = option(
        values.parameters, None, *READS, doc="The values of `param` for the code of `modulator`."
    )
    starting_offsets: str | tuple[int, ...] | None = option(
        values.starting_place,
        None,
        *READS,
        doc="The first event to read: `earliest` (the default in batches), new events only (`latest`, the "
        "default in streams), or the event at a position. A stream with a checkpoint resumes there.",
    )
    starting_timestamp: int | None = option(
        values.published_since, None, *READS, doc="Read the events published at this time and later."
    )
    ending_offsets: str | tuple[int, ...] = option(
        values.ending_place, "latest", Scope.READ, doc="The position after the last event to read."
    )
    max_records_per_trigger: int | None = option(
        values.positive, None, Scope.STREAM, doc="The most events of channels that one micro-batch reads."
    )
    fail_on_data_loss: bool = option(
        values.boolean,
        True,
        *READS,
        *WRITES,
        doc="Whether it is an error if events are no longer kept, or if their channel was dropped before they were "
        "read; for writing to a channel, and for a stream into a folder, if another batch was written under the same "
        "number. Otherwise a reader continues after the lost events, and a writer takes its batch as written.",
    )
    subscriber: str | None = option(
        values.text,
        None,
        Scope.STREAM,
        doc="A name under which the space records the position of the stream: a query without a checkpoint resumes "
        "there, and `keep=subscribed` keeps the events that it has not read. Only one query at a time may use it.",
    )
    channel_column: str | None = option(
        values.text,
        None,
        *WRITES,
        doc="The column that names the channel of each row; if it is null, `channel` names it. Like the three "
        "columns below, it is a field of the events only if the channel's type has a field of that name.",
    )
    producer: str | None = option(
        values.text,
        None,
        *WRITES,
        doc="The producer of the events, if `producerColumn` is not set or its value is null.",
    )
    producer_column: str | None = option(
        values.text, None, *WRITES, doc="The column that names the producer of each event."
    )
    sequence_column: str | None = option(
        values.text,
        None,
        *WRITES,
        doc="The column of integers that rise with each producer's events; events that are already published are "
        "left out. The integers must rise from row to row and from partition to partition, as after "
        "`df.repartition(producer).sortWithinPartitions(producer, sequence)`.",
    )
    event_time_column: str | None = option(
        values.text, None, *WRITES, doc="The column with the time at which an event happened."
    )
    services: tuple[Function | str, ...] = option(
        values.services,
        (),
        *WRITES,
        doc="Services that the writer grants to the code of derived channels. Tasks import the modules too.",
    )
    txn_app_id: str | None = option(
        values.text,
        None,
        Scope.WRITE,
        doc="With `txnVersion`: a name under which numbered writes are published once, no matter how often they "
        "are retried.",
    )
    txn_version: int | None = option(
        values.whole,
        None,
        Scope.WRITE,
        doc="The number of this write, which rises from write to write; in `foreachBatch`, the ID of the batch.",
    )
    delivery: Literal["async", "sync"] = option(
        values.one_of("async", "sync"),
        "async",
        *WRITES,
        doc="Whether a write ends when its events are durable, or when every named subscriber of their channels "
        "has acknowledged them.",
    )
    sync_timeout: float = option(
        values.seconds,
        60.0,
        *WRITES,
        doc="How long a `sync` write waits before it fails. Its events are still published. With `sequenceColumn` "
        "or `txnAppId`, a retry is safe and waits again. Needs `delivery=sync`.",
    )
    machine: str = option(
        values.machine,
        "native",
        *Scope,
        doc="The machine to lay records out for; for reading with `cHeader`, the one that wrote them. On a channel, "
        "`native` is the machine of the channel's own format.",
    )
    byte_order: str | None = option(
        values.one_of("little", "big"), None, *ENCODES, doc="The byte order, instead of the machine's."
    )
    pointer_size: str | None = option(
        values.one_of("4", "8"), None, *ENCODES, doc="The size of pointers in bytes, instead of the machine's."
    )
    max_records_per_file: int | None = option(values.positive, None, *WRITES, doc="The most records in one file.")
    partition_columns: tuple[str, ...] = option(
        values.names, (), *WRITES, doc="Columns that become `k=v` folders instead of fields."
    )
    partition_overwrite_mode: Literal["static", "dynamic"] | None = option(
        values.one_of("static", "dynamic"),
        None,
        Scope.WRITE,
        doc="What an overwrite with `partitionColumns` replaces: the whole folder, or only the `k=v` folders that "
        "receive rows. Without it, `spark.sql.sources.partitionOverwriteMode` decides.",
    )
    index: Literal["sidecar", "ffs", "none"] = option(
        values.one_of("sidecar", "ffs", "none"),
        "sidecar",
        *WRITES,
        doc="How readers find the places to split a large file: through a small file next to it and the "
        "summary of the folder, through FFS's index blocks, or not at all.",
    )
    compression: Literal["none", "uncompressed", "zstd", "lz4", "gzip", "bzip2", "xz"] | None = option(
        values.one_of("none", "uncompressed", "zstd", "lz4", "gzip", "bzip2", "xz"),
        None,
        *WRITES,
        doc="The codec of written files; see [compression](../operating.md#compression). By default Spark does not "
        "compress, and `open_writer` goes by the suffix of its file. Readers need no option.",
    )
    checksums: bool = option(
        values.boolean,
        True,
        *READS,
        *WRITES,
        doc="Whether written files get checksums, and whether a read compares those that files have. With false, a "
        "damaged file may give wrong values.",
    )
    write_format: str | Record | None = option(
        values.written_format,
        None,
        *ENCODES,
        doc="[The version](versions.md#which-version-a-write-stores) that the rows are; on a channel, by its number "
        "or ID. Or for files the exact format: that of a file, with its layout "
        "and ID, so programs that read that file can read the new one. "
        "Columns must be its fields; values that a field cannot hold are errors.",
    )
    nulls: Literal["pointer", "mask", "value", "refuse"] | None = option(
        values.one_of("pointer", "mask", "value", "refuse"),
        None,
        *ENCODES,
        doc="How a column that may be null [is written](types.md#nulls).",
    )
    null_value: NullValue | None = option(
        null_replacement,
        None,
        *ENCODES,
        doc="What replaces nulls that the type cannot represent: numbers take the number, arrays become empty; "
        "dates, times and booleans need their own values. Reading does not restore the nulls: see `nulls`.",
    )

    @property
    def reads_channels(self) -> bool:
        """Whether the path is a channel space whose channels are to be read."""
        return bool(self.channel or self.channels or self.channel_pattern)

    @property
    def writes_channels(self) -> bool:
        """Whether the path is a channel space to whose channels the rows are published."""
        return bool(self.channel or self.channel_column)


def declared_formats(options: Options) -> tuple[Format, ...]:
    """The formats of `cHeader`, whether or not a file has records of them."""
    return () if options.c_header is None else options.c_header.formats


def tolerates_tail(options: Options) -> bool:
    """Whether `truncatedTail` lets a file end inside a record, or still be open for writing."""
    return options.truncated_tail not in (None, "error")


def fails_on_truncation(options: Options) -> bool:
    """Whether a truncated file fails a batch: neither `truncatedTail` nor `mode` tolerates it."""
    return not tolerates_tail(options) and options.mode == "FAILFAST"


def name_of(options: Options) -> str:
    """The name of the format to write. Raises PBIO_BAD_OPTION if there are several."""
    if len(options.format_name) > 1:
        raise PbioError(
            "PBIO_BAD_OPTION",
            f"option 'formatName' cannot be {','.join(options.format_name)!r} in writing",
            hint='give one name; if it contains commas, as a JSON list, ["a,b"]',
        )
    return options.format_name[0] if options.format_name else DEFAULT_NAME


def nulls_of(options: Options) -> Nulls:
    """How a record type made from columns represents nulls."""
    return options.nulls if options.nulls in ("pointer", "mask") else "none"


def machine_of(options: Options) -> str:
    """The name of the machine to write for."""
    if options.byte_order is None and options.pointer_size is None:
        return options.machine
    named = machine_named(options.machine)
    order = options.byte_order or named.byte_order
    return f"{order[0]}e{8 * int(options.pointer_size or named.pointer_size)}"


def options_to_key(options: Options) -> Hashable:
    """The values of all options, as the key of a cache."""
    values = (getattr(options, one.name) for one in fields(options))
    return tuple(repr(value) if isinstance(value, Mapping) else value for value in values)


def refuse_inference(schema_inference: bool, *, can_store: bool = False) -> None:
    """Raise PBIO_NO_SCHEMA for a stream whose columns were taken from files, unless the user asked for that."""
    if not schema_inference:
        stored = Remedy("give a folder as {pbio.schemaLocation}, where the stream stores them and adds new ones")
        raise PbioError(
            "PBIO_NO_SCHEMA",
            "a stream needs its columns before the first file",
            hint=Remedies(
                stored if can_store else None,
                Remedy("give them with {schema}"),
                Remedy("set {schemaInference}=true to take them from the existing files"),
                by="; or ",
            ),
        )
