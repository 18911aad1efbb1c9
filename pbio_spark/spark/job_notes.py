"""What a job has meant by the rows that it wrote to channels, so that it can go on after an evolution.

A job is one run of a stream, `foreachBatch` included. Suppose that it writes `temp` in °F, and the channel then moves
to °C. That job goes on in °F. Any other write may mean either unit, and is asked which. So a batch write has no note.

Spark plans each write in whichever worker is idle, so no process can remember this. Each commit leaves a note in a
folder that the driver's Python processes share, and that Spark removes with the application. Planning does not know for
which job it works. It sends the notes of all jobs with the same target and options, and each task finds its own.

    pbio-streams-DIGEST/QUERY.note    the note of the last run of a query that has a channel as its sink
    pbio-batches-DIGEST/QUERY.note    the same for `foreachBatch`
"""

from __future__ import annotations

import hashlib
import os
import pickle
import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from ecode.native.cache import write_whole
from pbio_spark.spark.overwrite_guard import find_local_folder, forget_oldest
from pbio_spark.storage.errors import translated

if TYPE_CHECKING:
    from pyspark import TaskContext

    from pbio_spark.base.doubts import Doubt
    from pbio_spark.spark.channel_plan import NamedVersions

_OF_STREAMS, _OF_BATCHES = "pbio-streams-", "pbio-batches-"
_SESSION_TAG = re.compile(r"spark-session-[0-9a-f-]{36}")


class Job(NamedTuple):
    """The job to which a task belongs.

    Attributes:
        query: the ID of a stream, which survives a restart.
        run: what tells one run of that stream from the next.
    """

    query: str
    run: str


BATCHES = Job("batch", "")


def find_job(context: TaskContext) -> Job:
    """Return the job of a task.

    Each run of a stream has a session of its own, with which Spark tags its tasks. The job group names the run too, but
    the function of `foreachBatch` may replace it with a name that the next run has as well. If that function writes
    through another session, the stream's session may be left only as the start of the tag of the batch's execution.
    """
    query = context.getLocalProperty("sql.streaming.queryId")
    if query is None:
        return BATCHES
    sessions = sorted(set(_SESSION_TAG.findall(context.getLocalProperty("spark.job.tags") or "")))
    return Job(query, ",".join(sessions) or context.getLocalProperty("spark.jobGroup.id") or "")


@dataclass(frozen=True, slots=True)
class JobNote:
    """What a job has settled.

    Attributes:
        used: by the ID of a channel, the ID of the only type that it had when the job wrote to it.
        named: what the options of a stream's sink named at its first batch. A batch write names versions anew.
        warned: the doubts of which a stream's sink has warned.
        refusals: the derived channels of which the job has warned that they lack its events, each with the reason.
    """

    job: Job
    used: Mapping[int, str] = field(default_factory=dict)
    named: NamedVersions | None = None
    warned: frozenset[Doubt] = frozenset()
    refusals: frozenset[tuple[int, str]] = frozenset()


class JobNotes:
    """The notes of the jobs whose writes look the same to planning. Only the driver's processes can reach them."""

    def __init__(self, key: object, *, is_stream: bool) -> None:
        """The `repr` of the key must be the same in each process."""
        local = find_local_folder()
        session = None if is_stream else os.environ.get("SPARK_JOB_ARTIFACT_UUID")  # of Connect
        digest = hashlib.sha256(ascii((key, session)).encode()).hexdigest()[:32]
        name = (_OF_STREAMS if is_stream else _OF_BATCHES) + digest
        self._folder = None if local is None else local / name

    def load(self) -> dict[Job, JobNote]:
        """Return the notes by their jobs."""
        notes = {}
        for path in self._list_files():
            with suppress(FileNotFoundError):
                note: JobNote = pickle.loads(path.read_bytes())  # noqa: S301 - this application's own commits wrote it
                notes[note.job] = note
        return notes

    def save(self, note: JobNote) -> None:
        """Store a note in place of that of the query's last run. Raises what `translated` raises."""
        if self._folder is None or note.job == BATCHES:
            return
        with translated(str(self._folder)):
            if not self._folder.is_dir():
                # `foreachBatch` may give other options each time. A job whose note is gone is refused, at worst.
                with suppress(FileNotFoundError):  # another process is removing them
                    forget_oldest(self._folder.parent, _OF_BATCHES)
                self._folder.mkdir(parents=True, exist_ok=True)
            write_whole(self._folder / f"{note.job.query}.note", pickle.dumps(note))

    def _list_files(self) -> list[Path]:
        try:
            return [] if self._folder is None else [path for path in self._folder.iterdir() if path.suffix == ".note"]
        except FileNotFoundError, NotADirectoryError:
            return []
