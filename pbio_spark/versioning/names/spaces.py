"""Finds the cases in which a number such as `trip@2` is unsafe among channels.

A *channel* is a named stream of events, and its *lineage* is the list of the IDs of the types that it has had. Many
channels lie in one folder, their *space*, and share its store of formats. A number counts from the oldest version in
that store, so one channel can move the numbers of another. Each finding is a *doubt*: a warning that the option
`strict` can make an error.

For example, a channel is created with the type `{"trip": {"m": ...}}`, and its jobs call that `trip@1`. Then another
channel stores a history in which this type follows an older `trip`. `trip@1` now means a version that the first channel
never had:

>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.formats.store import MemoryStore
>>> metres = Format.of({"trip": {"m": "float64"}})
>>> store = MemoryStore([metres, evolve({"trip": {"km": "float64"}}, metres, changes={"km": "m / 1000"})])
>>> doubt_moved_root("trip@1", (metres.id.hex(),), store).reason
"trip@1 counts from a version before the channel's first, which the space calls trip@2"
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
from pbio_spark.versioning.names.forks import check_fork
from pbio_spark.versioning.names.numbers import suggest_ids


def doubt_in_store(name: str, chosen: Format, store: FormatStore) -> Doubt | None:
    """Return a doubt if a job has got `chosen` from a store by a number that other formats could move.

    That is so if the store has two types of that name, and no conversion between them fixes their order.
    """
    return check_number(name, chosen, Catalogue.of_store(store))


@lru_cache(maxsize=256)
def doubt_number(name: str, chosen: Format, lineage: tuple[str, ...], store: FormatStore) -> Doubt | None:
    """Return a doubt if a publisher or subscriber has got `chosen` by a number that is unsafe on its channel.

    A number is unsafe if no chain of conversions gives it, if a read of the channel would get another version by it, or
    if it counts from before the channel's first type. The answer is kept for each opening of a space, which has its own
    `store`.

    Args:
        lineage: the lineage of the channel; empty if the channel does not exist yet.
    """
    if not (lineage and counts_from_root(name)):
        return doubt_in_store(name, chosen, store)
    versions = load_versions(lineage, store)
    current = versions.formats[-1]
    as_read = Catalogue(versions.describe(), store)  # the formats that a reader of the channel knows
    doubt = check_number(name, chosen, as_read, [current], channel=current)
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


def check_evolution(before: ChannelVersions, after: ChannelVersions, store: FormatStore, place: str) -> None:
    """Raise PBIO_HISTORY_CHANGED if a channel's next type would move or share a number, in its history or the space.

    It moves numbers if it brings a version before `trip@1`. It shares one if it evolves from `trip@1`, while another
    `trip@2` exists already.

    Args:
        before: the versions that the channel has.
        after: the same, with the next type.
    """
    added = after.known.formats
    check_fork(before.known, added, place)
    check_fork(before.known.adding(*store), added, place)
