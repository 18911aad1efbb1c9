"""Runs one change of the field `probed` in some surroundings, and reports what each reader gets of that field."""

import random
import re
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple
from unittest.mock import patch

import pyarrow as pa

import pbio_spark as pbio
from ecode.native.compile import compile_kernel
from ecode.native.lazy import try_deferring
from ecode.types import CHAR, Array, Basic, Pointer, Record, Struct
from pbio_spark.formats.arrow.arrow_to_record import arrow_to_record
from tests.evolution.laws.changes import CHANGES
from tests.evolution.places import ERRORS, collect_warnings

BAD = "a bad record"
NULL_ROWS, NULL_HOLDERS = 90, 95
"""The rows of version 1 count from 100, and those of version 2 from 200. Those with a null begin at these offsets."""


class Container(NamedTuple):
    """What can be around a value: its type, the step that it adds to a path, and the ways in and out."""

    make_type: Callable
    step: tuple
    wrap: Callable
    unwrap: Callable


CONTAINERS = {
    "list": Container(pa.list_, (), lambda value: [value], lambda items: items[0]),
    "map": Container(
        lambda field: pa.map_(pa.string(), field.with_name("value")),
        ("value",),
        lambda value: {"k": value},
        lambda pairs: dict(pairs)["k"],
    ),
}
PLACES = {
    "top": (None, ()),
    "structure": ((), ()),
    "list": (None, ("list",)),
    "map": (None, ("map",)),
    "list of structures": (("list",), ()),
    "map of structures": (("map",), ()),
    "list in a structure": ((), ("list",)),
    "map in a structure": ((), ("map",)),
    "list of lists": (None, ("list", "list")),
    "map of lists": (None, ("map", "list")),
}
"""The containers around the structure `holder` that has the field, if there is one, and those inside the field."""

NEIGHBOURS = {
    "stays": ({"other": pa.int32()}, None),
    "is renamed": ({"renamed": pa.int32()}, "{}renamed"),
    "is widened": ({"other": pa.int64()}, None),
    "is scaled": ({"other": pa.float64()}, "round({}other * 10)"),
    "is computed": ({"other": pa.int32()}, "{}other % 7"),
    "is added": ({"other": pa.int32(), "added": pa.float64()}, None),
    "is dropped": ({}, None),
}
"""What takes the place of the old field `other`, and the expression for it."""
STORAGES = ("none", "mask", "pointer")
DOORS = ("scan", "subscriber", "write")


