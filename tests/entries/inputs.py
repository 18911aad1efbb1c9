"""The inputs of the matrix. What each must give is written here, and is not taken from any entry."""

from __future__ import annotations

import json
import struct
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

import pbio_spark as pbio
from tests.connectors.bp5.made import make

V1 = {"sensor": {"id": "int64", "rh": "float64", "temp": {"type": "float64", "units": "degF"}}}
V2 = {"sensor": {"id": "int64", "humidity": "float64", "air": {"type": "float64", "units": "degC"}, "site": "string"}}
OLD = pbio.Format.of(pbio.parse_record(V1))
NEW = pbio.evolve(
    OLD,
    pbio.Format.of(pbio.parse_record(V2)),
    "{ old.id = new.id; old.rh = new.humidity; old.temp = new.air * 1.8 + 32; }",
)
OLD_RECORD = (OLD, {"id": 1, "rh": 30.0, "temp": 50.0})
NEW_RECORD = (NEW, {"id": 2, "humidity": 40.0, "air": 20.0, "site": "north"})
OLD_COLUMNS, AS_OLD = "id bigint, rh double, temp double", [(1, 30.0, 50.0), (2, 40.0, 68.0)]

LOAD = pbio.Format.of(pbio.parse_record({"load": {"host": "string", "load": "float64"}}))
WIDER = pbio.Format.of(pbio.parse_record({"load": {"host": "string", "load": "float64", "cpus": "int32"}}), "sparc")
LOADS = [(LOAD, {"host": "a", "load": 0.5}), (LOAD, {"host": "b", "load": 1.5})]
LOAD_COLUMNS, LOAD_ROWS = "host string, load double", [("a", 0.5), ("b", 1.5)]

HEADER = "struct sample { int id; float volts; };"


@dataclass(frozen=True)
class Input:
    """Stored data, how it is asked for, and the right answer.

    Attributes:
        store: writes the data into an empty folder.
        columns, rows: the right answer; the columns as DDL.
        error: the right error code, instead of rows.
        kind: `files`, `raw`, `channel` or `bp5`.
        records: the formats and values that were stored, if `from_pbio` can be given the same.
        is_projection: whether `columns` are asked for, as with `.schema(...)`.
    """

    store: Callable[[Path], object]
    columns: str
    rows: list[tuple] = field(default_factory=list)
    error: str | None = None
    kind: str = "files"
    options: dict[str, str] = field(default_factory=dict)
    records: list[tuple[pbio.Format, dict]] = field(default_factory=list)
    is_projection: bool = False


def write_file(path, form, values):
    path.parent.mkdir(exist_ok=True)
    with pbio.open_writer(path, form, checksums=False) as writer:
        writer.write(values)


def files(records, columns, rows=(), names=("1.ffs", "2.ffs"), **rest):
    """One file for each record."""

    def store(folder):
        for name, record in zip(names, records, strict=False):
            write_file(folder / name, *record)

    return Input(store, columns, list(rows), **{"records": records, **rest})


def channel(records, columns, rows=(), **rest):
    """A channel of the old type, with one commit for each record."""

    def store(folder):
        sensors = pbio.ChannelSpace.create(folder).create_channel("sensors", OLD)
        for form, values in records:
            sensors.submit([values], format=form)

    options = {"channel": "sensors", **rest.pop("options", {})}
    return Input(store, columns, list(rows), kind="channel", options=options, **rest)


def store_raw(folder):
    for number in (1, 2):
        (folder / f"{number}.bin").write_bytes(struct.pack(">if", number, number / 2))


def store_bp5(folder):
    make(folder / "run.bp", [{"time": 0.5}, {"time": 1.5}])


def store_text(folder):
    (folder / "notes.ffs").write_text("These are no records of any format.\n")


def store_bad_text(folder):
    write_file(folder / "1.ffs", LOAD, {"host": "mangled", "load": 0.5})
    (folder / "1.ffs").write_bytes((folder / "1.ffs").read_bytes().replace(b"mangled", b"mang\xffed"))


def reader(type_):
    return {"readerFormat": json.dumps(type_)}


