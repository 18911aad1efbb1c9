"""`TaskWriter`: the part of a publication that each of many tasks does, without the log."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.publish.packed import Packed, pack_all
from pbio_spark.channels.publish.prepare import Preparer
from pbio_spark.channels.publish.publisher import Publisher
from pbio_spark.channels.publish.submission import ITEM_BYTES, Submission, in_pieces
from pbio_spark.engine.columns import checksum_kernel
from pbio_spark.engine.reading.ranges import ranges_kernel

PIECE = 32 << 20
"""How many bytes a task gathers for one data file: enough to be worth a request and an fsync, few enough that columns,
records and what is derived from them fit into a worker's memory."""

WARM = 4096
"""For how many channels the driver prepares tasks, if each row names its own. Tasks prepare the others themselves."""

COMPILED = 1024
"""The most encoders that it compiles for them at once, at 2 to 3 ms each; types that differ only in their names share
one."""


class TaskWriter:
    """Writes rows of one schema to data files, for `Publisher.publish`. Pickles with what it compiled."""

    def __init__(self, publisher: Publisher, preparer: Preparer, submission: Submission) -> None:
        """`submission` has what applies to all events, and their columns without rows."""
        self.preparer, self.deriver = preparer, publisher.deriver
        self._folder, self._formats, self._submission = publisher.folder, publisher.formats, submission
        self._summing, self._ranging = checksum_kernel(), ranges_kernel()
        self._control = -1
        """The control version for which everything that tasks need is compiled."""

    def reuse(self, meant: Mapping[int, str], *, had_doubts: bool) -> None:
        """Serve another write, whose `warm` must meet the doubts of earlier ones again.

        Args:
            meant: by the ID of a channel, the version that the write's job has used. Give the same ones each time.
            had_doubts: whether the last `warm` met any.
        """
        self.preparer.meant = dict(meant)
        if had_doubts:
            self.preparer.forget_choices()
            self._control = -1

    def warm(self, state: State, infos: Sequence[ChannelInfo]) -> None:
        """Compile what tasks need for some channels, and refuse what no row can fix."""
        if self._control == state.control:
            return
        self.preparer.check(self._submission)
        # Only the rows tell whether one names a channel that its columns do not suit.
        doubtful = () if self._submission.columns.channel is None else (PbioError,)
        parents, most = state.parents, len(self.preparer.encoders) + COMPILED
        with suppress(PbioError):  # which the channel concerned raises again
            # All at once, which a bucket answers as fast as one.
            self._formats.find(dict.fromkeys(bytes.fromhex(info.format) for info in infos[:WARM]))
        for info in infos[:WARM]:
            if len(self.preparer.encoders) >= most:
                break
            with suppress(*doubtful):
                form = self.preparer.warm(info, self._submission)
                if info.id in parents:
                    self.deriver.warm(info.id, form, state)
        self._control = state.control

    def write(self, batches: Iterable[pa.RecordBatch], state: State, task: int, *, is_numbered: bool) -> list[Packed]:
        """Write all rows of a task, or leave nothing.

        Args:
            is_numbered: whether the publication has a transaction.

        Raises what `Preparer.prepare` and `Folder.add` raise, each with the rows concerned.
        """
        said, root = self._submission, self._folder.root
        place = root

        def pieces() -> Iterator[list[Prepared]]:
            nonlocal place
            end = 0
            # Rows for many channels make larger files, so that their groups are not too small.
            head = ITEM_BYTES if said.columns.channel is None else 0
            for piece in filter(None, in_pieces((replace(said, events=one) for one in batches), PIECE, head)):
                rows = pa.concat_batches([one.events for one in piece])
                piece.clear()
                place, end = f"{root}, rows {end} to {end + rows.num_rows - 1} of partition {task}", end + rows.num_rows
                yield self.preparer.prepare(replace(said, events=rows), state.named)

        try:
            files = pack_all(
                self._folder, self.deriver, pieces(), state, self._summing if is_numbered else None, self._ranging
            )
        except PbioError as error:
            if error.code == "PBIO_UNKNOWN_CHANNEL" and said.columns.channel is not None:
                error.hint = "writing does not create channels: create it first (ChannelSpace.create_channel)"
            raise error.at(file=place) from None
        return [replace(one, task=task) for one in files]
