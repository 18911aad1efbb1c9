"""A daily job, by the calls that Spark makes, without a JVM."""

import pickle
from itertools import count

import pbio_spark as pbio
from tests.spark.local import next_offset, source


def typed(name="sensor", /, **fields):
    """A record type. A field is `"float64 degC"`, a dict for a structure, or that in a list for an array of one."""
    structs = {name: {}}
    for field, kind in fields.items():
        if isinstance(kind, str):
            kind, *unit = kind.split()
            structs[name][field] = {"type": kind, "units": unit[0]} if unit else kind
        else:
            structs[name][field] = f"of_{field}" + "[1]" * isinstance(kind, list)
            structs |= typed(f"of_{field}", **(kind[0] if isinstance(kind, list) else kind))
    return structs


class Job:
    def __init__(self, folder, **options):
        self.folder, self.options, self._numbers = folder, options, count()
        self.done = self.planned = None
        folder.mkdir(exist_ok=True)

    def land(self, form, *rows, name=None):
        path = self.folder / (name or f"{next(self._numbers):03}.ffs")
        path.parent.mkdir(exist_ok=True)
        with pbio.open_writer(path, form, checksums=False) as writer:
            for row in rows:
                writer.write(row)
        return path

    def archive(self):
        for path in self.folder.rglob("*.ffs"):
            path.unlink()

    def load(self, schema=None, **options):
        made = source(self.folder, **self.options | options)
        self.schema = schema or made.schema()
        return pickle.loads(pickle.dumps(made)).streamReader(self.schema)

    def plan(self, reader):
        start = self.done or reader.initialOffset()
        self.planned = self.planned or next_offset(reader, start)
        return start, self.planned

    def drain(self, reader):
        rows = []
        while True:
            start, end = self.plan(reader)
            for part in pickle.loads(pickle.dumps(reader.partitions(start, end))):
                rows += [row for batch in reader.read(part) for row in batch.to_pylist()]
            self.done, self.planned = end, None
            if start == end:
                return rows

    def run(self, schema=None, **options):
        return self.drain(self.load(schema, **options))
