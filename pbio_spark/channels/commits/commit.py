"""Commits as values: the changes to a space. The annotations say what a stored commit may hold."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Annotated, TypeAlias

import msgspec
from msgspec import Meta, Struct

from pbio_spark.channels.commits.checked import FormatId, Keep, Number, Size, Time
from pbio_spark.channels.commits.contents import Contents
from pbio_spark.channels.commits.derivation import Derivation, ParameterBlock
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.position import Position

LONGEST_TURN = 30_000
"""The longest time, in milliseconds, that writers wait for another writer, which may have died."""


@dataclass(frozen=True, slots=True)
class Create:
    """A channel begins; its ID is the version of this commit.

    Attributes:
        name: of the channel, unique in the space at that time.
        format: the ID of the format that describes the channel's type, in hexadecimal.
        derivation: of a derived channel.
        keep: how long its events are kept.
        input: the ID of the format that its code sees, if that is not the parent's type.
    """

    name: str
    format: FormatId
    derivation: Derivation | None = None
    keep: Keep = "always"
    input: FormatId | None = None


@dataclass(frozen=True, slots=True)
class Share:
    """A block of parameters that derivations share begins; its ID is the version of this commit.

    Attributes:
        name: of the block, unique in the space at that time.
        write_delay: the `lazy` of what modulators write to it; None if they only read it.
    """

    name: str
    parameters: ParameterBlock
    write_delay: Number | None = None


@dataclass(frozen=True, slots=True)
class Change:
    """The parameters of a derived channel or a shared block, by ID, get new values from the next commit on.

    Attributes:
        lazy: for how many microseconds sources may continue with the old values.
    """

    channel: Number
    parameters: ParameterBlock
    lazy: Number = 0


@dataclass(frozen=True, slots=True)
class Replace:
    """A derived channel, by ID, is derived by other code from the next commit on.

    Attributes:
        format: the ID of the format that describes the channel's type from now on.
        keeps_state: whether the new programs continue with the state of the old ones, which declare the same state.
        input: as in `Create`.
        is_step: set if the type so far stays a version of the channel, which the code of its children goes on seeing.
    """

    channel: Number
    format: FormatId
    derivation: Derivation
    keeps_state: bool = False
    input: FormatId | None = None
    is_step: bool | None = None


@dataclass(frozen=True, slots=True)
class Evolve:
    """A channel, by ID, has a later version of its type, or keeps its events for another time.

    Attributes:
        format, keep: as in `Create`, from now on.
        earlier: all its earlier versions, if one that it has skipped takes its place among them.
    """

    channel: Number
    format: FormatId
    keep: Keep
    earlier: tuple[FormatId, ...] | None = None


class Watch(Struct, frozen=True):
    """A derived channel, by ID, gains its first subscriber or loses its last."""

    channel: Number
    is_watched: bool = msgspec.field(name="watched")


@dataclass(frozen=True, slots=True)
class Drop:
    """A channel or a shared block, by ID, ends."""

    channel: Number


@dataclass(frozen=True, slots=True)
class Trim:
    """A channel's events in commits before a version are no longer kept.

    Attributes:
        channel: its ID.
        before: the version.
        end: the first position after the last of these events.
    """

    channel: Number
    before: Number
    end: Position


@dataclass(frozen=True, slots=True)
class Trims:
    """`Trim` for several channels, each once."""

    channels: tuple[Trim, ...]


class DataFile(Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A data file below the root of the space, and its bytes."""

    path: str
    bytes: Size


class EventFile(DataFile, frozen=True):
    """A data file as its events were published.

    Attributes:
        sums: its checksums, if it has any. A commit stores them apart, where releases up to 1.8.0 ignore them.
    """

    sums: str = ""


@dataclass(frozen=True, slots=True)
class Transaction:
    """The batch of an application that a commit publishes.

    Attributes:
        application: its name.
        number: of the batch; lower numbers do not come again.
        before: the version of the application's last commit before this one; 0 if there is none, or it is unknown.
        contents: a summary of the batch, including events that were already published; None in old commits.
    """

    application: str
    number: Number
    before: Number = 0
    contents: Contents | None = None


