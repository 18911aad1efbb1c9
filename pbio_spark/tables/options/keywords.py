"""Options as keywords, for editors. `make docs` generates this file from `Options`; only type checkers import it.

These are the usual spellings. Names and words work in any case, so each function has a second overload that takes all.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from os import PathLike
from typing import Any, Literal, TypedDict

from pbio_spark.formats.spellings import RecordType


class ReadOptions(TypedDict, total=False):
    formatStore: str | None
    formatWait: timedelta | float | str | None
    storage: Mapping[str, Any] | str | None
    formatName: Sequence[str] | None
    formatId: Any
    cHeader: PathLike[str] | Mapping[str, Any] | str | None
    cStruct: Mapping[Any, str] | str | None
    cFrame: str | None
    cSync: str | None
    cLength: str | None
    cTag: str | None
    cChecksum: Mapping[str, Any] | str | None
    cTrailer: int | str | None
    cShortRecords: Literal["fail", "null", "zero"] | None
    cFileHeader: str | None
    recordCount: int | str | None
    cIncludePath: Sequence[str] | None
    cDefines: Sequence[str] | None
    cUnionMembers: Sequence[str] | None
    cSkipFields: Sequence[str] | None
    cEnumsAs: Literal["name", "number"] | None
    skipBytes: int | str | None
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] | None
    columnNameOfCorruptRecord: str | None
    metadataColumn: str | None
    predicate: str | None
    timeZone: str | None
    mergeSchema: bool | str | None
    pathGlobFilter: str | None
    recursiveFileLookup: bool | str | None
    basePath: str | None
    partitionTypeInference: bool | str | None
    modifiedBefore: datetime | str | None
    modifiedAfter: datetime | str | None
    ignoreMissingFiles: bool | str | None
    ignoreCorruptFiles: bool | str | None
    resync: bool | str | None
    truncatedTail: Literal["error", "ignore", "wait"] | None
    maxPartitionBytes: int | str | None
    scanLimit: int | str | None
    skipBlocks: bool | str | None
    recordsPerBatch: int | str | None
    maxBatchBytes: int | str | None
    recursiveFieldMaxDepth: int | str | None
    charArraysAs: Literal["string", "binary", "array"] | None
    unsignedLongAs: Literal["decimal", "long", "unsigned", "binary"] | None
    encoding: Literal["UTF-8", "ISO-8859-1", "binary"] | None
    columnNotes: Literal["all", "units", "comment"] | None
    fieldAliases: Mapping[str, Any] | str | None
    defaults: Mapping[str, Any] | str | None
    readerFormat: RecordType | Sequence[RecordType] | None
    formatBodies: Any
    diffThreshold: float | str | None
    mismatchThreshold: float | str | None
    fieldWeights: Mapping[str, Any] | str | None
    transforms: Sequence[Mapping[str, Any]] | PathLike[str] | str | None
    strict: bool | str | None
    onReject: Literal["fail", "drop", "corrupt"] | None
    onUnfilled: Literal["fail", "warn", "ignore"] | None
    filter: str | None
    transform: str | None
    channel: str | None
    channels: Sequence[str] | None
    channelPattern: str | None
    modulator: Mapping[str, Any] | str | None
    parameters: Mapping[str, Any] | str | None
    startingOffsets: int | str | None
    startingTimestamp: datetime | str | None
    endingOffsets: int | str | None
    failOnDataLoss: bool | str | None
    machine: str | None


class WriteOptions(TypedDict, total=False):
    formatStore: str | None
    storage: Mapping[str, Any] | str | None
    formatName: Sequence[str] | None
    formatBodies: Any
    transforms: Sequence[Mapping[str, Any]] | PathLike[str] | str | None
    strict: bool | str | None
    machine: str | None
    byteOrder: Any
    pointerSize: Any
    maxRecordsPerFile: int | str | None
    partitionColumns: Sequence[str] | None
    partitionOverwriteMode: Literal["static", "dynamic"] | None
    index: Literal["sidecar", "ffs", "none"] | None
    compression: Literal["none", "uncompressed", "zstd", "lz4", "gzip", "bzip2", "xz"] | None
    checksums: bool | str | None
    writeFormat: RecordType | PathLike[str] | None
    nulls: Literal["pointer", "mask", "value", "refuse"] | None
    nullValue: Any
