"""The state after a commit: the channels, the progress of each producer, and the amount of events."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace

from ecode.support.signals import deferring_signals
from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import FormatId, Keep, Number, Time, bad
from pbio_spark.channels.commits.commit import (
    Change,
    Commit,
    Compact,
    Create,
    Cut,
    Data,
    Drop,
    Evolve,
    Made,
    Replace,
    Share,
    Trim,
    Trims,
    Turn,
    Watch,
)
from pbio_spark.channels.commits.derivation import Derivation, ParameterBlock
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.log.derived import Derived, SharedBlock
from pbio_spark.channels.named import AnyChannel, name_and_id
from pbio_spark.channels.position import NOWHERE, Position


@dataclass(frozen=True, slots=True)
class ChannelInfo:
    """What a space knows about a channel.

    Attributes:
        id: the version of the commit that created it.
        name: which an earlier or later channel may share.
        format: the ID of the format that describes its type, in hexadecimal.
        created: in microseconds since 1970 UTC.
        events, bytes: published so far.
        last: the version of the last commit with events of the channel; 0 if there is none.
        derivation: of a derived channel.
        since: the version since which the current derivation must be used; 0 for a channel that is not derived.
        version: of the last change of its derivation, which sources may not have seen yet.
        until: the time by which they must have seen it, in microseconds since 1970 UTC.
        is_watched: whether it has subscribers; recorded only for channels derived while `subscribed`.
        refused: why a writer could not derive its events, if one has failed since then.
        keep: how long its events are kept.
        first: events in commits of lower versions are no longer kept.
        gone: the first position after the removed events.
        earlier: the IDs of the formats of its earlier types, the oldest first; events may still have them.
        input: the ID of the format that its code sees, if the parent's type has evolved since the code was given.
        skipped: the earlier versions that never were its type, so that only a program that names one means it.
        later: the IDs of later versions that its events may have, as those of a filtered channel do; it is not stored.
    """

    id: Number
    name: str
    format: FormatId
    created: Time
    events: Number = 0
    bytes: Number = 0
    last: Number = 0
    derivation: Derivation | None = None
    since: Number = 0
    refused: str | None = None
    keep: Keep = "always"
    first: Number = 0
    gone: Position = NOWHERE
    version: Number = 0
    until: Time = 0
    is_watched: bool = False
    earlier: tuple[FormatId, ...] = ()
    input: FormatId | None = None
    skipped: tuple[FormatId, ...] = ()
    later: tuple[FormatId, ...] = field(default=(), kw_only=True)

    @property
    def types(self) -> tuple[str, ...]:
        """The IDs of the formats of all versions of its type, the oldest first."""
        return *self.earlier, self.format

    @property
    def lineage(self) -> tuple[str, ...]:
        """`types`, and the later versions."""
        return *self.earlier, self.format, *self.later

    def as_of(self, format_id: str | None) -> ChannelInfo:
        """The channel as programs of another version see it; itself if the format is not one."""
        if format_id is None or format_id == self.format or format_id not in (lineage := self.lineage):
            return self
        place = lineage.index(format_id)
        return replace(self, format=format_id, earlier=lineage[:place], later=lineage[place + 1 :])

    @property
    def is_live(self) -> bool:
        """Whether its events go straight to the current subscribers, and never touch the log."""
        return self.keep == "never"

    def check_durable(self) -> ChannelInfo:
        """Itself. Raises PBIO_LIVE if it is live."""
        if self.is_live:
            raise PbioError(
                "PBIO_LIVE",
                f"the channel {self.name!r} is live: its events are not in the log, so that only `submit`, `sender` "
                "and `subscribe` reach it",
                hint=f"Spark, gateways and relays use a durable channel: `pbio space record SPACE {self.name} DURABLE` "
                "fills one",
            )
        return self

    @property
    def is_ordered(self) -> bool:
        """Whether its events must be derived in the order of their producers."""
        return self.derivation is not None and self.derivation.is_ordered

    @property
    def is_temporary(self) -> bool:
        """Whether it is the hidden channel of a modulator, which goes with its last subscriber."""
        return self.derivation is not None and self.derivation.is_temporary

    @property
    def is_derived(self) -> bool:
        """Whether sources derive it now. They derive a modulator's channel from its first commit on."""
        how = self.derivation
        return how is not None and (how.when == "always" or how.is_temporary or self.is_watched)


