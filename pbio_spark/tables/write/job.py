"""Writing a folder of files: complete files or none.

Tasks write to a hidden staging folder, under names that no other attempt uses. The commit takes the files of successful
attempts. A task that outlives its failed job may leave a staging folder; no reader sees it.
"""

from __future__ import annotations

import os
import uuid
from collections import deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future, wait
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PathNotFoundError, PbioError, path_to_text
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.pushdown.predicates import TRUE, Predicate, required
from pbio_spark.engine.reading.ranges import defer_ranges_kernel
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.history import are_one_history
from pbio_spark.storage.buckets import bucket_of
from pbio_spark.storage.errors import into_what_is_there, translated
from pbio_spark.storage.files import remove_folder
from pbio_spark.storage.listing import find_entry, space_above
from pbio_spark.storage.locations import full_path, is_local, locate
from pbio_spark.storage.pool import REQUESTS, submit
from pbio_spark.storage.sharing import check_shared
from pbio_spark.tables.files.listing import ListedFile
from pbio_spark.tables.files.read_listing import ReadListing
from pbio_spark.tables.files.splits import gather
from pbio_spark.tables.files.unfinished import read_write
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write.commit import commit_files
from pbio_spark.tables.write.encoder import PlacedEncoder
from pbio_spark.tables.write.file import OutputFile
from pbio_spark.tables.write.folders import FolderColumns
from pbio_spark.tables.write.overwrite import (
    matching_folders,
    refuse_other_columns,
    refuse_read_files,
    refuse_row_condition,
    replaced_files,
)
from pbio_spark.tables.write.own_reads import OwnReads
from pbio_spark.tables.write.request import resolve_write
from pbio_spark.tables.write.staging import StagedFile
from pbio_spark.tables.write.target import files_there, read_origin, read_target, refuse_other_types
from pbio_spark.tables.write.write_format import find_label
from pbio_spark.versioning.rows.decision import place_rows
from pbio_spark.versioning.rows.target import WriteMode, several_there
from pbio_spark.wire.indexes.sidecar import sidecar_path
from pbio_spark.wire.writer import codec_to_write

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

OPEN_FILES = 64
"""How many files of different folders a task keeps open; beyond that it finishes the least recently used one."""
HELD = 128 << 20
"""The bytes of rows for further folders that a task collects before it does so."""


@dataclass(frozen=True, slots=True)
class TaskOutput:
    """The result of one task.

    Attributes:
        overwrites: `partitionOverwriteMode` of the session, which only tasks get.
        read: what the query itself reads in the folder, as `real_path`.
    """

    files: tuple[StagedFile, ...]
    overwrites: str | None = None
    read: tuple[str, ...] = ()


class RowOrigin(NamedTuple):
    """What an entry knows of where its rows come from.

    Attributes:
        earlier: None, unless a stream continues: then any of its files, which stand in for a look at the folder.
        reads: what the query of the rows has listed.
        gaps: see `resolve_write`.
        is_from_spark: see `WriteRequest`.
    """

    earlier: Sequence[ListedFile] | None = None
    reads: Sequence[ReadListing] = ()
    gaps: Mapping[str, pa.Array] = NOTHING
    is_from_spark: bool = False


UNKNOWN_ORIGIN = RowOrigin()


def refuse_spaces(fs: AbstractFileSystem, root: str, files: Iterable[StagedFile] = ()) -> None:
    """Raise PBIO_CHANNEL_SPACE if a folder, or the place of a file below it, is inside a channel space."""
    fs.invalidate_cache()
    space = space_above(fs, root, *dict.fromkeys(f"{root}/{file.path}".rpartition("/")[0] for file in files))
    if space is not None:
        raise PbioError(
            "PBIO_CHANNEL_SPACE",
            "cannot write files into a channel space",
            file=space,
            hint=Remedies(
                Remedies(
                    "choose another folder",
                    Remedy(
                        "publish: save to the space, and name a channel of it with the option {channel}, or for each "
                        "row with {channelColumn}"
                    ),
                    by=", or ",
                ),
                "`pbio space ls` lists them",
            ),
        )


def _list_folders(outputs: Iterable[TaskOutput]) -> set[str]:
    return {file.path.rpartition("/")[0] for output in outputs for file in output.files}


