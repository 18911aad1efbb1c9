"""Finds the cases in which a number such as `trip@2` is unsafe among channels.

A *channel* is a named stream of events, and its *lineage* is the list of the IDs of the types that it has had. Many
channels lie in one folder, their *space*, and share its store of formats. A number counts from the oldest version in
that store, so one channel can move the numbers of another. Each finding is PBIO_UNSTABLE_NUMBER.

For example, a channel is created with the type `{"trip": {"m": ...}}`, and its jobs call that `trip@1`. Then another
channel stores a history in which this type follows an older `trip`. `trip@1` now means a version that the first channel
never had:

>>> from pbio_spark.base.errors import PbioError
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.formats.store import MemoryStore
>>> metres = Format.of({"trip": {"m": "float64"}})
>>> store = MemoryStore([metres, evolve({"trip": {"km": "float64"}}, metres, changes={"km": "m / 1000"})])
>>> try:
...     check_root("trip@1", (metres.id.hex(),), store)
... except PbioError as error:
...     print(error.reason)
trip@1 counts from a version before the channel's first, which the space calls trip@2
"""

from __future__ import annotations

from functools import lru_cache

from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.lineage import ChannelVersions, load_versions
from pbio_spark.versioning.names.forks import check_fork
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.names.numbers import suggest_ids
from pbio_spark.versioning.names.stability import check_number, counts_from_root


def check_in_store(name: str, chosen: Format, store: FormatStore) -> None:
    """Refuse a number by which a job has got `chosen` from a store, if other formats could move it.

    That is so if the store has two types of that name, and no conversion between them fixes their order.
    """
    check_number(name, chosen, Catalogue.of_store(store))


@lru_cache(maxsize=256)
def check_on_channel(name: str, chosen: Format, lineage: tuple[str, ...], store: FormatStore) -> None:
    """Refuse a number by which a publisher or subscriber has got `chosen`, if it is unsafe on its channel.

    A number is unsafe if no chain of conversions gives it, if a read of the channel would get another version by it, or
    if it counts from before the channel's first type. A number that passes is not checked again for that opening of
    the space, which has its own `store`.

    Args:
        lineage: the lineage of the channel; empty if the channel does not exist yet.
    """
    if not (lineage and counts_from_root(name)):
        check_in_store(name, chosen, store)
        return
    versions = load_versions(lineage, store)
    current = versions.formats[-1]
    as_read = Catalogue(versions.describe(), store)  # the formats that a reader of the channel knows
    check_number(name, chosen, as_read, [current], channel=current)
    check_root(name, lineage, store)


def check_root(name: str, lineage: tuple[str, ...], store: FormatStore) -> None:
    """Refuse a number that two branches of a channel share, or that counts from before the channel's first type."""
    if not counts_from_root(name):
        return
    versions = load_versions(lineage, store)
    _check_branches(name, versions, store)
    root = versions.find_root(versions.formats[0])
    known = KnownVersions.in_store(store).adding(root)
    if any(older.name == root.name for older in known.locate(root).ancestors):
        reason = f"{name} counts from a version before the channel's first, which the space calls {known.label(root)}"
        raise refusal("PBIO_UNSTABLE_NUMBER", reason, suggest_ids(root.id.hex(), known.history), versions=(name,))


def _check_branches(name: str, versions: ChannelVersions, store: FormatStore) -> None:
    """Look a number up among all types that a channel has had, and not only in the history of its current one."""
    current = versions.formats[-1]
    try:
        find_format(name, Catalogue.of_store(store).with_formats(versions.formats, channel=current), [current])
    except PbioError as error:
        if error.code == "PBIO_UNSTABLE_NUMBER":
            raise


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
