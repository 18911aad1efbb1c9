"""The doubts about numbers in a space: one that a program names, and a format that would move them.

The channels of a space share one store of formats, and so one count for each record name.
"""

from __future__ import annotations

from functools import lru_cache

from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.channels.versions import ChannelVersions, load_versions
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.doubts import check_number, counts_from_root
from pbio_spark.versioning.names.forks import doubt_fork
from pbio_spark.versioning.names.numbers import suggest_ids


@lru_cache(maxsize=256)
def doubt_number(name: str, chosen: Format, lineage: tuple[str, ...], store: FormatStore) -> Doubt | None:
    """The doubt about a name for which a program gets the format `chosen`.

    Args:
        lineage: that of the channel; empty if it does not exist yet.
    """
    if not (lineage and counts_from_root(name)):
        return check_number(name, chosen, Catalogue(store=store))
    versions = load_versions(lineage, store)
    current = versions.formats[-1]
    doubt = check_number(name, chosen, Catalogue(versions.describe(), store), [current], channel=current)
    return doubt or doubt_moved_root(name, lineage, store)


def doubt_moved_root(name: str, lineage: tuple[str, ...], store: FormatStore) -> Doubt | None:
    """A number counts from a version that the space has before the one at which a channel's history begins."""
    if not counts_from_root(name):
        return None
    versions = load_versions(lineage, store)
    root = versions.find_root(versions.formats[0])
    known = KnownVersions((*store, root))
    if not any(older.name == root.name for older in known.locate(root).ancestors):
        return None
    reason = f"{name} counts from a version before the channel's first, which the space calls {known.label(root)}"
    hint = suggest_ids(root.id.hex(), known.history)
    return Doubt(DoubtKind.ROOT_BEFORE_CHANNEL, reason, hint, versions=(name,))


def doubt_evolution(before: ChannelVersions, after: ChannelVersions, store: FormatStore) -> Doubt | None:
    """The doubt about a channel's next type, which may fork the channel's own history or that of the space."""
    own = before.known.formats
    return doubt_fork(own, after.known.formats) or doubt_fork([*own, *store], after.known.formats)
