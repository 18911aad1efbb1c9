"""Refuses the write that changes what a version number such as `trip@2` means.

A *step* is a stored program that converts a version to the one before it, its *parent*. The oldest known version has
the number 1, and each step adds one, so a number lasts only while a history grows at its end. Jobs use these numbers.
So whoever adds a format to a folder, a store or a channel asks here.

The rule: an addition is refused if it puts a version before a known one, which moves numbers, or if it gives a version
a second successor of the same record name, so that two types share a number. Here `trip@1` is in km, and `trip@2` in
metres:

>>> from pbio_spark.base.errors import PbioError
>>> from pbio_spark.formats.evolve import evolve
>>> km, m, ft = ({"trip": {"length": {"type": "float64", "units": unit}}} for unit in ("km", "m", "ft"))
>>> metres = evolve(km, m, changes={})
>>> stored = KnownVersions.of_format(metres)
>>> def add(form):
...     try:
...         check_fork(stored, [form])
...     except PbioError as error:
...         print(error.reason)
>>> add(evolve(metres, ft, changes={}))
>>> add(evolve(km, ft, changes={}))
the new version is a second successor of trip@1, so trip@2 can mean two types
>>> add(evolve(ft, km, changes={}))
the new history puts a version before trip@1, so its number or `oldest` means another type
"""

from __future__ import annotations

from collections.abc import Iterable

from morph.history import History
from morph.versions import Version
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.known import KnownVersions

_ELSEWHERE = "write to a folder, store or space that lacks this history"


def check_fork(before: KnownVersions, added: Iterable[Format], place: str | None = None) -> None:
    """Raise PBIO_HISTORY_CHANGED unless all numbers keep their meaning when some formats join the known ones."""
    after = before.adding(*added)
    adds_nothing = len(after.formats) == len(before.formats)
    # Building a history takes time, and without earlier formats or without steps no number can move.
    if adds_nothing or not before.formats or not after.has_steps:
        return
    _check_predecessors(before.history, after.history, place)
    _check_successors(before.history, after.history, place)


def check_new_format(format_: Format, store: FormatStore, place: str | None = None) -> None:
    """Call `check_fork` before a format is put into a store, such as the one that the channels of a space share.

    The whole store is read only if the format brings a step that the store lacks.
    """
    newest_with_step = next(filter(carries_transforms, (format_, *format_.history)), None)
    if newest_with_step is not None and store.get(newest_with_step.id) is None:
        check_fork(KnownVersions.in_store(store), [format_], place)


def _check_predecessors(before: History, after: History, place: str | None) -> None:
    """Refuse a history in which a version gets another number, or is no longer the oldest."""
    for version, number in before.fixed_numbers.items():
        version_after = after.version_of(version.key)
        is_no_longer_oldest = bool(version_after.parents) and not version.parents
        # A number that is no longer fixed has not moved. If it is shared now, `_check_successors` finds that.
        if is_no_longer_oldest or after.fixed_numbers.get(version_after, number) != number:
            label = before.label(version)
            reason = f"the new history puts a version before {label}, so its number or `oldest` means another type"
            hint = f"convert the older records in their read, and write them as the ID {version.key}; or {_ELSEWHERE}"
            raise refusal("PBIO_HISTORY_CHANGED", reason, hint, versions=(label,), place=place)


def _check_successors(before: History, after: History, place: str | None) -> None:
    """Refuse a history in which the parent of a version gets another successor."""
    new_versions = [version for version in after.versions if before.labels.keys().isdisjoint(version.keys)]
    for version in before.versions:
        if version.parents and any(_are_branches(after.version_of(version.key), new) for new in new_versions):
            parent = before.label(version.parents[0].stem)
            label = before.label(version)
            reason = f"the new version is a second successor of {parent}, so {label} can mean two types"
            last = max((other for other in before.versions if version in (other, *other.ancestors)), key=_count_steps)
            hint = (
                f"evolve it from the latest version, whose ID is {last.stem.key}; give its records another name; "
                f"or {_ELSEWHERE}"
            )
            raise refusal("PBIO_HISTORY_CHANGED", reason, hint, versions=(label,), place=place)


def _count_steps(version: Version) -> int:
    return len(version.stem.ancestors)


def _are_branches(version: Version, other: Version) -> bool:
    """Return True if two versions compete for one number: they share a parent, and neither descends from the other.

    Each record name is numbered by itself. An *extension*, which a write has made by adding fields to its `base`
    without a step, takes no number. As a parent it counts as its `stem`, the numbered version that it extends.
    """
    if version.name != other.name or version.base or other.base:
        return False
    is_one_chain = version in other.ancestors or other in version.ancestors
    shared_parents = {parent.stem for parent in version.parents} & {parent.stem for parent in other.parents}
    return bool(shared_parents) and not is_one_chain
