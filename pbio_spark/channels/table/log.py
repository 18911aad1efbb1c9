"""Options -> a follower of the log of the named channels."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import Any, Literal

from ecode.support.remedies import Remedy
from ecode.support.suggest import did_you_mean
from pbio_spark.base.encodings import LATIN_1, UTF_8, codec_of_chars
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import (
    ChannelInfo,
    ChannelSpace,
    EagerStream,
    LogOffset,
    Modulator,
    Position,
    channel_format,
    find_redefined,
    json_to_offset,
    reinstate,
)
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.presence.returning import find_last_position
from pbio_spark.channels.subscribe.streams.catch_up_follower import CatchUpFollower
from pbio_spark.channels.subscribe.streams.eager_stream import OF_BATCHES, EagerReader
from pbio_spark.channels.table.backlog import StreamLag
from pbio_spark.channels.versions import find_version
from pbio_spark.engine.reading.request import resolve_strictness
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import find_channel_type
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.names.lookup import resolve_label

SHOWN = 10
"""The most names of channels that an error lists."""


class ChannelLog(CatchUpFollower):
    """The log of a space, for the channels that options name.

    Attributes:
        space: the space of the log.
        eager: with the option `modulator`, the channel that is read in place of the named one.

    Raises PBIO_UNKNOWN_CHANNEL for unknown names, and what `ChannelSpace.open` and `ChannelSpace.attach` raise.
    """

    def __init__(
        self,
        root: str,
        options: Options,
        types: Mapping[int, str],
        reader: str | None = None,
        code_type: str | None = None,
        checkpoint: Mapping[str, Any] | None = None,
    ) -> None:
        """
        Args:
            types: by the ID of a channel, the version of its type from which the query has its columns.
            reader: the name under which sources know this reader; None for a new one.
            code_type: the ID of the version that the code of `modulator` has seen before a restart.
            checkpoint: the offset at which a stream restarts.
        """
        self.space = ChannelSpace.open(root, strict=resolve_strictness(options.strict) is True)
        self._options = options
        state = self.space.history.snapshot()
        infos = [info.as_of(types.get(info.id)) for info in choose_channels(state.channels, options, root)]
        self._left_at = self._reinstate(infos)
        if options.modulator is not None:
            (parent,), fail = infos, options.fail_on_data_loss
            formats = self.space.formats
            version = _find_reader_version(parent, options, formats)
            # Kept code may see a later version than its reader gets, but not an earlier one than it has moved on to.
            named = version if version == parent.lineage[-1] else None
            if code_type in parent.lineage and find_redefined(parent.as_of(version), code_type, formats):
                version = code_type
            modulator = options_to_modulator(options)
            start = self._find_start("earliest" if reader == OF_BATCHES else "latest")
            offset = None if checkpoint is None else json_to_offset(checkpoint, self.space.id)
            who = EagerReader(options.subscriber or reader, start, self._left_at, offset)
            self.eager = EagerStream(self.space, parent.as_of(version), modulator, who, fail_on_loss=fail, named=named)
            infos = [self.eager.info]
        where = self.space.folder, self.space.history, infos
        pattern, known = options.channel_pattern, state.version if self.eager is None else self.eager.info.id
        super().__init__(
            *where, pattern=pattern, fail_on_loss=options.fail_on_data_loss, known=known, strict=options.strict
        )
        self._follow_again = partial(
            CatchUpFollower, *where, pattern=pattern, fail_on_loss=False, known=known, strict="silent"
        )

    def _reinstate(self, infos: Sequence[ChannelInfo]) -> Position | None:
        """Bring back an expired subscriber. Return how far its name has read a single channel, with any code."""
        folder, history, options = self.space.folder, self.space.history, self._options
        if options.subscriber is None:
            return None
        policy = LossPolicy(options.strict, options.fail_on_data_loss)
        expired = reinstate(folder, history, {info.id for info in infos}, options.subscriber, policy)
        if len(infos) != 1:
            return None
        return find_last_position(folder, history, infos[0].id, options.subscriber, expired)

    @cached_property
    def backlog(self) -> StreamLag:
        follower = self._follow_again()
        follower.eager = self.eager
        return StreamLag(follower)

    def first(self, default: Literal["earliest", "latest"], *, is_stream: bool = False) -> LogOffset:
        """Where reading begins, by the options, or by the name of a stream that has or has had a modulator."""
        start = self._find_start(default)
        first = (self.start_following if is_stream else self.start)(start)
        if self.eager is not None:
            if (resumed := self.eager.resume_name()) is not None:
                return resumed
            return first if start == "latest" else self.eager.begin(start)
        if is_stream and self._left_at is not None and self._left_at < first.position:
            return self.start(self._left_at)
        return first

    def _find_start(self, default: Literal["earliest", "latest"]) -> Literal["earliest", "latest"] | Position | int:
        if self._options.starting_timestamp is not None:
            return self._options.starting_timestamp
        starting = self._options.starting_offsets
        if isinstance(starting, tuple):
            return Position(*starting)
        return "latest" if (starting or default) == "latest" else "earliest"


def _find_reader_version(info: ChannelInfo, options: Options, store: FormatStore) -> str | None:
    """The ID of the version of a channel that `readerFormat` names, and that new code sees; None if it names none."""
    if len(options.reader_format) != 1 or len(info.lineage) == 1:
        return None
    with suppress(PbioError):  # the type may be one of the reader's own, which the planner looks up
        version = find_version(resolve_label(options.reader_format[0], store), info.lineage, store)
        return None if version is None else version.id.hex()
    return None


def options_to_modulator(options: Options) -> Modulator:
    """The code for the sources, by the options. Raises PBIO_BAD_OPTION."""
    assert isinstance(options.modulator, Modulator)
    if codec_of_chars(options.encoding) not in (UTF_8, LATIN_1):
        reason = f"a modulator runs at the producers, which do not decode {options.encoding}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=Remedy("let the reader run the program, as {filter}"))
    return replace(options.modulator, parameters=options.parameters)


def read_formats(root: str, options: Options) -> tuple[ChannelSpace, dict[int, Format]]:
    """The space, and by their IDs the types of the named channels, or of what the code makes from one.

    Raises PBIO_UNKNOWN_CHANNEL, what `ChannelSpace.open` raises, and for code what `ChannelSpace.attach` raises.
    """
    space = ChannelSpace.open(root)
    infos = choose_channels(space.history.snapshot().channels, options, root)
    if options.modulator is not None:
        return space, {infos[0].id: space.derived_format(infos[0], options_to_modulator(options))}
    return space, {info.id: channel_format(info, space.formats) for info in infos}


def choose_channels(channels: Mapping[int, ChannelInfo], options: Options, root: str) -> list[ChannelInfo]:
    """The channels that options name. Raises PBIO_UNKNOWN_CHANNEL."""
    by_name = {info.name: info for info in channels.values()}
    if options.channel_pattern is not None:
        names = [name for name in by_name if re.fullmatch(options.channel_pattern, name)]
    else:
        names = list(dict.fromkeys(options.channels or (options.channel or "",)))
    for name in names:
        if name not in by_name:
            raise PbioError(
                "PBIO_UNKNOWN_CHANNEL",
                f"unknown channel {name!r}",
                file=root,
                hint=Remedy("to read several channels, use the option {channels}")
                if name == options.channel and "," in name
                else did_you_mean(name, by_name) or channels_hint(by_name),
            )
    return [by_name[name] for name in names]


def suggest_channels(root: str) -> str:
    """The channels of a space, for somebody who has read it as a plain folder."""
    try:
        return channels_hint([info.name for info in ChannelSpace.open(root).channels()])
    except PbioError as error:
        return f"but it cannot be read: {error}"


def channels_hint(names: Collection[str]) -> str:
    """
    >>> channels_hint(["stocks"])
    'the channels are stocks'
    """
    shown = ", ".join(sorted(names)[:SHOWN])
    more = f" and {len(names) - SHOWN} more" if len(names) > SHOWN else ""
    return f"the channels are {shown}{more}" if names else "the space does not have channels yet"


def space_to_catalogue(space: ChannelSpace, options: Options, formats: Sequence[Format] = ()) -> Catalogue:
    """Return the catalogue of a read of channels: the formats that the options give, some more, and the space's."""
    return Catalogue((*options.format_bodies, *formats), space.formats, channel=find_channel_type(options, formats))
