"""The log: commits by number, each appended once, and checkpoints of the state."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from typing import TypeVar

import numpy as np

from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import PUT_BACK
from pbio_spark.channels.commits.commit_json import digest_of
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.layout import (
    LAST_GUARD,
    LOG,
    NEWEST,
    base_path,
    checkpoint_path,
    commit_path,
    fold_path,
    name_of,
    name_to_base,
    name_to_checkpoint,
    name_to_commit,
)
from pbio_spark.channels.log.base import LogBase, Remnant, read_base, read_remnant
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.folds import Fold, Folds, names_to_spans
from pbio_spark.storage.errors import UNKNOWN, with_remedy

T = TypeVar("T")

LONGEST_ENTRY = 32 << 20
"""The most bytes that a commit may have: it must take one request, even where larger files take several."""

LONGEST_CHECKPOINT = 1 << 30
"""The most bytes that a checkpoint may have: it lists every producer with sequence numbers, at about 50 bytes each."""

SAFE_TO_RETRY = (
    "it is safe to publish the events again with the same producer and sequence numbers, or the same transaction: what "
    "was published is left out"
)

LONGEST_ATTACHMENT = 256 << 20


class FolderLog:
    """The log in the folder of a channel space. Versions are counted from 1 without gaps.

    Attributes:
        cut: the version of the base, by the last listing: of earlier commits only remnants exist. 0 without a base.
    """

    def __init__(self, folder: Folder) -> None:
        self._folder = folder
        self._folds = Folds(folder)
        self._folded = 0
        """The last version known to be in a fold."""
        self._fold_spans: list[tuple[int, int]] = []
        self.cut = 0
        self._read_base = lru_cache(1)(partial(read_base, folder))
        self._read_remnant = lru_cache(2)(partial(read_remnant, folder))

    @property
    def is_near(self) -> bool:
        """Whether reading it needs no request to a server."""
        return self._folder.is_local

    def append(self, version: int, entry: bytes) -> bool:
        """Append an entry durably at a version; False, with nothing changed, if the version is taken."""
        if len(entry) > LONGEST_ENTRY:
            raise PbioError(
                "PBIO_BAD_VALUE", f"the commit is too large ({len(entry)} bytes)", hint="publish fewer events at once"
            )
        # A lost reply is not a lost race: the commit there may be this one.
        name = commit_path(version)
        try:
            if self._folder.create(name, entry):
                return True
            failure = None
        except PbioError as error:
            # In a store, an existing commit is durable; on a disk it might not be, if syncing failed.
            if error.code != UNKNOWN:
                raise
            failure = error
        if failure is None or not self._folder.is_local:
            try:
                standing = self.read(version)
            except PbioError as error:
                if error.code == "PBIO_BAD_LOG":
                    raise  # whatever is there, it is not this commit
                standing, failure = None, failure or error
            if standing is not None:
                return standing == entry
        cause = None if failure is None else failure.__cause__ or failure
        raise PbioError(
            UNKNOWN,
            f"unknown whether commit {version} was made: {cause or 'its file is gone'}",
            file=self._folder.path(name),
            hint=with_remedy(SAFE_TO_RETRY, cause),
        ) from cause

    def read(self, version: int) -> bytes | None:
        """The entry at a version; None if there is none yet, or it has been folded."""
        return self._checked(commit_path(version))

    def now(self) -> int:
        """The time by the clock of the log's store, in microseconds since 1970 UTC. It may be slow."""
        return int(self._folder.now() * 1e6)

    def stands(self, version: int) -> bool:
        """Whether an unfolded entry exists at a version. The last entry is never folded."""
        return self._folder.size(commit_path(version)) is not None

    def holds(self, version: int, digest: str) -> bool:
        """Whether the unfolded entry at a version exists, and has a digest."""
        entry = self._checked(commit_path(version))
        return entry is not None and digest_of(entry) == digest

    def fold(self, version: int) -> Fold | None:
        """The fold that has a version, by the last listing, or the one that has replaced it."""

        def find() -> Fold | None:
            return self._folds.find(version, self._fold_spans) if self.cut <= version <= self._folded else None

        if (fold := self.across_cuts(find)) is None and self.cut <= version <= self._folded:
            self.spans()
            return self.across_cuts(find)
        return fold

    def is_folded(self, version: int) -> bool:
        """Whether a fold or the base stands for a version, by the last listing."""
        return version <= self._folded or version < self.cut

    def base(self) -> LogBase | None:
        """The base, if the log has been cut. Raises PBIO_BAD_LOG."""
        return self.across_cuts(lambda: self._read_base(self.cut)) if self.cut else None

    def remnant(self, version: int) -> Remnant | None:
        """The remnant with the first commit from a version on; None if no commit before the cut follows."""

        def find() -> Remnant | None:
            base = self._read_base(self.cut)
            index = bisect_left(base.remnants, (version, ""))
            return self._read_remnant(base.version, *base.remnants[index]) if index < len(base.remnants) else None

        return self.across_cuts(find) if version < self.cut else None

    def across_cuts(self, read: Callable[[], T]) -> T:
        """The result of a function that reads the log. It is repeated if it fails because the log was cut."""
        while True:
            cut = self.cut
            try:
                return read()
            except PbioError as error:
                if error.code != "PBIO_BAD_LOG":
                    raise
                self.spans()
                if self.cut == cut:
                    raise

    def withdraw(self, version: int) -> None:
        """Remove an entry for whose version a fold or the base stands. Failure raises no error."""
        with suppress(PbioError):
            self._folder.remove(commit_path(version))

    def modified(self, version: int) -> int:
        """When an entry was appended, by that clock."""
        names = [commit_path(version)]
        names += [fold_path(first, last - first + 1) for first, last in self._fold_spans if first <= version <= last]
        names += [base_path(self.cut)] if version < self.cut else []
        for name in names:
            with suppress(FileNotFoundError):
                return int(self._folder.modified(name) * 1e6)
        raise PbioError(
            "PBIO_BAD_LOG",
            f"commit {version} is missing",
            file=self._folder.path(names[0]),
            hint=PUT_BACK,
        )

    def attach_numbers(self, name: str, values: Sequence[Int64s]) -> None:
        """Store durably the numbers that the next entry will name."""
        self._folder.add(name, [memoryview(own.astype("<i8", copy=False).tobytes()) for own in values])

    def numbers(self, name: str, first: int, count: int) -> Int64s | None:
        """`count` of the numbers stored under a name; None if they do not exist."""
        try:
            data = self._folder.read_part(name, 8 * first, 8 * count)
        except FileNotFoundError:
            return None
        return np.frombuffer(data, "<i8").astype(np.int64, copy=False) if len(data) == 8 * count else None

    def attach(self, name: str, data: bytes) -> None:
        """Store durably what is too long for the next entry, which will name it."""
        if len(data) > LONGEST_ATTACHMENT:
            raise PbioError(
                "PBIO_BAD_VALUE",
                f"the groups of the commit are too large ({len(data)} bytes)",
                hint="publish fewer events at once",
            )
        self._folder.add(name, data)

    def attachment(self, name: str) -> bytes | None:
        """What was stored under a name; None if it does not exist."""
        return self._folder.read(name, LONGEST_ATTACHMENT)

    def spans(self) -> list[tuple[int, int]]:
        """The first and last version of each run of consecutive entries, ascending.

        It may be slow: do not call it on every read.
        """
        names = self._list()
        folded = names_to_spans(names, cut := self.cut)
        commits = [version for name in names if (version := name_to_commit(name)) is not None]
        spans = [(1, cut - 1)] if cut else []
        for first, last in sorted([*folded, *((version, version) for version in commits)]):
            if spans and first <= spans[-1][1] + 1:
                spans[-1] = spans[-1][0], max(spans[-1][1], last)
            else:
                spans.append((first, last))
        self._fold_spans = folded
        self._folded = max([self._folded, *(last for _, last in folded)])
        return spans

    def _list(self) -> list[str]:
        """The names in the log, from which `cut` is updated. Raises PBIO_BAD_LOG."""
        for _ in range(2):  # a base that was created during a listing may be missing from it
            names = self._folder.names(LOG)
            bases = list(filter(None, map(name_to_base, names)))
            if bases or name_of(LAST_GUARD) not in names:
                self.cut = max([self.cut, *bases])
                return names
        raise PbioError(
            "PBIO_BAD_LOG", "the log was cut, but its base is missing", file=self._folder.path(LOG), hint=PUT_BACK
        )

    def checkpoint(self, version: int, state: bytes) -> None:
        """Store the state after a version, for later starts."""
        if len(state) > LONGEST_CHECKPOINT:
            raise PbioError("PBIO_BAD_VALUE", f"the checkpoint is too large ({len(state)} bytes)")
        if self._folder.create(checkpoint_path(version), state):
            self._folder.replace(NEWEST, str(version).encode())

    def checkpoints(self) -> Iterator[tuple[int, bytes]]:
        """Checkpoints to start from, the best first."""
        hint = self._folder.read(NEWEST, 20) or b""
        if re.fullmatch(rb"[1-9]\d{0,18}", hint) and (state := self._state(int(hint))) is not None:
            yield int(hint), state
        versions = [name_to_checkpoint(name) for name in reversed(self._list())]
        for version in versions:
            if version is not None and (state := self._state(version)) is not None:
                yield version, state

    def _state(self, version: int) -> bytes | None:
        return self._checked(checkpoint_path(version), LONGEST_CHECKPOINT)

    def _checked(self, name: str, most: int = LONGEST_ENTRY) -> bytes | None:
        data = self._folder.read(name, most)
        if data is not None and len(data) > most:
            raise PbioError("PBIO_BAD_LOG", f"more than {most} bytes", file=self._folder.path(name), hint=PUT_BACK)
        return data
