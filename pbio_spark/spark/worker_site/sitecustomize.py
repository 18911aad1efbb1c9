"""Makes Spark's Python processes import the installed PySpark, which has bytecode, in place of an equal zip.

Python cannot cache the bytecode of a zip, so each process would compile PySpark again. `register` puts this folder on
the path of the sources' processes, and Python runs this module at their start. That is before Spark's daemon forks, so
it must import nothing that starts a thread.
"""

import sys
import zipfile
import zlib
from contextlib import suppress
from importlib import import_module
from importlib.machinery import PathFinder
from pathlib import Path


def _prefer_installed(package: str) -> bool:
    """Take the zips of a package off the path if the installed copy has the same sources, and say whether it has."""
    zips = _find_entries(f"{package}*.zip")
    installed = PathFinder.find_spec(package, [entry for entry in sys.path if entry not in zips])
    if not zips or installed is None or installed.origin is None:
        return False
    with suppress(OSError, zipfile.BadZipFile):
        if all(_has_sources_of(Path(installed.origin).parent, archive) for archive in zips):
            _remove_entries(zips)
            return True
    return False


def _find_entries(pattern: str) -> set[str]:
    return {entry for entry in sys.path if Path(entry).match(pattern)}


def _remove_entries(entries: set[str]) -> None:
    sys.path[:] = [entry for entry in sys.path if entry not in entries]
    for entry in entries:
        sys.path_importer_cache.pop(entry, None)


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
    _remove_entries({str(Path(__file__).parent)})
    if PathFinder.find_spec(__name__) is not None:
        del sys.modules[__name__]
        import_module(__name__)


if __name__ == "sitecustomize":
    if _prefer_installed("pyspark"):
        # This jar has no Python, but its thousands of names are read whenever Spark invalidates the import caches.
        _remove_entries(_find_entries("spark-core_*.jar"))
    _prefer_installed("py4j")
    _run_hidden_module()
