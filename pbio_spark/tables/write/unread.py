"""Refuses an overwrite that would erase what the reads of its own query have left out of the same files.

Rows that the job filters out and columns that it drops are its own order. Files go by `real_path`.
"""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import compress

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.formats import Format
from pbio_spark.tables.base import IN_THREADS
from pbio_spark.tables.files.indexing import index_files
from pbio_spark.tables.files.listing import ListedFile, unescape_name
from pbio_spark.tables.files.read_listing import ReadListing
from pbio_spark.tables.options.options import Options

_ELSEWHERE = "write to another path"


def refuse_unread_records(removed: Mapping[str, ListedFile], reads: Sequence[ReadListing], options: Options) -> None:
    """Raise PBIO_OVERWRITES_ITSELF unless the reads have taken all records of some files, with all their fields.

    Args:
        options: of the write, for the formats that files do not describe.
    """
    listing = {path: [read for read in reads if path in read.files] for path in removed}
    unsure = {
        path: file
        for path, file in removed.items()
        if all(path in read.mixed or read.tolerances for read in listing[path])
    }
    plain = Options(format_store=options.format_store, kafka=options.kafka, scan_limit=sys.maxsize, strict=False)
    indexes = index_files(list(unsure.values()), replace(plain, ignore_corrupt_files=True), all_formats=True)
    tolerated: dict[Format, list[str]] = {}
    for (path, file), index in zip(unsure.items(), indexes, strict=True):
        formats = list(compress(index.formats, index.counts))
        if not listing[path] and (formats or not index.is_whole):
            hint = f"read the whole folder, without a glob or times, and filter its rows; or {_ELSEWHERE}"
            raise _unread_to_error("a file that its read has not listed", file.path, hint)
        for form in formats:
            _check_format(form, path, listing[path])
        if listing[path] and all(read.tolerances and path not in read.filtered for read in listing[path]):
            if not index.is_whole:
                raise _damage_to_error(file.path, reads)
            if formats and all(read.may_drop_sound for read in listing[path]):
                hint = Remedy("leave {mode} out, so that a bad record fails the read; or {}", _ELSEWHERE)
                raise _unread_to_error("any records that its read has failed to convert", file.path, hint)
            for form in formats:
                tolerated.setdefault(form, []).append(file.path)
    for form, paths in tolerated.items():
        _read_strictly(paths, replace(plain, format_id=(form.id,), encoding=reads[0].encoding), reads)


def refuse_unread_folders(
    root: str, removed: Iterable[str], reads: Sequence[ReadListing], columns: Collection[str]
) -> None:
    """Raise PBIO_OVERWRITES_ITSELF if a `k=v` folder below a root has become no column, and the rows lack it."""
    known = {name.lower() for name in (*columns, *(name for read in reads for name in read.folders))}
    for path in (path for path in removed if path.startswith(root)):
        names = (unescape_name(folder.partition("=")[0]) for folder in path[len(root) :].split("/")[:-1])
        for name in (name for name in names if name.lower() not in known):
            hint = Remedy("read the folder that is overwritten, without {recursiveFileLookup}=true; or {}", _ELSEWHERE)
            raise _unread_to_error(f"the values of the folders `{name}=`, which are no column", path, hint)


def _unread_to_error(what: str, path: str, hint: str, form: Format | None = None) -> PbioError:
    title = None if form is None else f"{form.name} ({form.id.hex()})"
    reason = f"the overwrite would erase {what}; nothing was written or removed"
    return PbioError("PBIO_OVERWRITES_ITSELF", reason, file=path, format=title, hint=hint)


def _check_format(form: Format, path: str, reads: Sequence[ReadListing]) -> None:
    key = form.id.hex()
    taking = [read for read in reads if key in read.formats or form.name in read.names]
    if not taking:
        hint = f"{_ELSEWHERE}, or first move the files of these records out of the folder"
        raise _unread_to_error(f"records named {form.name!r} that its read has left out", path, hint, form)
    if all(path in read.filtered for read in taking):
        return
    lacking = [read.formats.get(key, []) for read in taking if path not in read.filtered]
    if not (fields := [name for name in lacking[0] if all(name in own for own in lacking)]):
        return
    hint = Remedy(
        "read a version that has all fields, with {readerFormat}; if there is none, append the records of each "
        "{formatId} to a new folder, with their name as {formatName}"
    )
    if any(read.is_of_table for read in taking):
        hint = f"give the table these fields with ALTER TABLE ADD COLUMNS, or {_ELSEWHERE}"
    error = _unread_to_error(f"the values of {', '.join(map(repr, fields))}, which its rows lack", path, hint, form)
    raise error.at(field=f"$.{fields[0]}")


def _read_strictly(paths: Sequence[str], options: Options, reads: Sequence[ReadListing]) -> None:
    """Tasks do not tell a write what they have passed over, so this reads the records again."""
    from pbio_spark.tables.files.table import FileTable  # which other writes do not need

    try:
        table = FileTable(paths, options)
        schema = table.schema()
        deque(table.scan(schema, Pushdown(schema), is_projection=False, parallelism=IN_THREADS).to_reader(), 0)
    except PbioError as error:
        raise _damage_to_error(error.file or paths[0], reads) from error


def _damage_to_error(path: str, reads: Sequence[ReadListing]) -> PbioError:
    options = " or ".join(dict.fromkeys(name for read in reads for name in read.tolerances))
    hint = f"{_ELSEWHERE}, or first move this file out of the folder; `pbio verify` shows what is wrong with it"
    return _unread_to_error(f"bad records or bytes that its read has passed over by {options}", path, hint)
