"""The commits of a log -> the files that they name, where their events are now, and since when each is unneeded."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Container, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from pbio_spark.channels.commits.checked import Keep
from pbio_spark.channels.commits.commit import Commit, Compact, Cut, Data, Drop, EventFile, Trim, Trims
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import State


class Relocation(NamedTuple):
    """A file was merged into the one at `path`, with a shift in bytes, by the commit of a version."""

    path: str
    shift: int
    version: int


@dataclass(slots=True)
class Committed:
    """A file as the commit of a version names it.

    Attributes:
        channels: those that have events in it.
        spans: the start and the end of each group.
        moves: the oldest first.
    """

    version: int
    file: EventFile
    channels: set[int]
    spans: list[tuple[int, int]] = field(default_factory=list)
    moves: list[Relocation] = field(default_factory=list)

    @property
    def place(self) -> tuple[str, int] | None:
        """As `CommitHistory.located` says it."""
        return self.moves[-1][:2] if self.moves else None

    @property
    def path(self) -> str:
        """The path of the file that has its events now."""
        return self.moves[-1].path if self.moves else self.file.path


class FileUsage:
    """The files of a space, according to its log.

    Attributes:
        state: the channels after the last commit that was read.
        data: the data files that were published, by path, in the order of the log.
        compactions: by version.
        attachments: the version of each file without which a commit cannot be read.
        cuts: the versions of the commits `cut`.
    """

    def __init__(self, history: CommitHistory) -> None:
        self._history = history
        self.state = State("")
        self.data: dict[str, Committed] = {}
        self.compactions: dict[int, Compact] = {}
        self.attachments: dict[str, int] = {}
        self.cuts: list[int] = []
        self._numbers: dict[str, Committed] = {}
        self._expiries: dict[int, list[tuple[int, int]]] = {}
        """By channel, the versions before which its events ceased to be kept, and by which commit; ascending."""
        self._next = 1
        self.catch_up()

    def catch_up(self) -> None:
        """Read the commits that were made since the last call."""

        def read() -> None:
            self.state = self._history.snapshot()
            for version, entry in self._history.commits(range(self._next, self.state.version + 1)):
                self._add(version, entry)
                self._next = version + 1

        self._history.across_cuts(read)

    def _add(self, version: int, entry: Commit) -> None:
        match change := entry.change:
            case Trim() | Trims():
                for trim in change.channels if isinstance(change, Trims) else [change]:
                    self._expiries.setdefault(trim.channel, []).append((trim.before, version))
            case Drop(channel):
                self._expiries.setdefault(channel, []).append((version, version))
            case Cut():
                self.cuts.append(version)
            case Compact():
                self.compactions[version] = change
                for path, shift in change.parts:
                    if path in self.data:
                        self.data[path].moves.append(Relocation(change.file.path, shift, version))
            case Data():
                rows = self._history.all_groups(change).rows
                files = [Committed(version, file, set()) for file in change.files]
                for channel, number, start, end, *_ in rows.tolist():
                    files[number].channels.add(channel)
                    files[number].spans.append((start, end))
                self.data |= {committed.file.path: committed for committed in files}
                self.attachments |= {file.path: version for file in (change.directory, change.states_file) if file}
                if change.numbers is not None:
                    file = EventFile(change.numbers.path, change.numbers.bytes)
                    self._numbers[change.numbers.path] = Committed(version, file, set(rows["channel"].tolist()))

    def keeps_of(self, committed: Committed) -> frozenset[Keep]:
        """How long the remaining events of a file are kept; empty if none remain."""
        kept = (channel for channel in committed.channels if is_alive([channel], committed.version, self.state))
        return frozenset(self.state.owner_of(channel).keep for channel in kept)

    def freed_by(self, trims: Iterable[Trim]) -> list[str]:
        """The data files that have kept events now, and would have none after some trims; the oldest first."""
        firsts = {info.id: info.first for info in self.state.channels.values()}
        firsts |= {trim.channel: trim.before for trim in trims}
        kept = [committed for committed in self.data.values() if self.keeps_of(committed)]
        staying = set()
        for committed in kept:
            if any(committed.version >= firsts[channel] for channel in committed.channels & firsts.keys()):
                staying.add(committed.path)
        return list(dict.fromkeys(committed.path for committed in kept if committed.path not in staying))

    def ends_of(self, paths: Container[str]) -> dict[int, int]:
        """For each channel with events in some data files, the version after the last commit of these events."""
        ends: dict[int, int] = {}
        for committed in self.data.values():
            if committed.path in paths:
                ends |= dict.fromkeys(committed.channels, committed.version + 1)
        return ends

    def unneeded_since(self) -> dict[str, float]:
        """For each file that a commit names, the version from which no new reader needs it; infinite if one does."""
        since = dict.fromkeys(self.attachments, float("inf"))
        since |= {compaction.file.path: 0 for compaction in self.compactions.values()}
        for committed in (*self.data.values(), *self._numbers.values()):
            path, expired = committed.file.path, self._expired_at(committed)
            for move in committed.moves:
                since[path] = max(since.get(path, 0), min(move.version, expired))
                path = move.path
            since[path] = max(since.get(path, 0), expired)
        return since

    def _expired_at(self, committed: Committed) -> float:
        if is_alive(committed.channels, committed.version, self.state):
            return float("inf")
        versions = [0]
        for channel in committed.channels:
            expiries = self._expiries.get(channel, [])
            index = bisect_right(expiries, committed.version, key=lambda expiry: expiry[0])
            versions += [version for _, version in expiries[index : index + 1]]
        return max(versions)


def is_alive(channels: Iterable[int], version: int, state: State) -> bool:
    """Whether the events of some channels in a commit are kept."""
    return any(channel in state.channels and version >= state.channels[channel].first for channel in channels)