@dataclass(frozen=True)
class Run:
    """
    Attributes:
        storages: how each version stores nulls. One that can also gets rows with a null at each depth.
        is_followed: whether the newer reader has a third version, which only renames `spare`.
    """

    change: str
    place: str = "top"
    neighbour: str = "stays"
    storages: tuple = ("none", "none")
    door: str = "scan"
    is_followed: bool = False

    def __post_init__(self):
        """Names cannot lie behind pointers, a list of `char[n]` has no nulls, and one of `char` is a text."""
        sorts = list(filter(None, CHANGES[self.change][:2]))
        storages = self.storages
        if any(sort.core == CHAR for sort in sorts) and "list" in PLACES[self.place][1]:
            object.__setattr__(self, "place", "map")
        if any(sort.characters for sort in sorts) and "list" in PLACES[self.place][1]:
            storages = "none", "none"
        elif not all(map(is_arrow, sorts)):
            storages = tuple(storage.replace("pointer", "mask") for storage in storages)
        object.__setattr__(self, "storages", storages)

    @staticmethod
    def draw(seed):
        choose = random.Random(seed).choice
        surroundings = choose([*PLACES]), choose([*NEIGHBOURS]), (choose(STORAGES), choose(STORAGES))
        return Run([*CHANGES][seed % len(CHANGES)], *surroundings, choose(DOORS), choose((False, False, True)))

    def observe(self, read=None, **options):
        """Return the values and warnings of each reader, or the error with which the step is refused."""
        with TemporaryDirectory() as folder:
            try:
                with collect_warnings() as warnings:
                    formats = self.evolve(options.get("strict"))
            except ERRORS as error:
                return {"refused": str(error)}
            if any("old records cannot fill" in warning for warning in warnings):
                return {"refused": warnings[0]}
            path = f"{folder}/data"
            readers = self._store(path, formats, options.get("strict"))
            results = {}
            for name, reader in readers.items():
                results |= self._observe_reader(name, read or self._read, path, reader, options)
            return results

    def evolve(self, strict=None):
        first = pbio.Format.of(self._make_record(0))
        formats = [first, pbio.evolve(first, self._make_record(1), **self._declare(), strict=strict)]
        if self.is_followed:
            formats.append(pbio.evolve(formats[1], self._make_record(1, "extra"), changes={"spare": "extra"}))
        return formats

    def _declare(self):
        change = CHANGES[self.change]
        outside, inside = PLACES[self.place]
        prefix = "" if outside is None else f"{spell_path('holder', outside)}."
        path = prefix + spell_path("probed", inside)
        fields, expression = NEIGHBOURS[self.neighbour]
        changes = {}
        if expression or not fields:
            changes[f"{prefix}other"] = expression and expression.format(prefix)
        if change.new is None:
            changes[f"{prefix}probed"] = None
        if change.expression:
            changes[path] = change.expression.replace("$", path)
        upgrade = {path: change.upgrade.replace("$", path)} if change.upgrade else {}
        if self.neighbour == "is computed":  # which has no inverse
            upgrade[f"{prefix}other"] = "0"
        return {"changes": changes, **({"upgrade": upgrade} if upgrade else {})}

    def _list_neighbours(self, version):
        return {"kept": pa.int32(), **(NEIGHBOURS[self.neighbour][0] if version else {"other": pa.int32()})}

    def _make_schema(self, version, spare="spare"):
        sort = CHANGES[self.change][version]
        outside, inside = PLACES[self.place]
        is_nullable = self.storages[version] != "none"
        fields = [pa.field(name, type_, False) for name, type_ in self._list_neighbours(version).items()]
        if sort:
            field = nest_field(pa.field("probed", sort.arrow, is_nullable or sort.arrow == pa.null()), inside)
            fields.append(field.with_metadata({"units": sort.units}) if sort.units else field)
        if outside is not None:
            fields = [nest_field(pa.field("holder", pa.struct(fields), is_nullable), outside)]
        return pa.schema([pa.field("id", pa.int32(), False), pa.field(spare, pa.int32(), False), *fields])

    def _make_record(self, version, spare="spare"):
        sort = CHANGES[self.change][version]
        record = arrow_to_record(self._make_schema(version, spare), "record", self.storages[version])
        if is_arrow(sort):
            return record
        return Record(
            tuple(Struct(own.name, tuple(retype_field(field, sort) for field in own.fields)) for own in record.structs)
        )

    def _make_rows(self, version):
        sort = CHANGES[self.change][version]
        outside, inside = PLACES[self.place]
        values = {number: wrap(value, inside) for number, value in enumerate(sort.values if sort else [None])}
        # A subscriber's type is taken as it is declared, so it may forbid null elements.
        is_forbidden = self.door == "subscriber" and inside and "none" in self.storages
        if self.storages[version] != "none" and not is_forbidden:
            values |= {NULL_ROWS + depth: wrap(None, inside[:depth]) for depth in range(len(inside) + 1)}
        for number, value in values.items():
            row = dict.fromkeys(self._list_neighbours(version), 2)
            if sort:
                row["probed"] = value
            if outside is not None:
                row = {"holder": wrap(row, outside)}
            yield {"id": 100 * (version + 1) + number, "spare": 0, **row}
        if outside is not None and "none" not in self.storages:
            for depth in range(len(outside) + 1):
                yield {
                    "id": 100 * (version + 1) + NULL_HOLDERS + depth,
                    "spare": 0,
                    "holder": wrap(None, outside[:depth]),
                }

    def _store(self, path, formats, strict):
        """Store rows of the first two versions, and return the type of each reader."""
        rows = [list(self._make_rows(version)) for version in (0, 1)]
        if self.door == "subscriber":
            channel = pbio.ChannelSpace.create(path, concentrator="off").create_channel(
                "events", {"record": {"id": "int32"}}
            )
            for format_, own in zip(formats, rows, strict=False):
                channel.submit(own, format=format_)
            return {"older": formats[0], "newer": formats[-1]}
        if self._can_write_tables():
            tables = [pa.Table.from_pylist(rows[version], self._make_schema(version)) for version in (0, 1)]
            pbio.write(tables[0], path)
            step = {"to": "record@1", **self._declare()}
            pbio.write(
                tables[1], path, mode="append", transforms=[step], **({} if strict is None else {"strict": strict})
            )
            return {"older": "record@1", "newer": "record@2", "table": None}
        Path(path).mkdir()
        for version, format_ in enumerate(formats):
            with pbio.open_writer(f"{path}/{version}.ffs", format_) as writer:
                writer.write([*rows, []][version])
        return {"older": "record@1", "newer": f"record@{len(formats)}", "table": None}

    def _can_write_tables(self):
        """A write makes a second version only of a step with changes, and only with the types of Arrow."""
        return self.door == "write" and self._declare()["changes"] and all(map(is_arrow, CHANGES[self.change][:2]))

    def _read(self, path, reader, **options):
        if self.door != "subscriber":
            return pbio.read_arrow(path, readerFormat=reader, mode="DROPMALFORMED", **options).to_pylist()
        rows = []
        on_unfilled = options.pop("onUnfilled", None)
        channel = pbio.ChannelSpace.open(path, concentrator="off", **options).channel("events")
        handlers = {reader: lambda event: rows.append(event.values)}
        with channel.subscribe(
            handlers, start="earliest", mode="DROPMALFORMED", on_unfilled=on_unfilled
        ) as subscription:
            subscription.run()
        return rows

    def _observe_reader(self, name, read, path, reader, options):
        try:
            with collect_warnings() as warnings:
                rows = {row["id"]: row for row in read(path, reader, **options)}
        except ERRORS as error:
            return {f"{name}: error": error.code}
        results = {}
        results[f"{name}: warns of nulls"] = any(
            "probed" in text and re.search(" null (for|there)", text) for text in warnings
        )
        for sent in (*self._make_rows(0), *self._make_rows(1)):
            results[f"{name}: {sent['id']}"] = self._find_value(rows[sent["id"]]) if sent["id"] in rows else BAD
        return results

    def _find_value(self, row):
        outside, inside = PLACES[self.place]
        try:
            holder = row if outside is None else unwrap(row["holder"], outside)
            if row["id"] % 100 >= NULL_HOLDERS:
                return str(holder)
            return "lost" if holder is None else str(unwrap(holder.get("probed"), inside))
        except LookupError:
            return "empty"


