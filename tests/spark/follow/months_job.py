"""A query over a folder, by the calls that Spark makes, with a checkpoint as Spark writes it."""

import json
import shutil
from collections import Counter

from tests.spark.follow.months_logs import TICK, proof_of
from tests.spark.local import next_offset, source

NO_RECORD = -1
"""Stands in the table for a row that no device has logged."""


def write_batch(checkpoint, number, *offsets, is_committed=True):
    """Store a batch with the offsets of the query's sources."""
    for log in ("offsets", "commits"):
        (checkpoint / log).mkdir(parents=True, exist_ok=True)
    (checkpoint / f"offsets/{number}").write_text("\n".join(["v1", "{}", *map(json.dumps, offsets)]))
    if is_committed:
        (checkpoint / f"commits/{number}").write_text('v1\n{"nextBatchWatermarkMs":0}')


class Ingest:
    """The job of the guide, or the same as a query that keeps running.

    Attributes:
        table: how often each record has been delivered.
        planned: the end of a batch that is in the checkpoint, but not committed.
    """

    def __init__(self, root, folder, is_nightly=True, stores_schema=True, **options):
        self.folder, self.checkpoint, self.is_nightly = folder, root / "checkpoint", is_nightly
        if stores_schema:
            options["pbio.schemaLocation"] = root / "schema"
        elif "cHeader" not in options:
            options["readerFormat"] = json.dumps(TICK)
        self.options = options
        self.table = Counter()
        self.reader = self.done = self.planned = self._tasks = None
        self._batches = 0

    def stop(self):
        self.reader = self._tasks = None

    def renew(self):
        """Start again with a new checkpoint, table and stored schema."""
        for folder in (self.checkpoint, self.checkpoint.with_name("schema")):
            shutil.rmtree(folder, ignore_errors=True)
        self.reader = self.done = self.planned = self._tasks = None
        self.table, self._batches = Counter(), 0

    def plan(self, with_tasks=False):
        """Start the query if it does not run, and plan a batch. Return whether there is one."""
        if self.reader is None:
            data_source = source(self.folder, **self.options)
            self.reader = data_source.streamReader(data_source.schema())
            self.done = self.done or self.reader.initialOffset()
            if self.is_nightly:
                self.reader.prepareForTriggerAvailableNow()
        if self.planned is None and (end := next_offset(self.reader, self.done)) != self.done:
            self.planned = end
            write_batch(self.checkpoint, self._batches, end, is_committed=False)
        if with_tasks and self.planned is not None and self._tasks is None:
            self._tasks = self.reader.partitions(self.done, self.planned)
        return self.planned is not None

    def run(self):
        """Deliver batches until there is none. A nightly job then ends, and so does any query that fails."""
        try:
            for _ in range(20):
                if not self.plan(with_tasks=True):
                    break
                self._commit([batch for task in self._tasks for batch in self.reader.read(task)])
            else:
                raise AssertionError("the query plans batches without end")
        except BaseException:
            self.stop()
            raise
        if self.is_nightly:
            self.stop()

    def _commit(self, batches):
        rows = [row for batch in batches for row in batch.to_pylist()]
        self.table.update(row["n"] if row["proof"] == proof_of(row["n"]) else NO_RECORD for row in rows)
        write_batch(self.checkpoint, self._batches, self.planned)
        self.done, self.planned, self._tasks = self.planned, None, None
        self._batches += 1
