"""`Encoding`: how a handle's events become records, decided once for a live channel as it is at one time.

A single row is always encoded here. For a list or a table, `Preparer` chooses the format, reports doubts, and checks
the records. If the channel needs no check of that format, the encoding *learns* the choice, and encodes the next such
events itself. It leaves all that is unusual to `Preparer`, which then raises the errors.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from functools import cached_property, partial
from itertools import accumulate
from typing import Any, NamedTuple

import pyarrow as pa

from morph import Rejection
from pbio_spark.base.forks import fork_safe
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.publish.prepare import Preparer
from pbio_spark.channels.publish.row_versions import HandleVersion, RowVersions
from pbio_spark.channels.publish.submission import Submission
from pbio_spark.engine.columns import (
    Encoder,
    Item,
    OneCallEncoder,
    RowWriter,
    SingleConverter,
    check_readable,
    rows_to_batch,
)
from pbio_spark.formats import Format

MANY = (list, pa.RecordBatch, pa.Table)
"""The types of which `encode_many` can learn."""
_SCHEMAS = 8
"""For how many schemas of tables the choice is kept."""


class EncodedEvents(NamedTuple):
    """Consecutive data items; `offsets` says where each starts, then where the last one ends."""

    format: Format
    items: bytes | memoryview
    events: int
    offsets: Iterable[int]


class _TableChoice:
    """The encoder of the tables of one schema."""

    def __init__(self, table: pa.RecordBatch | pa.Table, encoder: Encoder) -> None:
        self.schema, self.encoder = table.schema, encoder
        nothing = table.slice(0, 0)
        self.is_plain = rows_to_batch(nothing, None) is nothing
        """Whether a record batch needs no conversion."""

    @cached_property
    def one_call(self) -> OneCallEncoder | None:
        """It is compiled for the second table, so that a program with only one does not wait for it."""
        with suppress(NotImplementedError):
            return OneCallEncoder(self.encoder)
        return None


class Encoding:
    """Serves one spelling of `format=`, or none. Threads may share one.

    Attributes:
        quick: a format, its ID, and what gives the item of a dict that is known to have it, or None for other rows.
        encode_row: gives any row's format and its data item.
            Raises what `RowWriter.item` and `Admission.admit` raise.
    """

    def __init__(self, info: ChannelInfo, own: Format, preparer: Preparer, binding: HandleVersion) -> None:
        self._info, self._own, self._preparer, self._binding = info, own, preparer, binding
        self._list_writer: RowWriter | None = None
        self._tables: tuple[_TableChoice, ...] = ()
        self.quick: tuple[Format, str, Callable[[Any], Any]] = own, own.id.hex(), lambda row: None
        self.encode_row: Callable[[Any], tuple[Format, Item]] | None = None

    def plan_rows(self, given: Format | None) -> Callable[[Any], tuple[Format, Item]]:
        """Set `encode_row`, for the format that the spelling names. Raises what `Preparer.as_version` raises."""
        info, preparer = self._info, self._preparer
        if given is not None:
            self.encode_row = _GivenFormat(info, preparer.as_version(info, given), preparer).encode
        elif info.earlier or info.later:
            self.encode_row = partial(self._encode_as_meant, preparer.row_versions(info, self._binding))
        else:
            writer = preparer.writer_of(self._own)
            self.quick = writer.format, writer.format.id.hex(), writer.quick_item
            self.encode_row = lambda row: (writer.format, writer.item(row))
        return self.encode_row

    def _encode_as_meant(self, versions: RowVersions, row: Any) -> tuple[Format, Item]:
        encoded = versions.encode(row)
        form, quick_item = versions.quick
        self.quick = form, form.id.hex(), quick_item
        return encoded

    def encode_many(self, events: Any) -> EncodedEvents | None:
        """Return the records of a list or a table like one that it has learned; None if `Preparer` must encode them."""
        if type(events) is list:
            writer = self._list_writer
            if writer is None or not (items := writer.quick_items(events)):
                return None
            return EncodedEvents(writer.format, b"".join(items), len(items), accumulate(map(len, items), initial=0))
        if type(events) not in MANY or not events.num_rows:
            return None
        if (choice := self._find_choice(events.schema)) is None or choice.one_call is None:
            return None
        batch = events if choice.is_plain and type(events) is pa.RecordBatch else rows_to_batch(events, None)
        if (encoded := choice.one_call.encode(batch)) is None:
            return None
        if encoded.may_be_unreadable:
            check_readable(choice.encoder.plan, batch)
        return EncodedEvents(choice.encoder.plan.format, encoded.items, batch.num_rows, encoded.offsets)

    def learn(self, submission: Submission) -> None:
        """Keep the choices of `Preparer` for a submission without `columns` that it has just encoded."""
        events = submission.events
        if type(events) is list and events:
            self._list_writer = self._preparer.find_list_writer(self._info, submission) or self._list_writer
        elif isinstance(events, pa.RecordBatch | pa.Table) and len(events) and not self._find_choice(events.schema):
            encoder = self._preparer.find_table_encoder(self._info, submission)
            if encoder is not None:
                self._tables = _TableChoice(events, encoder), *self._tables[: _SCHEMAS - 1]

    def _find_choice(self, schema: pa.Schema) -> _TableChoice | None:
        for choice in self._tables:
            if schema.equals(choice.schema, True):  # with the metadata, which has units and tags
                return choice
        return None


class _GivenFormat:
    """Encodes single rows in a given format, and checks that the channel admits them."""

    def __init__(self, info: ChannelInfo, form: Format, preparer: Preparer) -> None:
        self._info, self._format = info, form
        self._writer, self._admission = preparer.writer_of(form), preparer.admission
        self._lock = fork_safe(threading.Lock())

    def encode(self, row: Any) -> tuple[Format, bytes | bytearray]:
        item = self._writer.quick_item(row) or self._writer.item(row)
        with self._lock:
            if self._as_channel is not None and self._as_channel(item) is None:
                self._admission.admit(self._info, [self._format], self._writer.items([row]))
        return self._format, item

    @cached_property
    def _as_channel(self) -> Callable[[Item], Any] | None:
        """Reads an item as the channel's type; None if that cannot fail."""
        form, admission = self._format, self._admission
        plan = None if admission.is_safe(self._info, form) else admission.plans(self._info, [form])[0]
        admission.store(form)
        if plan is None:
            return None
        converter = plan.converters[form.id]
        assert not isinstance(converter, Rejection)  # planning raises for it
        return SingleConverter(converter, has_views=True).convert
