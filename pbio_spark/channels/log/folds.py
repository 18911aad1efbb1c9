"""Old commits in folds: one file holds many, so that the listing of a log stays short (docs/internals/spec/log.md).

A fold is a line of JSON with the length of each commit, then the commits as they were written. Folds have fixed
boundaries, a hundred or ten thousand commits, so every program makes the same ones. The commits' own files, and folds
of a hundred, are removed once a fold that contains them is on the disk: a reader that does not find a commit's own file
looks for the smaller fold, then for the larger one. Only the first fold after a cut is shorter.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from threading import RLock

import msgspec

from pbio_spark.base.errors import PbioError
from pbio_spark.base.forks import fork_safe
from pbio_spark.base.stored_formats import FOLD
from pbio_spark.channels.commits.checked import Size, bad, parse, typed
from pbio_spark.channels.commits.commit_json import digest_of, json_to_prior
from pbio_spark.channels.layout import LAST_GUARD, fold_path, name_of, name_to_fold
from pbio_spark.channels.log.files import Folder

SIZES = (100, 10_000)
"""The numbers of commits in folds: the smaller folds are removed when the larger one exists."""

LONGEST_FOLD = 64 << 20
"""The most bytes that a fold may have: it is read as a whole."""

GUARD = b'{"version":2}\n'
"""What takes the place of the larger folds before the first cut; see `cutting.lock_out`."""

_LONGEST_HEAD = 1 << 20
_REMEMBERED = 2


@dataclass(frozen=True, slots=True)
class Fold:
    """Consecutive commits, as they were written.

    Attributes:
        first: the version.
        written: the commits, in order.
    """

    first: int
    written: Sequence[bytes]

    @property
    def last(self) -> int:
        return self.first + len(self.written) - 1

    @property
    def versions(self) -> range:
        return range(self.first, self.last + 1)

    def __getitem__(self, version: int) -> bytes:
        return self.written[version - self.first]

    def __contains__(self, version: int) -> bool:
        return self.first <= version <= self.last

    def check(self) -> None:
        """Raise PBIO_BAD_LOG if one of the commits was not made on the one before it."""
        digest = None
        for version, text in enumerate(self.written, self.first):
            prior = prior_of(text, version)
            if None not in (digest, prior) and digest != prior:
                bad(f"commit {version} was not made on the commit {version - 1} before it")
            digest = digest_of(text)


class _Head(msgspec.Struct):
    first: int
    lengths: list[Size]
    version: int = 1


def prior_of(text: bytes, version: int) -> str | None:
    """The digest of the previous commit, as stated in a written one; None in format version 1.

    Raises PBIO_BAD_LOG.
    """
    return json_to_prior(parse(text), version)


def fold_to_bytes(fold: Fold) -> bytes:
    """The bytes of a fold's file."""
    head = _Head(fold.first, [len(text) for text in fold.written], FOLD.version)
    return b"".join([msgspec.json.encode(head), b"\n", *fold.written])


def bytes_to_fold(data: bytes, first: int, count: int) -> Fold:
    """The fold in a file, which must have `count` commits from version `first` on. Raises PBIO_BAD_LOG."""
    end = data.find(b"\n", 0, _LONGEST_HEAD)
    if end < 0:
        bad("not a fold, or incomplete")
    head = typed(parse(data[:end], FOLD), _Head)
    if head.first != first:
        bad(f"the fold starts with commit {head.first} instead of {first}")
    if len(head.lengths) != count or end + 1 + sum(head.lengths) != len(data):
        bad("the fold does not have the length that it states")
    places = accumulate(head.lengths, initial=end + 1)
    fold = Fold(first, [data[begin:stop] for begin, stop in pairwise(places)])
    fold.check()
    return fold


def names_to_spans(names: Iterable[str], cut: int) -> list[tuple[int, int]]:
    """The first and last version of the folds that have commits from a cut on, by their names; guards are left out."""
    spans = (span for name in names if name != name_of(LAST_GUARD) and (span := name_to_fold(name)))
    return [(first, last) for first, last in spans if (first > cut if last - first >= SIZES[0] else last >= cut)]


class Folds:
    """The folds of a log. Threads may share it; one of them reads a fold, and the others wait for it."""

    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        self._lock = fork_safe(RLock())
        self._known: list[Fold] = []

    def find(self, version: int, spans: Iterable[tuple[int, int]]) -> Fold | None:
        """The smallest of some folds that has a commit; None if there is none. Raises PBIO_BAD_LOG if it is damaged."""
        with self._lock:
            known = next((fold for fold in self._known if version in fold), None)
            if known is None:
                around = sorted((last - first + 1, first) for first, last in spans if first <= version <= last)
                known = next(filter(None, (self.read(first, size) for size, first in around)), None)
            if known is not None:
                self._known = [known, *(fold for fold in self._known if fold is not known)][:_REMEMBERED]
            return known

    def read(self, first: int, size: int) -> Fold | None:
        """The fold of `size` commits from version `first` on, read afresh."""
        name = fold_path(first, size)
        data = self._folder.read(name, LONGEST_FOLD)
        if data is None:
            return None
        try:
            if len(data) > LONGEST_FOLD:
                bad(f"more than {LONGEST_FOLD} bytes")
            return bytes_to_fold(data, first, size)
        except PbioError as error:
            raise error.at(file=self._folder.path(name)) from None
