"""Records from elsewhere, in any format -> events; not re-encoded, but read as subscribers will.

A record is published byte for byte, so additional fields, byte order and transforms of the sender are kept.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TypeAlias

import numpy as np
import numpy.typing as npt
import pyarrow as pa

from pbio_spark.channels.commits.checked import check_name
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.prepared import Prepared, split
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.named import AnyChannel
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.grouping import Find, column_of, group
from pbio_spark.channels.publish.submission import Columns, Submission
from pbio_spark.channels.types import channel_format
from pbio_spark.engine.columns import (
    Encoded,
)
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore

Int32s: TypeAlias = "npt.NDArray[np.int32]"


@dataclass(frozen=True, slots=True)
class Records:
    """Records for a channel, as consecutive data items of a file (spec/ffs.md 2.2).

    Attributes:
        channel: its name, or the channel itself.
        items: the bytes.
        offsets: int64, one more than records: where each item starts, then where the last one ends.
        formats: the formats of the records.
        numbers: int32, the index in `formats` for each record.
        producer: as in `Submission`.
        columns: as in `Submission`, without `channel`; they name columns of the channel's type, or of `beside`.
        beside: columns that come with the records, such as the keys and times of messages.
    """

    channel: AnyChannel
    items: bytes
    offsets: Int64s
    formats: tuple[Format, ...]
    numbers: Int32s
    producer: str | None = None
    columns: Columns = Columns()  # noqa: RUF009 - it never changes
    beside: pa.RecordBatch | None = None

    def __len__(self) -> int:
        return len(self.offsets) - 1

    def first(self, count: int) -> Records:
        """The first `count` records."""
        items, offsets = self.items[: int(self.offsets[count])], self.offsets[: count + 1]
        beside = None if self.beside is None else self.beside[:count]
        return replace(self, items=items, offsets=offsets, numbers=self.numbers[:count], beside=beside)


class RecordPreparer:
    """`Preparer` for events that are already encoded. Threads must not share one."""

    def __init__(self, formats: FormatStore) -> None:
        self._formats = formats
        self._admission = Admission(formats, is_foreign=True)

    def prepare(self, records: Records, find: Find) -> list[Prepared]:
        """The records as events that `Publisher.publish` takes, in their order.

        Their formats are in the space when this returns.

        Raises:
            PbioError: PBIO_UNKNOWN_CHANNEL; PBIO_REJECTED if a format does not reach the channel's type; for a bad
                record, what reading it raises, with its ordinal as `record`; PBIO_UNKNOWN_COLUMN,
                PBIO_INCOMPATIBLE_TYPE, PBIO_CANNOT_BE_NULL, PBIO_BAD_VALUE for `columns`; what the format store
                raises.
        """
        if not len(records):
            return []
        info = find(records.channel)
        if records.producer is not None:
            check_name(records.producer, "producer")
        encoded, beside = Encoded(pa.py_buffer(records.items), records.offsets), records.beside
        described = {form.id: form for form in records.formats}
        forms = [with_history(records.formats[number], described.get) for number in np.unique(records.numbers).tolist()]
        names = records.columns.names if beside is None else ()
        read = self._admission.admit(self._with_fields(info, names), forms, encoded, names)
        keys = beside if beside is not None else pa.concat_batches(read or [pa.record_batch({})])
        firsts = np.flatnonzero(np.diff(records.numbers, prepend=-1))
        said = Submission(records.channel, keys, None, records.producer, columns=records.columns)
        order, groups = group(keys, np.full(len(records), info.id), said, np.diff(firsts, append=len(records)).tolist())
        of_runs = [records.formats[number] for number in records.numbers[firsts].tolist()]
        return split(encoded if order is None else encoded.take(order), groups, of_runs)

    def _with_fields(self, info: ChannelInfo, names: Sequence[str]) -> ChannelInfo:
        """A channel in the latest version that has some fields."""
        versions = map(info.as_of, reversed(info.types))
        return next(
            (seen for seen in versions if all(map(channel_format(seen, self._formats).record.structs[0].find, names))),
            info,
        )

    def check_columns(self, info: ChannelInfo, columns: Columns) -> None:
        """Raise what `prepare` raises for columns that the channel's type lacks or has with another type."""
        info = self._with_fields(info, columns.names)
        nothing = pa.RecordBatch.from_pylist([], record_to_arrow(channel_format(info, self._formats).record))
        for name in columns.names:
            column_of(nothing, name)
        group(nothing, np.empty(0, np.int64), Submission(info.name, nothing, columns=columns))

    def warm(self, info: ChannelInfo, form: Format) -> None:
        """Compile what records of a format need for a channel; other preparers then find it in the cache.

        Raises what `prepare` raises for any of them.
        """
        self._admission.plans(info, [form])
