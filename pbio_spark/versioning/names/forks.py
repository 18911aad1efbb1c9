"""Finds the write that changes what a number such as `trip@2` means.

A number counts the steps from the oldest known version, so it lasts only while a history grows at its end. It moves
when the history gets a predecessor, and it is shared when a version gets a second successor:

>>> from pbio_spark.formats.evolve import evolve
>>> km, m, ft = ({"trip": {"length": {"type": "float64", "units": unit}}} for unit in ("km", "m", "ft"))
>>> metres = evolve(km, m, changes={})
>>> doubt_fork([metres], [evolve(metres, ft, changes={})])
>>> doubt_fork([metres], [evolve(km, ft, changes={})]).reason
'the new version is a second successor of trip@1, so trip@2 can mean two types'
>>> doubt_fork([metres], [evolve(ft, km, changes={})]).reason
'the new history puts a version before trip@1, so its number or `oldest` means another type'
"""

from __future__ import annotations

from collections.abc import Iterable

from ecode.support.remedies import Remedies, Remedy
from morph.history import History
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.known import KnownVersions

_ACCEPT = Remedy("once all jobs name types or IDs, accept it by this one call without {strict}=all")


def doubt_fork(stored: Iterable[Format], added: Iterable[Format]) -> Doubt | None:
    """The doubt about adding some formats to those of a folder, a store or a channel."""
    before = KnownVersions(stored)
    after = KnownVersions((*before.formats, *added))
    if len(after.formats) == len(before.formats) or not (before.formats and after.has_steps):
        return None
    return _doubt_predecessor(before.history, after.history) or _doubt_successor(before.history, after.history)


def doubt_new_format(format_: Format, store: FormatStore) -> Doubt | None:
    """The doubt about a format that is about to enter a store, such as that of a space."""
    carrier = next(filter(carries_transforms, (format_, *format_.history)), None)
    if carrier is None or store.get(carrier.id) is not None:
        return None
    return doubt_fork(store, [format_])


def _doubt_predecessor(before: History, after: History) -> Doubt | None:
    for version, number in before.fixed_numbers.items():
        moved = after.version_of(version.key)
        is_no_longer_root = bool(moved.parents) and not version.parents
        if is_no_longer_root or after.fixed_numbers.get(moved, number) != number:
            label = before.label(version)
            reason = f"the new history puts a version before {label}, so its number or `oldest` means another type"
            hint = Remedies(
                f"convert the older records in their read, and write them as the ID {version.key}", _ACCEPT, by="; or, "
            )
            return Doubt(DoubtKind.NEW_PREDECESSOR, reason, hint, versions=(label,))
    return None


def _doubt_successor(before: History, after: History) -> Doubt | None:
    added = [version for version in after.versions if before.labels.keys().isdisjoint(version.keys)]
    for version in before.versions:
        if version.parents and any(_are_branches(after.version_of(version.key), other) for other in added):
            parent = before.label(version.parents[0].stem)
            label = before.label(version)
            reason = f"the new version is a second successor of {parent}, so {label} can mean two types"
            hint = Remedies("evolve it from the latest version; or give its records another name", _ACCEPT, by="; or, ")
            return Doubt(DoubtKind.SECOND_SUCCESSOR, reason, hint, versions=(label,))
    return None


def _are_branches(version: Version, other: Version) -> bool:
    """Whether two versions compete for one number. Extensions take none, and each record name counts for itself."""
    if version.name != other.name or version.base or other.base:
        return False
    is_one_chain = version in other.ancestors or other in version.ancestors
    shared_parents = {parent.stem for parent in version.parents} & {parent.stem for parent in other.parents}
    return bool(shared_parents) and not is_one_chain
