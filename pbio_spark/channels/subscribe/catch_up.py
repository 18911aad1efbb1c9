"""`CatchUp`: runs a subscriber's new code at the subscriber, on the events that came before sources had it.

A modulator's channel has no events before the commit that created it. A stored position before that commit is
therefore one in the parent, so a subscriber that is killed while it catches up needs nothing else to go on.
"""

from __future__ import annotations

import io
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise

import numpy as np
import pyarrow as pa

from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import PUT_BACK
from pbio_spark.channels.commits.commit import Create
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.prepared import find_item_offsets
from pbio_spark.channels.derive.control import making
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.step import EventSlice, Tally
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence import subscribers
from pbio_spark.channels.presence.returning import AT_SOURCES, GONE, REPLACED, report_missed
from pbio_spark.channels.subscribe.consumer import Consumer
from pbio_spark.channels.subscribe.data_files import DataFiles
from pbio_spark.channels.subscribe.reading import EventRange, Extent, FileRange, read_stretch
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.formats.store import stored_format
from pbio_spark.wire import MAGIC
from pbio_spark.wire.resync import numbered


def plan_catch_up(consumer: Consumer, name: str, deriver: Deriver) -> CatchUp | None:
    """What a named subscriber has yet to read of its channel's parent. Reports the events that it cannot get."""
    history = consumer.history
    policy = consumer.options.loss_policy
    stored = subscribers.read(consumer.folder, consumer.channel.id, name)
    child = history.channel(consumer.channel.id)
    if stored is None or not stored.is_catching_up or child is None or (code := child.derivation) is None:
        return None
    if (parent := history.channel(code.parent)) is None:
        return None
    # The backlog is older than any change of the code or its parameters, so it gets those of the beginning.
    first = getattr(history.entry(child.id), "change", None)
    if not isinstance(first, Create) or (making(first.derivation), first.format) != (making(code), child.format):
        report_missed(history, parent, name, stored.position, child.id, REPLACED, policy)
        return None
    if code.is_ordered or code.writes or code.services:
        report_missed(history, parent, name, stored.position, child.id, AT_SOURCES, policy)
        return None
    if stored.position < parent.gone:
        report_missed(history, parent, name, stored.position, min(parent.first, child.id), GONE, policy)
    child = replace(child, derivation=first.derivation, version=child.id)
    return CatchUp(consumer, parent, child, max(stored.position, parent.gone), deriver)


class CatchUp:
    """Derives events as a source would have, but leaves them the positions of their parents.

    Attributes:
        parent: the channel that is read.
        start: the first position to read there.
        stop: the commit from which on sources run the code.
    """

    def __init__(
        self, consumer: Consumer, parent: ChannelInfo, child: ChannelInfo, start: Position, deriver: Deriver
    ) -> None:
        assert child.derivation is not None
        self.parent, self.start, self.stop = parent, start, child.id
        self._consumer, self._deriver, self._child = consumer, deriver, child
        self._stage, self._parameters = deriver.enqueue(parent, child), child.derivation.parameters.values
        self._reported: set[Doubt] = set()

    def format_of(self, piece: EventRange) -> str:
        """The ID of the format of what the code makes of some events."""
        return piece.group.format if self._stage.output is None else self._stage.output.id.hex()

    def as_derived(self, piece: EventRange) -> EventRange:
        """A piece with what the log says of derived events: they name their code, and have no sequence numbers."""
        return replace(piece, group=replace(piece.group, derivation=self._child.version, sequence=None, sequences=None))

    def read(self, files: DataFiles, plan: ReadPlan, piece: EventRange) -> Iterator[pa.RecordBatch]:
        """What the code makes of a piece, as from `DataFiles.read`. Events on which it fails are a doubt."""
        names = {self.parent.id: self.parent.name}
        if (items := files.read_bytes(FileRange.of([piece], names))) is None:
            return
        group, tally = piece.group, Tally()
        if (offsets := find_item_offsets(items, group.count)) is None:
            reason = "the file has other events than the log says"
            raise PbioError("PBIO_BAD_LOG", reason, file=piece.path, offset=piece.start, hint=PUT_BACK)
        ordinals = np.arange(piece.first, piece.stop) - group.ordinal
        events = EventSlice(Encoded(pa.py_buffer(items), np.array(offsets, np.int64)), ordinals)
        for kept, made in self._derive(piece, events, tally):
            self._report_traps(piece, tally, warns=False)  # A strict subscriber must not get past them.
            data = io.BytesIO(b"".join((MAGIC, made.buffer)))
            stretch = FileRange.of(_split_into_runs(piece, kept + group.ordinal, made.offsets + len(MAGIC)), names)
            yield from read_stretch(plan, stretch, data, self._consumer.folder.path(piece.path))
        self._report_traps(piece, tally, warns=True)

    def _report_traps(self, piece: EventRange, tally: Tally, *, warns: bool) -> None:
        if tally.trapped:
            missed = f"{numbered(tally.trapped, 'event')} of commit {piece.version}, on which its code fails"
            reason = f"the subscriber {self._consumer.name!r} misses {missed}; the first: {tally.reason}"
            self._consumer.options.loss_policy.report(reason, warns=warns)

    def _derive(self, piece: EventRange, events: EventSlice, tally: Tally) -> Iterator[tuple[Int64s, Encoded]]:
        """The ordinals of the events that pass, and what has become of them."""
        try:
            form = stored_format(piece.group.format, self._consumer.formats)
            step, doubt = self._deriver.step_of(self._child, self._stage, form)
        except PbioError as error:
            if error.code != "PBIO_REJECTED":
                raise
            tally.add(piece.events, error.reason)
            return
        if doubt is not None:
            report_doubt(doubt, self._consumer.options.strict, reported=self._reported)
        for result in step.run(events, self._parameters, None, tally):
            if len(result.ordinals):
                yield result.ordinals, events.take(result.ordinals) if result.encoded is None else result.encoded


def _split_into_runs(piece: EventRange, ordinals: Int64s, offsets: Int64s) -> list[EventRange]:
    """A piece for each run of consecutive ordinals, whose events lie at some offsets."""
    bounds = [0, *(np.flatnonzero(np.diff(ordinals) > 1) + 1).tolist(), len(ordinals)]
    runs = []
    for start, end in pairwise(bounds):
        extent = Extent(int(offsets[start]), int(offsets[end]), first := int(ordinals[start]), end - start)
        runs.append(EventRange(piece.group, piece.version, piece.published, "", 0, first, first + end - start, extent))
    return runs
