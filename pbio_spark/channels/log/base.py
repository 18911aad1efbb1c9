"""The base of a log that was cut: the state after the commit `cut`, and the earlier commits that are still needed.

These commits are in remnants, which are named by their digests, since the chain no longer vouches for them. A base and
its remnants never change: the next cut replaces them (docs/internals/spec/log.md).
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import accumulate, pairwise
from typing import NamedTuple

from msgspec import Struct

from pbio_spark.base.errors import PbioError
from pbio_spark.base.stored_formats import BASE
from pbio_spark.channels.commits.checked import PUT_BACK, Digest, Number, Size, bad, encode, parse, typed
from pbio_spark.channels.commits.commit_json import digest_of
from pbio_spark.channels.layout import base_path, remnant_path
from pbio_spark.channels.log.files import Folder

REMNANT_BYTES = 4 << 20
"""The approximate size of a remnant: it is read as a whole."""


@dataclass(frozen=True, slots=True)
class Remnant:
    """Commits from before a cut, as they were written, and their versions in ascending order."""

    versions: Sequence[int]
    written: Sequence[bytes]

    def find(self, version: int) -> tuple[int, bytes]:
        """The first commit from a version on, and its own version."""
        index = bisect_left(self.versions, version)
        return self.versions[index], self.written[index]


class LogBase(NamedTuple):
    """What stands for the commits before a cut.

    Attributes:
        version: of the commit `cut`.
        first_cut: the version of the first such commit that the log ever had.
        remnants: the last version and the digest of each, in order.
        state: a checkpoint of `version`.
    """

    version: int
    first_cut: int
    remnants: Sequence[tuple[int, str]]
    state: bytes


class _Contents(Struct):
    first_cut: Number
    remnants: list[tuple[Number, Digest]]


class _RemnantHead(Struct):
    commits: list[tuple[Number, Size]]


def write_base(folder: Folder, cut: int, first_cut: int, state: bytes, commits: Iterable[tuple[int, bytes]]) -> None:
    """Store the remnants of some commits, and then the base, unless another program has stored it."""
    remnants = []
    for batch in _in_batches(commits):
        head = _RemnantHead([(version, len(text)) for version, text in batch.items()])
        data = b"".join([encode(head), b"\n", *batch.values()])
        remnants.append((max(batch), digest := digest_of(data)))
        folder.add(remnant_path(cut, digest), data)
    body = encode(_Contents(first_cut, remnants)) + b"\n" + state
    folder.create(base_path(cut), encode(BASE.marked({"digest": digest_of(body)})) + b"\n" + body)


def _in_batches(commits: Iterable[tuple[int, bytes]]) -> Iterator[dict[int, bytes]]:
    batch, size = {}, 0
    for version, text in commits:
        batch[version] = text
        size += len(text)
        if size >= REMNANT_BYTES:
            yield batch
            batch, size = {}, 0
    if batch:
        yield batch


def read_base(folder: Folder, cut: int) -> LogBase:
    """The base of a cut. Raises PBIO_BAD_LOG."""
    path = base_path(cut)
    try:
        head, _, body = (folder.read(path) or bad("the base of the log is missing", PUT_BACK)).partition(b"\n")
        if parse(head, BASE).get("digest") != digest_of(body):
            bad("the base of the log has been changed", PUT_BACK)
        line, _, state = body.partition(b"\n")
        contents = typed(parse(line), _Contents)
    except PbioError as error:
        raise error.at(file=folder.path(path)) from None
    return LogBase(cut, contents.first_cut, contents.remnants, state)


def read_remnant(folder: Folder, cut: int, last: int, digest: str) -> Remnant:
    """A remnant that a base names. Raises PBIO_BAD_LOG."""
    path = remnant_path(cut, digest)
    try:
        data = folder.read(path)
        if data is None or digest_of(data) != digest:
            bad("a remnant of the log is missing, or has been changed", PUT_BACK)
        head, _, body = data.partition(b"\n")
        lengths = dict(typed(parse(head), _RemnantHead).commits)
        versions = list(lengths)
        if versions != sorted(versions) or versions[-1:] != [last]:
            bad("the remnant has other commits than the base says")
    except PbioError as error:
        raise error.at(file=folder.path(path)) from None
    return Remnant(versions, [body[start:end] for start, end in pairwise(accumulate(lengths.values(), initial=0))])