class State:
    """The state of a space after a version; it grows commit by commit.

    Attributes:
        version: of the last commit.
        commit, digest: the ID of that commit and its digest, which show whether a checkpoint belongs to this history.
        time: when it was published.
        control: the version of the last change to the set of channels or their derivations.
        channels: existing channels by ID.
        sequences: the last sequence number of each (channel, producer).
        transactions: the last number of each application, and the version of its commit; 0 if that is unknown.
        turn: the writer for which the next commit is reserved, if any.
        derived: states and reports of derivations.
        compactions: the first and last version that each compaction merged, and its own version.
        cut: the version of the last commit that asked for a cut; 0 if there is none.
    """

    def __init__(self, space: str) -> None:
        self.space = space
        self.version = 0
        self.commit = ""
        self.digest = ""
        self.time = 0
        self.control = 0
        self.channels: dict[int, ChannelInfo] = {}
        self.names: dict[str, int] = {}
        self._children: dict[int, list[int]] = {}
        self.sequences: dict[tuple[int, str], int] = {}
        self.transactions: dict[str, tuple[int, int]] = {}
        self.compactions: list[tuple[int, int, int]] = []
        self.cut = 0
        self.turn: Turn | None = None
        self.derived = Derived()

    def named(self, channel: AnyChannel, root: str | None = None) -> ChannelInfo:
        """The channel of a name, or the current state of one opened before. Raises PBIO_UNKNOWN_CHANNEL, at `root`."""
        name, number = name_and_id(channel)
        if number is not None and self.names.get(name) != number:
            raise dropped_to_error(name, recreated=name in self.names).at(file=root)
        if name not in self.names:
            hint = did_you_mean(name, self.names) or "`pbio space ls` lists them"
            raise PbioError("PBIO_UNKNOWN_CHANNEL", f"unknown channel {name!r}", file=root, hint=hint)
        return self.channels[self.names[name]]

    def children(self, channel: int) -> list[ChannelInfo]:
        """The channels that are derived from one, the older ones first."""
        return [self.channels[child] for child in self._children.get(channel, ())]

    def owner_of(self, channel: int) -> ChannelInfo:
        """The channel whose `keep` applies to a channel: itself, or the parent of a modulator's hidden channel."""
        info = self.channels[channel]
        how = info.derivation
        if how is not None and how.is_temporary and info.keep == "always" and how.parent in self.channels:
            return self.owner_of(how.parent)
        return info

    def made_of(self, channel: int) -> list[ChannelInfo]:
        """The children that sources currently derive."""
        return [child for child in self.children(channel) if child.is_derived]

    @property
    def parents(self) -> set[int]:
        """The channels from which others are derived."""
        return {parent for parent, children in self._children.items() if children}

    def descendants(self, channels: Iterable[int]) -> tuple[tuple[int, int], ...]:
        """All channels derived from some channels, with the versions of their current derivations."""
        waiting = sorted(self.parents.intersection(channels))
        found = []
        for channel in waiting:
            for child in self.made_of(channel):
                found.append((child.id, child.since))
                waiting += [child.id]
        return tuple(found)

    def is_current(self, made: Iterable[Made], now: int) -> bool:
        """Whether events were derived as they must be at a time, in microseconds since 1970 UTC."""
        for one in made:
            info = self.channels.get(one.channel)
            if info is None or one.version < (info.version if now >= info.until else info.since):
                return False
        return True

    def copy_channels(self, channel: int | None = None) -> State:
        """A copy with only the channels, as needed for preparing events.

        Args:
            channel: the only channel of the events, if there is one; channels not derived from it are left out.
        """
        made = State(self.space)
        made.control, made.version, made.time = self.control, self.version, self.time
        made.derived.reports = self.derived.reports
        wanted = None if channel is None else {channel, *(child for child, _ in self.descendants([channel]))}
        for info in self.channels.values():
            if wanted is None or info.id in wanted:
                made.add(info)
        return made

    def status(self, channel: int) -> str:
        """Whether writers derive the channel's events: `pending` until one has, `accepted`, or `refused` or `suspended`
        with the reason if one of them does not; `direct` for a channel that is not derived; `live` for a live
        one, whose sources report to its subscribers."""
        info = self.channels[channel]
        if info.is_live:
            return "live"
        if info.derivation is None:
            return "direct"
        reported = self.derived.status(channel, info.since, info.version)
        if reported is not None:
            return reported
        if info.refused is not None:
            return f"refused: {info.refused}"
        return "accepted" if self.channels[info.derivation.parent].last > info.version else "pending"

    def add(self, info: ChannelInfo) -> None:
        """Add a channel."""
        self.channels[info.id] = info
        self.names[info.name] = info.id
        if info.derivation is not None:
            self._children.setdefault(info.derivation.parent, []).append(info.id)
            self._hand_down(info.id)

    def _hand_down(self, channel: int) -> None:
        """Tell a channel and its descendants of the later and the skipped versions that filters pass on."""
        info = self.channels[channel]
        if (how := info.derivation) is not None and how.parent in self.channels:
            seen = self.channels[how.parent].as_of(info.format)
            is_filter = how.transform is None and seen.format == info.format
            if (later := seen.later if is_filter else ()) != info.later:
                self.channels[channel] = info = replace(info, later=later)
            if is_filter and seen.skipped:
                earlier = *(key for key in info.earlier if key not in seen.earlier), *seen.earlier
                self.channels[channel] = replace(info, earlier=earlier, skipped=seen.skipped)
        for child in self._children.get(channel, ()):
            self._hand_down(child)

    def _remove(self, channel: int) -> None:
        info = self.channels.pop(channel)
        del self.names[info.name]
        self.derived.forget(channel)
        if info.derivation is not None:
            self._children[info.derivation.parent].remove(channel)
        self.sequences = {key: last for key, last in self.sequences.items() if key[0] != channel}

    def check(self, entry: Commit) -> None:
        """Raise PBIO_BAD_LOG if the commit cannot follow this state."""
        if entry.space != self.space:
            bad(f"the commit belongs to another space, {entry.space[:40]}")
        if entry.prior not in (None, self.digest):
            bad(f"the commit was not made on the commit {self.version} that is here: one of them was replaced")
        if entry.time < self.time:
            bad("the commit is older than the one before it")
        if entry.commit == self.commit:
            bad("the commit repeats the one before it")
        match entry.change:
            case Create(name, _, derivation):
                if name in self.names:
                    bad(f"a channel {name!r} already exists")
                if derivation is not None:
                    self._known(derivation.parent)
                    self._check_block(derivation)
            case Share(name):
                if self.derived.named(name) is not None:
                    bad(f"a parameter block {name!r} already exists")
            case Change(channel, parameters):
                if not self._parameters(channel).has_types_of(parameters):
                    bad(f"the parameters of the channel {channel} have other types")
            case Replace(channel, _, derivation):
                known = self._known(channel).derivation
                if known is None or known.parent != derivation.parent:
                    bad(f"the channel {channel} is not derived from the channel {derivation.parent}")
                self._check_block(derivation)
            case Evolve() as change:
                self._check_evolve(change)
            case Watch(channel):
                if self._known(channel).derivation is None:
                    bad(f"the channel {channel} is not derived")
            case Trim() as trim:
                self._check_trim(trim)
            case Trims(trims):
                for one in trims:
                    self._check_trim(one)
            case Drop(channel) if channel in self.derived.blocks:
                if self.sharing(channel):
                    bad(f"channels share the parameter block {channel}")
            case Drop(channel):
                self._known(channel)
                if self.children(channel):
                    bad(f"channels are derived from the channel {channel}")
            case Data() as data:
                self._check_data(data)

    def apply(self, entry: Commit) -> None:
        """Apply the next commit. Raises PBIO_BAD_LOG, with nothing changed, if it cannot follow this state."""
        self.check(entry)
        with deferring_signals():  # or the commit would be applied again, and its events counted twice
            self._advance(entry)

    def _advance(self, entry: Commit) -> None:
        version = self.version + 1
        match entry.change:
            case Create(name, format_id, derivation, keep, input_):
                since = 0 if derivation is None else version
                info = ChannelInfo(version, name, format_id, entry.time, derivation=derivation, since=since, keep=keep)
                earlier = self._inherited(derivation, input_)
                self.add(replace(info, first=version + 1, version=since, earlier=earlier, input=input_))
            case Share(name, parameters, write_delay):
                self.derived.blocks[version] = SharedBlock(version, name, parameters, version, write_delay)
            case Change() as change:
                self._change(change, version, entry.time)
            case Replace() as change:
                self._replace(change, version)
            case Evolve() as change:
                self._evolve(change)
            case Watch(channel, is_watched):
                self.channels[channel] = replace(self.channels[channel], is_watched=is_watched)
            case Trim() as trim:
                self._trim(trim)
            case Trims(trims):
                for one in trims:
                    self._trim(one)
            case Compact(first, last):
                self.compactions.append((first, last, version))
            case Cut(compactions):
                self.compactions = [known for known in self.compactions if known[2] not in compactions]
                self.cut = version
            case Drop(channel) if channel in self.derived.blocks:
                del self.derived.blocks[channel]
            case Drop(channel):
                self._remove(channel)
            case Data() as data:
                self._add(version, data, entry.time)
                for write in data.writes:
                    self._change(write, version, entry.time, is_write=True)
                    self.control = version
        if isinstance(entry.change, Create | Share | Change | Replace | Evolve | Watch | Drop):
            self.control = version
        self.turn = entry.change if isinstance(entry.change, Turn) else None
        self.version, self.commit, self.digest, self.time = version, entry.commit, entry.digest, entry.time

    def _parameters(self, number: int) -> ParameterBlock:
        """The parameters of a derived channel, or of a shared block, by its ID."""
        if number in self.derived.blocks:
            return self.derived.blocks[number].parameters
        derivation = self._known(number).derivation
        if derivation is None:
            bad(f"the channel {number} is not derived, and has no parameters")
        return derivation.parameters

    def _check_block(self, derivation: Derivation) -> None:
        """Raise PBIO_BAD_LOG if a derivation shares a block that does not exist or has changed."""
        block = self.derived.blocks.get(derivation.shared)
        if derivation.shared and (block is None or block.parameters != derivation.parameters):
            bad(f"the parameter block {derivation.shared} does not exist, or has changed")

    def sharing(self, block: int) -> list[ChannelInfo]:
        """The channels that share a block of parameters."""
        return [info for info in self.channels.values() if info.derivation and info.derivation.shared == block]

    def _change(self, change: Change, version: int, time: int, *, is_write: bool = False) -> None:
        block = self.derived.blocks.get(change.channel)
        if block is not None:
            self.derived.blocks[block.id] = replace(block, parameters=change.parameters, version=version)
        for info in [self.channels[change.channel]] if block is None else self.sharing(block.id):
            assert info.derivation is not None
            derivation = replace(info.derivation, parameters=change.parameters)
            if is_write and derivation.writes:  # it works on the master copy, whatever its version
                self.channels[info.id] = replace(info, derivation=derivation)
                continue
            since, until = (info.since, time + change.lazy) if change.lazy else (version, 0)
            self.channels[info.id] = replace(
                info, derivation=derivation, since=since, version=version, until=until, refused=None
            )

    def _replace(self, change: Replace, version: int) -> None:
        info = self.channels[change.channel]
        if not change.keeps_state:
            self.derived.forget_states(info.id)
        earlier = self._inherited(change.derivation, change.input)
        if change.is_step:
            self._bind_children(info)
            earlier = *(key for key in info.types if key not in (*earlier, change.format)), *earlier
        self.channels[info.id] = replace(
            info,
            format=change.format,
            derivation=change.derivation,
            since=version,
            version=version,
            until=0,
            refused=None,
            earlier=earlier,
            input=change.input,
        )
        self._hand_down(info.id)

    def _bind_children(self, parent: ChannelInfo) -> None:
        for child in self.children(parent.id):
            self.channels[child.id] = replace(child, input=child.input or parent.format)

    def _inherited(self, derivation: Derivation | None, input_: str | None) -> tuple[str, ...]:
        """The earlier types of a channel with new code: without a transform, it has the events of its parent."""
        if derivation is None or derivation.transform is not None:
            return ()
        return self.channels[derivation.parent].as_of(input_).earlier

    def _check_evolve(self, change: Evolve) -> None:
        info = self._known(change.channel)
        if info.is_live != (change.keep == "never"):
            bad(f"the channel {info.id} cannot change between live and durable")
        if change.format != info.format and (info.derivation is not None or change.format in info.earlier):
            bad(f"the channel {info.id} is derived, or has had that type before")
        if change.earlier and [key for key in (*change.earlier, change.format) if key in info.types] != [*info.types]:
            bad(f"the channel {info.id} would lose the order of its versions")

    def _evolve(self, change: Evolve) -> None:
        info = self.channels[change.channel]
        if change.format != info.format:
            self._bind_children(info)
            info = replace(info, format=change.format, earlier=info.types)
        elif change.earlier:
            skipped = *info.skipped, *(key for key in change.earlier if key not in info.earlier)
            info = replace(info, earlier=change.earlier, skipped=skipped)
        self.channels[info.id] = replace(info, keep=change.keep)
        self._hand_down(info.id)

    def _check_trim(self, trim: Trim) -> None:
        if trim.before < self._known(trim.channel).first:
            bad(f"events of channel {trim.channel} that were removed would come back")

    def _trim(self, trim: Trim) -> None:
        self.channels[trim.channel] = replace(self.channels[trim.channel], first=trim.before, gone=trim.end)

    def _check_data(self, data: Data) -> None:
        if data.control != self.control:
            bad(f"the commit was made under control version {data.control}, not {self.control}")
        for channel in set(data.groups.rows["channel"].tolist()):
            self._known(channel)
        done: dict[tuple[int, str], int] = {}
        for _, channel, producer, first, last in data.groups.numbered():
            key = channel, producer
            if first <= done.get(key, self.sequences.get(key, -1)):
                bad(f"producer {producer[:80]!r} publishes event {first} a second time")
            done[key] = last
        for channel, _ in (*data.refused, *data.suspended):
            self._known(channel)
        for channel in {*(one.channel for one in data.made), *(channel for channel, _, _ in data.states)}:
            if self._known(channel).derivation is None:
                bad(f"the channel {channel} is not derived")
        for write in data.writes:
            block = self.derived.blocks.get(write.channel)
            if block is None or block.write_delay is None or not block.parameters.has_types_of(write.parameters):
                bad(f"there is no writable parameter block {write.channel} of these types")
        if data.transaction is not None:
            application, number = data.transaction.application, data.transaction.number
            if number <= self.transactions.get(application, (-1, 0))[0]:
                bad(f"application {application[:80]!r} publishes batch {number} a second time")

    def _add(self, version: int, data: Data, time: int) -> None:
        if data.transaction is not None:
            self.transactions[data.transaction.application] = data.transaction.number, version
        for channel, reason in data.refused:
            self.channels[channel] = replace(self.channels[channel], refused=reason)
        versions = {channel: self.channels[channel].version for channel, _ in (*data.refused, *data.suspended)}
        self.derived.add(data, versions, time)
        for _, channel, producer, _, last in data.groups.numbered():
            self.sequences[channel, producer] = last
        for channel, events, size in _totals(data.groups):
            info = self.channels[channel]
            self.channels[channel] = replace(info, events=info.events + events, bytes=info.bytes + size, last=version)

    def _known(self, channel: int) -> ChannelInfo:
        return self.channels.get(channel) or bad(f"unknown channel {channel}")


def dropped_to_error(name: str, *, recreated: bool = False) -> PbioError:
    """The error for a channel that no longer exists; `recreated` if another channel has its name."""
    more = ", and another channel has its name" if recreated else ""
    return PbioError(
        "PBIO_UNKNOWN_CHANNEL",
        f"the channel {name!r} has been dropped{more}",
        hint="open it again: `space.channel(name)`" if recreated else "`pbio space ls` lists the channels",
    )


def _totals(groups: Groups) -> Iterator[tuple[int, int, int]]:
    """The channels of some groups, with the numbers of their events and bytes there."""
    totals: dict[int, tuple[int, int]] = {}
    columns = [groups.rows[name].tolist() for name in ("channel", "count", "start", "end")]
    for channel, count, start, end in zip(*columns, strict=True):
        events, size = totals.get(channel, (0, 0))
        totals[channel] = events + count, size + end - start
    return ((channel, *total) for channel, total in totals.items())
