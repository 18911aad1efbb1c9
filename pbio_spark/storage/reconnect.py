"""Objects that hold a file system for longer than its credentials may last."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from pbio_spark.storage.locations import BUCKETS, Location, locate, protocols

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem


class Reconnecting:
    """Holds the file system of a root. A copy from a pickle has the credentials that its process finds now."""

    root: str
    _fs: AbstractFileSystem

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        if BUCKETS.intersection(protocols(self._fs)):  # fsspec has unpickled it from its cache
            self._fs, _ = locate(Location(self.root, self._fs.storage_options))


def reconnect(holder: Reconnecting) -> None:
    """Give an object the credentials and settings that a new one would find."""
    if BUCKETS.intersection(protocols(holder._fs)):
        holder._fs, _ = locate(holder.root, use_listings_cache=False)
