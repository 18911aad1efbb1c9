"""`Sender`: single events -> batches, published in the background (JECho's asynchronous submit)."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cache, partial
from itertools import accumulate, groupby
from typing import Any, Self, TypeAlias

import numpy as np

from ecode.support.signals import deferring_signals
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import lifetime
from pbio_spark.channels.batcher import Batcher
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.prepared import Prepared, items_to_prepared
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.publisher import Published, Unless
from pbio_spark.channels.times import to_datetime, to_microseconds
from pbio_spark.engine.columns import RowWriter, with_row
from pbio_spark.engine.values.record_to_row import Shown
from pbio_spark.formats import Format
from pbio_spark.storage.backoff import Backoff
from pbio_spark.storage.errors import UNKNOWN
from pbio_spark.wire import ITEM_HEAD, decode

_Item: TypeAlias = "bytes | bytearray | tuple[bytes | bytearray, int | None, Format]"
"""A data item; with its event time and its format, if it has a time or another format than the sender."""

_TRIES = 3
_SIGNAL_WAIT = 1.0
"""The seconds for which a signal handler waits for a commit, which the work that it has interrupted may hold up."""
_FORKED = Exception()
"""The failure of a sender that a child process has inherited, without its thread."""


class _TimedValues(dict[str, Any]):
    """The values of an event that was not stored, with the time that it was sent with."""

    event_time: datetime


class NotStoredError(PbioError):
    """A sender has failed. Its events before `first` are stored; with PBIO_OUTCOME_UNKNOWN, some later ones may be.

    Attributes:
        first: how many events it had been sent before the first that is not stored.
        count: how many are not stored: that one and all after it.
        sequence: the number of that event, if the sender has a producer.
    """

    first: int
    count: int
    sequence: int | None
    _lost: tuple[Format, Sequence[_Item]]

    def events(self) -> Iterator[dict[str, Any]]:
        """The values of the events that are not stored, for another sender, which keeps their event times."""
        form, items = self._lost
        shown = cache(Shown)
        for item in items:
            data, time, version = item if isinstance(item, tuple) else (item, None, form)
            values = shown(version).shown(decode(version, bytes(data[ITEM_HEAD:]), empty=True))
            if time is not None:
                values = _TimedValues(values)
                values.event_time = to_datetime(time)
            yield values


@dataclass(frozen=True, slots=True)
class SenderOptions:
    """The keywords of `Channel.sender`, and the most bytes of an event."""

    format: Format
    producer: str | None
    sequence: int | None
    linger: float
    batch_size: int
    capacity: int
    largest: float


class Sender:
    """Queues events for a channel, and publishes them in batches, in their order. `Channel.sender` creates it.

    Threads may share one. If it is still open when the program ends, it is closed then, and a failure makes the
    exit code 120.

    Attributes:
        stored: how many events it has published, or for a live channel sent.
        known: how many it has left out, since their sequence numbers had been published.
    """

    def __init__(
        self,
        info: ChannelInfo,
        options: SenderOptions,
        publish: Callable[[list[Prepared], bool], Published],
        admission: Admission,
        choose: Callable[[Any], tuple[Format, bytes | bytearray]] | None = None,
    ) -> None:
        """
        Args:
            publish: is told whether no earlier attempt can have stored the batch.
            choose: encodes an event in the version that it means, in place of the format of `options`.
        """
        self.stored = self.known = 0
        self._info, self._options, self._publish = info, options, publish
        self._largest, self._admission = options.largest, admission
        self._choose, self._format, self._writer = choose, options.format, RowWriter(options.format)
        self._quick_item, self._is_safe = self._writer.quick_item, cache(partial(_admit_format, admission, info))
        self._is_plain = self._is_safe(options.format)
        self._failure: Exception | None = None
        self._lost: list[_Item] = []
        self._is_told = False
        self._batcher: Batcher[_Item] = Batcher(
            self._commit, linger=options.linger, size=options.batch_size, capacity=options.capacity
        )
        self._is_last = lifetime.is_ending()
        """Whether nothing will close it, so that each event is committed at once."""
        lifetime.close_at_exit(self.close, lifetime.ExitOrder.SENDER)
        lifetime.reset_in_child(self._disown)

    def _disown(self) -> None:
        self._failure = _FORKED

    def send(self, event: Any, *, event_time: datetime | None = None) -> None:
        """Queue one event; blocks only while the queue is full.

        Raises:
            NotStoredError: an earlier commit has failed; this event is not queued.
            PbioError: what `Channel.submit` raises for a value, and the sender goes on; PBIO_DISCONNECTED if closed.
        """
        if self._failure is not None:
            self.flush()
        if type(event) is _TimedValues:
            event, event_time = dict(event), event_time or event.event_time
        try:
            if self._choose is None:
                form, item = self._format, self._quick_item(event) or self._writer.item(event)
            else:
                form, item = self._choose(event)
        except PbioError as error:
            raise with_row(error, [event]) from None
        if len(item) > self._largest:
            reason = f"the event has {len(item)} bytes, and the channel takes {self._largest}"
            raise PbioError("PBIO_BAD_VALUE", reason, hint="divide it, or use a durable channel")
        if not (self._is_plain if form is self._format else self._is_safe(form)):
            self._admission.admit(self._info, [form], self._prepared([item], form, None).encoded)
        time = None if event_time is None else to_microseconds(event_time)
        room = self._batcher.add(item if time is None and form is self._format else (item, time, form), len(item))
        if room is not None and not self._batcher.is_caller:
            lifetime.wait_for_future(room)
        if self._is_last and not self._batcher.is_caller:
            self.flush()

    def flush(self) -> None:
        """Wait until all events so far are committed, or for a live channel sent. Raises NotStoredError."""
        self._check_caller()
        lifetime.wait_for_future(self._batcher.flush())
        if self._failure is not None:
            error = self._not_stored(self._failure)
            self._is_told = True
            raise error from self._failure

    def close(self) -> None:
        """`flush`, and take no more events. It raises no failure that an earlier call has raised."""
        if self._failure is _FORKED:
            return
        self._check_caller()
        if lifetime.is_interrupting():
            closing = threading.Thread(target=self._batcher.close, name="pbio close", daemon=True)
            closing.start()
            closing.join(_SIGNAL_WAIT)
            if closing.is_alive():
                return  # the next call, at the latest that at exit, reports a failure
        self._batcher.close()
        with deferring_signals():  # or a failure would be reported neither here nor at exit
            lifetime.forget(self.close)
            if not self._is_told:
                self.flush()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._is_told = self._is_told and kind is not None  # a block that ends well has stored everything
        self.close()

    def _check_caller(self) -> None:
        if self._failure is _FORKED:
            hint = "open a sender in each process"
            raise PbioError("PBIO_DISCONNECTED", "the sender belongs to the parent of this process", hint=hint)
        if self._batcher.is_caller:
            reason = "a handler or service cannot wait for the sender that has called it"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="flush or close the sender in another thread")

    @property
    def _sequence(self) -> int | None:
        """The number of the next event to be published."""
        first = self._options.sequence
        return None if first is None else first + self.stored + self.known

    def _commit(self, items: list[_Item]) -> None:
        if self._failure is None:
            try:
                published = self._published(items)
                self.stored, self.known = self.stored + published.events, self.known + published.known
                return
            except Exception as error:
                self._failure = error
        self._lost += items

    def _published(self, items: list[_Item]) -> Published:
        events, sequence, backoff = [], self._sequence, Backoff(0.1, 1)
        for run, form, times in self._split(items):
            events.append(self._prepared(run, form, sequence, times))
            sequence = None if sequence is None else sequence + len(run)
        doubt: PbioError | None = None
        for left in reversed(range(1 if sequence is None else _TRIES)):  # numbered events can be repeated
            try:
                published = self._publish(events, doubt is None)
                break
            except PbioError as error:
                doubt = error if error.code == UNKNOWN else doubt
                if not left or error.code not in (UNKNOWN, "PBIO_FILE_SYSTEM"):
                    raise doubt or error from None
                backoff.sleep()
        return published if doubt is None else Published(published.version, len(items), 0)

    def _split(self, items: list[Any]) -> Iterator[tuple[Sequence[Any], Format, Int64s | None]]:
        """Runs of data items of one format, which all have a time, or all have none."""
        for is_tagged, together in groupby(items, tuple.__instancecheck__):
            if not is_tagged:
                yield list(together), self._format, None
                continue
            for (is_timeless, form), run in groupby(together, lambda item: (item[1] is None, item[2])):
                data, times, _ = zip(*run, strict=True)
                yield data, form, None if is_timeless else np.array(times, np.int64)

    def _prepared(
        self, items: Sequence[bytes | bytearray], form: Format, sequence: int | None, times: Int64s | None = None
    ) -> Prepared:
        offsets = np.fromiter(accumulate(map(len, items), initial=0), np.int64, len(items) + 1)
        return items_to_prepared(form, b"".join(items), offsets, self._info.id, self._options.producer, sequence, times)

    def _not_stored(self, cause: Exception) -> NotStoredError:
        known = cause if isinstance(cause, PbioError) else PbioError(UNKNOWN, repr(cause))
        first, count, sequence = self.stored + self.known, len(self._lost), self._sequence
        numbers = "" if sequence is None else f", from sequence number {sequence} on,"
        verb = "may not be" if known.code == UNKNOWN else "are not"
        reason = f"the first {first} events are published; the {count} after them{numbers} {verb}: {known.reason}"
        again = "a new sender" + (
            f" with sequence={sequence}" if sequence is not None and known.code == UNKNOWN else ""
        )
        hint = f"{known.hint + '; then ' if known.hint else ''}send the events() of this error through {again}"
        error = NotStoredError(known.code, reason, file=known.file, hint=hint)
        error.first, error.count, error.sequence = first, count, sequence
        error._lost = self._options.format, list(self._lost)
        return error


def sole_sender(first: Prepared) -> Unless:
    """For `Publisher.publish`: raises PBIO_OUT_OF_ORDER if the numbers from that of some events on have been used."""
    group = first.groups.group(0)

    def check(state: State) -> None:
        if state.sequences.get((group.channel, group.producer or ""), -1) >= (group.sequence or 0):
            reason = f"another program has published as the producer {group.producer!r}, with the same numbers"
            raise PbioError("PBIO_OUT_OF_ORDER", reason, hint="give each sender a producer of its own")

    return check


def _admit_format(admission: Admission, info: ChannelInfo, form: Format) -> bool:
    """Store a format; returns whether its events need no check. Raises PBIO_REJECTED."""
    admission.store(form)
    if not (is_safe := admission.is_safe(info, form)):
        admission.plans(info, [form])
    return is_safe
