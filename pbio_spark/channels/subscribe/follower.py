"""Commits -> the events of some channels, in the order of the log: read by `Subscription` and by Spark's sources.

A `LogFollower` moves forward through one log and reads each commit once, if its steps are used in order.
"""

from __future__ import annotations

import logging
import re
import time
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Literal

from pbio_spark.base.doubts import Doubt, Strictness, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.commit import Commit, Create, Data, Drop
from pbio_spark.channels.derive.losses import LOSS
from pbio_spark.channels.derive.step_doubts import stored_to_doubt
from pbio_spark.channels.log.blocks import FoldBlock, Placed
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, dropped_to_error
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence.missed import LOSS_HINT, LossPolicy
from pbio_spark.channels.presence.subscribers import ANONYMOUS
from pbio_spark.channels.subscribe.data_files import gone_to_error, loss_to_error
from pbio_spark.channels.subscribe.offset import LogOffset
from pbio_spark.channels.subscribe.reading import EventRange
from pbio_spark.channels.subscribe.refusals import CodeRefusals
from pbio_spark.storage.pool import at_once
from pbio_spark.wire.resync import numbered

log = logging.getLogger("pbio_spark.channels")

PASSED = 1000
"""How many commits without wanted events are passed before `latest` returns a later offset."""

CLOCK_SKEW = 5.0
"""How many seconds a reader waits for a time to start from, which another machine's clock may have given."""

SLEEP = 60.0
"""After a pause of this many seconds a reader lists the log: its next commit may have been cut meanwhile, and the file
in its place be that of a writer that slept too."""

READERS = 16
READ_AHEAD = 128
"""How many commits are requested at once, in advance, where each takes a request to a server."""


