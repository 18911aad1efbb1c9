"""Options as keywords, for editors. `make docs` generates this file from `Options`; only type checkers import it.

Each class has the options of a call in Spark's spelling and in snake_case, except those that its signature names.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict

from pbio_spark.base.option_values import StrictValue
from pbio_spark.formats import Format
from pbio_spark.formats.spellings import RecordType
from pbio_spark.formats.store import FolderStore
from pbio_spark.tables.api import Path


class ReadOptions(TypedDict, total=False):
    storageOptions: Mapping[str, Any] | None
    formatStore: Path | FolderStore | None
    format_store: Path | FolderStore | None
    formatWait: timedelta | float | str | None
    format_wait: timedelta | float | str | None
    storage: Mapping[str, Any] | str | None
    format_name: str | Sequence[str] | Format | None
    formatId: str | bytes | Format | Sequence[str | bytes | Format] | None
    format_id: str | bytes | Format | Sequence[str | bytes | Format] | None
    c_header: Path | Mapping[str, Any] | Sequence[Any] | None
    cStruct: Mapping[Any, str] | str | None
    c_struct: Mapping[Any, str] | str | None
    cFrame: str | None
    c_frame: str | None
    cSync: str | None
    c_sync: str | None
    cLength: int | str | None
    c_length: int | str | None
    cTag: str | None
    c_tag: str | None
    cChecksum: Mapping[str, Any] | str | None
    c_checksum: Mapping[str, Any] | str | None
    cTrailer: int | str | None
    c_trailer: int | str | None
    cShortRecords: Literal["fail", "null", "zero"] | None
    c_short_records: Literal["fail", "null", "zero"] | None
    cFileHeader: str | None
    c_file_header: str | None
    recordCount: int | str | None
    record_count: int | str | None
    cIncludePath: Path | Sequence[Path] | None
    c_include_path: Path | Sequence[Path] | None
    cDefines: str | Sequence[str] | None
    c_defines: str | Sequence[str] | None
    cUnionMembers: str | Sequence[str] | None
    c_union_members: str | Sequence[str] | None
    cSkipFields: str | Sequence[str] | None
    c_skip_fields: str | Sequence[str] | None
    cEnumsAs: Literal["name", "number"] | None
    c_enums_as: Literal["name", "number"] | None
    skipBytes: int | str | None
    skip_bytes: int | str | None
    columnNameOfCorruptRecord: str | None
    column_name_of_corrupt_record: str | None
    metadataColumn: str | None
    metadata_column: str | None
    timeZone: str | None
    time_zone: str | None
    mergeSchema: bool | Literal["true", "false"] | None
    merge_schema: bool | Literal["true", "false"] | None
    pathGlobFilter: str | None
    path_glob_filter: str | None
    recursiveFileLookup: bool | Literal["true", "false"] | None
    recursive_file_lookup: bool | Literal["true", "false"] | None
    basePath: Path | None
    base_path: Path | None
    partitionTypeInference: bool | Literal["true", "false"] | None
    partition_type_inference: bool | Literal["true", "false"] | None
    modifiedBefore: datetime | str | None
    modified_before: datetime | str | None
    modifiedAfter: datetime | str | None
    modified_after: datetime | str | None
    ignoreMissingFiles: bool | Literal["true", "false"] | None
    ignore_missing_files: bool | Literal["true", "false"] | None
    ignoreCorruptFiles: bool | Literal["true", "false"] | None
    ignore_corrupt_files: bool | Literal["true", "false"] | None
    resync: bool | Literal["true", "false"] | None
    truncatedTail: Literal["error", "ignore", "wait"] | None
    truncated_tail: Literal["error", "ignore", "wait"] | None
    maxPartitionBytes: int | str | None
    max_partition_bytes: int | str | None
    scanLimit: int | str | None
    scan_limit: int | str | None
    skipBlocks: bool | Literal["true", "false"] | None
    skip_blocks: bool | Literal["true", "false"] | None
    recordsPerBatch: int | str | None
    records_per_batch: int | str | None
    maxBatchBytes: int | str | None
    max_batch_bytes: int | str | None
    recursiveFieldMaxDepth: int | str | None
    recursive_field_max_depth: int | str | None
    charArraysAs: Literal["string", "binary", "array"] | None
    char_arrays_as: Literal["string", "binary", "array"] | None
    unsignedLongAs: Literal["decimal", "long", "unsigned", "binary"] | None
    unsigned_long_as: Literal["decimal", "long", "unsigned", "binary"] | None
    encoding: str | None
    columnNotes: Literal["all", "units", "comment"] | None
    column_notes: Literal["all", "units", "comment"] | None
    fieldAliases: Mapping[str, Any] | str | None
    field_aliases: Mapping[str, Any] | str | None
    defaults: Mapping[str, Any] | str | None
    reader_format: RecordType | Sequence[RecordType] | None
    formatBodies: str | None
    format_bodies: str | None
    diffThreshold: float | str | None
    diff_threshold: float | str | None
    mismatchThreshold: float | str | None
    mismatch_threshold: float | str | None
    fieldWeights: Mapping[str, Any] | str | None
    field_weights: Mapping[str, Any] | str | None
    onReject: Literal["fail", "drop", "corrupt"] | None
    on_reject: Literal["fail", "drop", "corrupt"] | None
    onUnfilled: Literal["fail", "warn", "ignore"] | None
    on_unfilled: Literal["fail", "warn", "ignore"] | None
    filter: str | None
    transform: str | None
    acceptDoubts: str | Sequence[str] | None
    accept_doubts: str | Sequence[str] | None
    channels: str | Sequence[str] | None
    channelPattern: str | None
    channel_pattern: str | None
    modulator: Mapping[str, Any] | str | None
    parameters: Mapping[str, Any] | str | None
    startingOffsets: int | str | None
    starting_offsets: int | str | None
    startingTimestamp: datetime | int | str | None
    starting_timestamp: datetime | int | str | None
    endingOffsets: int | str | None
    ending_offsets: int | str | None
    failOnDataLoss: bool | Literal["true", "false"] | None
    fail_on_data_loss: bool | Literal["true", "false"] | None
    machine: str | None
    checksums: bool | Literal["true", "false"] | None


class WriteOptions(TypedDict, total=False):
    storageOptions: Mapping[str, Any] | None
    formatStore: Path | FolderStore | None
    format_store: Path | FolderStore | None
    storage: Mapping[str, Any] | str | None
    format_name: str | Sequence[str] | Format | None
    formatBodies: str | None
    format_bodies: str | None
    machine: str | None
    byteOrder: Literal["little", "big"] | None
    byte_order: Literal["little", "big"] | None
    pointerSize: int | str | None
    pointer_size: int | str | None
    maxRecordsPerFile: int | str | None
    max_records_per_file: int | str | None
    partition_columns: str | Sequence[str] | None
    partitionOverwriteMode: Literal["static", "dynamic"] | None
    partition_overwrite_mode: Literal["static", "dynamic"] | None
    index: Literal["sidecar", "ffs", "none"] | None
    checksums: bool | Literal["true", "false"] | None
    write_format: RecordType | Path | None
    nulls: Literal["pointer", "mask", "value", "refuse"] | None
    nullValue: float | str | Mapping[str, Any] | None
    null_value: float | str | Mapping[str, Any] | None


class FileOptions(TypedDict, total=False):
    storage_options: Mapping[str, Any] | None
    storageOptions: Mapping[str, Any] | None
    formatStore: Path | FolderStore | None
    format_store: Path | FolderStore | None
    storage: Mapping[str, Any] | str | None
    formatName: str | Sequence[str] | Format | None
    format_name: str | Sequence[str] | Format | None
    formatBodies: str | None
    format_bodies: str | None
    transforms: Sequence[Mapping[str, Any]] | Path | None
    strict: StrictValue | None
    machine: str | None
    byteOrder: Literal["little", "big"] | None
    byte_order: Literal["little", "big"] | None
    pointerSize: int | str | None
    pointer_size: int | str | None
    compression: Literal["none", "uncompressed", "zstd", "lz4", "gzip", "bzip2", "xz"] | None
    checksums: bool | Literal["true", "false"] | None
    writeFormat: RecordType | Path | None
    write_format: RecordType | Path | None
    nulls: Literal["pointer", "mask", "value", "refuse"] | None
    nullValue: float | str | Mapping[str, Any] | None
    null_value: float | str | Mapping[str, Any] | None


class DescribeOptions(TypedDict, total=False):
    storageOptions: Mapping[str, Any] | None
    formatStore: Path | FolderStore | None
    format_store: Path | FolderStore | None
    storage: Mapping[str, Any] | str | None
    format_name: str | Sequence[str] | Format | None
    formatId: str | bytes | Format | Sequence[str | bytes | Format] | None
    format_id: str | bytes | Format | Sequence[str | bytes | Format] | None
    c_header: Path | Mapping[str, Any] | Sequence[Any] | None
    cStruct: Mapping[Any, str] | str | None
    c_struct: Mapping[Any, str] | str | None
    cFrame: str | None
    c_frame: str | None
    cSync: str | None
    c_sync: str | None
    cLength: int | str | None
    c_length: int | str | None
    cTag: str | None
    c_tag: str | None
    cChecksum: Mapping[str, Any] | str | None
    c_checksum: Mapping[str, Any] | str | None
    cTrailer: int | str | None
    c_trailer: int | str | None
    cShortRecords: Literal["fail", "null", "zero"] | None
    c_short_records: Literal["fail", "null", "zero"] | None
    cFileHeader: str | None
    c_file_header: str | None
    recordCount: int | str | None
    record_count: int | str | None
    cIncludePath: Path | Sequence[Path] | None
    c_include_path: Path | Sequence[Path] | None
    cDefines: str | Sequence[str] | None
    c_defines: str | Sequence[str] | None
    cUnionMembers: str | Sequence[str] | None
    c_union_members: str | Sequence[str] | None
    cSkipFields: str | Sequence[str] | None
    c_skip_fields: str | Sequence[str] | None
    cEnumsAs: Literal["name", "number"] | None
    c_enums_as: Literal["name", "number"] | None
    skipBytes: int | str | None
    skip_bytes: int | str | None
    path_glob_filter: str | None
    recursiveFileLookup: bool | Literal["true", "false"] | None
    recursive_file_lookup: bool | Literal["true", "false"] | None
    modifiedBefore: datetime | str | None
    modified_before: datetime | str | None
    modifiedAfter: datetime | str | None
    modified_after: datetime | str | None
    truncatedTail: Literal["error", "ignore", "wait"] | None
    truncated_tail: Literal["error", "ignore", "wait"] | None
    charArraysAs: Literal["string", "binary", "array"] | None
    char_arrays_as: Literal["string", "binary", "array"] | None
    unsignedLongAs: Literal["decimal", "long", "unsigned", "binary"] | None
    unsigned_long_as: Literal["decimal", "long", "unsigned", "binary"] | None
    encoding: str | None
    readerFormat: RecordType | Sequence[RecordType] | None
    reader_format: RecordType | Sequence[RecordType] | None
    formatBodies: str | None
    format_bodies: str | None
    strict: StrictValue | None
    onUnfilled: Literal["fail", "warn", "ignore"] | None
    on_unfilled: Literal["fail", "warn", "ignore"] | None
    acceptDoubts: str | Sequence[str] | None
    accept_doubts: str | Sequence[str] | None
    channels: str | Sequence[str] | None
    channelPattern: str | None
    channel_pattern: str | None
    machine: str | None


class Bp5ReadOptions(TypedDict, total=False):
    storage_options: Mapping[str, Any] | None
    storageOptions: Mapping[str, Any] | None
    rows: Literal["steps", "elements", "blocks", "variables", "attributes", "series"] | None
    variables: str | Sequence[str] | None
    species: str | None
    mesh: str | Sequence[str] | None
    applyPositionOffset: bool | Literal["true", "false"] | None
    apply_position_offset: bool | Literal["true", "false"] | None
    columns: str | Sequence[str] | None
    predicate: str | None
    timeZone: str | None
    time_zone: str | None
    columnAttributes: str | None
    column_attributes: str | None
    indexColumns: str | Sequence[str] | None
    index_columns: str | Sequence[str] | None
    stepColumn: str | None
    step_column: str | None
    where: str | None
    trustStatistics: Literal["none", "integers", "all"] | None
    trust_statistics: Literal["none", "integers", "all"] | None
    fromStep: int | str | None
    from_step: int | str | None
    toStep: int | str | None
    to_step: int | str | None
    uncovered: Literal["zero", "null"] | None
    applyUnitSI: bool | Literal["true", "false"] | None
    apply_unit_si: bool | Literal["true", "false"] | None
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] | None
    columnNameOfCorruptRecord: str | None
    column_name_of_corrupt_record: str | None
    metadataColumn: str | None
    metadata_column: str | None
    pathGlobFilter: str | None
    path_glob_filter: str | None
    recursiveFileLookup: bool | Literal["true", "false"] | None
    recursive_file_lookup: bool | Literal["true", "false"] | None
    modifiedBefore: datetime | str | None
    modified_before: datetime | str | None
    modifiedAfter: datetime | str | None
    modified_after: datetime | str | None
    ignoreMissingFiles: bool | Literal["true", "false"] | None
    ignore_missing_files: bool | Literal["true", "false"] | None
    ignoreCorruptFiles: bool | Literal["true", "false"] | None
    ignore_corrupt_files: bool | Literal["true", "false"] | None
    basePath: Path | None
    base_path: Path | None
    partitionTypeInference: bool | Literal["true", "false"] | None
    partition_type_inference: bool | Literal["true", "false"] | None
    maxPartitionBytes: int | str | None
    max_partition_bytes: int | str | None
    recordsPerBatch: int | str | None
    records_per_batch: int | str | None
    maxBatchBytes: int | str | None
    max_batch_bytes: int | str | None
    unsignedLongAs: Literal["decimal", "long", "unsigned", "binary"] | None
    unsigned_long_as: Literal["decimal", "long", "unsigned", "binary"] | None
    onUnfilled: Literal["fail", "warn", "ignore"] | None
    on_unfilled: Literal["fail", "warn", "ignore"] | None
    strict: StrictValue | None
    storage: Mapping[str, Any] | str | None
