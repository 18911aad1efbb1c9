"""`RelayIn`: archives the records of a topic in a channel, each once.

Each commit of messages of a partition is a batch of an application named after the partition, numbered by the last
offset that was read: the log of the space says where a relay resumes. Two relays at once duplicate nothing: the
space refuses the batch of one if the other has published since.
"""

from __future__ import annotations

import hashlib
import shlex
import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from itertools import chain, groupby
from typing import Any, Literal, NamedTuple

import numpy as np
import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.halving import try_in_halves
from pbio_spark.base.quantities import Duration
from pbio_spark.channels import (
    EARLIEST,
    LATEST,
    Batcher,
    Channel,
    Columns,
    Deriver,
    Prepared,
    Publisher,
    RecordPreparer,
    Records,
)
from pbio_spark.connectors.kafka.address import Address
from pbio_spark.connectors.kafka.client import READ_ONLY, Client, log
from pbio_spark.connectors.kafka.outward import FORMATS
from pbio_spark.connectors.kafka.stores import format_of_record, refuse_own
from pbio_spark.formats import Format
from pbio_spark.formats.history import with_history
from pbio_spark.formats.open_store import open_store
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.wire.container import legible_id
from pbio_spark.wire.writer import record_to_item

MOST_MESSAGES = 10_000
"""How many messages are fetched at once, and how many may wait for their commit before fetching pauses."""

LOOK_AGAIN = 30.0
"""Seconds between two searches for new partitions of a followed topic."""

_LONGEST_NAME = 200
"""The most characters of a producer's name, which a key becomes."""

OF_A_MESSAGE = frozenset(
    {"PBIO_UNKNOWN_FORMAT", "PBIO_REJECTED", "PBIO_TRAP", "PBIO_UNEXPECTED_NULL", "PBIO_VALUE_BEYOND_TYPE"}
    | {"PBIO_BAD_RECORD", "PBIO_BAD_POINTER", "PBIO_BAD_STRING", "PBIO_BAD_VALUE", "PBIO_BAD_BODY", "PBIO_BAD_ID"}
    | {"PBIO_RECORD_EXPANDS", "PBIO_RECORD_TOO_LARGE", "PBIO_CANNOT_BE_NULL", "PBIO_INCOMPATIBLE_TYPE"}
    | {"PBIO_FORMAT_CONFLICT", "PBIO_BAD_OPT_INFO", "PBIO_BAD_LAYOUT", "PBIO_BAD_TYPE_STRING"}
)
"""Errors of a message; only these are a reason to leave it out."""


@dataclass(frozen=True, slots=True)
class InwardOptions:
    """The options of a relay.

    Attributes:
        formats: the store of the formats; by default the topic `pbio-formats` of the same brokers.
        settings: of the client, as Spark names them without `kafka.`.
        wait: seconds to wait for a format that the store lacks.
        on_bad: whether a message that cannot be an event of the channel is an error, or is left out and logged. The
            same holds for messages that the topic removed before they were archived.
    """

    formats: str | None = None
    settings: Mapping[str, str] = field(default_factory=dict)
    wait: Duration = 0.0
    on_bad: Literal["fail", "skip"] = "fail"


@dataclass(slots=True)
class _Partition:
    """A partition: its name in the space, the last offset published, and whether its end was reached."""

    application: str
    last: int
    is_at_end: bool = False


class _Event(NamedTuple):
    record: bytes
    producer: str | None
    time: int | None


_BESIDE = pa.schema([("producer", pa.string()), ("time", pa.timestamp("us", "UTC"))])