BOTH = [OLD_RECORD, NEW_RECORD]
IN_CELSIUS = pbio.evolve(OLD, {"sensor": V1["sensor"] | {"temp": V2["sensor"]["air"]}}, changes={})
TWO_UNITS = [OLD_RECORD, (IN_CELSIUS, {"id": 2, "rh": 40.0, "temp": 20.0})]
STRANGER = {"sensor": {"id": "int64", "x": "float64", "y": "float64", "z": "float64"}}
BP5 = Input(store_bp5, "step bigint, time double", [(0, 0.5), (1, 1.5)], kind="bp5")

INPUTS = {
    "added field": files(
        [LOADS[0], (WIDER, {"host": "b", "load": 1.5, "cpus": 4})],
        f"{LOAD_COLUMNS}, cpus int",
        [("a", 0.5, None), ("b", 1.5, 4)],
    ),
    "versions": files(
        BOTH,
        f"{OLD_COLUMNS}, humidity double, air double, site string",
        [(1, 30.0, 50.0, 30.0, 10.0, None), (2, 40.0, 68.0, 40.0, 20.0, "north")],
    ),
    "versions as the old type": files(BOTH, OLD_COLUMNS, AS_OLD, options=reader(V1)),
    "versions with a schema": files(BOTH, OLD_COLUMNS, AS_OLD, is_projection=True),
    "newest file": files(
        [NEW_RECORD], "id bigint, humidity double, air double, site string", [(2, 40.0, 20.0, "north")]
    ),
    "newest file as the old type": files([NEW_RECORD], OLD_COLUMNS, AS_OLD[1:], options=reader(V1)),
    "partition folders": files(
        LOADS, f"{LOAD_COLUMNS}, day int", [("a", 0.5, 1), ("b", 1.5, 2)], ("day=1/a.ffs", "day=2/a.ffs")
    ),
    "compressed files": files(LOADS, LOAD_COLUMNS, LOAD_ROWS, ("1.ffs.zst", "2.ffs.gz")),
    "chosen columns": files(LOADS, "load double", [(0.5,), (1.5,)], options={"Columns": "load"}),
    "predicate": files(LOADS, LOAD_COLUMNS, LOAD_ROWS[1:], options={"predicate": "load > 1"}),
    "raw C": Input(
        store_raw,
        "id int, volts float",
        [(1, 0.5), (2, 1.0)],
        kind="raw",
        options={"cHeader": HEADER, "machine": "sparc"},
    ),
    "channel": channel(BOTH, OLD_COLUMNS, AS_OLD),
    "channel as the old type": channel(BOTH, OLD_COLUMNS, AS_OLD, options=reader(V1)),
    "channel with a schema": channel(BOTH, "id bigint, temp double", [(1, 50.0), (2, 68.0)], is_projection=True),
    "BP5": BP5,
    "BP5 with a schema": replace(BP5, columns="time double", rows=[(0.5,), (1.5,)], is_projection=True),
    "missing folder": Input(Path.rmdir, LOAD_COLUMNS, error="PBIO_PATH_NOT_FOUND"),
    "no FFS file": Input(store_text, LOAD_COLUMNS, error="PBIO_NOT_FFS"),
    "bad record": Input(store_bad_text, LOAD_COLUMNS, error="PBIO_BAD_STRING"),
    "two names": files([LOADS[0], OLD_RECORD], LOAD_COLUMNS, error="PBIO_SEVERAL_FORMATS"),
    "rejected": files(
        [OLD_RECORD], "id bigint, x double, y double, z double", error="PBIO_REJECTED", options=reader(STRANGER)
    ),
    "two meanings": files(TWO_UNITS, OLD_COLUMNS, error="PBIO_TWO_MEANINGS"),
    "two meanings with a schema": files(TWO_UNITS, OLD_COLUMNS, error="PBIO_TWO_MEANINGS", is_projection=True),
    "two meanings as the old type": files(TWO_UNITS, OLD_COLUMNS, AS_OLD, options=reader(V1)),
    "unknown option": files(LOADS, LOAD_COLUMNS, error="PBIO_UNKNOWN_OPTION", options={"readerFormt": "load"}),
    "unknown column": files(LOADS, LOAD_COLUMNS, error="PBIO_UNKNOWN_COLUMN", options={"predicate": "lode > 1"}),
    "unknown channel": channel(BOTH, OLD_COLUMNS, error="PBIO_UNKNOWN_CHANNEL", options={"channel": "censors"}),
}
