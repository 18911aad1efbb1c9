"""What Spark checks for its own file tables, but not for those of a provider. The adapter asks before anything changes.

A question has a `kind`, and the `source` and `options` of a table. Statements have the names of Spark's plan nodes.
"""

from __future__ import annotations

import json
import logging
import uuid
from collections.abc import Callable, Iterator, Mapping
from typing import Any, TypeAlias

from pyspark.sql.datasource import CaseInsensitiveDict
from pyspark.sql.types import StructType

from pbio_spark.base.errors import PbioError
from pbio_spark.spark.adapter.foreign_units import check_units
from pbio_spark.spark.adapter.skipped_batches import check_file_sink, check_folder_sink
from pbio_spark.spark.bp5 import Bp5DataSource
from pbio_spark.spark.compat import TESTED, VERSION
from pbio_spark.spark.credentials import refuse_credentials
from pbio_spark.spark.datasource import PbioDataSource
from pbio_spark.spark.table import TableSource
from pbio_spark.storage.globs import is_glob
from pbio_spark.storage.listing import find_entry, folder_entries
from pbio_spark.storage.locations import locate, real_path
from pbio_spark.tables.options.parse import IN_CATALOG, paths_of

log = logging.getLogger("pbio_spark.source")

Question: TypeAlias = Mapping[str, Any]

_BY_NAME = "files keep their fields, and columns find them by name"
_NEW_TABLE = "create a view or another table with the columns that you want"
_OVERWRITE = "replace the rows with INSERT OVERWRITE, which also takes a PARTITION"
_FOLDERS = "a partition is a folder with rows"

REFUSALS = {
    "RenameColumn": (f"cannot rename a column: {_BY_NAME}", f"use the option fieldAliases, or {_NEW_TABLE}"),
    "DeleteColumn": (f"cannot drop or replace a column: {_BY_NAME}", _NEW_TABLE),
    "UpdateColumnType": ("cannot change the type of a column: files keep their types", _NEW_TABLE),
    "UpdateColumnPosition": ("cannot move a column", _NEW_TABLE),
    "AddRequiredColumn": ("cannot add a column that is NOT NULL: the files have no values for it", "allow nulls"),
    "AddColumnAfterPartitions": (
        "Spark's catalog cannot add a column unless the partition columns are the last ones",
        "create an external table on the same folder, with all columns",
    ),
    "OtherPath": ("the option path is not the location of the table", "leave it out, or use save(path)"),
    "DeleteFromTable": ("cannot delete rows: files do not change", _OVERWRITE),
    "UpdateTable": ("cannot update rows: files do not change", _OVERWRITE),
    "MergeIntoTable": ("cannot merge rows: files do not change", _OVERWRITE),
    "TruncateTable": ("cannot truncate an external table", _OVERWRITE),
    "OverwriteByExpression": (
        "an overwrite can select rows only by comparing partition columns with constants",
        "overwrite whole partitions",
    ),
    "OverwritePartitionsDynamic": (
        "the option partitionOverwriteMode is static, but Spark has planned a dynamic overwrite",
        "leave the option out, and set spark.sql.sources.partitionOverwriteMode",
    ),
    "AddPartitions": (f"cannot add a partition: {_FOLDERS}", "insert rows, or copy the folder; each query finds it"),
    "DropPartitions": (f"cannot drop a partition: {_FOLDERS}", "remove the folder, or overwrite it with no rows"),
    "TruncatePartition": (f"cannot truncate a partition: {_FOLDERS}", "overwrite it with no rows"),
    "RenamePartitions": (f"cannot rename a partition: {_FOLDERS}", "rename the folder; each query finds it"),
    "Partitioning": ("files cannot be bucketed, clustered or partitioned by expressions", "partition by columns"),
    "AnalyzeTable": ("cannot store statistics in the catalog", "leave it out: each scan tells Spark its size"),
    "AnalyzeColumn": ("cannot store statistics in the catalog", "leave it out: each scan tells Spark its size"),
    "LoadData": ("cannot load files into the table", "copy them into its folder, or use INSERT INTO"),
    "SetTableSerDeProperties": ("the table has no SerDe", "create it again with other OPTIONS"),
    "SaveAsV1TableCommand": (
        "Spark 4.0 would drop the table before it is known whether the query reads it",
        "to change its format, save the rows as another table; or drop the table first",
    ),
    "ReplaceTable": (
        "the guards against losing a table that is replaced are not tested on this version of Spark",
        f"{_OVERWRITE}; or drop the table first",
    ),
    "UnknownCallers": (
        "this build of Spark lacks methods by which the adapter guards a table that is replaced; its log names them",
        f"{_OVERWRITE}; or drop the table first",
    ),
    "OutputMode": (
        "a stream can only append rows to a folder: files do not change",
        'use outputMode("append"), with withWatermark for an aggregation, or overwrite the folder in foreachBatch',
    ),
    "FileMetadata": (
        "_metadata and input_file_name() describe only the record files of a batch query",
        "in streams, channels and BP5, name a column for the origin of each row with the option metadataColumn",
    ),
}
"""The reason and the hint for each statement, change of a column, or other operation that is refused."""


