"""Batches of events, and those derived from them -> data files that wait for their commit."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any

import numpy as np

from ecode.native import Kernel
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import times
from pbio_spark.channels.commits.commit import EventFile
from pbio_spark.channels.commits.contents import Contents, contents_of
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared, channels_of
from pbio_spark.channels.datafiles.writer import Add, read_back, write_events
from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.services import ServiceCalls
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.state import State
from pbio_spark.formats.store import FormatStore
from pbio_spark.storage.pool import Threads


@dataclass(frozen=True, slots=True)
class Packed:
    """A data file that waits for its commit.

    Attributes:
        own: the groups of the events that were submitted.
        derived: the groups of the events that were derived from them.
        reports: on derived channels, without their events.
        descendants: the derived channels: see `State.descendants`.
        calls: what services answered.
        events: its events, own and then derived, while the writer has them in memory.
        contents: the contents of what was submitted, if the batch has a number.
        task: the number of the task that wrote it; None if no others wrote concurrently.
        control: the version of a control change after which its events were admitted; -1 if that is unknown.
        more_files: for the events of channels with another `keep`.
    """

    file: EventFile
    own: Groups
    derived: Groups
    reports: Derivatives
    descendants: tuple[tuple[int, int], ...]
    calls: ServiceCalls = field(default_factory=ServiceCalls, compare=False, repr=False)
    events: tuple[Prepared, ...] = field(default=(), compare=False, repr=False)
    contents: Contents = Contents()  # noqa: RUF009 - it never changes
    task: int | None = None
    control: int = -1
    more_files: tuple[EventFile, ...] = ()

    @property
    def files(self) -> tuple[EventFile, ...]:
        """The files, as the groups number them."""
        return self.file, *self.more_files

    def is_current(self, state: State) -> bool:
        """Whether it has what must now be derived from its events."""
        is_same = self.descendants == state.descendants(self.own.rows["channel"].tolist())
        return is_same and self.reports.is_current(state, times.now())

    def events_of(self, channels: Sequence[int], folder: Folder, formats: FormatStore) -> list[Prepared]:
        """The events of some channels: from memory, else read back. Raises as `read_back` does."""
        if self.events:
            return [own for one in self.events if len((own := one.of_channels(channels)).groups)]
        parts = (
            # A channel's groups are contiguous.
            Groups.concat(groups.take(np.flatnonzero(groups.rows["channel"] == channel)) for channel in channels)
            for groups in (self.own, self.derived)
        )
        return [events for groups in parts for events in read_back(folder, formats, self.files, groups)]


def pack(
    add: Add,
    deriver: Deriver,
    events: Sequence[Prepared],
    state: State,
    ranging: Kernel | None = None,
    calls: ServiceCalls | None = None,
) -> Packed:
    """Write events, and the events derived from them in any order, to data files; see `write_events`.

    Args:
        calls: of an earlier attempt with these events.
    """
    calls = calls or ServiceCalls()
    with calls.attempt():
        derived = deriver.derive(events, state)
    files, own, made = write_events(add, events, derived.events, state, ranging)
    descendants = state.descendants(channels_of(events))
    reports = replace(derived, events=[])
    return Packed(files[0], own, made, reports, descendants, calls, (*events, *derived.events), more_files=files[1:])


def pack_all(
    folder: Folder,
    deriver: Deriver,
    pieces: Iterable[Sequence[Prepared]],
    state: State,
    summing: Kernel | None,
    ranging: Kernel | None = None,
) -> list[Packed]:
    """Write more events than memory holds, each piece while the next is made; nothing is left if that fails.

    Args:
        summing: for `contents_of`; None if contents are not needed.
    """
    files: list[Packed] = []
    writing: list[Future[None]] = []

    def add(name: str, data: Sequence[Any]) -> None:
        if writing:
            writing.pop().result()
        writing.append(disk.submit(folder.add, name, data))

    try:
        with Threads(1, "pbio-data-files") as disk:
            for events in filter(None, pieces):
                contents = Contents() if summing is None else contents_of_all(events, summing)
                packed = pack(add, deriver, events, state, ranging)
                files.append(replace(packed, events=(), contents=contents, control=state.control))
        if writing:
            writing.pop().result()
    except BaseException:
        remove_files(folder, [file for packed in files for file in packed.files])
        raise
    return files


def contents_of_all(events: Iterable[Prepared], kernel: Kernel | None = None) -> Contents:
    """What identifies a retried batch of events; `kernel` is for `record_checksums`."""
    return sum((contents_of(one.encoded, one.groups, kernel) for one in events), Contents())


def remove_files(folder: Folder, files: Iterable[EventFile]) -> None:
    """Remove data files that will not be published; `vacuum` removes those that stay."""
    for file in files:
        with suppress(PbioError):
            folder.remove(file.path)
