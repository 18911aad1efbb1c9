"""The records of a message -> the columns that a subscriber wants. A bad event costs only itself."""

from __future__ import annotations

import io
from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from pbio_spark.channels.live.messages import Events
from pbio_spark.channels.subscribe.consumer import Consumer
from pbio_spark.channels.subscribe.delivered import Delivery
from pbio_spark.channels.subscribe.plan import split_place
from pbio_spark.channels.times import to_datetime
from pbio_spark.errors import PbioError
from pbio_spark.reading.parts import read_batches
from pbio_spark.reading.plan import FilePart, ReadPlan

MALFORMED = frozenset(
    f"PBIO_{word}"
    for word in (
        *("BAD_ID", "BAD_BODY", "BAD_ITEM", "BAD_INDEX", "BAD_POINTER", "BAD_RECORD", "BAD_STRING"),
        *("RECORD_EXPANDS", "RECORD_TOO_LARGE", "ROWS_GONE", "TRUNCATED", "UNKNOWN_FORMAT"),
    )
)
"""The errors of records that no source of this package sends."""

_BAD = pa.field("\0bad", pa.binary())


class BadEvent(NamedTuple):
    """An event that a subscriber cannot get, with the error of the first such one in its message."""

    plan: ReadPlan
    item: memoryview
    number: int
    first_error: PbioError

    def to_error(self) -> PbioError:
        try:
            _read(self.plan, self.item, self.number, 1)
        except PbioError as error:
            return error
        return self.first_error  # a filter traps on it only in the state that earlier events have left


def message_to_deliveries(consumer: Consumer, events: Events) -> tuple[list[Delivery], dict[int, BadEvent]]:
    """The events in their order, and the bad ones by number; each of these has a delivery of nulls in its place.

    Raises PBIO_REJECTED for their format, and the errors in `MALFORMED`.
    """
    answer, group = consumer.planner.plan_of(events.format_id()), events.group()
    if answer is None:
        return [], {}
    (plan, type_), bad = answer, {}
    try:
        parts = list(map(split_place, _read(plan, events.items, events.number, events.count)))
    except PbioError as error:
        if error.code in MALFORMED:
            raise
        parts, offsets = [], events.offsets()
        for batch, is_bad in _split_at_bad(plan, events):
            parts.append(split_place(batch))
            if is_bad:
                at = (number := int(parts[-1][1][0])) - events.number
                bad[number] = BadEvent(plan, events.items[offsets[at] : offsets[at + 1]], number, error)
    shared = group, to_datetime(events.time), consumer.channel.name, consumer.options.mode
    return [Delivery(columns, type_, 0, ordinals, *shared) for columns, ordinals in parts], bad


def _split_at_bad(plan: ReadPlan, events: Events) -> Iterator[tuple[pa.RecordBatch, bool]]:
    """Runs of good events, and between them each bad one."""
    selection = replace(plan.selection, schema=plan.selection.schema.append(_BAD), corrupt_column=_BAD.name)
    lenient = replace(plan, selection=selection, errors=replace(plan.errors, mode="PERMISSIVE"))
    for batch in _read(lenient, events.items, events.number, events.count):
        are_bad = batch.column(_BAD.name).is_valid().to_numpy(zero_copy_only=False)
        rows, columns = np.flatnonzero(are_bad), batch.drop_columns(_BAD.name)
        for start, stop in pairwise(sorted({0, *rows.tolist(), *(rows + 1).tolist(), len(batch)})):
            yield columns[start:stop], bool(are_bad[start])


def _read(plan: ReadPlan, items: memoryview, number: int, count: int) -> list[pa.RecordBatch]:
    data = b"".join((b"\0", items))  # a part never begins at offset 0, where a file has its magic
    return list(read_batches(plan, FilePart("", 1, len(data), number, records=count), io.BytesIO(data)))
