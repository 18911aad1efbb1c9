"""Draws writes and copies: rows of one version go to a folder or a channel, which is then read back."""

from dataclasses import replace

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

import pbio_spark as pbio
from tests.releases.against.jobs import Job
from tests.releases.against.outcomes import ERRORS, Outcome
from tests.releases.against.trips import FIRST, PER_KILOMETRE, by_id, describe, draw_some, find_changes, store

NEW_ID = 11
MADE_ROWS = ("fresh frame", "fresh table")
READ_ROWS = ("scan", "scan", "table", "table", "frame", "converted table", "wider table", "wider frame", "some columns")
SOME_COLUMNS = ("id", "length", "load")
READ_OPTIONS = ("readerFormat", "onUnfilled", "defaults", "fieldAliases")
TARGETS = ("nothing", "files", "files", "files", "copy", "export")


class Write(Job):
    """A program makes its rows by itself.

    Attributes:
        version: that of the rows.
        held: the versions of the rows that the target has.
        target: those rows are a sender's `files`, a `copy` of a scan, an `export` through pandas, or in a `channel`.
        naming, is_step: how the write names the version, and whether it does so as the `to` of a step.
    """

    version_options = ("version",)
    options = ("writeFormat", "transforms", "formatName", "format", "nulls", *READ_OPTIONS)
    kinds_of_rows = MADE_ROWS

    def __init__(self, seed):
        super().__init__(seed)
        choose = self.random.choice
        self.version = choose(self.versions)
        self.rows = choose(self.kinds_of_rows)
        self.target = choose(TARGETS if self.rows == "scan" else (*TARGETS, "channel"))
        self.held = self._draw_held()
        self.naming = choose(("Format", "ID", "type", "number", "latest", *["nothing"] * 5))
        self.is_step = self.rows.startswith("wider") and self.naming != "nothing" and self.target != "channel"
        self.mode = "append" if self.target == "channel" else choose(("append",) * 5 + ("overwrite",))
        self.nulls = choose((None, "mask"))

    def _draw_held(self):
        match self.target:
            case "nothing":
                return []
            case "files":
                return draw_some(self.random, self.versions)
            case "channel":
                return self.random.choice([one for one in self.versions if one.is_linked]).lineage
        return [self.random.choice(self.versions)]

    def prepare(self, folder):
        target = folder / "target"
        if self.target == "files":
            store(target, self.held)
        elif self.target == "channel":
            space = pbio.ChannelSpace.create(target, concentrator="off")
            for id_, version in enumerate(self.held, 1):
                space.create_channel("trips", version.format, exist_ok=True).submit(version.show(id_))
        elif self.held:
            store(folder / "earlier", self.held)
            scan = pbio.scan(folder / "earlier", readerFormat=self.held[0].format)
            pbio.write(scan if self.target == "copy" else scan.to_pandas(), target)
            (file,) = target.glob("*.ffs")
            (folder / "id").write_text(list(pbio.read_formats(file))[-1].id.hex())

    def run(self, folder, **options):
        """Of the options of a hint, those of reads go to the read, as does an entry of `transforms` with `from`."""
        reading = {name: options.pop(name) for name in READ_OPTIONS if name in options}
        if any("from" in entry for entry in options.get("transforms", ())):
            reading["transforms"] = options.pop("transforms")
        rows = self.make_rows(folder, reading)
        if options.pop("drops_tags", False) and isinstance(rows, pa.Table):
            rows = pa.table(rows.to_pydict())
        for name in options.pop("null_columns", ()):
            rows = pa.table(rows).append_column(name, pa.nulls(1))
        target = folder / "target"
        if self.target == "channel":
            name = (
                options.get("writeFormat")
                or options.get("version")
                or options.get("format")
                or self.version.spell(self.naming)
            )
            pbio.ChannelSpace.open(target, concentrator="off").channel("trips").submit(rows, format=name)
            return self._read_back(target, {"channel": "trips"})
        pbio.write(rows, target, mode=self.mode, **self._choose_options(**options))
        return self._read_back(target, {})

    def _choose_options(self, version=None, **options):
        """A hint's way to name the version replaces the program's. An ID that it lists replaces the name."""
        if not options.keys() & {"writeFormat", "transforms"}:
            name = self.version.spell(self.naming)
            options |= {"transforms": [{"to": name, "changes": {}}]} if self.is_step else {"writeFormat": name}
        if version and "transforms" in options:
            options["transforms"] = [entry | {"to": version} for entry in options["transforms"]]
        elif version:
            options["writeFormat"] = version
        return {"nulls": self.nulls} | options

    def list_changes(self):
        """An export states no unit, so a step to it must convert the length. Some columns leave the others null."""
        if self.target == "export":
            factor = PER_KILOMETRE[self.held[0].unit] / PER_KILOMETRE[self.version.unit]
            steps = [(self.held[0], find_changes(self.held[0], self.version) | {"length": f"length * {factor}"})]
        else:
            steps = []
        steps += [(one, find_changes(one, self.version)) for one in self.versions]
        if self.rows == "some columns":
            return [changes | dict.fromkeys((one.price, *one.extras)) for one, changes in steps]
        return [*(changes for _, changes in steps), *super().list_changes()]

    def list_own_remedies(self, hint):
        """No hint can offer a version that the target has never had. The author names it, or evolves it anew."""
        if any(self.version in one.lineage for one in self.held):
            return []
        if "evolve it from" in hint:
            named = [one for end in self.held for one in end.lineage if one.format.id.hex() in hint]
            return [{"writeFormat": replace(self.version, parent=one, is_linked=True).format} for one in named]
        if self.rows.startswith("wider") and self.held:
            wider, last = {"trip": self.version.type["trip"] | {"checked": "bool"}}, self.held[-1]
            return [{"writeFormat": pbio.evolve(last.format, wider, changes=find_changes(last, self.version))}]
        return [{"writeFormat": self.version.format}] if "writeFormat" in hint else []

    def make_rows(self, _folder, _options):
        rows = [self.version.show(NEW_ID)]
        return pd.DataFrame(rows) if self.rows == "fresh frame" else pa.Table.from_pylist(rows)

    def _read_back(self, target, place):
        """Read the target as the version that it had, and as the first one."""
        kept = self.held if self.mode == "append" else []
        reader = kept[0] if kept else self.version
        names = [(target.parent / "id").read_text()] if kept and self.target == "export" else _list_names(reader)
        lenient = {"strict": False, "onUnfilled": "ignore", **place}
        rows = _try_reading(names, target, **lenient)
        as_first = _try_reading(_list_names(FIRST), target, **lenient)
        columns = SOME_COLUMNS if self.rows == "some columns" else None

        def accepts(found):
            return found is not None and reader.accepts(found, [*range(1, len(kept) + 1), NEW_ID], columns)

        is_right = accepts(rows) or accepts(_try_reading(names, target, transforms=self._list_repairs(), **lenient))
        is_noticed = not is_right and _try_reading(names, target, **place) is None
        ids = {one.id.hex() for path in target.rglob("*.ffs") for one in pbio.read_formats(path)}
        return Outcome([rows, as_first], is_right, is_noticed, sorted(ids))

    def _list_repairs(self):
        """List the entries with which any reader must link a version that was made without `evolve`."""
        unlinked = [one for one in self.versions if not one.is_linked]
        return [
            {"from": one.format, "to": one.parent.format, "changes": find_changes(one.parent, one)} for one in unlinked
        ]

    def __str__(self):
        naming = f"{'a step to ' * self.is_step}{self.naming}"
        target = f"{self.target} {describe(self.held)}".strip()
        return f"{self.mode} {self.rows} of {self.version} by {naming} to {target}, nulls={self.nulls}"