def refusal(operation: str) -> PbioError:
    reason, hint = REFUSALS[operation]
    return PbioError("PBIO_UNSUPPORTED_OPERATION", reason, hint=hint)


def answer(question: Question) -> object:
    """The answer to a question, as JSON. Raises the error with which its statement is refused."""
    return _ANSWERS[question["kind"]](question)


def is_unwritten(source: TableSource) -> bool:
    """Whether a table of the catalog has no folder yet, and so no rows."""
    if IN_CATALOG not in source.options or not source.has_record_files or is_glob(path := _path(source)):
        return False
    if is_missing := find_entry(*locate(path)) is None:
        log.warning("%s does not exist, so the table has no rows", path)
    return is_missing


def _check_statement(question: Question) -> None:
    for operation in (question["statement"], *question.get("changes", ())):
        if operation in REFUSALS and not (operation == "TruncateTable" and question["managed"]):
            raise refusal(operation)


def _find_partitioning(question: Question) -> tuple[str, ...]:
    """The partition columns of a table for which the catalog has none."""
    from pbio_spark.tables.write.overwrite import folder_columns

    source = _source(question)
    if not source.has_record_files or "path" not in source.options:
        return ()
    fs, root = locate(_path(source))
    entry = find_entry(fs, root)
    return (folder_columns(fs, root) or ()) if entry is not None and entry.kind == "folder" else ()


def _should_save(question: Question) -> bool:
    """Whether `save` writes in the default mode, or in the mode `ignore`."""
    source = _source(question)
    if _names_channels(source):
        reason = "a channel exists before its events, so only the save mode append publishes them"
        raise PbioError("PBIO_BAD_OPTION", reason, file=_path(source), hint='mode("append")')
    is_new = find_entry(*locate(_path(source))) is None
    if not is_new and not question["ignore"]:
        hint = 'add rows with mode("append"), or replace them with mode("overwrite")'
        raise PbioError("PBIO_PATH_EXISTS", "the path already exists", file=_path(source), hint=hint)
    return is_new


def _check_replacement(question: Question) -> None:
    """Refuse a query that reads the table or the folder that its rows replace."""
    if VERSION not in TESTED:
        raise refusal("ReplaceTable")
    path = _path(_source(question))
    folder = real_path(path).rstrip("/") + "/"
    for read in _paths_read(question):
        if f"{real_path(read)}/".startswith(folder):
            raise PbioError(
                "PBIO_OVERWRITES_ITSELF",
                f"the query reads the table that it replaces, such as {read}",
                file=path,
                hint="save the rows as another table and rename that; nothing was removed",
            )


def _check_creation(question: Question) -> None:
    """Refuse a table from a query, if it would hold other rows too, or if it replaces one and cannot be written."""
    source = _source(question)
    path = _path(source)
    if not question["knowsPath"]:
        hint = "switch it on with pbio_spark.register(spark), and leave spark.pbio.adapter.enabled out"
        raise PbioError("PBIO_NO_PATH", "without the JVM adapter, Spark loses the path of a table", hint=hint)
    if not question["replace"]:
        if _holds_data(source):
            hint = "choose another location; for a table of the data that is there, leave out AS SELECT"
            raise PbioError("PBIO_NOT_EMPTY", "the location of the new table is not empty", file=path, hint=hint)
        return
    _check_replacement(question)
    if question.get("dropped") == source.options["path"]:  # its files will be gone
        source.options["path"] += f"/{uuid.uuid4().hex}"
    source.writer(StructType.fromJson(json.loads(question["schema"])), overwrite=True)  # which writes nothing yet


def _holds_data(source: TableSource) -> bool:
    if _names_channels(source):
        from pbio_spark.channels import ChannelSpace

        name = source.options.get("channel")
        return name is None or ChannelSpace.open(_path(source)).channel(name).info.events > 0
    fs, root = locate(_path(source))
    entry = find_entry(fs, root)
    return entry is not None and (entry.kind != "folder" or bool(folder_entries(fs, root)))


def _paths_read(question: Question) -> Iterator[str]:
    from pbio_spark.tables.files.planning import files_to_read

    for read in question["reads"]:
        if "path" in read:  # of Spark's own sources
            yield from paths_of({**question["options"], "path": read["path"]})
            continue
        source = _source(read)
        yield from (paths := paths_of(source.options))
        if isinstance(source, PbioDataSource) and source.has_record_files:  # a glob or a parent may lead there
            yield from (file.path for file in files_to_read(paths, source.reading))


def _source(question: Question) -> TableSource:
    kind = {"pbio": PbioDataSource, "bp5": Bp5DataSource}[question["source"]]
    return kind(CaseInsensitiveDict(question["options"]))


def _path(source: TableSource) -> str:
    return paths_of(source.options)[0]


def _names_channels(source: TableSource) -> bool:
    return "channel" in source.options or "channelColumn" in source.options


_ANSWERS: dict[str, Callable[[Question], object]] = {
    "statement": _check_statement,
    "credentials": lambda question: refuse_credentials(question["properties"], question["place"]),
    "partitioning": _find_partitioning,
    "save": _should_save,
    "replace": _check_replacement,
    "create": _check_creation,
    "units": check_units,
    "fileSink": check_file_sink,
    "folderSink": check_folder_sink,
}
