"""The data files of a space, opened where they are now; and the reasons for lost files.

Compaction moves events, and `vacuum` removes files, while others read: a file named by a commit may be gone.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from itertools import pairwise
from typing import Any

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import PUT_BACK
from pbio_spark.channels.commits.commit import Data
from pbio_spark.channels.datafiles.sums import read_compared
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.log import FolderLog
from pbio_spark.channels.log.root import no_space_to_error, read_id
from pbio_spark.channels.log.state import ChannelInfo, dropped_to_error
from pbio_spark.channels.presence.missed import LOSS_HINT
from pbio_spark.channels.subscribe.reading import FileRange, read_stretch
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.storage.errors import translated

log = logging.getLogger("pbio_spark.channels")


class DataFiles:
    """Reads stretches from the data files of one space.

    If part of a stretch is lost because `vacuum` removed its file, that is an error: PBIO_EVENTS_GONE, or
    PBIO_UNKNOWN_CHANNEL if the channel has been dropped. If `fail_on_loss` is false, the part is skipped with a warning
    in the log. A file that should exist is PBIO_BAD_LOG in either case.
    """

    def __init__(
        self, root: Folder | str, history: CommitHistory | None = None, *, fail_on_loss: bool, checksums: bool = True
    ) -> None:
        """
        Args:
            history: the log of the space; by default it is opened when a file is not found.
            checksums: whether what is read is compared with them.
        """
        self._folder = Folder(root) if isinstance(root, str) else root
        self._history = history
        self._fail_on_loss, self._checksums = fail_on_loss, checksums

    def read(self, plan: ReadPlan, stretch: FileRange) -> Iterator[pa.RecordBatch]:
        """The events of a stretch, as from `read_stretch`; none if they are lost and loss is allowed."""
        for part, source, name, shift in self._open(stretch):
            with source:
                yield from read_stretch(plan, part, source, self._folder.path(name), shift)

    def path_of(self, name: str) -> str:
        """The path of a data file, for messages."""
        return self._folder.path(name)

    def read_bytes(self, stretch: FileRange) -> bytes | None:
        """The raw items of a stretch of one commit; None if they are lost and loss is allowed."""
        for part, source, name, shift in self._open(stretch):
            with source, translated(path := self._folder.path(name)):
                return read_compared(source, *part.find_span(shift), path)
        return None

    def _open(self, stretch: FileRange) -> Iterator[tuple[FileRange, Any, str, int]]:
        """The parts of a stretch that are not lost, each with its file, the present path, and its shift there."""
        if not self._checksums:
            stretch = replace(stretch, blocks=())
        try:
            source = self._folder.open(stretch.path)
        except FileNotFoundError:
            history = self._history = self._history or _open_history(self._folder)
        else:
            yield stretch, source, stretch.path, 0
            return
        history.catch_up(is_behind=True)
        skipped = None
        for part in _split_by_file(stretch):
            source, name, shift = self._open_moved(history, part)
            if source is not None:
                yield part, source, name, shift
                continue
            is_given_up = self._folder.is_given_up(name)
            path = self._folder.path(part.path)
            for channel in dict.fromkeys(part.runs["channel"].tolist()):
                loss = loss_to_error(
                    history, channel, part.channels[channel], part.version, path, is_given_up=is_given_up
                )
                if self._fail_on_loss or loss.code == "PBIO_BAD_LOG":
                    raise loss
                skipped = skipped or loss
        if skipped is not None:
            log.warning("%s", skipped)

    def _open_moved(self, history: CommitHistory, part: FileRange) -> tuple[Any, str, int]:
        """Follow the events of one committed file through compactions; the open file is None if they are lost."""
        entry, missing = history.entry(part.version), part.path
        while entry is not None and isinstance(entry.change, Data):
            history.catch_up()
            name, shift = history.located(part.version, entry.change.files[part.runs["file"][0]].path) or (missing, 0)
            if name == missing:
                break
            with suppress(FileNotFoundError):
                return self._folder.open(name), name, shift - int(part.runs["shift"][0])
            missing = name
        return None, missing, 0


def _split_by_file(stretch: FileRange) -> Iterator[FileRange]:
    """The parts of a stretch that were committed in different files."""
    runs = stretch.runs
    changes = np.flatnonzero(np.diff(runs["version"]) | np.diff(runs["file"])) + 1
    for start, end in pairwise([0, *changes.tolist(), len(runs)]):
        own = {run - start: stretch.own[run] for run in range(start, end) if run in stretch.own}
        yield replace(stretch, runs=runs[start:end], own=own)


def _open_history(folder: Folder) -> CommitHistory:
    space = read_id(folder)
    if space is None:
        raise no_space_to_error(folder)
    return CommitHistory(FolderLog(folder), space)


def loss_to_error(
    history: CommitHistory, channel: int, name: str, version: int, path: str, *, is_given_up: bool = False
) -> PbioError:
    """Why a data file of a channel is lost: PBIO_EVENTS_GONE, PBIO_UNKNOWN_CHANNEL or PBIO_BAD_LOG."""
    info = history.channel(channel)
    if info is None:
        return dropped_to_error(name)
    if version < info.first:
        return gone_to_error(info)
    if is_given_up:
        reason = f"the events of {info.name!r} in commit {version} are no longer kept"
        return PbioError("PBIO_EVENTS_GONE", reason, file=path, hint=LOSS_HINT)
    return PbioError("PBIO_BAD_LOG", "a data file that the log names is missing", file=path, hint=PUT_BACK)


def gone_to_error(info: ChannelInfo) -> PbioError:
    """PBIO_EVENTS_GONE, for a subscriber that comes too late."""
    return PbioError(
        "PBIO_EVENTS_GONE",
        f"the events of {info.name!r} before {info.gone} are no longer kept",
        hint=LOSS_HINT,
    )
