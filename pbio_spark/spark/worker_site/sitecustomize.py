"""Makes Spark's Python processes import the installed PySpark, which has bytecode, in place of an equal zip.

Python cannot cache the bytecode of a zip, so each process would compile PySpark again. `register` puts this folder on
the path of the sources' processes, and Python runs this module at their start. That is before Spark's daemon forks, so
it must import nothing that starts a thread.
"""

import os
import sys
import zipfile
import zlib
from contextlib import suppress
from importlib import import_module
from importlib.machinery import PathFinder
from pathlib import Path


def _prefer_installed(package: str) -> None:
    """Take the zips of a package off the path, if the installed copy has the same sources."""
    zips = [entry for entry in sys.path if Path(entry).match(f"{package}*.zip")]
    others = [entry for entry in sys.path if entry not in zips]
    installed = PathFinder.find_spec(package, others)
    if installed is None or installed.origin is None:
        return
    folder = Path(installed.origin).parent
    for archive in set(zips):
        with suppress(OSError, zipfile.BadZipFile):
            if _has_sources_of(folder, archive):
                sys.path[:] = [entry for entry in sys.path if entry != archive]


def _has_sources_of(folder: Path, archive: str) -> bool:
    """Installations leave out PySpark's own tests and benchmarks."""
    with zipfile.ZipFile(archive) as zipped:
        sources = [member for member in zipped.infolist() if member.filename.endswith(".py")]
    needed = [member for member in sources if {"tests", "benchmark"}.isdisjoint(member.filename.split("/"))]
    return bool(needed) and all(
        zlib.crc32((folder.parent / member.filename).read_bytes()) == member.CRC for member in needed
    )


def _run_hidden_module() -> None:
    """Run the `sitecustomize` of the user or the system, which this one hides."""
    sys.path[:] = [entry for entry in sys.path if entry != os.path.dirname(__file__)]
    if PathFinder.find_spec(__name__) is not None:
        del sys.modules[__name__]
        import_module(__name__)


if __name__ == "sitecustomize":
    _prefer_installed("pyspark")
    _prefer_installed("py4j")
    _run_hidden_module()
