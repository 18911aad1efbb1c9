"""The settings of topics, and compacted topics that are made if they are missing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.connectors.kafka.client import Client, log
from pbio_spark.storage.backoff import Backoff


def make_compacted(client: Client, topic: str, config: Mapping[str, str]) -> None:
    """Creates a compacted topic of one partition, unless a topic of that name exists. Raises PBIO_KAFKA."""
    admin = client.admin()
    if client.topic(topic) is None:
        new = require("confluent_kafka.admin", "kafka").NewTopic
        made = admin.create_topics(
            [new(topic, 1, -1, config={"cleanup.policy": "compact", **config})], request_timeout=client.timeout
        )
        try:
            made[topic].result()
        except client.kafka.KafkaException as exception:
            if exception.args[0].code() != client.kafka.KafkaError.TOPIC_ALREADY_EXISTS:
                with client.trouble(f"create topic {topic!r}"):
                    raise
        for _ in Backoff(0.05).attempts(client.timeout):  # created, but not every broker knows it yet
            if client.topic(topic) is not None:
                return


def loses(client: Client, topic: str) -> str | None:
    """Why a topic loses the last value of a key; None if it does not, or if the brokers do not say."""
    config = topic_config(client, topic)
    if config is None:
        return None
    said = {name: config[name].value for name in ("cleanup.policy", "retention.ms", "retention.bytes")}
    if "delete" not in said["cleanup.policy"] or said["retention.ms"] == said["retention.bytes"] == "-1":
        return None
    return ", ".join(f"{name}={value}" for name, value in said.items())


def is_compacted(config: Mapping[str, Any] | None) -> bool:
    """Whether a topic keeps only the last value of each key, as far as the brokers say."""
    return config is not None and "compact" in config["cleanup.policy"].value


def oldest_message(config: Mapping[str, Any] | None) -> float:
    """How many seconds the time of a new message may lie in the past, as far as the brokers say."""
    config = config or {}
    names = ("message.timestamp.before.max.ms", "message.timestamp.difference.max.ms")
    return min((int(config[name].value) / 1000 for name in names if name in config), default=float("inf"))


def largest_batch(config: Mapping[str, Any] | None) -> int | None:
    """How many bytes the messages have at most that a producer sends together; None if the brokers do not say."""
    setting = (config or {}).get("max.message.bytes")
    return None if setting is None else int(setting.value)


def topic_config(client: Client, topic: str) -> Mapping[str, Any] | None:
    """The settings of a topic; None if the brokers do not say."""
    kinds = require("confluent_kafka.admin", "kafka")
    resource = kinds.ConfigResource(kinds.ResourceType.TOPIC, topic)
    asked = client.admin().describe_configs([resource], request_timeout=client.timeout)
    try:
        return asked[resource].result()  # type: ignore[no-any-return]
    except client.kafka.KafkaException as exception:
        log.warning("topic %s: cannot see its settings: %s", topic, exception.args[0].str())
        return None


def refuse_loss(client: Client, topic: str, why: str) -> PbioError:
    """The error for a topic that loses values."""
    return PbioError(
        "PBIO_BAD_OPTION",
        f"the topic {topic!r} is not kept: {why}",
        file=f"kafka://{client.brokers}/{topic}",
        hint=f"kafka-configs --alter --entity-type topics --entity-name {topic} --add-config cleanup.policy=compact",
    )
