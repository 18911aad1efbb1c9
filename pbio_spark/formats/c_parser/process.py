"""The child process in which libclang runs: a header can make a compiler crash, or take all time and memory."""

from __future__ import annotations

import os
import pickle
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import PurePath
from typing import NamedTuple

from pbio_spark.base.errors import PbioError
from pbio_spark.base.extras import require
from pbio_spark.formats.c_parser.declarations import CSource, Declarations

CPU_SECONDS = 20
WALL_SECONDS = 120
"""For a child that waits, as it does on a pipe that a header includes."""
MEMORY = 1 << 30

_START = "import sys; sys.path[:] = sys.argv[1:]; from pbio_spark.formats.c_parser.process import serve; serve()"
_REMEMBERED = 32


class _Stamp(NamedTuple):
    inode: int
    size: int
    modified_ns: int
    changed_ns: int


_Stamps = dict[str, _Stamp | None]
_recent: dict[CSource, tuple[Declarations, _Stamps]] = {}


def parse_header(source: CSource) -> Declarations:
    """The structs of a header. They are remembered until a file that it includes changes, or another takes its place.

    Raises what `parse_headers` raises.
    """
    declarations, stamps = _recent.pop(source, (None, {}))
    if declarations is None or stamps != _stamps(stamps):
        began_ns = time.time_ns()
        (declarations,) = parse_headers([source])
        files = {*declarations.files, *filter(None, [source.path])}
        stamps = _stamps(files | _list_searched(source, files))
        if any(stamp is None or stamp.changed_ns >= began_ns for stamp in map(stamps.get, declarations.files)):
            return declarations  # The compiler may have read an earlier state of that file.
    if declarations.failure is None:  # which a new file anywhere may mend
        _recent[source] = declarations, stamps
    for oldest in list(_recent)[:-_REMEMBERED]:
        _recent.pop(oldest, None)
    return declarations


def _list_searched(source: CSource, files: Iterable[str]) -> set[str]:
    """List the folders in which a new file could take the place of an included one.

    The compiler may have found `/vendor/board/sizes.h` as `board/sizes.h`, so `board` in each folder of the search
    counts, whether or not it exists.
    """
    folders = set(map(os.path.dirname, files))
    roots = [*source.include_path, *([os.path.dirname(source.path)] if source.path else [])]
    searched = {*folders, *roots}
    for folder in folders:
        names = PurePath(folder).parts
        for start in range(1, len(names)):
            searched.update(os.path.join(root, *names[start:]) for root in roots)
    return searched


def parse_headers(sources: Sequence[CSource]) -> list[Declarations]:
    """The structs of each header, from one child process. Raises PBIO_BAD_HEADER, PBIO_MISSING_EXTRA."""
    require("clang.cindex", "c")
    with tempfile.TemporaryDirectory() as scratch:
        request = pickle.dumps((CPU_SECONDS, MEMORY, scratch, sources))
        command = [sys.executable, "-c", _START, *map(str, sys.path)]
        try:
            child = subprocess.run(command, input=request, capture_output=True, timeout=WALL_SECONDS, check=False)
        except subprocess.TimeoutExpired:
            raise beyond_limits(sources[0], f"no end after {WALL_SECONDS} s") from None
    if child.returncode:
        last_words = child.stderr.decode(errors="replace").strip().rpartition("\n")[2][:200]
        raise beyond_limits(sources[0], f"signal {-child.returncode}" if child.returncode < 0 else last_words)
    results: list[Declarations] = pickle.loads(child.stdout)  # noqa: S301 - from our own child
    return results


def beyond_limits(source: CSource, how: str) -> PbioError:
    """The error for a header on which libclang does not come to an end."""
    hint = f"it has {CPU_SECONDS} s of CPU time and {MEMORY >> 20} MB; leave out what the struct does not need"
    return PbioError("PBIO_BAD_HEADER", f"libclang fails on the header: {how}", file=source.name, hint=hint)


def serve() -> None:
    """The child's side of `parse_headers`."""
    seconds, memory, tempfile.tempdir, sources = pickle.load(sys.stdin.buffer)  # noqa: S301 - from our own parent
    _limit(RLIMIT_CORE=0, RLIMIT_CPU=seconds, RLIMIT_AS=memory)
    from pbio_spark.formats.c_parser.front_end import read_declarations

    sys.setrecursionlimit(10_000)  # structs that contain each other are described and pickled by recursion
    pickle.dump(list(map(read_declarations, sources)), sys.stdout.buffer)
    sys.stdout.flush()


def _limit(**limits: int) -> None:
    """Lower the limits that the system has: Windows has none, and macOS none of memory."""
    for name, wanted in limits.items():
        with suppress(ImportError, ValueError, OSError):
            import resource

            soft, hard = resource.getrlimit(getattr(resource, name))
            if soft == resource.RLIM_INFINITY or soft > wanted:
                resource.setrlimit(getattr(resource, name), (wanted, hard))


def _stamps(paths: Iterable[str]) -> _Stamps:
    stamps: _Stamps = dict.fromkeys(paths)
    for path in stamps:
        with suppress(OSError):
            status = os.stat(path)
            stamps[path] = _Stamp(status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns)
    return stamps