class WriteJob:
    """Writes record batches of one schema to a folder. Created on the driver; a copy writes in each task."""

    def __init__(
        self,
        path: str,
        options: Options,
        schema: pa.Schema,
        overwrite: bool,
        replaced: Predicate | None = None,
        *,
        origin: RowOrigin = UNKNOWN_ORIGIN,
    ) -> None:
        """
        Args:
            replaced: on partition columns, selects the folders that an overwrite replaces, unless the option
                `partitionOverwriteMode` is dynamic. With None, the session's setting counts too.

        Raises:
            PbioError: PBIO_CHANNEL_SPACE; what `resolve_write`, `place_rows` and both of `refuse_other_types` raise;
                PBIO_BAD_OPTION and what `format_to_encoder` raises for a schema that cannot be written.
        """
        codec = codec_to_write(options.compression, indexed=options.index == "ffs")
        self.path = path
        self.options = options
        self.overwrite = overwrite
        self.folders = FolderColumns.of(schema, options.partition_columns)
        self.replaced = replaced
        refuse_row_condition(replaced or TRUE, self.folders)
        self._is_new = False
        earlier, reads, gaps, is_from_spark = origin
        files, present = (earlier, ()) if earlier else self._check_folder()
        self._own_reads = OwnReads(path, options, reads if overwrite else (), present)
        note = self.folders.make_note(path, files)
        self.suffix = f"{self._own_reads.mark}{note}.ffs{codec.suffixes[0] if codec else ''}"
        self.folders = self.folders.with_spellings(present)
        replacing = WriteMode.REPLACE_ALL if self._may_replace_all else WriteMode.REPLACE_SOME
        target = read_target(replacing if overwrite else WriteMode.APPEND, path, files, options, self.folders.rest)
        is_up_to_session = bool(self.folders.names) and (options.partition_overwrite_mode, replaced) == (None, None)
        target = replace(target, may_stay=is_up_to_session)
        if (target.remaining or target.may_stay) and (list_tags(self.folders.rest) or find_label(options)):
            target = replace(target, origin=read_origin(files))
        request = resolve_write(options, self.folders.rest, target, gaps)
        self.placement = place_rows(replace(request, is_from_spark=is_from_spark))
        self._comment = self.placement.origin.to_comment() if self.placement.origin else b""
        self.encoder = self._make_encoder()
        self.format = self.encoder.format
        if not overwrite and options.write_format is None:
            refuse_other_types(target, self.format)
        self.ranges = defer_ranges_kernel() if options.index == "sidecar" else None
        self.id = uuid.uuid4().hex
        self.staging = f"_staging-{self.id}"
        self.prefix = "part"

    def _make_encoder(self) -> PlacedEncoder:
        try:
            return PlacedEncoder(self.placement, self.options)
        except PbioError as error:
            for name in (name for name in self.folders.names if error.field == path_to_text((name,))):
                error.reason = "the version of writeFormat has this field, but a partition column is not stored"
                error.hint = f"add a copy of the column, such as {name}_partition, and partition by the copy"
            raise

    @property
    def _may_replace_all(self) -> bool:
        return self.overwrite and self.options.partition_overwrite_mode != "dynamic" and self.replaced in (None, TRUE)

    def _check_folder(self) -> tuple[Sequence[ListedFile], Sequence[str]]:
        """Refuse a folder that cannot take the files; returns those that bear on their format, and the paths of all."""
        path = self.path
        fs, root = locate(path)
        refuse_spaces(fs, root)
        place = find_entry(fs, root)
        self._is_new = place is None
        if place is None and is_local(fs) and os.path.islink(root):
            hint = "remove the link, or make the folder that it leads to"
            raise PathNotFoundError("PBIO_PATH_NOT_FOUND", "the path is a broken link", file=path, hint=hint)
        if place is not None and place.kind != "folder" and (place.version.size or bucket_of(fs) is None):
            reason = "the path is a file, but must be a folder"
            raise PbioError("PBIO_PATH_NOT_FOUND", reason, file=path, hint="choose another path, or remove the file")
        if place is None:
            return (), ()
        if self._may_replace_all:
            present = [full_path(fs, file) for file in replaced_files(fs, root)]
            return files_there(path), present
        refuse_other_columns(fs, root, self.folders.names)
        files = files_there(path)
        if not self.overwrite:
            self.folders.refuse_other_types(files, path)
        return files, [file.path for file in files]

    def write(self, batches: Iterable[pa.RecordBatch], partition: int, attempt: int) -> tuple[StagedFile, ...]:
        """Write the rows of one attempt of a task to the staging folder."""
        task = _Task(self, partition, attempt)
        try:
            with into_what_is_there(self.path):
                for batch in batches:
                    task.add(batch)
                return task.close()
        except BaseException:
            task.discard()
            raise

    def commit(self, outputs: Sequence[TaskOutput]) -> None:
        """Make all written files visible in place of what they replace, or none. Raises what `commit_files` raises."""
        fs, root = locate(self.path)
        with translated(root, fs):
            self._commit(fs, root, outputs)

    def _commit(self, fs: AbstractFileSystem, root: str, outputs: Sequence[TaskOutput]) -> None:
        written = [file for output in outputs for file in output.files]
        refuse_spaces(fs, root, written)
        if is_local(fs):
            check_shared(f"{root}/{self.staging}/{file.path}" for file in written)
        written = written or [self.write_empty()]
        if not self.overwrite:
            commit_files(fs, f"{root}/{self.staging}", written, frozenset(), dict)
            return
        folders = self._replaced_folders(outputs)
        self.folders.refuse_merged(folders or (), self.path)
        replaces = None if folders is None else frozenset(folders | _list_folders(outputs))
        commit_files(fs, f"{root}/{self.staging}", written, replaces, partial(self._replaced, fs, root, outputs))

    def abort(self) -> None:
        """Remove what tasks have written, unless a commit that could not end still needs it."""
        fs, root = locate(self.path)
        with suppress(FileNotFoundError), translated(root, fs):
            if read_write(fs, f"{root}/{self.staging}") is None:
                remove_folder(fs, f"{root}/{self.staging}")
        if self._is_new and is_local(fs):
            with suppress(OSError):  # it is not empty, or no task has created it
                os.rmdir(root)

    def _replaced(self, fs: AbstractFileSystem, root: str, outputs: Sequence[TaskOutput]) -> dict[str, str]:
        """The files that an overwrite removes, as `replaced_files`, without those that arrived after its read.

        As in Spark, a query may read the partitions that it replaces, but not all that it replaces.
        """
        folders = self._replaced_folders(outputs)
        if folders is not None:
            refuse_other_columns(fs, root, self.folders.names)
        replaced = replaced_files(fs, root, folders, with_digests=True)
        paths = {full_path(fs, path): path for path in replaced}
        if folders is None:
            refuse_read_files(self.path, paths, [path for output in outputs for path in output.read])
        columns = (*self.folders.names, *self.folders.rest.names)
        for path in (kept := self._own_reads.find_kept(paths, columns, is_all=folders is None)):
            del replaced[paths[path]]
            replaced.pop(sidecar_path(paths[path]), None)
        if folders is None:
            if not kept:
                return replaced
            refuse_other_columns(fs, root, self.folders.names, without=replaced)
        # Planning did not know which files remain.
        present, gone = files_there(self.path), {full_path(fs, path) for path in replaced}
        files = [file for file in present if file.path not in gone]
        self.folders.refuse_other_types(files if folders is None else present, self.path)  # 2134 is not "02134"
        if self.options.write_format is None:
            target = read_target(WriteMode.REPLACE_SOME, self.path, files, self.options, self.folders.rest)
            names = sorted({form.name for form in target.stored})
            is_linked = are_one_history(
                (*names, self.format.name), (*target.described, self.format, *self.format.history)
            )
            if not (is_linked or self.format.name in names or self.options.format_name):
                raise several_there(self.path, (*names, self.format.name))
            refuse_other_types(target, self.format)
        return replaced

    def _replaced_folders(self, outputs: Sequence[TaskOutput]) -> set[str] | None:
        """The `k=v` folders that an overwrite replaces; None for everything."""
        modes: set[str | None] = {self.options.partition_overwrite_mode}
        if modes == {None} and self.replaced is None:
            modes = {output.overwrites and output.overwrites.lower() for output in outputs}
        named = {test.path[0] for test in required(self.replaced or TRUE) if test.op in ("in", "is null")}
        if "dynamic" in modes and not named.issuperset(column.name for column in self.folders.columns):
            return {name for folder in _list_folders(outputs) for name in self.folders.list_spellings(folder)}
        if self.replaced is None or self.replaced == TRUE:
            return None
        return matching_folders(self.path, self.replaced, self.folders)

    def write_empty(self) -> StagedFile:
        """Stage a file without records, so that a folder without rows has a schema.

        It is in the folder of rows with null partition columns, since all files must be partitioned alike.
        """
        fs, root = locate(self.path)
        path = f"{self.folders.of_nulls()}{self.prefix}-00000-{self.id[:8]}{self.suffix}"
        return self.finish(self.output(fs, f"{root}/{self.staging}", path, self.format))

    def finish(self, output: OutputFile) -> StagedFile:
        """Close a file of this job."""
        return StagedFile(output.path, output.records, output.close(), output.size)

    def output(self, fs: AbstractFileSystem, folder: str, path: str, form: Format) -> OutputFile:
        """A new file for records of a format; it also describes the targets of its transforms."""
        return OutputFile(fs, folder, path, form, self.options, ranged=self.ranges, comment=self._comment)