class LogFollower:
    """The log of a space, as seen by readers of some of its channels.

    Attributes:
        ids: of the channels that are read.
        infos: by ID, these channels, and those read until they were dropped.
        end: the position after all commits at the time of creation.
        refusals: if set, is told of the refusals of these channels in the commits that are read.
        dropped: a channel read by name, and the version of the commit that dropped it, once read.
    """

    def __init__(
        self,
        folder: Folder,
        history: CommitHistory,
        infos: Iterable[ChannelInfo],
        *,
        pattern: str | None = None,
        fail_on_loss: bool = True,
        known: int | None = None,
        strict: Strictness = None,
    ) -> None:
        """
        Args:
            infos: the channels to begin with.
            pattern: channels with matching names join when created and leave when dropped; without a pattern, channels
                are read by their names.
            fail_on_loss: whether events that are no longer kept are an error, or are skipped with a warning.
            known: the version up to which the creation and dropping of channels is reflected in `infos`; by default the
                last one.
            strict: whether it is an error that a derived channel lacks events because its code has failed, or that this
                code has got events by a doubtful step. "silent" is for a reader that delivers no events.
        """
        self._folder = folder
        self._history = history
        self._version = history.last_version()
        self.end = Position(self._version + 1)
        self.infos = {info.id: info.check_durable() if pattern is None else info for info in infos}
        self.ids = set(self.infos)
        self.dropped: tuple[ChannelInfo, int] | None = None
        self._pattern = None if pattern is None else re.compile(pattern)
        self._fail_on_loss = fail_on_loss
        self._reported: set[Doubt] = set()
        self._policy = LossPolicy(strict, fail_on_loss)
        self._followed = self._version if known is None else known
        self._pieces: dict[int, Sequence[EventRange]] = {}
        """By version, the events of cached commits."""
        self._drops: dict[int, int] = {}
        """The commits read so far that dropped channels."""
        self._gone: dict[int, str] = {}
        """The names of dropped channels whose last events may not have been read yet."""
        self._losses: dict[int, Data] = {}
        """By version, the cached commits in which derived channels lack events."""
        self._warned: set[int] = set()
        self._warned_of_traps: set[int] = set()
        self.refusals: CodeRefusals | None = None
        self._looked: tuple[LogOffset, int] | None = None
        """An offset without wanted events after it, up to a version."""
        self._crossed = 0, 0
        """A cut, and the version from which on its losses have been reported."""
        self._read_at = time.time()  # the monotonic clock stands still while the machine is suspended

    def follow_other(self, info: ChannelInfo) -> LogFollower:
        """A follower of another channel, which treats losses alike."""
        strict = self._policy.strict
        return LogFollower(self._folder, self._history, [info], fail_on_loss=self._fail_on_loss, strict=strict)

    def start(self, where: Literal["earliest", "latest"] | Position | int) -> LogOffset:
        """Where reading begins; an integer is a time of publication, in microseconds since 1970 UTC.

        Raises PBIO_BAD_OFFSET for a position after the end of the log.
        """
        if where == "latest":
            return LogOffset(self.end, channels=frozenset(self.ids))
        if isinstance(where, Position):
            return LogOffset(self.checked(where), channels=frozenset(self.ids))
        first = self._history.first_since(where, 1) if isinstance(where, int) else 0
        return LogOffset.of({info.id: Position(max(first, info.first)) for info in self.infos.values()}, self.end)

    def start_following(self, where: Literal["earliest", "latest"] | Position | int) -> LogOffset:
        """`start` for a reader that goes on to later events. Raises PBIO_BAD_OPTION for a time that is still ahead."""
        if isinstance(where, int) and (ahead := where / 1e6 - time.time()) > 0:
            if ahead > CLOCK_SKEW:
                reason = f"the time to start from is {ahead:,.0f} seconds ahead, so earlier events would be read too"
                hint = "start when that time has come, or start from latest and filter the events by their times"
                raise PbioError("PBIO_BAD_OPTION", reason, file=self._folder.root, hint=hint)
            time.sleep(ahead)
            self.end = self.now()
        return self.start(where)

    def resumed(self, offset: LogOffset) -> LogOffset:
        """A stored offset, for the channels that are read now.

        A channel resumes where it was left, however long ago. A channel that existed but was never read starts with its
        first event. Raises PBIO_EVENTS_GONE if a channel read by name was dropped and created again.
        """
        if offset.channels is None:
            return replace(offset, channels=frozenset(self.ids))
        left = dict(offset.left)
        channels = set(offset.channels)
        for channel in offset.channels - self.infos.keys() - self._gone.keys():
            channels.remove(channel)
            if channel in self._history.state.channels:
                left[channel] = offset.start(channel)
            elif self._is_missed(channel):
                channels.add(channel)
        new = self.ids - offset.channels
        if not new:
            return offset if channels == offset.channels else replace(offset, channels=frozenset(channels), left=left)
        firsts = {channel: Position(max(self.infos[channel].first, channel + 1)) for channel in new}
        starts = {channel: left.pop(channel, first) for channel, first in firsts.items()}
        starts |= {channel: offset.start(channel) for channel in channels}
        return replace(LogOffset.of(starts, offset.position), left=left, formats=offset.formats)

    def _is_missed(self, channel: int) -> bool:
        """Whether a dropped channel would still be read. Raises PBIO_EVENTS_GONE if it is read by name."""
        entry = self._history.entry(channel)
        if entry is None and channel < self._history.cut:
            self._miss(
                channel, f"the channel number {channel} was dropped, perhaps with unread events, and the log cut"
            )
            return False
        name = entry.change.name if entry is not None and isinstance(entry.change, Create) else ""
        if self._pattern is not None:
            if self._pattern.fullmatch(name) is None:
                return False
            self._gone[channel] = name
            return True
        successor = next((info.id for info in self.infos.values() if info.name == name), None)
        if successor is not None:
            self._miss(
                channel, f"the channel {name!r} was dropped and created again: it is number {successor}, not {channel}"
            )
        return False

    def checked(self, position: Position) -> Position:
        """A given position. Raises PBIO_BAD_OFFSET if it is after the end of the log."""
        if position > self.end and position > (end := self.now()):
            raise PbioError(
                "PBIO_BAD_OFFSET",
                f"{position} is after the end of the space, {end}",
                file=self._folder.root,
                hint="it may belong to another space, or to an earlier one at this path; a named subscriber's is "
                "forgotten by `unsubscribe`",
            )
        return position

    def now(self) -> Position:
        """The position after all current commits."""
        return Position(self._history.catch_up().version + 1)

    def channels_in(self, end: Position) -> set[int]:
        """The channels with events in recently read commits before a position."""
        known = (pieces for version, pieces in self._pieces.items() if Position(version) < end)
        return {piece.group.channel for pieces in known for piece in pieces}

    def pieces(self, start: LogOffset, end: Position) -> Iterator[EventRange]:
        """The events from one place to another, in the order of the log. Raises PBIO_EVENTS_GONE, PBIO_BAD_OFFSET."""
        self.checked(end)
        # Channels have no events from before their creation.
        version = max(start.position.version, 0 if start.backlog_end else min(self.infos, default=end.version))
        while Position(version) < end and (pieces := self.read(version, start)) is not None:
            for piece in pieces:
                cut = piece.between(start.start(piece.group.channel), end)
                whole = None if cut is None else self.resolved(cut)
                if whole is not None:
                    yield whole
            version = self.after(version)

    def latest(
        self, start: LogOffset, end: Position | None, most_events: int | None, most_bytes: int | None
    ) -> LogOffset:
        """How far a batch from `start` can read; `start` itself if it has nothing to read.

        Args:
            end: the limit; None for no limit.

        Raises PBIO_EVENTS_GONE; PBIO_UNKNOWN_CHANNEL when a channel read by name has been dropped and all its events
        have been read.
        """
        version = start.position.version
        self.forget(version)
        if self._looked is not None and self._looked[0] == start:
            version = self._looked[1]
        events = size = 0
        formats: set[str] = set()
        while end is None or Position(version) < end:
            pieces = self.read(version, start)
            if pieces is None:
                break
            if self.dropped is not None and self.dropped[1] == version:
                if events:
                    break
                raise dropped_to_error(self.dropped[0].name)
            for whole in pieces:
                piece = whole.between(start.start(whole.group.channel), end)
                if piece is None:
                    continue
                room = piece.events if most_events is None else most_events - events
                if most_bytes is not None:
                    room = min(room, (most_bytes - size) * piece.events // max(piece.bytes, 1))
                room = max(room, 0 if events else 1)
                if room:
                    formats.add(piece.group.format)
                if room < piece.events:
                    return self._at(start, Position(version, piece.group.file, piece.first + room), formats)
                events += piece.events
                size += piece.bytes
            version = self.after(version)
        if not events and version - start.position.version <= PASSED:
            self._looked = start, version
            return start
        return self._at(start, Position(version) if end is None else min(Position(version), end), formats)

    def _at(self, start: LogOffset, position: Position, formats: set[str]) -> LogOffset:
        """A later offset, with the channels that were created and dropped up to there, and the formats seen."""
        channels = (start.channels or frozenset()) | self.ids
        gone = {channel for channel, version in self._drops.items() if version < position.version}
        met = start.formats if start.formats is None and not formats else (start.formats or frozenset()) | formats
        return replace(start.at(position), channels=channels - gone, formats=met)

    def forget(self, version: int) -> None:
        """Drop cached commits before a version."""
        self._pieces = {known: pieces for known, pieces in self._pieces.items() if known >= version}
        self._losses = {known: lost for known, lost in self._losses.items() if known >= version}

    def after(self, version: int) -> int:
        """The version to read after one that was read."""
        cut, first = self._crossed
        following = self._history.next_kept(version + 1)
        # A reader goes into a new cut step by step, until `read` has told it what it has lost.
        return following if cut == self._history.cut and first <= version else version + 1

    def is_near(self, version: int) -> bool:
        """Whether a commit can be read without its own file, because it was already read or has been folded."""
        return version in self._pieces or self._history.block(version) is not None

    def read(self, version: int, start: LogOffset) -> Sequence[EventRange] | None:
        """All kept events of the channels in a commit; None if the commit does not exist yet.

        Args:
            start: it does not matter if events before it are no longer kept.

        Raises PBIO_BAD_LOG, and PBIO_EVENTS_GONE.
        """
        if version not in self._pieces:
            self._history.across_cuts(lambda: self._read(version, start))
        if (data := self._losses.get(version)) is not None:
            due = {channel for channel in self.ids if start.start(channel) <= Position(version)}
            self._report_losses(version, data, due)
            pieces = self._pieces.get(version, ())
            begun = {
                piece.group.channel for piece in pieces if piece.between(start.start(piece.group.channel)) is not None
            }
            self._report_doubts(data, due | begun)
        return self._pieces.get(version)

    def _report_doubts(self, data: Data, channels: set[int]) -> None:
        for channel, code, reason in data.doubted:
            if channel in channels:
                name = self.infos[channel].name.partition(ANONYMOUS)[0]
                doubt = stored_to_doubt(code, f"code for {name!r} has got events by a doubtful step: {reason}")
                report_doubt(doubt, self._policy.strict, place=self._folder.root, reported=self._reported, log=log)

    def _report_losses(self, version: int, data: Data, channels: set[int]) -> None:
        """Report the events of a commit from which its source has derived nothing for some channels."""
        for channel, count in data.lost:
            if channel in channels:
                name = self.infos[channel].name
                self._miss(channel, f"{name!r} lacks up to {count} of the events of commit {version}: {LOSS}")
        for channel, why in data.refused:
            if channel in channels:
                name = self.infos[channel].name
                reason = f"{name!r} lacks the events of commit {version}, whose source has refused its code: {why}"
                self._policy.report(reason, warns=False)  # `CodeRefusals` warns.
        for channel, count in data.missed:
            if channel in channels:
                lacking = f"{self.infos[channel].name!r} lacks up to {count} of the events of commit {version}"
                reason = f"{lacking}, whose source has suspended its code, or on which the code above it fails"
                self._policy.report(reason, warns=channel not in self._warned_of_traps)
                self._warned_of_traps.add(channel)
        for made in data.made:
            if made.trapped and made.channel in channels and self._fail_on_loss:
                name = self.infos[made.channel].name
                reason = (
                    f"{name!r} lacks {numbered(made.trapped, 'event')} of commit {version}, on which its code fails"
                )
                self._policy.report(reason, warns=made.channel not in self._warned_of_traps)
                self._warned_of_traps.add(made.channel)

    def _read(self, version: int, start: LogOffset) -> None:
        if time.time() - self._read_at > SLEEP:
            self._history.list_again()
        self._read_at = time.time()
        if (block := self._history.block(version)) is not None:
            self._cross_cut(version, start)
            self._read_block(block, version, start)
        elif self._history.cut <= version < self._version and not self._folder.is_local:
            self._read_ahead(version, start)
        if version not in self._pieces:
            self._read_commit(version, start)
        if version not in self._pieces and self._history.check_end(version):
            self._read_commit(version, start)

    def _read_commit(self, version: int, start: LogOffset) -> None:
        entry = self._history.entry(version)
        self._cross_cut(version, start)
        if entry is not None:
            self._take(version, entry, start)
        elif self._history.next_kept(version) > version:
            self._pieces[version] = ()

    def _cross_cut(self, version: int, start: LogOffset) -> None:
        """Report the lost events and dropped channels of the commits that were cut, from a version on."""
        cut = self._history.cut
        if version >= cut or (self._crossed[0] == cut and self._crossed[1] < version):
            return
        channels = self._history.channels_at_cut()
        for channel in sorted(self.ids):
            if channel in channels:
                if channels[channel].gone > max(start.start(channel), Position(version)):
                    self._lose(channels[channel])
            elif self._history.next_kept(channel) > channel:
                if self._pattern is not None:
                    self._miss(channel, f"{self.infos[channel].name!r} was dropped, perhaps with unread events")
                self._drops[channel] = version
                self._drop(channel, version)
        self._crossed = cut, version

    def _read_ahead(self, version: int, start: LogOffset) -> None:
        """Read some commits at once, up to the first damaged one, which becomes an error when it is needed."""
        ahead = range(version, min(version + READ_AHEAD, self._version + 1))
        entries = at_once(self._entry_or_none, ahead)
        for number, entry in zip(ahead, entries, strict=True):
            try:
                if entry is None:
                    break
                self._take(number, entry, start)
            except PbioError:
                if number == version:
                    raise
                break

    def _entry_or_none(self, version: int) -> Commit | None:
        try:
            return self._history.entry(version)
        except PbioError:
            return None

    def _take(self, version: int, entry: Commit, start: LogOffset) -> None:
        self._follow(version, entry)
        self._pieces[version] = list(self._entry_to_pieces(version, entry, start))

    def _read_block(self, block: FoldBlock, version: int, start: LogOffset) -> None:
        """Read commits from a version on in a block."""
        index = bisect_left(block.commits, version)
        found: dict[int, list[EventRange]] = {one: [] for one in (version, *block.commits[index : index + READ_AHEAD])}
        end = max(found) + 1
        for one in block.walk(self.ids | self._gone.keys(), version, end):
            if isinstance(one, int):
                before = set(self.ids)
                self._read_commit(one, start)
                del found[one]
                if self.ids != before:  # later commits must be read with the new set of channels
                    found = {version: pieces for version, pieces in found.items() if version <= one}
                    break
            else:
                found[one.version] += self._group_to_pieces(one, start)
        self._pieces |= found
        self._followed = max(self._followed, max(self._pieces))

    def _follow(self, version: int, entry: Commit) -> None:
        """Note created and dropped channels."""
        change = entry.change
        if isinstance(change, Drop):
            self._drops[change.channel] = version
        if version <= self._followed:
            return
        self._followed = version
        if isinstance(change, Create) and self._pattern is not None and self._pattern.fullmatch(change.name):
            self.infos[version] = ChannelInfo(version, change.name, change.format, entry.time, first=version + 1)
            self.ids.add(version)
            self._crossed = 0, 0
        elif isinstance(change, Drop) and change.channel in self.ids:
            self._drop(change.channel, version)

    def _drop(self, channel: int, version: int) -> None:
        if self._pattern is None:
            self.dropped = self.infos[channel], version
        self.ids.remove(channel)

    def _entry_to_pieces(self, version: int, entry: Commit, start: LogOffset) -> Iterator[EventRange]:
        if not isinstance(entry.change, Data):
            return
        data = entry.change
        if data.incomplete:
            self._losses[version] = data
        for status, reasons in (("refused", entry.change.refused), ("suspended", entry.change.suspended)):
            for channel, reason in reasons:
                if self.refusals is not None and channel in self.ids:
                    self.refusals.tell(entry.change.source, status, reason)
        for group in self._history.groups(entry.change, self.ids | self._gone.keys()):
            file = entry.change.files[group.file]
            placed = Placed(group, version, entry.time, file.path, file.sums)
            yield from self._group_to_pieces(placed, start)

    def _group_to_pieces(self, placed: Placed, start: LogOffset) -> Iterator[EventRange]:
        group, version, published, path, sums = placed
        end = group.end_in(version)
        if group.channel in self._gone:
            name, first = self._gone[group.channel], start.start(group.channel)
            if end > first:
                self._miss(group.channel, f"{name!r} was dropped before its events from {first} on were read")
            return
        info = self.infos[group.channel]
        if version < info.first:
            if end > start.start(info.id):
                self._lose(info)
            return
        path, shift = self._history.located(version, path) or (path, 0)
        yield EventRange(group, version, published, path, shift, group.ordinal, end.ordinal, sums=sums)

    def resolved(self, piece: EventRange) -> EventRange | None:
        """The piece with the sequence numbers and times of its events loaded; None if lost and loss is allowed.

        Raises PBIO_BAD_LOG, and the errors of `DataFiles` for lost events.
        """
        try:
            group = piece.group.resolved()
        except PbioError:
            channel = piece.group.channel
            loss = loss_to_error(self._history, channel, self.infos[channel].name, piece.version, piece.path)
            if loss.code == "PBIO_BAD_LOG":
                raise
            if self._fail_on_loss:
                raise loss from None
            self._warn(channel, str(loss))
            return None
        return piece if group is piece.group else replace(piece, group=group)

    def _lose(self, info: ChannelInfo) -> None:
        if self._fail_on_loss:
            raise gone_to_error(info)
        self._warn(info.id, f"events of the channel {info.name} before {info.gone} are no longer kept")

    def _miss(self, channel: int, reason: str) -> None:
        """Raise PBIO_EVENTS_GONE for events that cannot be read, or warn."""
        if self._fail_on_loss:
            raise PbioError("PBIO_EVENTS_GONE", reason, file=self._folder.root, hint=LOSS_HINT)
        self._warn(channel, reason)

    def _warn(self, channel: int, reason: str) -> None:
        if channel not in self._warned:
            log.warning("%s: %s", self._folder.root, reason, extra={"code": "PBIO_EVENTS_GONE"})
            self._warned.add(channel)
