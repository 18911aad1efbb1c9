"""Decides which commits are older than `keep` or `linger`, although any machine's clock may be wrong.

A commit must be old by two measures: from its time of publication to the earlier of this machine's clock and the
store's, and from the time of its file to the store's clock. So if a writer is three hours behind, its events look three
hours old at once, but stay for `keep="1h"` until their files are an hour old.

Only the files that the writer made count. Folds, bases and merged files are written later, and some again and again, so
that their events would never expire.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from contextlib import suppress
from functools import cache

from pbio_spark.channels import times
from pbio_spark.channels.layout import commit_path
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import AHEAD, CommitHistory
from pbio_spark.channels.upkeep.usage import Committed, FileUsage
from pbio_spark.storage.pool import at_once

_RESOLUTION = 2_000_000
"""Times that differ by no more microseconds agree, since stores count whole seconds."""

_FAR_BEHIND = 60_000_000
"""How many microseconds a writer must have been behind for its files to outlast their merging."""


class CommitAges:
    """The ages of the commits of a space. Times and spans are microseconds."""

    def __init__(self, history: CommitHistory, folder: Folder, usage: FileUsage) -> None:
        self._history = history
        self._folder = folder
        self._usage = usage
        self._store_lead = 0
        self._file_time = cache(self._read_file_time)
        self._expiring = {
            committed.version: path for path, committed in usage.data.items() if _will_expire(usage, committed)
        }
        """For each commit with events that will expire by their age, a data file of its writer."""
        self._expiring_versions = list(self._expiring)

    def compare_clocks(self) -> None:
        """Find out how far the store's clock is ahead; until then the clocks count as equal. Raises PBIO_NO_ROOM."""
        lead = self._history.store_time() - times.now()
        self._store_lead = lead if abs(lead) > _RESOLUTION else 0

    def first_kept(self, keep: int, first: int) -> int:
        """The first version from `first` on whose events are not older than `keep`."""
        end = self._history.last_version() + 1
        end = self._find_young(range(first, end), keep) or end
        # That search may have been misled by commits of which no file is left.
        return max(first, min(end, self._find_young(self._expiring_versions, keep) or end))

    def last_aged(self, linger: int) -> int:
        """The last version that is at least as old as `linger`; 0 if there is none."""
        last = self._history.last_version()
        young = self._find_young(range(1, last + 1), linger - 1) if linger else None
        return last if young is None else young - 1

    def find_witnesses(self, paths: Sequence[str]) -> set[str]:
        """Those of some merged data files that must stay, because their times show that kept events are younger than
        the log says."""
        data = self._usage.data
        merged = [path for path in paths if path in data and _will_expire(self._usage, data[path])]
        written = map(self._file_time, merged) if self._folder.is_local else at_once(self._file_time, merged)
        return {
            path
            for path, time in zip(merged, written, strict=True)
            if time is not None and time - self._history.published_at(data[path].version) > _FAR_BEHIND
        }

    def _find_young(self, versions: Sequence[int], span: int) -> int | None:
        index = bisect_left(versions, True, key=lambda version: self._is_young(version, span))
        return versions[index] if index < len(versions) else None

    def _is_young(self, version: int, span: int) -> bool:
        store_now = times.now() + self._store_lead
        now = min(times.now(), store_now)
        published = self._history.published_at(version)
        if published - now > AHEAD:  # after a writer with a fast clock, all later commits have its time
            return now - self._history.stored_at(version) <= span
        if now - published <= span:
            return True
        written = self._file_time(commit_path(version))
        if written is None and version in self._expiring:
            written = self._file_time(self._expiring[version])
        return written is not None and written - published > _RESOLUTION and store_now - written <= span

    def _read_file_time(self, path: str) -> int | None:
        with suppress(FileNotFoundError):
            return int(self._folder.modified(path) * 1e6)
        return None


def _will_expire(usage: FileUsage, committed: Committed) -> bool:
    return any(isinstance(keep, int) for keep in usage.keeps_of(committed))