class _Task:
    """Writes for one attempt of a task."""

    def __init__(self, job: WriteJob, partition: int, attempt: int) -> None:
        self._job = job
        self._encoder = job.encoder.fork()
        self._partition = partition
        self._name = f"{job.prefix}-{partition:05}-{job.id[:8]}-{attempt}"
        self._rows = 0
        self._fs, root = locate(job.path)
        self._staging = f"{root}/{job.staging}"
        self._open: dict[str, OutputFile] = {}
        self._done: list[StagedFile] = []
        self._finishing: deque[Future[StagedFile]] = deque()
        self._made = self._held_bytes = 0
        self._held: dict[str, list[pa.RecordBatch]] = {}

    def add(self, batch: pa.RecordBatch) -> None:
        end = self._rows + batch.num_rows
        with self._placing(self._rows, end):
            for folder, rows in self._job.folders.divide(batch):
                if folder in self._open or (len(self._open) < OPEN_FILES and folder not in self._held):
                    self._add(folder, rows)
                else:
                    self._held.setdefault(folder, []).append(rows)
                    self._held_bytes += rows.nbytes + 512 * rows.num_columns
        self._rows = end
        if self._held_bytes > HELD:
            self._release()

    def _release(self) -> None:
        with self._placing(0, self._rows):
            for folder in list(self._held):
                for rows in gather(self._held.pop(folder), BatchLimits()):
                    self._add(folder, rows)
        self._held_bytes = 0

    @contextmanager
    def _placing(self, first: int, end: int) -> Iterator[None]:
        try:
            yield
        except PbioError as error:
            raise error.at(file=f"rows {first} to {end - 1} of partition {self._partition}") from None

    def _add(self, folder: str, rows: pa.RecordBatch) -> None:
        most, start = self._job.options.max_records_per_file, 0
        while start < rows.num_rows:
            records = self._open[folder].records if folder in self._open else 0
            part = rows.slice(start, None if most is None else min(most - records, rows.num_rows))
            encoded = self._encode(part)
            file = self._file(folder)
            file.add(encoded)
            start += part.num_rows
            if file.records == most:
                self._finish(self._open.pop(folder))

    def _encode(self, rows: pa.RecordBatch) -> Encoded:
        """When the encoder goes on in another format, rows go to new files."""
        before, encoded = self._encoder.format, self._encoder.encode(rows)
        while self._open and self._encoder.format is not before:
            self._finish(self._open.popitem()[1])
        return encoded

    def _file(self, folder: str) -> OutputFile:
        """The open file of a folder; the most recently used one is last."""
        file = self._open.pop(folder, None)
        if file is None:
            if len(self._open) == OPEN_FILES:
                self._finish(self._open.pop(next(iter(self._open))))
            path = f"{folder}{self._name}-{self._made:04}{self._job.suffix}"
            file = self._job.output(self._fs, self._staging, path, self._encoder.format)
            self._made += 1
        self._open[folder] = file
        return file

    def _finish(self, file: OutputFile) -> None:
        """Close a file; an object is stored while the task goes on."""
        if bucket_of(self._fs) is None:
            self._done.append(self._job.finish(file))
            return
        self._finishing.append(submit(partial(self._job.finish, file)))
        self._wait(REQUESTS)

    def _wait(self, left: int) -> None:
        while len(self._finishing) > left:
            self._done.append(self._finishing.popleft().result())

    def close(self) -> tuple[StagedFile, ...]:
        self._release()
        for folder in list(self._open):
            self._finish(self._open.pop(folder))
        self._wait(0)
        return tuple(self._done)

    def discard(self) -> None:
        wait(self._finishing)
        for file in self._open.values():
            file.discard()
