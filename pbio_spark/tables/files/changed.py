"""Files that change after planning: what a task can see of that in the file that it has open anyway."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import BinaryIO

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.compressed import frames_of
from pbio_spark.storage.errors import PLAN_AGAIN
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files.planning import Split
from pbio_spark.wire import Scanner
from pbio_spark.wire.checksums import BlockSum, read_sums
from pbio_spark.wire.indexes.index import last_block
from pbio_spark.wire.indexes.sidecar import sample_of, sampled

HINT = f"{PLAN_AGAIN}; have writers create new files and rename them when complete"


def check_planned(split: Split, source: BinaryIO, current: FileVersion) -> None:
    """Raise PBIO_FILE_CHANGED if splits would take the rows of one file from two, or from two states of it.

    A file that only grew is as planned. A split that reads a file of the planned size whole takes what it finds,
    unless it relies on the places of frames.
    Where neither time nor identity decides, the split's samples do.
    """
    file = split.file
    is_size, is_time = current.size == file.version.size, bool(current.modified) and current.modified == file.modified
    if current.size < file.version.size:
        if file.frames is not None:
            check_size(split, source, current)  # before it seems corrupt
        return
    if is_size and (split.start, split.end) == (0, file.size) and file.frames is None:
        return
    is_another = file.version.is_another(current)
    if is_another and not is_time:  # with the same time, the file system may only have numbered its files anew
        raise _changed(split, "the file was replaced since it was listed")
    is_known = is_time if current.modified else bool(current.identity)
    if not is_size or not is_known or is_another:
        is_rewritten = is_size and bool(current.modified) and not is_time
        _check_bytes(split, source, "since it was listed", is_rewritten=is_rewritten)


def check_unchanged(split: Split, source: BinaryIO, before: FileVersion, after: FileVersion) -> None:
    """Raise PBIO_FILE_CHANGED if a file was rewritten in place while its split was read."""
    if after != before and after.size >= split.file.version.size:
        _check_bytes(split, source, "while it was read", is_rewritten=after.size == before.size)


def check_size(split: Split, source: BinaryIO, current: FileVersion) -> None:
    """Refuse a file that ends before its split: truncation at an item boundary leaves no other trace."""
    frames = frames_of(source)
    if current.size < (split.end if frames is None else frames.stored):
        size = split.file.size if frames is None else frames.stored
        reason = f"the file had {size} bytes when it was listed and has {current.size} now"
        reason += ": it was truncated or overwritten meanwhile"
        raise PbioError("PBIO_ROWS_GONE", reason, file=split.file.path, hint=HINT)


def find_sums(split: Split, source: BinaryIO, current: FileVersion) -> tuple[BlockSum, ...]:
    """The file's own checksums, which are compared while it is read. Without any, compare those of its sidecar now.

    Raises PBIO_CHECKSUM, and what `check_size` raises.
    """
    if split.file.raw is None and (sums := read_sums(source, split.file.path)):
        return sums
    if blocks := split.find_blocks(source):
        check_size(split, source, current)  # or a truncated file would be a corrupt one, which may be tolerated
        has_grown = bool(split.blocks) and current.size > split.file.version.size
        changed = _overwritten(split, source) if has_grown else range(0)
        for block in blocks:
            if not _meet(range(block.start, block.end), changed):
                block.check(source, split.file.path)
    return ()


@contextmanager
def telling_changes(split: Split, source: BinaryIO, before: FileVersion) -> Iterator[None]:
    """For a block that reads a file: if that is written to meanwhile, its checksums say nothing about damage."""
    try:
        yield
    except PbioError as error:
        if error.code == "PBIO_CHECKSUM" and (after := FileVersion.of_open(source)) != before:
            check_size(split, source, after)
            raise _changed(split, "the file was rewritten while it was read") from None
        raise


def _check_bytes(split: Split, source: BinaryIO, when: str, *, is_rewritten: bool) -> None:
    """Raise PBIO_FILE_CHANGED if a file has other bytes at the split's samples, apart from what appending overwrites.

    Args:
        is_rewritten: whether it was written to at its size, which only the end of an index explains.
    """
    size, changed = split.file.size, _overwritten(split, source)
    compared = [(place, sample) for place, sample in split.samples if not _meet(sampled(place, size), changed)]
    is_other = any(sample_of(source, place, size) != sample for place, sample in compared)
    if is_other or (is_rewritten and not changed):
        raise _changed(split, f"the file was rewritten {when}")


def _overwritten(split: Split, source: BinaryIO) -> range:
    """The bytes that a writer overwrites when it ends or appends: those of the last index block, if there is one."""
    if split.file.frames is not None:
        return range(0)
    with suppress(PbioError):  # not an FFS file any more
        return last_block(Scanner(source, split.file.path), split.file.size)
    return range(0)


def _meet(span: range, other: range) -> bool:
    """Whether two runs of bytes have some in common."""
    return max(span.start, other.start) < min(span.stop, other.stop)


def _changed(split: Split, reason: str) -> PbioError:
    return PbioError("PBIO_FILE_CHANGED", reason, file=split.file.path, hint=HINT)
