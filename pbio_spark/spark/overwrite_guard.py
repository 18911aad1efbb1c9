"""The files that a query reads, for its own overwrite: Spark does not tell a Python source where its rows come from.

Tasks of a query in one executor share a folder of Spark's, which is removed with the executor. Each Python process
notes there, in a file of its own, what its tasks read. An overwriting task reads the notes at its end, when all the
rows that it wrote have been read. Reads in other executors, before a shuffle, are not seen; nothing is lost then
either, since an overwrite removes files only when all tasks are done.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pyspark import TaskContext

from pbio_spark.storage.locations import real_path, real_paths

EXECUTION = "spark.sql.execution.id"
FOLDERS = "SPARK_LOCAL_DIRS"
"""The variable in which Spark passes the executor's own folders to its Python workers."""
QUERIES = 1000
"""The most queries for which an executor keeps notes, since it does not learn when a query ends."""
_NOTES = "pbio-reads-"


def note_files(paths: Iterable[str]) -> None:
    """Note that the query of this task reads some files; do nothing outside a query or an executor."""
    with suppress(Exception):  # a read must not fail because of notes for overwrites
        folder = _notes()
        if folder is not None:
            if not folder.is_dir():
                forget_oldest(folder.parent, _NOTES)
                folder.mkdir(exist_ok=True)
            with (folder / str(os.getpid())).open("a", encoding="utf-8", errors="surrogateescape") as note:
                note.write("".join(f"{path}\0" for path in dict.fromkeys(real_paths(paths))))


def files_read(root: str) -> tuple[str, ...]:
    """The files below a folder that the query of this task reads, as far as its executor knows, as `real_path`."""
    folder, above = _notes(), real_path(root).rstrip("/") + "/"
    if folder is None or not folder.is_dir():
        return ()
    paths: dict[str, None] = {}
    for note in folder.iterdir():
        with suppress(OSError):
            text = note.read_text(encoding="utf-8", errors="surrogateescape")
            paths |= dict.fromkeys(path for path in text.split("\0") if path.startswith(above))
    return tuple(paths)


def _notes() -> Path | None:
    """The folder for notes of this query's tasks."""
    context, local = TaskContext.get(), find_local_folder()
    query = None if context is None else context.getLocalProperty(EXECUTION)
    return local / f"{_NOTES}{query}" if query is not None and local is not None else None


def find_local_folder() -> Path | None:
    """Return the folder that the Python processes of this driver or executor share; None outside Spark."""
    folders = os.environ.get(FOLDERS)
    return Path(folders.split(",")[0]) if folders else None


def forget_oldest(where: Path, prefix: str) -> None:
    """Remove the older half of the folders whose names have a prefix, if there are many."""
    noted = [entry for entry in os.scandir(where) if entry.name.startswith(prefix)]
    if len(noted) >= QUERIES:
        for entry in sorted(noted, key=lambda entry: entry.stat().st_mtime)[: QUERIES // 2]:
            shutil.rmtree(entry.path, ignore_errors=True)
