"""A fold -> where the events of its commits are, as columns over all commits.

With it, a subscriber that reads a channel's old events need not examine each commit.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

import msgspec
import numpy as np
import numpy.typing as npt
from msgspec import Raw, Struct

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import Time, bad
from pbio_spark.channels.commits.commit import DataFile
from pbio_spark.channels.commits.commit_json import check_paths, list_sums, sizes_of
from pbio_spark.channels.commits.groups import NO_NUMBER, ROW, Group, Int64s, StoredGroups, row_to_group
from pbio_spark.channels.log.base import Remnant
from pbio_spark.channels.log.folds import Fold


class _Made(Struct, array_like=True):
    """The first numbers of `Made`, which decode faster than all."""

    channel: int
    version: int
    seen: int
    made: int
    trapped: int


class _Data(Struct):
    files: list[DataFile]
    sums: list[str] | None = None
    groups: StoredGroups | None = None
    lost: Raw = Raw()
    doubted: Raw = Raw()
    refused: Raw = Raw()
    missed: Raw = Raw()
    made: tuple[_Made, ...] = ()

    @property
    def has_losses(self) -> bool:
        """Whether a derived channel lacks events of the commit, or may."""
        return bool(self.lost or self.doubted or self.refused or self.missed or any(made.trapped for made in self.made))


class _Commit(Struct):
    """What a reader of events needs of a commit."""

    space: str
    time: Time
    data: _Data | None = None
    create: Raw = Raw()
    drop: Raw = Raw()


class Placed(NamedTuple):
    """Events of one group.

    Attributes:
        group: the group.
        version: of its commit.
        published: when it was published, in microseconds since 1970 UTC.
        path: of the data file, as the commit names it.
        sums: of that file.
    """

    group: Group
    version: int
    published: int
    path: str
    sums: str


@dataclass(frozen=True, slots=True)
class FoldBlock:
    """The events of the commits of a fold or a remnant.

    Attributes:
        commits: their versions, ascending.
        rows: the groups, in order; formats, producers and files by their numbers in the lists.
        versions, times: of the groups' commits.
        first_files: the number of the first file of each group's commit.
        formats, producers, paths, sums: of all commits, concatenated.
        alone: the versions of commits that must be read one by one, ascending.
    """

    commits: Sequence[int]
    rows: npt.NDArray[np.void]
    versions: Int64s
    times: Int64s
    first_files: Int64s
    formats: Sequence[str]
    producers: Sequence[str]
    paths: Sequence[str]
    sums: Sequence[str]
    alone: Sequence[int]

    def walk(self, channels: Collection[int], start: int, end: int) -> Iterator[Placed | int]:
        """The groups of some channels in commits from one version to before another, in order.

        Commits that must be read one by one are yielded as their versions.
        """
        chosen = (self.versions >= start) & (self.versions < end)
        chosen &= np.isin(self.rows["channel"], np.fromiter(channels, np.int64))
        at = np.flatnonzero(chosen)
        alone = iter([version for version in self.alone if start <= version < end])
        next_alone = next(alone, None)
        columns = (
            self.rows[at].tolist(),
            self.versions[at].tolist(),
            self.times[at].tolist(),
            self.first_files[at].tolist(),
        )
        for row, version, published, first_file in zip(*columns, strict=True):
            while next_alone is not None and next_alone < version:
                yield next_alone
                next_alone = next(alone, None)
            group = row_to_group(row, self.formats, self.producers, first_file)
            file = group.file + first_file
            yield Placed(group, version, published, self.paths[file], self.sums[file])
        while next_alone is not None:
            yield next_alone
            next_alone = next(alone, None)


def fold_to_block(fold: Fold | Remnant, space: str) -> FoldBlock | None:
    """The block of a fold; None if something in it is wrong, which reading the commits one by one will report."""
    try:
        return _block(fold, space)
    except PbioError, msgspec.DecodeError, ValueError, RecursionError:
        return None


def _block(fold: Fold | Remnant, space: str) -> FoldBlock:
    listed: list[tuple[int, ...]] = []
    commits: list[tuple[int, ...]] = []
    formats: list[str] = []
    producers: list[str] = []
    paths: list[str] = []
    sums: list[str] = []
    alone: list[int] = []
    for version, text in zip(fold.versions, fold.written, strict=True):
        made = msgspec.json.decode(text, type=_Commit)
        if made.space != space:
            bad("the commit belongs to another space")
        if made.data is None:
            if made.create or made.drop:
                alone.append(version)
        elif (groups := made.data.groups) is None or groups.sequences or groups.event_times or made.data.has_losses:
            alone.append(version)
        else:
            own = groups.rows(sizes_of(made.data.files), version)
            listed += own
            commits += [(version, made.time, len(paths), len(formats), len(producers))] * len(own)
            paths += [file.path for file in made.data.files]
            sums += list_sums(made.data.files, made.data.sums)
            formats += groups.formats
            producers += groups.producers
    check_paths(paths)
    rows = np.array(listed, ROW)
    versions, times, first_files, first_formats, first_producers = np.array(commits, np.int64).reshape(-1, 5).T
    rows["file"] += first_files
    rows["format"] += first_formats
    rows["producer"] += np.where(rows["producer"] == NO_NUMBER, 0, first_producers)
    return FoldBlock(fold.versions, rows, versions, times, first_files, formats, producers, paths, sums, alone)
