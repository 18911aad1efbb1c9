"""What relays and serialisers ask of a format store."""

from __future__ import annotations

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.kafka.address import Address, parse_address
from pbio_spark.formats.format import Format
from pbio_spark.formats.open_store import is_kafka
from pbio_spark.formats.store import FormatStore, missing_hint
from pbio_spark.wire.container import legible_id
from pbio_spark.wire.foreign import unknown_format


def format_of_record(record: bytes, store: FormatStore) -> Format:
    """The format of bytes that should be a record. Raises PBIO_UNKNOWN_FORMAT, and what the store raises."""
    if format_id := legible_id(record[:12]):
        if found := store.find([format_id]):
            return found[0]
        store.get(format_id)  # raises the reason, if it knows one
    raise unknown_format(record, missing_hint(store))


def refuse_own(topic: Address, *kept: str) -> None:
    """Raise PBIO_BAD_OPTION if a topic for events is one that keeps formats or the positions of relays."""
    for address in kept:
        if is_kafka(address) and parse_address(address) == topic:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"the topic {topic.topic!r} keeps formats or the positions of relays, and cannot take events",
                file=str(topic),
                hint="name another topic, or another store by --formats",
            )
