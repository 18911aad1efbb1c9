"""`CatchUp`: runs a modulator at its reader, on the events that came before sources had it.

A position before the commit that created the modulator's channel is one in the parent, so a reader that is killed while
it catches up needs nothing else to go on.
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
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.prepared import find_item_offsets
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.step import EventSlice, StageStep, Tally
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.subscribe.data_files import DataFiles
from pbio_spark.channels.subscribe.reading import EventRange, Extent, FileRange, read_stretch
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.wire import MAGIC
from pbio_spark.wire.resync import numbered


class CatchUp:
    """Derives events as a source would have, but leaves them the positions of their parents.

    It pickles with the programs that it has compiled.

    Attributes:
        parent: the channel that is read.
        stop: the commit from which on sources run the code.
    """

    def __init__(
        self, parent: ChannelInfo, child: ChannelInfo, formats: FormatStore, deriver: Deriver, policy: LossPolicy
    ) -> None:
        assert child.derivation is not None
        self.parent, self.stop = parent, child.id
        self._formats, self._deriver, self._child, self._policy = formats, deriver, child, policy
        self._stage, self._parameters = deriver.enqueue(parent, child), child.derivation.parameters.values
        self._reported: set[Doubt] = set()

    def as_derived(self, piece: EventRange) -> EventRange:
        """A piece of the parent as one of the modulator's channel: its events name their code, and have no numbers."""
        form = piece.group.format if self._stage.output is None else self._stage.output.id.hex()
        group = replace(piece.group, channel=self.stop, format=form, derivation=self._child.version)
        return replace(piece, group=replace(group, sequence=None, sequences=None), source=piece.group)

    def compile(self, format_id: str) -> StageStep | str:
        """The code for the parent's events of a format, or why it rejects them. Reports a doubt about their way."""
        try:
            step, doubt = self._deriver.step_of(self._child, self._stage, stored_format(format_id, self._formats))
        except PbioError as error:
            if error.code != "PBIO_REJECTED":
                raise
            return error.reason
        if doubt is not None:
            report_doubt(doubt, self._policy.strict, reported=self._reported)
        return step

    def read(self, files: DataFiles, plan: ReadPlan, piece: EventRange) -> Iterator[pa.RecordBatch]:
        """What the code makes of a piece from `as_derived`, as from `DataFiles.read`. Reports its traps."""
        stored, tally = piece.as_stored(), Tally()
        if (items := files.read_bytes(FileRange.of([stored], {self.parent.id: self.parent.name}))) is None:
            return
        group, path = stored.group, files.path_of(piece.path)
        if (offsets := find_item_offsets(items, group.count)) is None:
            reason = "the file has other events than the log says"
            raise PbioError("PBIO_BAD_LOG", reason, file=path, offset=piece.start, hint=PUT_BACK)
        ordinals = np.arange(piece.first, piece.stop) - group.ordinal
        events = EventSlice(Encoded(pa.py_buffer(items), np.array(offsets, np.int64)), ordinals)
        for kept, made in self._derive(group.format, events, tally):
            self._report_traps(piece, tally, warns=False)  # A strict reader must not get past them.
            data = io.BytesIO(b"".join((MAGIC, made.buffer)))
            runs = _split_into_runs(piece, kept + group.ordinal, made.offsets + len(MAGIC))
            yield from read_stretch(plan, FileRange.of(runs, {self.stop: self._child.name}), data, path)
        self._report_traps(piece, tally, warns=True)

    def _report_traps(self, piece: EventRange, tally: Tally, *, warns: bool) -> None:
        if tally.trapped:
            missed = f"{numbered(tally.trapped, 'event')} of commit {piece.version}, on which its code fails"
            reason = f"a reader of {self.parent.name!r} misses {missed}; the first: {tally.reason}"
            self._policy.report(reason, warns=warns)

    def _derive(self, format_id: str, events: EventSlice, tally: Tally) -> Iterator[tuple[Int64s, Encoded]]:
        """The ordinals of the events that pass, and what has become of them."""
        if isinstance(step := self.compile(format_id), str):
            tally.add(len(events.ordinals), step)
            return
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