def _list_names(version):
    """List the ways to read rows as a version. Those that have become a new type are called `record`."""
    return [version.format, {"record": version.type["trip"]}]


def _try_reading(names, target, **options):
    """Return the rows of a target as the first of some types that does not reject them, or None if that is refused."""
    for name in names:
        try:
            return by_id(pbio.read_arrow(target, readerFormat=name, **options).to_pylist())
        except ERRORS as error:
            if error.code != "PBIO_REJECTED":
                break
    return None


class Copy(Write):
    """A program reads its rows from a sender's file."""

    kinds_of_rows = READ_ROWS

    def __init__(self, seed):
        super().__init__(seed)
        self.sender = self.random.choice(self._list_senders())
        self.read_naming = self.random.choice(self._list_read_namings())

    def _list_senders(self):
        if self.rows == "converted table":
            return [one for one in self.versions if one.type == self.version.type]
        return [*self.versions, self.version, self.version]

    def _list_read_namings(self):
        """List those that surely give the rows' version."""
        if self.sender != self.version:
            return ["Format"]
        if not (self.version.parent and self.version.is_linked):
            return ["Format", "ID", "nothing"]
        return ["Format", "ID", "number", "latest"]

    def prepare(self, folder):
        super().prepare(folder)
        store(folder / "source", [self.sender], NEW_ID)

    def make_rows(self, folder, options):
        name = self.sender.format if self.rows == "converted table" else self.version.spell(self.read_naming)
        scan = pbio.scan(folder / "source", **{"readerFormat": name} | options)
        match self.rows:
            case "converted table":
                return self._convert(scan.to_arrow())
            case "table":
                return scan.to_arrow()
            case "frame":
                return scan.to_pandas()
            case "wider table":
                return scan.to_arrow().append_column("checked", pa.array([True]))
            case "wider frame":
                return scan.to_pandas().assign(checked=True)
            case "some columns":
                return scan.to_arrow().select(SOME_COLUMNS)
        return scan

    def _convert(self, table):
        """The program converts the load by itself, and the column keeps the tag of the sender's version."""
        load = pc.multiply(table["load"], self.version.scale / self.sender.scale)
        return table.set_column(table.column_names.index("load"), table.field("load"), load)

    def __str__(self):
        return f"{super().__str__()}; sent as {self.sender}, read by {self.read_naming}"
