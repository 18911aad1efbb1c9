"""Writing the batches of a stream to a folder, each exactly once.

Tasks stage their files as for any write. The commit creates a receipt, only if the batch has none, and then moves the
files that the receipt names. Spark repeats only its last batch, and such a repetition finishes the moves of the receipt
and discards its own files. So a query keeps only its last receipt, and readers need none.

    _streams/QUERY-BATCH.json    the receipt
    _streams/QUERY-BATCH-JOB/    the staging folder of one run of the batch
"""

from __future__ import annotations

import hashlib
import json
import logging
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

import msgspec

from ecode.support.remedies import Remedies, Remedy
from morph import MorphError
from pbio_spark.base.checkpoint_hints import BEHIND_TABLE, RESTORE_TOGETHER
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import RECEIPT
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.storage.atomic import CREATING_STORES, create_file, may_create
from pbio_spark.storage.errors import translated
from pbio_spark.storage.files import make_folder, opened_in, remove_files, remove_folder
from pbio_spark.storage.listing import FolderTree, PathEntry, find_file, map_requests
from pbio_spark.storage.locations import full_path, is_local, like, locate
from pbio_spark.storage.sharing import check_shared
from pbio_spark.tables.files.unfinished import list_marks, list_stagings
from pbio_spark.tables.write.commit import end_writes
from pbio_spark.tables.write.job import RowOrigin, WriteJob, refuse_spaces
from pbio_spark.tables.write.staging import StagedFile, place_files
from pbio_spark.tables.write.target import files_there
from pbio_spark.tables.write.write_format import find_label
from pbio_spark.wire.indexes.sidecar import file_index_from_json, file_index_to_json
from pbio_spark.wire.indexes.summary import add_to_summary

if TYPE_CHECKING:
    import pyarrow as pa
    from fsspec import AbstractFileSystem

    from pbio_spark.tables.options.options import Options

STREAMS = "_streams"
_NAME = re.compile(r"(?P<query>.+)-(?P<batch>\d+)(?:(?P<receipt>\.json)|-[0-9a-f]{32})")

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class BatchReceipt:
    """What a batch consists of.

    Attributes:
        staging: the name of the folder from which its files are moved.
        name: of the format of its records.
        shape: a digest of that format, of the versions that the write named, and of the partition columns.
    """

    staging: str
    name: str
    shape: str
    files: tuple[StagedFile, ...]

    @property
    def records(self) -> int:
        return sum(file.records for file in self.files)


@dataclass(frozen=True, slots=True)
class StagedBatch:
    """The result of one task: the batch that it belongs to, and a receipt for its own files."""

    query: str
    number: int
    receipt: BatchReceipt


def plan_batch(path: str, options: Options, schema: pa.Schema) -> WriteJob:
    """The job for a batch of a stream. Raises what `WriteJob` raises, and PBIO_USE_A_CHANNEL.

    A batch like the last one needs a look at only one of the folder's files, whose number grows with each batch.
    """
    fs, root = locate(path)
    if not may_create(fs):
        reason = "this file system cannot create a file only if it is new, so a retried batch could appear twice"
        hint = f"write to a folder or a channel {CREATING_STORES}"
        raise PbioError("PBIO_USE_A_CHANNEL", reason, file=path, hint=hint)
    receipts = [entry for name, entry in _entries(fs, root).items() if name.endswith(".json")]
    with suppress(FileNotFoundError):  # another query has gone on
        last = _read(fs, max(receipts, key=lambda entry: entry.version.modified).path) if receipts else None
        if last is not None and last.files and find_file(fs, f"{root}/{last.files[0].path}") is not None:
            last_file = like(f"{path}/{last.files[0].path}", path)
            with suppress(PbioError, MorphError):  # `to` may name a version of other files
                continued = RowOrigin(files_there(last_file), is_from_spark=True)
                job = WriteJob(path, options, schema, overwrite=False, origin=continued)
                if _shape(job) == last.shape:
                    return job
    with translated(root, fs):
        end_writes(fs, list_stagings(root, list_marks(fs, root)))
    return WriteJob(path, options, schema, overwrite=False, origin=RowOrigin(is_from_spark=True))


