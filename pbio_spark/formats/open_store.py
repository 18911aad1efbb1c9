"""`open_store`: the format store of an address, a folder or a topic."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from typing import cast

from cachetools import FIFOCache

from pbio_spark.base.errors import PbioError
from pbio_spark.base.plugins import load_plugin
from pbio_spark.base.quantities import Duration, to_seconds
from pbio_spark.formats.format import Format
from pbio_spark.formats.store import FolderStore, FormatStore
from pbio_spark.storage.backoff import Backoff

MOST_IN_VAIN = 10_000
"""How many IDs are remembered that did not come while the store waited."""

_PAUSE = 0.2


def is_kafka(address: str) -> bool:
    """Whether an address, such as that of a format store, is meant for Kafka, even misspelled: `kafka:/h:1/x`."""
    return address.lower().startswith("kafka:")


def open_store(address: str, settings: Mapping[str, str] | None = None, wait: Duration = 0.0) -> FormatStore:
    """The store that an option `formatStore` names.

    Args:
        address: the root of a folder store, or `kafka://host:port/topic`.
        settings: for Kafka, see `KafkaStore`.
        wait: how long `find` waits for formats that the store lacks.

    Raises PBIO_BAD_OPTION, PBIO_BAD_PATH, and PBIO_MISSING_EXTRA for Kafka without its client.
    """
    wait = to_seconds(wait, "wait")
    store: FormatStore
    if is_kafka(address):
        store = load_plugin("shared_store")(address, settings or {})
    elif settings:
        reason = f"settings are for a format store in Kafka, and {address!r} is a folder"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="leave them out, or name a topic: kafka://host:port/topic")
    else:
        store = FolderStore(address)
    return PatientStore(store, wait) if wait else store


def to_store(store: object, settings: Mapping[str, str] | None = None, wait: Duration = 0.0) -> FormatStore:
    """A store, or that of an address. Args and errors as for `open_store`; PBIO_BAD_TYPE for anything else."""
    wait = to_seconds(wait, "wait")
    if isinstance(store, str | os.PathLike):
        return open_store(os.fspath(store), settings, wait)
    if not all(callable(getattr(store, name, None)) for name in ("get", "find", "put")):
        hint = "give FolderStore(path), KafkaStore(address), MemoryStore(), or the address alone"
        raise PbioError("PBIO_BAD_TYPE", f"a {type(store).__name__} is not a store of formats", hint=hint)
    if settings:
        hint = "give them to the store, or its address instead of it"
        raise PbioError("PBIO_BAD_OPTION", "settings are for the store that an address names", hint=hint)
    made = cast("FormatStore", store)
    return PatientStore(made, wait) if wait else made


class PatientStore:
    """A store whose `find` waits for missing formats: once for each ID, and once for all IDs of a call.

    Pickling keeps the store and the wait.

    Attributes:
        asked: the store.
    """

    def __init__(self, store: FormatStore, wait: float) -> None:
        self.asked = store
        self._wait = wait
        self._in_vain: FIFOCache[bytes, None] = FIFOCache(MOST_IN_VAIN)

    def get(self, format_id: bytes) -> Format | None:
        return self.asked.get(format_id)

    def find(self, format_ids: Iterable[bytes]) -> list[Format]:
        wanted = list(format_ids)
        for _ in Backoff(_PAUSE).attempts(self._wait):
            found = self.asked.find(wanted)
            missing = {one for one in wanted if one not in self._in_vain} - {form.id for form in found}
            if not missing:
                break
        self._in_vain.update(dict.fromkeys(missing))
        return found

    def put(self, format: Format) -> None:  # noqa: A002
        self.asked.put(format)

    def __iter__(self) -> Iterator[Format]:
        return iter(self.asked)
