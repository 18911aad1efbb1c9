"""Finds the doubts about numbers in a *space*, the folder that holds many channels.

All channels of a space share one store of formats, and so one count for each record name. One channel can therefore
move the numbers of another. For example, a channel was created with the type `{"trip": {"m": ...}}`, and its programs
call that `trip@1`. Then another channel stores a history in which this type follows an older `trip`. The space now
calls it `trip@2`, and `trip@1` means a version that the first channel never had.

A channel's *lineage* is the list of the IDs of the types that it has had, the oldest first.
"""

from __future__ import annotations

from functools import lru_cache

from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.lineage import ChannelVersions, load_versions
from pbio_spark.versioning.names.doubts import check_number, counts_from_root
from pbio_spark.versioning.names.forks import doubt_fork
from pbio_spark.versioning.names.numbers import suggest_ids


def doubt_in_store(name: str, chosen: Format, store: FormatStore) -> Doubt | None:
    """Return the doubt about a name by which a program has got the format `chosen` from a store alone."""
    return check_number(name, chosen, Catalogue.of_store(store))


@lru_cache(maxsize=256)
def doubt_number(name: str, chosen: Format, lineage: tuple[str, ...], store: FormatStore) -> Doubt | None:
    """Return the doubt about a name by which a program of a channel has got the format `chosen`.

    Args:
        lineage: the lineage of the channel; empty if the channel does not exist yet.
    """
    if not (lineage and counts_from_root(name)):
        return doubt_in_store(name, chosen, store)
    versions = load_versions(lineage, store)
    current = versions.formats[-1]
    doubt = check_number(name, chosen, Catalogue(versions.describe(), store), [current], channel=current)
    return doubt or doubt_moved_root(name, lineage, store)


def doubt_moved_root(name: str, lineage: tuple[str, ...], store: FormatStore) -> Doubt | None:
    """Return a doubt if a number or `oldest` counts from a version that the space has before the channel's first."""
    if not counts_from_root(name):
        return None
    versions = load_versions(lineage, store)
    root = versions.find_root(versions.formats[0])
    known = KnownVersions.in_store(store).adding(root)
    if not any(older.name == root.name for older in known.locate(root).ancestors):
        return None
    reason = f"{name} counts from a version before the channel's first, which the space calls {known.label(root)}"
    hint = suggest_ids(root.id.hex(), known.history)
    return Doubt(DoubtKind.ROOT_BEFORE_CHANNEL, reason, hint, versions=(name,))


def doubt_evolution(before: ChannelVersions, after: ChannelVersions, store: FormatStore) -> Doubt | None:
    """Return a doubt if a channel's next type would move or share a number, in its own history or in the space."""
    added = after.known.formats
    return doubt_fork(before.known, added) or doubt_fork(before.known.adding(*store), added)
