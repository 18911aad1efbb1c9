"""A folder of three versions of one record, and random predicates on it, each with its meaning in Python."""

import math
import operator
import random
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from fractions import Fraction

import pyarrow as pa

import pbio_spark as pbio
from pbio_spark.storage.locations import locate
from pbio_spark.tables.files import indexing as file_indexes
from pbio_spark.tables.files.planning import files_to_read
from pbio_spark.tables.options.options import Options
from pbio_spark.wire.indexes.sidecar import write_sidecar

FIRST = pa.schema(
    {
        "seq": pa.int64(),
        "small": pa.int8(),
        "load": pa.float64(),
        "ratio": pa.float32(),
        "host": pa.string(),
        "ok": pa.bool_(),
        "on_day": pa.date32(),
        "at": pa.timestamp("us", "UTC"),
        "price": pa.decimal128(6, 2),
        "place": pa.struct({"x": pa.int32(), "name": pa.string()}),
        "hops": pa.list_(pa.struct({"to": pa.string(), "ms": pa.int32()})),
    }
)
SECOND = FIRST.append(pa.field("extra", pa.int32()))
START = datetime(2026, 3, 1, tzinfo=UTC)
FLOATS = [math.nan, math.inf, -math.inf, 0.0, -0.0]
HOSTS = ["", "a", "ab", "a%b", "it's", "Zoë", "b\\"]
ROWS = 40


def row(rng, seq, *, nulls):
    """Values grow with `seq`, so that blocks differ."""
    values = {
        "seq": seq,
        "small": seq // 2 - 100,
        "load": rng.choice(FLOATS) if rng.random() < 0.05 else seq / 4,
        "ratio": rng.choice(FLOATS) if rng.random() < 0.05 else seq / 10,
        "host": rng.choice(HOSTS),
        "ok": seq % 3 == 0,
        "on_day": START.date() + timedelta(days=seq // 10),
        "at": START + timedelta(hours=seq),
        "price": Decimal(seq) / 4,
        "place": {"x": -seq, "name": rng.choice(HOSTS)},
        "hops": [{"to": "x", "ms": seq}] * (seq % 3),
        "extra": seq % 50,
    }
    return {name: None if nulls and name != "seq" and rng.random() < 0.1 else value for name, value in values.items()}


def index(folder, step=600):
    """Writes sidecars with small blocks."""
    before, file_indexes.STEP = file_indexes.STEP, step
    try:
        for file in files_to_read([str(folder)], Options()):
            with open(file.path, "rb") as source:
                write_sidecar(*locate(file.path), file_indexes.index_file(file, source, ranged=True)[0])
    finally:
        file_indexes.STEP = before


def write(folder):
    """Six files in three `day` folders."""
    rng = random.Random(1)
    for number in range(6):
        (folder / f"day={number % 3}").mkdir(parents=True, exist_ok=True)
        schema, machine = (FIRST, "x86-64") if number < 3 else (SECOND, "sparc")
        options = {"nulls": "mask"} if number % 2 else {}
        rows = [row(rng, ROWS * number + at, nulls=bool(options)) for at in range(ROWS)]
        path = folder / f"day={number % 3}" / f"{number}.ffs"
        with pbio.open_writer(path, schema, formatName="r", machine=machine, **options) as writer:
            writer.write(pa.Table.from_pylist(rows, schema))
    index(folder)


def quoted(text):
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


def constant(rng, column):
    """SQL text, and its value."""
    seq = rng.randrange(-5, 6 * ROWS + 5)
    if rng.random() < 0.03:
        return "NULL", None
    match column:
        case "host" | "place.name":
            return quoted(text := rng.choice(HOSTS)), text
        case "ok":
            return str(truth := rng.random() < 0.5), truth
        case "on_day":
            return f"DATE '{(day := START.date() + timedelta(days=seq // 10))}'", day
        case "at":
            return f"TIMESTAMP '{(at := START + timedelta(hours=seq)):%Y-%m-%d %H:%M:%S}'", at
        case "load" | "ratio" if rng.random() < 0.3:
            word = rng.choice(["NaN", "Infinity", "-Infinity", "-0.0"])
            return f"'{word}'", float(word)
    scale = {"load": "0.25", "price": "0.25", "ratio": "0.1", "place.x": "-1", "day": "0.01", "extra": "0.2"}
    number = seq * Decimal(scale.get(column, 1)) - (100 if column == "small" else 0)
    number = number if rng.random() < 0.5 else number.to_integral_value()
    return f"{number:f}", float(number) if column in ("load", "ratio") else number


def ordered(value):
    """As Spark orders values: NaN is the greatest."""
    if isinstance(value, float):
        return (1, 0) if math.isnan(value) else (0, value)
    return (0, Fraction(value) if isinstance(value, Decimal) else value)


COLUMNS = [*FIRST.names[:-2], "place.x", "place.name", "extra", "day"]
OPS = {"=": operator.eq, "<>": operator.ne, "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}


def value_of(found, column):
    for name in column.split("."):
        found = None if found is None else found[name]
    return found


def either(truths):
    return True if True in truths else None if None in truths else False


def negation(truth):
    return None if truth is None else not truth


def predicate(rng, depth=2):
    """SQL text, and a function of a row that gives True, False or None."""
    kind = rng.choice(["test"] * 2 + ["AND", "AND", "OR", "NOT"] * bool(depth))
    if kind == "test":
        return condition(rng)
    (left, one), (right, other) = predicate(rng, depth - 1), predicate(rng, depth - 1)
    if kind == "NOT":
        return f"NOT ({left})", lambda found: negation(one(found))
    if kind == "OR":
        return f"({left}) OR ({right})", lambda found: either([one(found), other(found)])
    return f"({left}) AND ({right})", lambda found: negation(either([negation(one(found)), negation(other(found))]))


def condition(rng):
    column, op = rng.choice(COLUMNS), rng.choice([*OPS, *OPS, "IN", "IS NULL", "<=>", "LIKE"])
    constants = [constant(rng, column) for _ in range(3 if op == "IN" else 1)]
    text, value = constants[0]

    def compare(found, how, to):
        own = value_of(found, column)
        return None if own is None or to is None else OPS[how](ordered(own), ordered(to))

    if op == "IS NULL":
        return f"{column} IS NULL", lambda found: value_of(found, column) is None
    if op == "<=>":
        return (
            f"{column} <=> {text}",
            lambda found: bool(compare(found, "=", value)) or value_of(found, column) is value is None,
        )
    if op == "LIKE":
        return "host LIKE 'a%'", lambda found: None if found["host"] is None else found["host"].startswith("a")
    if op == "IN":
        # Spark would cast a list of strings and numbers to one type.
        constants = [one for one in constants if one[0].startswith("'") == text.startswith("'")]
        listed = ", ".join(one for one, _ in constants)
        return f"{column} IN ({listed})", lambda found: either([compare(found, "=", to) for _, to in constants])
    return f"{column} {op} {text}", lambda found: compare(found, op, value)
