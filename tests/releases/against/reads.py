"""Draws reads of a folder."""

import pbio_spark as pbio
from tests.releases.against.jobs import Job, spell_for_spark
from tests.releases.against.outcomes import Outcome
from tests.releases.against.trips import NAMINGS, by_id, describe, draw_some, list_meant, store
from tests.spark import local


class Read(Job):
    def __init__(self, seed):
        super().__init__(seed)
        self.stored = draw_some(self.random, self.versions)
        self.file_names = self.random.sample("abcd", len(self.stored))
        self.version = self.random.choice((*self.versions, *self.stored * 3))
        self.naming = self.random.choice(NAMINGS)
        self.columns = self.random.choice((None, None, None, ["id"], ["id", "length"], ["id", "load"]))
        self.is_in_spark = self.naming not in ("Format", "type") and self.random.random() < 0.3

    def prepare(self, folder):
        store(folder, self.stored, names=self.file_names)

    def run(self, folder, **options):
        options = {"readerFormat": self.version.spell(self.naming)} | options
        name = options["readerFormat"]
        if self.is_in_spark:
            columns = self.columns and ",".join(self.columns)
            rows = local.load(folder, **spell_for_spark(options | {"columns": columns}))
        else:
            rows = pbio.read_arrow(folder, columns=self.columns, **options).to_pylist()
        ids = range(1, len(self.stored) + 1)
        meant = list_meant(self.versions, self.version, name)
        return Outcome(by_id(rows), any(one.accepts(rows, ids, self.columns) for one in meant))

    def __str__(self):
        door = "Spark" if self.is_in_spark else "Python"
        columns = ", ".join(self.columns or ["all"])
        return f"{door} reads {columns} of {describe(self.stored)} as {self.version} by {self.naming}"
