"""`RelayOut`: a named subscriber of a channel that writes each event into a topic, once.

Events and the position after them go into Kafka in one transaction; the position is in a compacted topic of its own,
under the relay's name. A relay that starts ends the transaction of a killed one of its name, reads the position, and
resumes there; only then does the space learn the position. A second relay of that name ends the first.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import RELAY_PROGRESS
from pbio_spark.channels import Channel, Position, Start, Subscription, describe_event
from pbio_spark.connectors.kafka.address import Address
from pbio_spark.connectors.kafka.client import Client, log
from pbio_spark.connectors.kafka.events import EventReader, RecordEvent
from pbio_spark.connectors.kafka.log_reader import TopicReader
from pbio_spark.connectors.kafka.settings import to_client
from pbio_spark.connectors.kafka.stores import refuse_own
from pbio_spark.connectors.kafka.topics import (
    is_compacted,
    largest_batch,
    loses,
    make_compacted,
    oldest_message,
    refuse_loss,
    topic_config,
)
from pbio_spark.formats import Format
from pbio_spark.formats.history import with_history
from pbio_spark.formats.open_store import open_store
from pbio_spark.storage.backoff import Backoff

PROGRESS = "pbio-relays"
"""The topic, on the same brokers, that keeps the position of each relay."""

FORMATS = "pbio-formats"
"""The topic, on the same brokers, that keeps the formats unless another store is named."""

MOST_EVENTS, MOST_BYTES = 10_000, 8 << 20
"""The approximate size of a transaction."""

MOST_MESSAGE = 1 << 28
"""The largest record that is tried; the topic's `max.message.bytes` decides."""

MOST_BATCH, CAUTIOUS_BATCH = 1_000_000, 16_384
"""The bytes of a batch of messages: librdkafka's default, and Java's, for a topic that does not show its limit."""

OPEN_TRANSACTION = 70.0
"""The seconds after which brokers have ended the transaction of a killed relay, by default."""

_FRAMING = 256
"""More than the bytes of a batch of one message, besides its key and its record."""

_PAUSE, _LONGEST_PAUSE = 0.01, 0.5


@dataclass(frozen=True, slots=True)
class OutwardOptions:
    """The options of a relay.

    Attributes:
        subscriber: its name; by default one made of the topic's.
        start: where a new one begins, as for `Channel.subscribe`.
        formats: the store for the formats; by default the topic `pbio-formats` of the same brokers.
        settings: of the client, as Spark names them without `kafka.`.
        progress: the topic that keeps its position.
    """

    subscriber: str | None = None
    start: Start = "earliest"
    formats: str | None = None
    settings: Mapping[str, str] = field(default_factory=dict)
    progress: str = PROGRESS


