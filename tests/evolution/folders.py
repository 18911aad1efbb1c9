"""The records of a history in files, from every kind of writer."""

import json

import pyarrow as pa

import pbio_spark as pbio
from pbio_spark.formats.arrow.metadata import SPARK_KEY
from pbio_spark.formats.arrow.schema import record_to_arrow
from tests.evolution.histories import SYMBOLS, spell_step
from tests.spark.by_hand import save

ARROW = {"decimal(10,2)": pa.decimal128(10, 2), "decimal(12,3)": pa.decimal128(12, 3), "date": pa.date32()}
ARROW |= {"timestamp": pa.timestamp("us", "UTC"), **dict.fromkeys(SYMBOLS, pa.string())}


class Folder:
    """Files whose names sort at random.

    Attributes:
        formats: one for each version.
        records: by ID, the version and the values of every record that was written.
        log: what has happened, for the report of a failure.
    """

    def __init__(self, path, history, chance):
        self.path, self.history, self._chance = path, history, chance
        self.formats, self.records, self.log = {}, {}, []
        self.has_bare_files = False
        for version in history.versions:
            self.formats[version] = self._make_format(version)
        path.mkdir(parents=True)

    def _make_format(self, version, comment=None):
        history, machine = self.history, self._chance.choice(["x86-64"] * 4 + ["sparc", "i386"])
        suffix = version.label if len(version.steps) > 1 else "t"  # only a first step renames structures by itself
        form = pbio.Format.of(history.to_json(version.fields, comment, suffix), machine)
        for parent, step in version.steps.items():
            old = history.to_json(parent.fields) if version in history.with_bare_parent else self.formats[parent]
            form = pbio.evolve(old, form, **history.spell(spell_step(parent, step)), strict=False)
        return form

    @property
    def written(self):
        return list(dict.fromkeys(version for version, _ in self.records.values()))

    def list_known(self, *readers):
        lineages = [version.lineage for version in (*self.written, *readers)]
        return [version for version in self.history.versions if any(version in lineage for lineage in lineages)]

    def list_needed(self, versions):
        """Some versions, after the bare parents without whose own formats their history would be cut."""
        cuts = [cut for cut in self.history.with_bare_parent if any(cut in version.lineage for version in versions)]
        return list(dict.fromkeys([*(parent for cut in cuts for parent in cut.steps if parent.steps), *versions]))

    def list_whole(self):
        """The versions whose formats carry their whole history."""
        return [version for version in self.history.versions if self.list_needed([version]) == [version]]

    def choose_versions(self, versions):
        """Those with records; the files of the others have expired."""
        count = min(self._chance.choice([1, 2, 2, 3, 3, 6]), len(versions))
        return self.list_needed(self._chance.sample(versions, count))

    def fill(self):
        for version in self.choose_versions(self.history.versions):
            self.write(version, self._chance.choice(["open_writer", "open_writer", "spark", "comment"]))
        sender = self._chance.choice(self.list_known())
        if self._chance.random() < 0.4 and self.history.owns_type(sender):
            is_flat = not any("." in path or member.type in SYMBOLS for path, member in sender.fields.items())
            self.write(sender, self._chance.choice(["bare", "mask", "pointer", "spark mask"]) if is_flat else "bare")

    def draw_rows(self, version, nulls="declared"):
        """The first has no nulls."""
        rows = []
        for id_, where in enumerate(["nowhere", nulls, nulls], len(self.records)):
            self.records[id_] = version, self.history.draw_record(self._chance, version, id_, where)
            rows.append(self.history.to_row(self.records[id_][1]))
        return rows

    def write(self, version, writer="open_writer"):
        """One file; returns its path. `bare` and the writers of nulls know only the type of their version."""
        path = self.path / f"{self._chance.randrange(100):02}-{len(self.records)}.ffs"
        self.log.append(f"{path.name}: {version} by {writer}")
        form, has_nulls = self.formats[version], writer.endswith(("mask", "pointer"))
        rows, options = self.draw_rows(version, "anywhere" if has_nulls else "declared"), {}
        self.has_bare_files |= has_nulls or writer == "bare"
        if has_nulls:
            form = schema = to_schema(version.fields, has_units=True)
            options = {"nulls": writer.removeprefix("spark "), "formatName": "reading"}
        elif writer == "spark":
            pbio.open_writer(like := self.path.with_name(path.name), form).close()
            schema, options = record_to_arrow(form.record), {"writeFormat": f"{like}#{form.id.hex()}"}
        elif writer == "bare":
            form = self.history.to_json(version.fields)
        elif writer == "comment":
            form = self._make_format(version, f"edited in {version}")
        if writer.startswith("spark"):
            task = self.path.with_name(path.stem)  # an append refuses a name that has come back with another unit
            save(task, pa.RecordBatch.from_pylist(rows, schema), **options)
            (part,) = task.glob("part-*.ffs")
            return part.rename(path)
        with pbio.open_writer(path, form, **options) as opened:
            opened.write(rows)
        return path

    def expire(self):
        self.log.append("all expire")
        for path in self.path.glob("*.ffs"):
            path.unlink()


def to_schema(fields, has_units=False, has_map=False):
    places = {"": [], "gps": [], "items": []}
    for path, member in sorted(fields.items()):
        (outer, _, name), type_ = path.rpartition("."), ARROW.get(member.type) or pa.type_for_alias(member.type)
        metadata = {SPARK_KEY: json.dumps({"units": member.unit})} if has_units and member.unit else None
        type_ = pa.list_(type_) if member.is_array else type_
        places[outer].append(pa.field(name, type_, metadata=metadata))
    item = pa.struct(places["items"])
    nested = {"gps": pa.struct(places["gps"]), "items": pa.map_(pa.int32(), item) if has_map else pa.list_(item)}
    return pa.schema([*places[""], *((name, type_) for name, type_ in nested.items() if places[name])])