def stage_batch(
    planned: WriteJob, batches: Iterable[pa.RecordBatch], query: str, number: int, partition: int, attempt: int
) -> StagedBatch:
    """Write the rows of one attempt of a task. The first batch leaves a file even without rows, for its columns."""
    job, staging = copy(planned), f"{query}-{number}-{planned.id}"
    job.staging, job.prefix = f"{STREAMS}/{staging}", f"part-{number:08}"
    files = job.write(batches, partition, attempt)
    if not files and (number, partition) == (0, 0):
        job.prefix += f"-{attempt}"
        files = (job.write_empty(),)
    return StagedBatch(query, number, BatchReceipt(staging, job.format.name, _shape(job), files))


def commit_batch(path: str, staged: Sequence[StagedBatch], options: Options) -> None:
    """Make the files of a batch visible, unless an earlier run of it has been committed.

    Raises PBIO_OTHER_BATCH, PBIO_BAD_LOG for a corrupt receipt, PBIO_CHANNEL_SPACE, and what `create_file` raises.
    """
    query, number = staged[0].query, staged[0].number
    files = tuple(file for task in staged for file in task.receipt.files)
    # The file without rows is in the partition of nulls, where it must not stand beside rows.
    own = replace(staged[0].receipt, files=tuple(file for file in files if file.records) or files)
    fs, root = locate(path)
    with translated(root, fs):
        is_new = max(_receipts(_entries(fs, root), query), default=-1) < number
        is_created = is_new and bool(own.files) and _create(fs, root, f"{query}-{number}.json", own)
        entries = _entries(fs, root)
        last = max(receipts := _receipts(entries, query), default=-1)
        receipt = own if is_created and last == number else _read(fs, receipts[last].path) if receipts else own
        if receipt is own:
            add_to_summary(fs, root, place_files(fs, f"{root}/{STREAMS}/{own.staging}", root, own.files))
        elif receipt.staging in entries:
            _finish(fs, root, receipt)
        _tidy(fs, entries, query, number, kept=last)
    if last > number or (last == number and receipt.records != own.records):
        _refuse_other_batch(path, number, own, last, receipt, options)


def find_last_batch(path: str, query: str) -> int:
    """The number of the last batch that a query has written to a folder; -1 if there is none."""
    fs, root = locate(path)
    with translated(root, fs):
        return max(_receipts(_entries(fs, root), query), default=-1)


def discard_batch(path: str, staged: StagedBatch) -> None:
    """Remove the files of a batch that will not be committed."""
    fs, root = locate(path)
    with suppress(FileNotFoundError), translated(root, fs):
        remove_folder(fs, f"{root}/{STREAMS}/{staged.receipt.staging}")


def _shape(job: WriteJob) -> str:
    columns = [(name, str(column.type)) for name, column in zip(job.folders.names, job.folders.columns, strict=True)]
    named = [text.target for text in job.options.transforms]
    named += filter(None, [find_label(job.options), *(key for _, key in list_tags(job.folders.rest))])
    return hashlib.sha256(job.format.id + json.dumps([*columns, *named]).encode()).hexdigest()[:32]


def _entries(fs: AbstractFileSystem, root: str) -> dict[str, PathEntry]:
    """The receipts and staging folders of all queries, by name."""
    fs.invalidate_cache()
    tree = FolderTree(fs)
    folder = tree.entry(f"{root}/{STREAMS}")
    entries = {} if folder is None else tree.entries(folder.path)
    return {name: entry for name, entry in entries.items() if _NAME.fullmatch(name)}


def _receipts(entries: Mapping[str, PathEntry], query: str) -> dict[int, PathEntry]:
    """The receipts of a query, by their batches."""
    names = ((_NAME.fullmatch(name), entry) for name, entry in entries.items())
    return {int(name["batch"]): entry for name, entry in names if name and name["receipt"] and name["query"] == query}


def _tidy(fs: AbstractFileSystem, entries: Mapping[str, PathEntry], query: str, number: int, kept: int) -> None:
    """Remove what the runs of a query's batches up to a number have left, but for one receipt."""
    for name, entry in entries.items():
        parts = _NAME.fullmatch(name)
        if parts is not None and parts["query"] == query and int(parts["batch"]) <= number:
            if not parts["receipt"]:
                with suppress(FileNotFoundError):
                    remove_folder(fs, entry.path)
            elif int(parts["batch"]) != kept:
                remove_files(fs, [entry.path])