class RelayIn:
    """Relays a topic to a channel: each message becomes an event with its time, whose producer is its key.

    Messages without a value are left out, and so are messages that the topic removed before the first run.
    """

    def __init__(self, channel: Channel, source: Address, options: InwardOptions = InwardOptions()) -> None:
        """Raises PBIO_KAFKA, PBIO_MISSING_EXTRA, PBIO_BAD_OPTION."""
        self._channel = channel
        self._source = source
        self._options = options
        space = channel.space
        self._client = Client(source.brokers, options.settings)
        address = options.formats or f"kafka://{source.brokers}/{FORMATS}"
        refuse_own(source, address)
        self._store = open_store(address, options.settings, options.wait)
        self._preparer = RecordPreparer(space.formats)
        self._publisher = Publisher(space.folder, space.history, space.formats, Deriver(space.formats, space.source))
        self._events = 0
        self._formats: dict[bytes, Format] = {}
        self._parts = self._places()
        config = {**READ_ONLY, "isolation.level": "read_committed", "auto.offset.reset": "error"}
        self._consumer = self._client.consumer(config)
        self._is_ahead = False
        """Whether a run has failed, so that messages may be fetched but not committed."""
        self._assign()

    def run(self, *, follow: bool = False) -> int:
        """Relay available messages and, with `follow`, later ones; returns the number of events.

        Raises:
            PbioError: PBIO_KAFKA; with `on_bad=fail` what is wrong with a message, and its place; PBIO_OTHER_BATCH if
                another relay reads the same topic; what publishing raises.
        """
        if self._is_ahead:
            self._assign()
        self._is_ahead = True
        before, silent, looked = self._events, 0.0, time.monotonic()
        with closing(Batcher(self._commit, linger=0, capacity=MOST_MESSAGES)) as batcher:
            while follow or not all(one.is_at_end for one in self._parts.values()):
                batcher.check()
                began = time.monotonic()
                silent = 0.0 if self._fetch(batcher) else silent + time.monotonic() - began
                if silent > self._client.timeout and not follow:
                    # The client searches for lost brokers forever, and does not report it here.
                    raise self._client.failed(f"read topic {self._source.topic!r}", "no answer in time")
                if follow and time.monotonic() - looked > LOOK_AGAIN:
                    self._look_for_partitions()
                    looked = time.monotonic()
            batcher.flush().result()
        self._is_ahead = False
        return self._events - before

    def close(self) -> None:
        """End it."""
        self._consumer.close()

    def _assign(self) -> None:
        """Read each partition from its last commit on."""
        for one in self._parts.values():
            one.is_at_end = False
        with self._client.trouble(f"read topic {self._source.topic!r}"):
            self._consumer.assign([self._start(number, one) for number, one in self._parts.items()])

    def _places(self) -> dict[int, _Partition]:
        """The partitions, each with its last offset in the space."""
        topic = self._source.topic
        found = self._client.topic(topic)
        if found is None:
            raise self._client.missing(topic)
        published = self._channel.space.history.last_transactions()
        parts = {}
        for number in found.partitions:
            # A topic that is created again starts from 0; so does the same topic in another channel.
            application = f"kafka {topic} {found.id}/{number} to {self._channel.id}"
            parts[number] = _Partition(application, published.get(application, -1))
        return parts

    def _look_for_partitions(self) -> None:
        """Read new partitions of the topic, from their first messages on."""
        try:
            new = {number: one for number, one in self._places().items() if number not in self._parts}
            if not new:
                return
            with self._client.trouble(f"read topic {self._source.topic!r}"):
                self._consumer.list_topics(self._source.topic, self._client.timeout)  # tells the consumer of them
                starts = [self._start(number, one) for number, one in new.items()]
        except PbioError as error:
            if error.code != "PBIO_KAFKA":
                raise
            # A relay that follows survives a time without brokers.
            log.info("cannot look for new partitions now: %s", error)
            return
        log.info("%s: new partitions: %s", self._source, ", ".join(map(str, new)))
        with self._client.trouble(f"read topic {self._source.topic!r}"):
            self._consumer.incremental_assign(starts)
        self._parts |= new

    def _start(self, number: int, one: _Partition) -> Any:
        """The offset at which a partition is read. Raises PBIO_EVENTS_GONE if messages after the last one are
        removed."""
        place = self._client.kafka.TopicPartition(self._source.topic, number, one.last + 1)
        first, _ = self._consumer.get_watermark_offsets(place, timeout=self._client.timeout)
        if first > one.last + 1 and one.last >= 0:
            reason = f"the topic has removed messages {one.last + 1} to {first - 1}, which were not archived yet"
            fails = self._options.on_bad == "fail"
            hint = "on_bad='skip', --skip-bad, continues after them" if fails else None
            error = PbioError("PBIO_EVENTS_GONE", reason, file=f"{self._source}, partition {number}", hint=hint)
            if fails:
                raise error
            log.warning("%s", error)
        place.offset = max(first, one.last + 1)
        return place

    def _fetch(self, batcher: Batcher[Sequence[Any]]) -> bool:
        """Get some messages or ends of partitions; returns whether there were any."""
        kafka = self._client.kafka
        with self._client.trouble(f"read topic {self._source.topic!r}"):
            messages = self._consumer.consume(MOST_MESSAGES, 0.2)
        for message in messages:
            error = message.error()
            if error is None or error.code() == kafka.KafkaError._PARTITION_EOF:
                self._parts[message.partition()].is_at_end = error is not None
            elif self._client.stops_reading(error):
                raise self._client.failed(f"read topic {self._source.topic!r}", error)
        if messages:
            batcher.put(messages, len(messages))
        return bool(messages)

    def _commit(self, batch: Sequence[Sequence[Any]]) -> None:
        """Publish what was fetched, in one commit for each partition."""
        waiting: dict[int, list[Any]] = defaultdict(list)
        read: dict[int, int] = {}
        for message in chain.from_iterable(batch):
            number, error = message.partition(), message.error()
            if error is None:
                waiting[number].append(message)
                read[number] = message.offset()
            elif error.code() == self._client.kafka.KafkaError._PARTITION_EOF:
                # The markers of transactions, and aborted messages, have offsets but are not delivered.
                read[number] = max(read.get(number, -1), message.offset() - 1)
        for number, last in sorted(read.items()):
            if last > self._parts[number].last:
                self._publish(number, waiting[number], last)

    def _publish(self, number: int, messages: Sequence[Any], last: int) -> None:
        """Publish messages of a partition that was read up to an offset."""
        self._channel.space.history.catch_up()
        prepared = self._prepare([message for message in messages if message.value() is not None])
        one, place = self._parts[number], f"{self._source}, partition {number}"
        try:
            published = self._publisher.publish([prepared], (one.application, last), after=one.last)
        except PbioError as error:
            raise error.at(file=place) from None
        log.debug("%s: %d events archived, up to offset %d", place, published.events, last)
        one.last = last
        self._events += published.events

    def _prepare(self, messages: Sequence[Any]) -> list[Prepared]:
        """The events of messages; those of bad ones are left out, if they may be."""
        good: list[Prepared] = []
        for part, outcome in try_in_halves(messages, self._prepared, OF_A_MESSAGE):
            if not isinstance(outcome, PbioError):
                good += outcome
                continue
            if outcome.code == "PBIO_REJECTED":
                outcome.hint = self._suggest_channel(self._format(part[0].value()))
            if self._options.on_bad == "fail":
                raise _placed(outcome, part[0]) from None
            log.warning("a message is left out: %s", _placed(outcome, part[0]))
        return good

    def _suggest_channel(self, form: Format) -> str:
        """The hint for a message that the channel rejects. Unlike a publisher, an archive cannot change its events."""
        create = ("pbio", "space", "create", "SPACE", "NAME", "--type", record_to_json(form.record))
        return Remedies(
            Remedy("{mode=DROPMALFORMED} leaves out such messages") if self._options.on_bad == "fail" else None,
            f"a new channel of their type archives them and their later versions: {shlex.join(create)}",
        )

    def _prepared(self, messages: Sequence[Any]) -> list[Prepared]:
        """The events of messages, key by key: the log describes each run of a producer's events."""
        by_key: dict[bytes | None, list[Any]] = {}
        for message in messages:
            by_key.setdefault(message.key() or None, []).append(message)
        events = [
            _Event(message.value(), producer, _event_time(message))
            for producer, own in zip(map(_producer, by_key), by_key.values(), strict=True)
            for message in own
        ]
        find = self._channel.space.find
        runs = (self._records(list(run)) for _, run in groupby(events, lambda event: event.time is None))
        return [prepared for records in runs for prepared in self._preparer.prepare(records, find)]

    def _records(self, events: Sequence[_Event]) -> Records:
        values, producers, times = zip(*events, strict=True)
        forms = [self._format(value) for value in values]
        numbers = {form: number for number, form in enumerate(dict.fromkeys(forms))}
        return Records(
            self._channel,
            b"".join(map(record_to_item, values)),
            np.cumsum([0, *(8 + len(value) for value in values)], dtype=np.int64),
            tuple(numbers),
            np.array([numbers[form] for form in forms], np.int32),
            columns=Columns(producer="producer", event_time=None if times[0] is None else "time"),
            beside=pa.record_batch([producers, times], _BESIDE),
        )

    def _format(self, value: bytes) -> Format:
        format_id = legible_id(value[:12])
        known = self._formats.get(format_id)
        if known is None:
            known = self._formats[format_id] = format_of_record(value, self._store)
            self._channel.space.formats.put(with_history(known, self._store.get))
        return known


