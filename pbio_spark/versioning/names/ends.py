"""Decides which version `latest` and `oldest` mean.

*Steps*, the programs that convert a format to an older one, order the versions of a history. If they leave several
candidates, these are narrowed in turn:

1. by the steps that the reader has given in the option `transforms`;
2. by *extension*: a type that has all fields of another one is the later one. This is not tried if the steps branch, or
   if a type fits two meanings, or if no candidate has steps and a field has two units;
3. by dropping a candidate that repeats another: one Arrow schema may be stored both as `event` and as `record`.

If several still remain, that is an error. Here no step links two types, and the second rule decides:

>>> from pbio_spark.formats import Format
>>> from pbio_spark.versioning.catalogue import link_formats
>>> wide, narrow = Format.of({"load": {"a": "int32", "b": "int32"}}), Format.of({"load": {"a": "int32"}})
>>> history = link_formats([wide, narrow])
>>> find_end(LATEST, history, history, read=()).key == wide.id.hex()
True
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import combinations
from typing import NamedTuple

from ecode.support.remedies import Remedies, Remedy
from morph import Key
from morph.history import History
from morph.planning.binding import Binder
from morph.planning.reader import ReaderSpec
from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.merge import extends
from pbio_spark.versioning.names.numbers import LATEST, OLDEST, show_versions
from pbio_spark.versioning.schema_names import drop_aliases


def is_end(type_: object) -> bool:
    """Return True if a value is one of the words `latest` and `oldest`, in any case."""
    return isinstance(type_, str) and type_.lower() in (LATEST, OLDEST)


def find_end(word: str, stored: History, with_own_steps: History, read: Collection[Key]) -> Version:
    """Return the latest or the oldest relative of the formats that are read.

    Args:
        word: `LATEST` or `OLDEST`.
        stored: the history that the formats store.
        with_own_steps: the same history, with the steps that the reader has added.
        read: the hexadecimal IDs of the formats that are read. If there are none, all versions count.

    Raises PBIO_SEVERAL_FORMATS, PBIO_NO_SCHEMA.
    """
    is_latest = word == LATEST
    stored_ends = _list_ends(stored, set(read), is_latest=is_latest)
    ends = _list_ends(with_own_steps, set(read), is_latest=is_latest)
    # The reader's steps cannot move an end that stored steps link to others (`chained`), nor make a clear end unclear.
    if len(stored_ends) == 1 and (stored_ends[0] in stored.chained or len(ends) > 1):
        return stored_ends[0]
    if not ends:
        reason = f"no file and no store describes a format, so there is no {word} version"
        raise PbioError("PBIO_NO_SCHEMA", reason, hint="check the path, or give the record type as JSON")
    if len(ends) > 1:
        ends = _ExtensionOrder(ends, with_own_steps, is_latest=is_latest).narrow()
    if len(ends) > 1:
        ends = drop_aliases(ends, is_latest=is_latest)
    if len(ends) > 1:
        raise PbioError(
            "PBIO_SEVERAL_FORMATS",
            f"the transforms do not say which version is the {word}; it may be " + show_versions(ends, with_own_steps),
            hint=Remedies(
                Remedy("name one of them with {readerFormat}"),
                Remedies(
                    "link them with pbio.evolve(old, new, changes={...})", Remedy("the option {transforms}"), by=" or "
                ),
                by=", or ",
            ),
        )
    return ends[0]


def _list_ends(history: History, read: set[Key], *, is_latest: bool) -> list[Version]:
    versions = [version for version in history.versions if not read or not read.isdisjoint(version.keys)]
    return history.find_ends(versions, is_latest=is_latest)


class _EndRank(NamedTuple):
    """Decides between two types that extend each other, and so have the same fields. The greater rank wins."""

    is_linked: bool
    stated_units: int
    key: Key


class _ExtensionOrder:
    """Orders the candidates for an end by their fields. A candidate is *linked* if a declared step touches it."""

    def __init__(self, ends: list[Version], history: History, *, is_latest: bool) -> None:
        self._ends = ends
        self._history = history
        self._is_latest = is_latest
        self._linked = [end for end in ends if end in history.linked]
        self._binder = Binder(history, ReaderSpec())
        self._joined = {end: self._binder.find_joined(end.key) for end in ends if end not in self._linked}
        """For each unlinked candidate, the version as which readers take its records."""

    def narrow(self) -> list[Version]:
        """List the candidates that no other one lies beyond. All remain if their fields cannot order them."""
        has_two_units = any(NO_UNITS.stated_by(a.shape).conflict(b.shape) for a, b in combinations(self._joined, 2))
        has_branches = len({end.stem for end in self._linked}) > 1
        fits_two_meanings = bool(self._binder.conflicts)  # `find_joined` has noted each type that fits two versions.
        if fits_two_meanings or has_branches or (has_two_units and not self._linked):
            return self._ends
        outer = [end for end in self._ends if not self._lies_inside(end)]
        return [end for end in outer if not any(self._beats(other, end) for other in outer)] or self._ends

    def _reaches(self, version: Version, other: Version) -> bool:
        """Return True if a version lies at least as far towards the wanted end as another one, by their fields."""
        own = self._history.graph.known(version.key)
        theirs = self._history.graph.known(other.key)
        return extends(own, theirs) if self._is_latest else extends(theirs, own)

    def _lies_inside(self, end: Version) -> bool:
        """Return True if an unlinked candidate belongs to a version that the steps have already left behind.

        If a step leads from `{a}` to `{b}`, then the unlinked `{a, x}` extends the first of them, and is not `latest`.
        The unlinked `{b, x}` extends the last one, and is.
        """
        if not self._linked or end not in self._joined:
            return False
        last = self._linked[0].stem
        routes = self._history.find_routes(last.key)
        if self._reaches(end, last) and self._history.meanings.seems_same(routes.get(self._joined[end], ())):
            return False
        return any(self._reaches(end, version) or self._reaches(version, end) for version in routes)

    def _beats(self, version: Version, other: Version) -> bool:
        if not self._reaches(version, other):
            return False
        return not self._reaches(other, version) or self._rank(version) > self._rank(other)

    def _rank(self, version: Version) -> _EndRank:
        return _EndRank(version in self._linked, len(NO_UNITS.stated_by(version.shape).wanted), version.key)
