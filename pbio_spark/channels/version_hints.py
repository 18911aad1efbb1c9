"""How errors and their hints spell the versions of a channel."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ecode.support.remedies import Remedies, recall_hint, store_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.lineage import load_versions


def name_versions(info: ChannelInfo, store: FormatStore, *format_ids: str) -> tuple[str, ...]:
    """Some versions of a channel, each as `name@N`."""
    versions = load_versions(info.lineage, store)
    return tuple(versions.name(stored_format(format_id, store)) for format_id in format_ids)


def spell_handle(info: ChannelInfo, format_id: str) -> str:
    """The call that gives a handle which names a version of a channel."""
    if info.derivation is not None:
        return f"the handle that derive_channel gives for a parent in the version {format_id}"
    return f"create_channel({info.name!r}, {format_id!r}, exist_ok=True{', live=True' * info.is_live})"


def suggest_handles(seen: ChannelInfo, other: str, store: FormatStore) -> str:
    """The hint for a subscriber that must choose between another version and the one that its handle sees."""
    before, now = name_versions(seen, store, other, seen.format)
    return f"subscribe on {spell_handle(seen, other)} for {before}, or on {spell_handle(seen, seen.format)} for {now}"


@contextmanager
def naming_seen_version(seen: ChannelInfo, store: FormatStore) -> Iterator[None]:
    """If code does not compile for an earlier version of a channel, let the hint say how it sees the latest."""
    try:
        yield
    except PbioError as error:
        if error.code == "PBIO_BAD_PROGRAM" and seen.later:
            latest_id = seen.later[-1]
            own, latest = name_versions(seen, store, seen.format, latest_id)
            remedy = f"the code sees {own}; for {latest}, use {spell_handle(seen, latest_id)}"
            store_hint(error, Remedies(recall_hint(error), remedy))
        raise