@contextmanager
def without_compiler():
    """Run the texts of kernels as Python wherever that is possible, since each run has types of its own."""
    with (
        patch("ecode.native.lazy.is_deferring", lambda: True),
        patch("ecode.columns.batch._has_loop", lambda source: False),
        patch(
            "pbio_spark.engine.columns.encode.encoder.compile_kernel",
            lambda source: try_deferring(source) or compile_kernel(source),
        ),
    ):
        yield


def is_arrow(sort):
    return not (sort and (sort.core or sort.characters))


def spell_path(name, containers):
    """A list of lists calls its elements `item`."""
    steps = (step for container in containers for step in CONTAINERS[container].step)
    return ".".join((name, *(["item"] if containers == ("list", "list") else steps)))


def nest_field(field, containers):
    for container in reversed(containers):
        field = field.with_type(CONTAINERS[container].make_type(field))
    return field


def wrap(value, containers):
    for container in reversed(containers):
        value = CONTAINERS[container].wrap(value)
    return value


def unwrap(value, containers):
    for container in containers:
        value = None if value is None else CONTAINERS[container].unwrap(value)
    return value


def retype_field(field, sort, names=("probed", "value", "item")):
    """Give a field with one of the names a type that Arrow lacks. A wide decimal has stood in for characters."""

    def retype(type_):
        match type_:
            case Array(element, dims) if element == CHAR:
                return Array(CHAR, (*dims[:-1], sort.characters))
            case Array(element, dims):
                return Array(retype(element), dims)
            case Pointer(target):
                return Pointer(retype(target))
        return sort.core if isinstance(type_, Basic) else type_

    if field.name not in names or retype(field.type) == field.type:
        return field
    return replace(field, type=retype(field.type), notes=replace(field.notes, logical=None, symbols=sort.symbols))


def find_breaches(expected, found):
    """Compare a run with the plain one of its change. Its further rows have nulls, which must stay null."""
    if "refused" in expected or "refused" in found:
        return {}
    expected = {key: "None" for key in found if key[-2:].isdigit() and int(key[-2:]) >= NULL_ROWS} | expected
    return {key: (expected.get(key), value) for key, value in found.items() if value != expected.get(key)}