class RelayOut:
    """Relays a channel to a topic. Messages have the producer as key, and headers that say what the log knows:

    `pbio.position`, and where they are known `pbio.sequence` and `pbio.event_time` (microseconds since 1970 UTC), as
    text; their time is the event's, else that of its publication; but the time of sending if that is earlier, or if the
    topic refuses the other.
    """

    def __init__(self, channel: Channel, to: Address, options: OutwardOptions = OutwardOptions()) -> None:
        """Raises PBIO_KAFKA, PBIO_MISSING_EXTRA, PBIO_BAD_OPTION, and what `Channel.subscribe` raises."""
        self._channel = channel
        self._to = to
        self._client = Client(to.brokers, options.settings)
        formats = options.formats or f"kafka://{to.brokers}/{FORMATS}"
        refuse_own(to, formats, f"kafka://{to.brokers}/{options.progress}")
        self._store = open_store(formats, options.settings)
        self._known: set[tuple[Format, tuple[str, ...]]] = set()
        self._progress = options.progress
        name = options.subscriber or f"kafka {to.topic}"
        self._key = json.dumps([channel.space.id, channel.id, name, to.topic]).encode()
        found = self._client.topic(to.topic)
        if found is None:
            hint = "create it, with as many partitions as it needs: kafka-topics --create --topic NAME"
            raise self._client.missing(to.topic, hint)
        self._topic_id = found.id
        config = topic_config(self._client, to.topic)
        self._is_compacted = is_compacted(config)
        # The limit holds for a whole batch, also after the brokers have compressed it, and a refused one is not split.
        limit = largest_batch(config)
        self._batch = CAUTIOUS_BATCH if limit is None else max(1, min(limit // 2, MOST_BATCH))
        self._oldest = oldest_message(config)
        if self._is_compacted:
            log.warning("topic %s is compacted: in time it keeps only the last event of each producer", to)
        with _past_losses():
            self._subscription: Subscription = channel.subscribe(start=options.start, name=name)
        self._producer = self._begin(name)
        self._subscription.position = self._reached(self._subscription.position)
        self._subscription.acknowledge()
        self._reader = EventReader(channel, self._subscription.position)

    def run(self, *, follow: bool = False) -> int:
        """Relay available events and, with `follow`, later ones; returns how many.

        Raises PBIO_KAFKA, also if another relay of the same name has started; what `EventReader.read` raises.
        """
        count, backoff = 0, Backoff(_PAUSE, _LONGEST_PAUSE)
        while True:
            with _past_losses():
                events = self._reader.read(MOST_EVENTS, MOST_BYTES)
            if events:
                self._send(events)
                count += len(events)
            # This also records events of other channels, and the presence of the subscriber.
            self._subscription.position = self._reader.position
            self._subscription.acknowledge()
            if events:
                backoff.reset()
            elif follow:
                backoff.sleep()
            else:
                return count

    def close(self) -> None:
        """End it."""
        self._subscription.close()

    def _begin(self, name: str) -> Any:
        config = {
            "transactional.id": f"pbio-relay {self._key.decode()}",
            "message.max.bytes": str(MOST_MESSAGE),
            "batch.size": str(self._batch),
            "linger.ms": "5",
            "partitioner": "murmur2_random",  # as Java's clients: a producer's events stay in one partition
        }
        producer = self._client.producer(config)
        make_compacted(self._client, self._progress, {"segment.bytes": str(1 << 20)})
        if (why := loses(self._client, self._progress)) is not None:
            raise refuse_loss(self._client, self._progress, why)
        with self._client.trouble(f"begin the transactions of {name!r}"):
            producer.init_transactions(self._client.timeout)
        return producer

    def _reached(self, known: Position) -> Position:
        """The position after the last event that is in Kafka, or the one that the space knows if that is later.

        An open transaction of any relay hides all later commits. So they are read only if the last position that this
        relay has sent is ahead of the space, and thus may have been aborted.
        """
        last, ends = self._read_progress(None)
        if _parse_progress(last)[0] > known:
            last, _ = self._read_progress(ends)
        position, topic_id = _parse_progress(last)
        if topic_id not in ("", self._topic_id):
            log.warning(
                "topic %s was created again: it lacks the events before %s, which went to the old topic; "
                "a relay of another name (--subscriber) begins with the first event",
                self._to,
                position,
            )
        return max(known, position)

    def _read_progress(self, committed_before: Mapping[int, int] | None) -> tuple[bytes, dict[int, int]]:
        """This relay's last message, and by partition the offset after its messages.

        Args:
            committed_before: such offsets, to read only what is committed; None to read all that was sent.
        """
        last, ends = b"", {}

        def take(message: Any) -> None:
            nonlocal last
            if message.key() == self._key and message.value() is not None:
                last, ends[message.partition()] = message.value(), message.offset() + 1

        only_committed = committed_before is not None
        reader = TopicReader(self._client, self._progress, only_committed=only_committed, patience=OPEN_TRANSACTION)
        with closing(reader):
            reader.read(take, committed_before)
        return last, ends

    def _store_formats(self, formats: set[Format]) -> None:
        """With the channel's steps, also those of evolutions without a transform, which no format of an event has."""
        space, info = self._channel.space, self._channel.info
        for form in formats:
            if (form, info.lineage) not in self._known:
                for needed in (
                    *describe_event(info, form, space.formats, space.history.channel, has_steps=False),
                    form,
                ):
                    self._store.put(with_history(needed, space.formats.get))
                self._known.add((form, info.lineage))

    def _send(self, events: Sequence[RecordEvent]) -> None:
        self._store_formats({event.format for event in events})
        if self._is_compacted and any(event.producer is None for event in events):
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"the topic {self._to.topic!r} is compacted, and takes no events without a producer, which is the key",
                file=str(self._to),
                hint="give the events producers, or relay to a topic with cleanup.policy=delete",
            )
        end = events[-1].position.next
        bad: list[Any] = []

        def delivered(error: Any, _: Any) -> None:
            # The client gives up the other messages of a transaction, too, and may report these first.
            if error is not None and not error.name().startswith("_PURGE"):
                bad.append(error)

        with self._client.trouble(f"take events into {self._to.topic!r}"):
            self._producer.begin_transaction()
            try:
                for event in events:
                    self._produce(event, delivered)
                self._put(self._progress, delivered, key=self._key, value=f"{end} {self._topic_id}".encode())
                self._commit()
            except self._client.kafka.KafkaException as exception:
                if not exception.args[0].fatal():
                    self._producer.abort_transaction(self._client.timeout)
                if bad:
                    raise self._refused(events, bad[0]) from None
                raise
        log.debug("%s: %d events relayed, up to %s", self._to, len(events), end)

    def _produce(self, event: RecordEvent, delivered: Any) -> None:
        said = {"position": event.position, "sequence": event.sequence, "event_time": event.event_time}
        headers = [(f"pbio.{name}", str(value).encode()) for name, value in said.items() if value is not None]
        when, now = event.published if event.event_time is None else event.event_time, time.time_ns() // 1000
        if not 0 <= (now - when) / 1e6 <= self._oldest - self._client.timeout:
            when = now
        values = {"key": _key_of(event), "value": event.record, "headers": headers, "timestamp": max(0, when // 1000)}
        self._put(self._to.topic, delivered, **values)

    def _put(self, topic: str, delivered: Any, **message: Any) -> None:
        while True:
            try:
                self._producer.produce(topic, on_delivery=delivered, **message)
            except BufferError:
                self._producer.poll(0.1)  # the client's queue is full
            else:
                return

    def _commit(self) -> None:
        deadline = time.monotonic() + self._client.timeout
        while True:
            try:
                self._producer.commit_transaction(self._client.timeout)
            except self._client.kafka.KafkaException as exception:
                # The outcome is not known yet; asking again is safe.
                if not exception.args[0].retriable() or time.monotonic() > deadline:
                    raise
            else:
                return

    def _refused(self, events: Sequence[RecordEvent], error: Any) -> PbioError:
        refused = self._client.failed(f"take events into {self._to.topic!r}", error)
        if error.code() == self._client.kafka.KafkaError.MSG_SIZE_TOO_LARGE:
            largest = max(len(event.record) + len(_key_of(event) or b"") for event in events) + _FRAMING
            batch = int(to_client(self._client.settings).get("batch.size", self._batch))
            refused.hint = f"raise the topic's max.message.bytes to {max(largest, batch)}, and start the relay again"
        return refused.at(record=f"events {events[0].position} to {events[-1].position}")


@contextmanager
def _past_losses() -> Iterator[None]:
    """Give PBIO_EVENTS_GONE a hint for a relay, which has no switch to skip events."""
    try:
        yield
    except PbioError as error:
        if error.code == "PBIO_EVENTS_GONE":
            error.hint = Remedy("relay under another {subscriber}, which by default begins with the first kept event")
        raise


def _key_of(event: RecordEvent) -> bytes | None:
    return None if event.producer is None else event.producer.encode("utf-8", "surrogateescape")


def _parse_progress(value: bytes) -> tuple[Position, str]:
    """The position in a message of progress, and the ID of its topic, which early releases left out."""
    stored = value.decode("ascii", "replace")
    if stored.startswith("{"):
        with suppress(ValueError):  # not a position either, which is reported below
            RELAY_PROGRESS.version_of(json.loads(stored))
    position, _, topic_id = stored.partition(" ")
    return Position.parse(position) if position else Position(0), topic_id