def _event_time(message: Any) -> int | None:
    """The time of a message in microseconds since 1970; of a relayed one, the time that its event had."""
    headers, milliseconds = dict(message.headers() or ()), message.timestamp()[1]
    when = None if "pbio.position" in headers or milliseconds < 0 else 1000 * milliseconds
    if said := headers.get("pbio.event_time"):
        with suppress(ValueError):
            when = int(said)
    return when if when is not None and EARLIEST <= when <= LATEST else None


def _producer(key: bytes | None) -> str | None:
    """The producer that a key names: as text, else in hexadecimal. Of a long key, its start and a digest.

    >>> _producer(b"agent-7"), _producer(bytes.fromhex("ff01")), _producer(b"")
    ('agent-7', 'ff01', None)
    >>> _producer(b"x" * 5000) == _producer(b"x" * 5001), len(_producer(b"x" * 5000))
    (False, 165)
    """
    if not key:
        return None
    with suppress(UnicodeDecodeError):
        text = key.decode()
        if text.isprintable() and len(text) <= _LONGEST_NAME:
            return text
    text = key.hex()
    return text if len(text) <= _LONGEST_NAME else f"{text[:100]} {hashlib.sha256(key).hexdigest()}"


def _placed(error: PbioError, message: Any) -> PbioError:
    """An error with the place of its message."""
    error.file = f"topic {message.topic()}, partition {message.partition()}, offset {message.offset()}"
    error.offset = error.record = None
    return error
