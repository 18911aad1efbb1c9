"""`TopicReader`: the records of a topic in order, up to the end at the time of the call."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.connectors.kafka.client import READ_ONLY, Client, Topic
from pbio_spark.storage.backoff import Backoff

Take = Callable[[Any], None]
"""Gets a message of the client library."""


class TopicReader:
    """Reads all partitions of a topic, each message once over all calls.

    A topic that was deleted and created again has another ID, and is read from its start.

    Args:
        client: reaches the brokers.
        topic: its name.
        forget: called when the topic appears or goes, before any message of a new one is delivered.
        only_committed: leave out aborted transactions, and wait for open ones, which hide all later messages.
        patience: how many seconds longer than for the brokers it waits for an open transaction.
    """

    def __init__(
        self,
        client: Client,
        topic: str,
        forget: Callable[[], None] = lambda: None,
        *,
        only_committed: bool = True,
        patience: float = 0.0,
    ) -> None:
        self._patience = patience
        self._isolation = "read_committed" if only_committed else "read_uncommitted"
        self._client = client
        self._topic = topic
        self._forget = forget
        self._topic_id = ""
        self._consumer: Any = None
        self._ends: dict[int, int] = {}

    @property
    def is_open(self) -> bool:
        """Whether the topic existed when it was last read."""
        return self._consumer is not None

    def read(self, take: Take, ends: Mapping[int, int] | None = None) -> bool:
        """Deliver unread messages; returns whether the topic exists. Raises PBIO_KAFKA.

        Args:
            ends: by partition, the offsets before which all wanted messages lie; by default the present ends.
        """
        found = self._client.topic(self._topic)
        topic_id = "" if found is None else found.id
        if topic_id != self._topic_id:
            self.close()
            self._forget()
            self._topic_id = topic_id
        if found is None:
            return False
        if self._consumer is None:
            self._open(found)
        wanted = self._wanted()
        if wanted is None:
            self.close()
            return False
        if any(end < self._ends[number] for number, end in wanted.items()):  # brokers before 2.8 give no IDs
            self.close()
            self._forget()
            return self.read(take, ends)
        self._read_to(wanted if ends is None else ends, take)
        return True

    def one(self, partition: int, offset: int) -> Any:
        """The message at an offset, or None if it no longer exists. Raises PBIO_KAFKA."""
        consumer = self._client.consumer()
        try:
            with self._client.trouble(f"read topic {self._topic!r}"):
                consumer.assign([self._place(partition, offset)])
                deadline = time.monotonic() + self._client.timeout
                while time.monotonic() < deadline:
                    message = consumer.poll(0.2)
                    if message is None:
                        continue
                    if message.error() is None:
                        return message if message.offset() == offset else None
                    if message.error().code() == self._client.kafka.KafkaError._PARTITION_EOF:
                        return None
            raise self._client.failed(f"read topic {self._topic!r}", "no answer in time")
        finally:
            consumer.close()

    def close(self) -> None:
        """Leave the brokers; the next `read` begins at the start."""
        if self._consumer is not None:
            self._consumer.close()
        self._consumer, self._ends = None, {}

    def _open(self, topic: Topic) -> None:
        consumer = self._client.consumer({**READ_ONLY, "isolation.level": self._isolation})
        try:
            with self._client.trouble(f"read topic {self._topic!r}"):
                consumer.assign([self._place(number, 0) for number in topic.partitions])
            self._ends = dict.fromkeys(topic.partitions, 0)
            self._consumer, consumer = consumer, None
        finally:
            if consumer is not None:
                consumer.close()

    def _wanted(self) -> dict[int, int] | None:
        """The current ends of partitions, including open transactions; None if the topic is gone.

        A transaction that began earlier may hide later commits, so the reader waits for it.
        """
        admin = self._client.admin()
        latest = require("confluent_kafka.admin", "kafka").OffsetSpec.latest()
        specs = {self._place(number, 0): latest for number in self._ends}
        for _ in Backoff(0.1).attempts(self._client.timeout):
            asked = admin.list_offsets(specs, request_timeout=self._client.timeout)
            try:
                return {place.partition: future.result().offset for place, future in asked.items()}
            except self._client.kafka.KafkaException as exception:
                error = exception.args[0]
                if self._client.topic(self._topic) is None:
                    return None
        raise self._client.failed(f"read topic {self._topic!r}", error)

    @property
    def _gone(self) -> tuple[int, ...]:
        errors = self._client.kafka.KafkaError
        return errors.UNKNOWN_TOPIC_OR_PART, errors._UNKNOWN_TOPIC, errors._UNKNOWN_PARTITION

    def _read_to(self, wanted: Mapping[int, int], take: Take) -> None:
        eof = self._client.kafka.KafkaError._PARTITION_EOF
        deadline = time.monotonic() + self._client.timeout
        hidden: int | None = None  # the partition that an open transaction ends early
        while any(self._ends[number] < end for number, end in wanted.items()):
            with self._client.trouble(f"read topic {self._topic!r}"):
                message = self._consumer.poll(0.2)
            if message is None:
                if hidden is None and time.monotonic() > deadline:
                    raise self._client.failed(f"read topic {self._topic!r}", "no answer in time")
                if hidden is not None and time.monotonic() > deadline + self._patience:
                    raise self._still_open(hidden)
                continue
            error = message.error()
            if error is not None and error.code() == eof:
                # The last messages may be markers of transactions, which are invisible.
                self._ends[message.partition()] = message.offset()
                if message.offset() < wanted.get(message.partition(), 0):
                    hidden = message.partition()
            elif error is None:
                self._ends[message.partition()] = message.offset() + 1
                take(message)
                deadline = time.monotonic() + self._client.timeout
                hidden = None if hidden == message.partition() else hidden
            elif error.code() in self._gone:
                return
            elif self._client.stops_reading(error):
                raise self._client.failed(f"read topic {self._topic!r}", error)

    def _still_open(self, partition: int) -> PbioError:
        return PbioError(
            "PBIO_KAFKA",
            "a transaction stays open, and hides the later messages",
            file=f"kafka://{self._client.brokers}/{self._topic}, partition {partition}, offset {self._ends[partition]}",
            hint="start the killed relay or producer again, which ends it, or wait for its transaction.timeout.ms",
        )

    def _place(self, partition: int, offset: int) -> Any:
        return self._client.kafka.TopicPartition(self._topic, partition, offset)