def _finish(fs: AbstractFileSystem, root: str, receipt: BatchReceipt) -> None:
    """Do the rest of a commit that was interrupted. A file that is no longer staged has been moved."""
    staging = f"{root}/{STREAMS}/{receipt.staging}"
    entries = map_requests(fs, lambda file: find_file(fs, f"{staging}/{file.path}"), receipt.files)
    staged = [file for file, entry in zip(receipt.files, entries, strict=True) if entry is not None]
    moved = [file for file, entry in zip(receipt.files, entries, strict=True) if entry is None]
    add_to_summary(fs, root, place_files(fs, staging, root, staged, moved=moved))


def _refuse_other_batch(
    path: str, number: int, own: BatchReceipt, last: int, receipt: BatchReceipt, options: Options
) -> None:
    reason = f"batch {number} of this query was written with {receipt.records} rows, and now has {own.records}"
    if last > number:
        reason = f"this query is at batch {number}, but the folder has its batches up to {last}"
    if last == number and own.records > receipt.records and options.fail_on_data_loss:
        hint = Remedies(
            "run this batch with the query that wrote it",
            f"if the checkpoint is from a backup, {RESTORE_TOGETHER}",
            Remedy("give {failOnDataLoss}=false to go on without the new rows"),
            by="; or ",
        )
        raise PbioError("PBIO_OTHER_BATCH", reason, file=path, hint=hint)
    if last == number or not options.fail_on_data_loss:
        log.warning("%s: taking the batch as written: %s", path, reason, extra={"code": "PBIO_OTHER_BATCH"})
        return
    raise older_checkpoint_to_error(path, reason)


def older_checkpoint_to_error(path: str, reason: str) -> PbioError:
    return PbioError(
        "PBIO_OTHER_BATCH",
        reason,
        file=path,
        hint=Remedies(
            f"nothing is written. The checkpoint is older than the folder: {BEHIND_TABLE}",
            Remedy("{failOnDataLoss}=false takes the batch as written"),
        ),
    )


def _create(fs: AbstractFileSystem, root: str, name: str, receipt: BatchReceipt) -> bool:
    """Store a receipt; False if the batch has one. From then on the batch counts as written."""
    refuse_spaces(fs, root, receipt.files)
    if is_local(fs):
        check_shared(f"{root}/{STREAMS}/{receipt.staging}/{file.path}" for file in receipt.files)
    files = [(file.path, file.records, file.sidecar and file_index_to_json(file.sidecar)) for file in receipt.files]
    stored = RECEIPT.marked({"staging": receipt.staging, "name": receipt.name, "shape": receipt.shape, "files": files})
    make_folder(fs, f"{root}/{STREAMS}")
    return create_file(fs, f"{root}/{STREAMS}/{name}", [json.dumps(stored).encode()])


class _StoredReceipt(msgspec.Struct):
    """`files` has the name, the number of records and the sidecar index of each."""

    staging: str
    name: str
    shape: str
    files: list[tuple[str, int, str | None]]


def _read(fs: AbstractFileSystem, path: str) -> BatchReceipt:
    """A stored receipt. Raises FileNotFoundError and PBIO_BAD_LOG."""
    with opened_in(fs, path) as source:
        text = source.read()
    try:
        RECEIPT.version_of(parsed := json.loads(text))
        stored = msgspec.convert(parsed, _StoredReceipt)
        files = tuple(
            StagedFile(name, records, index=None if index is None else file_index_from_json(index))
            for name, records, index in stored.files
        )
        receipt = BatchReceipt(stored.staging, stored.name, stored.shape, files)
        if not _NAME.fullmatch(receipt.staging) or any(".." in file.path.split("/") for file in files):
            raise ValueError("it names a file outside the folder")
    except PbioError as error:
        raise error.at(file=full_path(fs, path)) from None
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise PbioError(
            "PBIO_BAD_LOG",
            f"the receipt of a stream's last batch is corrupt: {error}",
            file=full_path(fs, path),
            hint="restore it; if you remove it instead, the rows of that batch may be written twice",
        ) from None
    return receipt
