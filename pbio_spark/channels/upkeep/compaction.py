"""Merges small data files, and rewrites merged files without their expired parts. No position or commit changes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import lru_cache

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Size, to_bytes
from pbio_spark.channels.commits.checked import Keep, bad
from pbio_spark.channels.commits.commit import Compact, DataFile, EventFile
from pbio_spark.channels.datafiles.footer_builder import merged_footer, points_in
from pbio_spark.channels.datafiles.sums import compare_blocks, find_blocks
from pbio_spark.channels.layout import new_data_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import State
from pbio_spark.channels.upkeep.folding import make_folds
from pbio_spark.channels.upkeep.usage import Committed, FileUsage, is_alive
from pbio_spark.wire import MAGIC


def compact(history: CommitHistory, folder: Folder, small: Size, target: Size) -> int:
    """Merge data files of less than `small` bytes into files of about `target` bytes; returns how many.

    The old files stay until the next vacuum. Merged files are not merged again. Old commits are folded as well, so that
    they can be read together. Raises PBIO_BAD_OPTION for an invalid number of bytes.
    """
    small, target = to_bytes(small, "small"), to_bytes(target, "target")
    usage = FileUsage(history)
    files = (committed for committed in usage.data.values() if committed.file.bytes < small and not committed.moves)
    count = sum(_merge(history, folder, batch) for batch in _in_batches(usage, files, target) if len(batch) > 1)
    make_folds(history, folder)
    return count


def shed_expired(history: CommitHistory, folder: Folder, usage: FileUsage) -> None:
    """Move the kept parts out of each merged file whose other parts are half of it, or would stay for ever."""
    for compaction in usage.compactions.values():
        parts = [usage.data[path] for path, _ in compaction.parts if path in usage.data]
        kept = [part for part in parts if part.moves[-1].path == compaction.file.path and usage.keeps_of(part)]
        is_sparse = 2 * sum(part.file.bytes for part in kept) <= compaction.file.bytes
        if len(kept) < len(compaction.parts) and (is_sparse or any("always" in usage.keeps_of(part) for part in kept)):
            for batch in _in_batches(usage, kept, compaction.file.bytes):
                _merge(history, folder, batch)


def _in_batches(usage: FileUsage, files: Iterable[Committed], target: int) -> list[list[Committed]]:
    """The files that have kept events, in batches of about `target` bytes whose events are kept equally long."""
    batches: list[list[Committed]] = []
    filling: dict[frozenset[Keep], tuple[list[Committed], int]] = {}
    for committed in files:
        if keeps := usage.keeps_of(committed):
            batch, size = filling.get(keeps, ([], 0))
            if not batch or (size >= target and committed.version > batch[-1].version):
                batch, size = [], 0
                batches.append(batch)
            batch.append(committed)
            filling[keeps] = batch, size + committed.file.bytes
    return batches


def _matches(data: bytes, file: EventFile) -> bool:
    try:
        compare_blocks(data, 0, find_blocks(file.sums), file.path)
    except PbioError:
        return False
    return True


def _merge(history: CommitHistory, folder: Folder, files: Sequence[Committed]) -> int:
    """Commit one file in the place of some; returns how many, or 0 if another compaction or a vacuum was faster.

    A damaged file stays as it is, so that it can be put back from a copy of the space.
    """

    def is_outdated(state: State) -> bool:
        return any(
            history.located(part.version, part.file.path) != part.place
            or not is_alive(part.channels, part.version, state)
            for part in files
        )

    read = lru_cache(1)(folder.read)
    data = bytearray(MAGIC)
    parts, spans, inner = [], list[tuple[int, int]](), list[int]()
    for part in files:
        source, start = part.place or (part.file.path, 0)
        old = read(source)
        if old is None and (folder.is_given_up(source) or is_outdated(history.catch_up())):
            return 0
        if old is not None and part.moves:
            old = old[start : start + part.file.bytes]
        if old is None or len(old) != part.file.bytes:
            bad(f"{source} is not the file that was committed")
        if not _matches(old, part.file):
            continue
        shift = len(data) - len(MAGIC)
        parts.append((part.file.path, shift))
        spans += [(begin + shift, end + shift) for begin, end in part.spans]
        inner += [offset + shift for offset in points_in(old)]
        data += old[len(MAGIC) :]
    if not parts:
        return 0
    starts, ends = np.array(spans, np.int64).T
    data += merged_footer(data, starts, ends, inner)
    path = new_data_path()
    folder.add(path, bytes(data))
    change = Compact(files[0].version, files[-1].version, DataFile(path, len(data)), tuple(parts))
    try:
        version = history.commit(lambda state: None if is_outdated(state) else change)
    except PbioError as error:
        if error.code == "PBIO_NO_ROOM":  # no commit names the file, and it may have taken the last room
            folder.remove(path)
        raise
    if version is None:
        folder.remove(path)
        return 0
    return len(parts)
