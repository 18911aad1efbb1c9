"""Draws restarts of streams, from a checkpoint and perhaps a stored schema that the release has written."""

import json

import pyarrow as pa

import pbio_spark as pbio
from tests.releases.against.jobs import Job, spell_for_spark
from tests.releases.against.outcomes import Outcome
from tests.releases.against.trips import by_id, describe, store
from tests.spark.channels.query import columns
from tests.spark.ingest import job as daily


class Restart(Job):
    """The release streams the rows of the `earlier` versions. Those of the `later` ones wait for the restart.

    Attributes:
        naming: that of `readerFormat`, or where else the stream gets its columns.
        has_died: whether the release has planned the next batch, too.
        is_archived: whether the files that it has read are gone.
    """

    def __init__(self, seed):
        super().__init__(seed)
        choose = self.random.choice
        self.is_channel = self.random.random() < 0.35
        if self.is_channel:
            self.versions = choose([one for one in self.versions if one.is_linked]).lineage
        count = self.random.randint(1, len(self.versions))
        self.earlier = self.versions[choose((0, 0, count - 1)) : count]
        self.later = [choose(self.earlier), *self.versions[count:]]
        self.version = choose(self.earlier)
        stored = () if self.is_channel else ("stored schema",) * 3
        self.naming = choose(("ID", "number", "oldest", "latest", "inference", "inference", "given schema", *stored))
        self.is_archived = not self.is_channel and self.random.random() < 0.3
        self.has_died = self.random.random() < 0.3

    def prepare(self, folder):
        self._send(folder, self.earlier, 1)
        stream = self._make_stream(folder)
        rows = stream.run(self._schema)
        reader = stream.load(self._schema)
        if self.is_archived:
            stream.archive()
        self._send(folder, self.later, len(self.earlier) + 1)
        if self.has_died:
            stream.plan(reader)
        (folder / "checkpoint.json").write_text(json.dumps([stream.done, stream.planned, rows]))

    def run(self, folder, **options):
        """The rows are right if they have the meaning of those before the restart."""
        stream = self._make_stream(folder, **options)
        stream.done, stream.planned, before = json.loads((folder / "checkpoint.json").read_text())
        rows = stream.run(self._schema)
        ids = range(1, len(self.earlier) + len(self.later) + 1)
        known = [one for end in self.versions for one in end.lineage]
        return Outcome(by_id(rows), any(one.accepts(before + rows, ids) for one in known))

    def list_own_remedies(self, hint):
        return [{"schemaLocation": "schema", "readerFormat": None}] if "schemaLocation in its place" in hint else []

    @property
    def _schema(self):
        """A schema that a program gives has the names of its version, and no units."""
        schema = pa.Table.from_pylist([self.version.show(1)]).schema
        return columns(*schema) if self.naming == "given schema" else None

    def _send(self, folder, versions, first_id):
        if not self.is_channel:
            store(folder / "source", versions, first_id)
            return
        space = pbio.ChannelSpace.create(folder / "source", concentrator="off", exist_ok=True)
        for id_, version in enumerate(versions, first_id):
            space.create_channel("trips", version.format, exist_ok=True).submit(version.show(id_))

    def _make_stream(self, folder, **options):
        given = {"readerFormat": self.version.spell(self.naming)}
        if self.is_channel:
            given |= {"channel": "trips", "startingOffsets": "earliest"}
        elif self.naming == "inference":
            given |= {"schemaInference": True}
        elif self.naming == "stored schema":
            given |= {"schemaLocation": folder / "schema"}
        if "schemaLocation" in options:
            options["schemaLocation"] = folder / options["schemaLocation"]
        return daily.Job(folder / "source", **spell_for_spark(given | options))

    def __str__(self):
        facts = {"archived": self.is_archived, "died": self.has_died}
        source = "a channel" if self.is_channel else "files"
        stream = f"a stream of {source} as {self.version} by {self.naming}"
        facts = [name for name, holds in facts.items() if holds]
        return f"{stream} has read {describe(self.earlier)}, and gets {describe(self.later)} {facts}"
