"""What the folder `_delta_log` of a Delta table says about the table's data files.

The log has a file of JSON lines for each commit. Its actions `add` and `remove` name data files, and an `add` may have
a deletion vector, which marks some of the file's rows as deleted. A checkpoint sums up the commits until its version,
which may then be cleaned away. So the state of the table is that of the last checkpoint and the commits after it.
"""

from __future__ import annotations

import json
import posixpath
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from enum import Enum, auto
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import unquote

import pyarrow as pa
import pyarrow.parquet as pq

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.errors import translated

if TYPE_CHECKING:
    from fsspec import AbstractFileSystem

LOG_FOLDER: Final = "_delta_log"

_COMMIT: Final = re.compile(r"[0-9]{20}\.json")
_CHECKPOINT: Final = re.compile(
    r"(?P<version>[0-9]{20})\.checkpoint(\.[0-9]{10}\.(?P<parts>[0-9]{10})|\.[-0-9a-f]{36})?\.(parquet|json)"
)
_COLUMNS: Final = ["add.path", "add.deletionVector", "remove.path", "sidecar.path"]


class FileState(Enum):
    """`UNKNOWN` is a file that no commit names, as one of a write that failed or is still running."""

    CURRENT = auto()
    HAS_DELETIONS = auto()
    REMOVED = auto()
    UNKNOWN = auto()


class DeltaLog:
    """The log of the table in the folder `root`, whose files have some names.

    Attributes:
        unreadable: the names of the log's files that were needed, and could not be read.
    """

    def __init__(self, fs: AbstractFileSystem, root: str, names: Collection[str]) -> None:
        self._fs = fs
        self._root = root
        self._commits = {int(name[:20]): name for name in sorted(names) if _COMMIT.fullmatch(name)}
        self._checkpoint_version, self._checkpoint = _find_last_checkpoint(names)
        self.unreadable: list[str] = []

    def find_states(self, paths: Collection[str]) -> dict[str, FileState]:
        """Return the state of each of some files below the root."""
        later = [[name] for version, name in self._commits.items() if version > self._checkpoint_version]
        states = self._replay([self._checkpoint, *later])
        unlisted = FileState.UNKNOWN
        if self._checkpoint and not states.keys() >= set(paths):
            # A checkpoint forgets a removed file after a week, whether or not it has been vacuumed.
            if 0 in self._commits or self.unreadable:
                states = self._replay([name] for name in self._commits.values()) | states
            else:
                unlisted = FileState.REMOVED
        return {path: states.get(path, unlisted) for path in paths}

    def _replay(self, versions: Iterable[list[str]]) -> dict[str, FileState]:
        """Apply commits and checkpoints in order. Each is given as the names of its files."""
        states: dict[str, FileState] = {}
        for names in versions:
            changes: dict[str, FileState] = {}
            for name in names:
                try:
                    for action in self._read_with_sidecars(name):
                        self._apply(action, changes)
                except PbioError, OSError, pa.ArrowException, ValueError, LookupError, TypeError, AttributeError:
                    self.unreadable.append(name)
            states |= changes
        return states

    def _apply(self, action: dict[str, Any], changes: dict[str, FileState]) -> None:
        """A version that changes a file's deletion vector removes the file and adds it, in any order."""
        if added := action.get("add"):
            has_deletions = (added.get("deletionVector") or {}).get("cardinality")
            changes[self._resolve(added["path"])] = FileState.HAS_DELETIONS if has_deletions else FileState.CURRENT
        if removed := action.get("remove"):
            changes.setdefault(self._resolve(removed["path"]), FileState.REMOVED)

    def _resolve(self, uri: str) -> str:
        """The log names a file by a URI, which is absolute or relative to the table."""
        if re.match(r"\w+:/", uri):
            return unquote(self._fs._strip_protocol(uri))
        return posixpath.normpath(posixpath.join(self._root, unquote(uri)))

    def _read_with_sidecars(self, name: str) -> Iterator[dict[str, Any]]:
        for action in self._read(name):
            if sidecar := action.get("sidecar"):
                yield from self._read(f"_sidecars/{unquote(posixpath.basename(sidecar['path']))}")
            else:
                yield action

    def _read(self, name: str) -> Iterator[dict[str, Any]]:
        path = posixpath.join(self._root, LOG_FOLDER, name)
        with translated(path, self._fs), self._fs.open(path, "rb") as file:
            if name.endswith(".json"):
                yield from (json.loads(line) for line in file.read().splitlines() if line.strip())
            else:
                for batch in pq.ParquetFile(file).iter_batches(columns=_COLUMNS):
                    yield from batch.to_pylist()


def _find_last_checkpoint(names: Iterable[str]) -> tuple[int, list[str]]:
    """Return the version and the files of the last checkpoint that has all its parts; without one, -1 and no files."""
    checkpoints = defaultdict[tuple[int, int], list[str]](list)
    for name in names:
        if match := _CHECKPOINT.fullmatch(name):
            checkpoints[int(match["version"]), int(match["parts"] or 1)].append(name)
    complete = [(version, files) for (version, parts), files in checkpoints.items() if len(files) >= parts]
    return max(complete, default=(-1, []))