class Made(Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A report of what a commit derived for a channel.

    Attributes:
        channel: its ID.
        version: of the commit that last changed the derivation.
        seen: the number of the parent's events that its programs processed.
        made: the number of events that they produced.
        trapped: the number of events that ended in a trap.
        bytes: of the produced events.
        parent_bytes: of the processed events.
        refused: the number of events, of the parent or of `period`, that yielded nothing without a trap.
    """

    channel: Number
    version: Number
    seen: Number
    made: Number
    trapped: Number
    bytes: Number
    parent_bytes: Number
    refused: Number = -1

    def __post_init__(self) -> None:
        if self.refused < 0:  # it is stored only if `period` made events or trapped
            msgspec.structs.force_setattr(self, "refused", max(0, self.seen - self.made - self.trapped))

    def plus(self, other: Made) -> Made:
        """The sum of both reports."""
        added = (
            getattr(self, name) + getattr(other, name)
            for name in ("seen", "made", "trapped", "bytes", "parent_bytes", "refused")
        )
        return Made(self.channel, min(self.version, other.version), *added)


@dataclass(frozen=True, slots=True)
class Held:
    """The state that a derivation has for one producer.

    Attributes:
        text: the state as JSON; `""` before the first event.
        ran: when `period` ran last, in microseconds since 1970 UTC; 0 if it has not.
    """

    text: str
    ran: int = 0


@dataclass(frozen=True, slots=True)
class Data:
    """Events of one batch, for any number of channels.

    Attributes:
        control: the version of the last control change that the writer knew of.
        files, groups: where the events are.
        transaction: of a batch that has a number.
        refused: derived channels whose events the writer could not derive for this batch, with the reasons.
        directory: the file that has the groups, if they are many; `groups` is empty then.
        numbers: the file that has the sequence numbers and times of single events, if they are many.
        source: the name of the writer, under which `made`, `refused` and `suspended` are reported.
        made: reports of what was derived.
        suspended: derived channels that the source no longer derives, with the reasons.
        states: by derived channel and producer (`""` for events without one) the state after this commit, if it
            changed.
        states_file: the file that has the states, if they are long; `states` is then empty when the commit is read.
        writes: the shared blocks that modulators have assigned to.
        lost: derived channels, with how many events their code could not read in its version; release 1.1.0 ignores it.
        missed: derived channels, with how many events they lack since their code is suspended, or code above fails.
        doubted: derived channels whose code has got events by a doubtful step, with the doubt's code and reason.
    """

    control: Number
    files: tuple[EventFile, ...]
    groups: Groups
    transaction: Transaction | None = None
    refused: tuple[tuple[Number, str], ...] = ()
    directory: DataFile | None = None
    numbers: DataFile | None = None
    source: str = ""
    made: tuple[Made, ...] = ()
    suspended: tuple[tuple[Number, str], ...] = ()
    states: tuple[tuple[int, str, Held], ...] = ()
    states_file: DataFile | None = None
    writes: tuple[Change, ...] = ()
    lost: tuple[tuple[Number, Number], ...] = ()
    doubted: tuple[tuple[Number, str, str], ...] = ()
    missed: tuple[tuple[Number, Number], ...] = ()

    @property
    def incomplete(self) -> set[int]:
        """The derived channels that lack events of the commit, or may."""
        named = {one[0] for one in (*self.lost, *self.missed, *self.refused)} | {one[0] for one in self.doubted}
        return named.union(made.channel for made in self.made if made.trapped)


@dataclass(frozen=True, slots=True)
class Compact:
    """Data files have been merged into one; the byte offsets in commits are shifted there.

    Attributes:
        first, last: the versions of the commits that name the files.
        file: the merged file.
        parts: the path of each old file, and the shift of its items in the new one, in bytes.
    """

    first: Number
    last: Number
    file: DataFile
    parts: tuple[tuple[str, Size], ...]


@dataclass(frozen=True, slots=True)
class Cut:
    """The commits before this one may be removed, except for those that are still needed.

    Attributes:
        compactions: the versions of those whose files nothing needs any more, which the state forgets.
    """

    compactions: tuple[Number, ...]


@dataclass(frozen=True, slots=True)
class Turn:
    """The next commit is reserved for one writer, which has lost too many races; the others wait for it.

    Attributes:
        holder: what the writer calls itself.
        milliseconds: how long they wait at most, from when they see this commit.
    """

    holder: str
    milliseconds: Annotated[int, Meta(ge=0, le=LONGEST_TURN)]


AnyChange: TypeAlias = (
    "Create | Share | Change | Replace | Evolve | Watch | Drop | Trim | Trims | Data | Compact | Cut | Turn"
)


@dataclass(frozen=True, slots=True)
class Commit:
    """One commit.

    Attributes:
        space: the ID of the space that it belongs to.
        commit: its own unique ID.
        time: when it was published, in microseconds since 1970 UTC; never earlier than the previous commit.
        prior: the digest of the previous commit, `""` in the first; None in format version 1.
        digest: of the bytes that it was read from.
    """

    space: str
    commit: str
    time: Time
    change: AnyChange
    prior: str | None = None
    digest: str = field(default="", compare=False)
