"""The records of a small message -> the values that a subscriber wants, without columns."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import pyarrow as pa

from morph import Rejection
from pbio_spark.channels.subscribe.consumer import Consumer
from pbio_spark.engine.columns import Item, SingleConverter, format_to_item_check, format_to_row_decoder
from pbio_spark.engine.reading.value_check import with_row_check
from pbio_spark.engine.values.numpy_rows import find_array_maker
from pbio_spark.formats.store import stored_format

FEW_EVENTS = 64
"""The most events of a message that cost less one by one than as columns."""


@dataclass(frozen=True, slots=True)
class RowReader:
    """`read` answers as `SingleConverter.convert` does; `type` is as in `Event`."""

    read: Callable[[Item], Any]
    type: str | None


def find_row_reader(consumer: Consumer, format_id: str) -> RowReader | None:
    """The reader of a format; None if its events are left out. Raises what planning raises."""
    form = stored_format(format_id, consumer.formats)
    name = next((name for name, type_ in consumer.planner.wanted.items() if type_ == form), None)
    decoder = None if name is None or consumer.options.filter is not None else format_to_row_decoder(form)
    if decoder is not None and decoder.is_flat:  # such a subscriber never waits for the compiler
        return RowReader(decoder.row, name)
    answer = consumer.planner.plan_of(format_id)
    if answer is None or isinstance(converter := answer[0].converters[form.id], Rejection):
        return None
    plan, name = answer
    is_whole = format_to_item_check(form)
    make_arrays = None
    if consumer.options.arrays == "numpy":
        make_arrays = find_array_maker(pa.struct(plan.selection.data_schema))
    convert = with_row_check(plan, form.id, SingleConverter(converter, has_views=make_arrays is not None).convert)

    def read(item: Item) -> Any:
        row = convert(item) if is_whole(item) else None
        return make_arrays(row) if row and make_arrays is not None else row

    return RowReader(read, name)
