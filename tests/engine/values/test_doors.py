"""The same random values, of types that evolve, give the same value or the same error through every door."""

import math
import random
from datetime import UTC, date, datetime, timedelta, timezone
from decimal import Decimal

import numpy as np
import pytest

from pbio_spark import Format, PbioError, evolve, parse_record
from tests.engine.values.doors import Doors, records_of
from tests.engine.values.test_shown import plain
from tests.selection import LONG

pytestmark = pytest.mark.more

SEEDS = range(12 if LONG else 1)
BAD, NULL = "PBIO_BAD_VALUE", "PBIO_CANNOT_BE_NULL"


def whole(rng):
    n = rng.choice([0, 1, -(2**31), 2**31 - 1, rng.randrange(-999, 999)])
    return rng.choice([n, float(n), Decimal(f"{n}.00"), bool(n) if n in (0, 1) else n]), n


def double(rng):
    x = rng.choice([-0.0, 5e-324, math.inf, math.nan, rng.uniform(-1e300, 1e300), 0.1])
    return rng.choice([(x, x), (x, x), (str(x), x), (True, 1.0), (2**60, 2.0**60)])


def single(rng):
    x = rng.choice([0.1, 3.4028235e38, 2**40, rng.uniform(-9, 9)])
    return x, float(np.float32(x))


def decimal(digits):
    def draw(rng):
        d = Decimal(f"{rng.choice([10**digits - 1, rng.randrange(-(10**digits) + 1, 10**digits)])}e-2")
        return rng.choice([(d, d), (str(d), d), (19.99, Decimal("19.99")), (7, Decimal("7.00"))])

    return draw


def instant(rng):
    at = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(microseconds=rng.randrange(-(10**15), 10**16))
    elsewhere = at.astimezone(timezone(timedelta(hours=5.5)))
    return rng.choice([at, elsewhere, elsewhere.isoformat(), at.replace(tzinfo=None)]), at


def day(rng):
    on = date.fromordinal(rng.randrange(1, 3_000_000))
    return rng.choice([on, on.isoformat()]), on


def one_of(*values):
    return lambda rng: (rng.choice(values),) * 2


def wholes(rng):
    pairs = [whole(rng) for _ in range(rng.randrange(4))]
    return [given for given, _ in pairs], [meant for _, meant in pairs]


KINDS = {
    "n": ("int32", whole, [1.5, 2**31, "1", math.nan, Decimal("1e999"), [1]]),
    "u": ("uint64", one_of(0, 2**64 - 1), [-1, 2**64]),
    "x": ("float64", double, [2**53 + 1, Decimal("1e400"), "one"]),
    "f": ("float32", single, [1e39, 2**24 + 1]),
    "price": ("decimal(18,2)", decimal(18), [Decimal("0.001"), 10**16, math.inf]),
    "big": ("decimal(38,2)", decimal(38), [10**36]),
    "at": ("timestamp", instant, ["2026-01-01T00:00:00.123456789Z", 5, "soon"]),
    "day": ("date", day, [datetime(2026, 1, 1, 12), "2026-02-30"]),
    "ok": ("boolean", one_of(True, False), [1, "true"]),
    "s": ("string", one_of(None, "", " Küche\r\n", "<&>'\"\x9b\u2028", "=1+1"), [5, "a\0b", "\ud800"]),
    "tag": ("char[4]", one_of("", "üb"), ["adamant"]),
    "raw": ("binary", one_of(b"", b"\0\xff"), [5]),
    "v": ("int32[]", wholes, [3, [0.5]]),
}
"""By field: its type, a function that draws a value as it is given and as it is meant, and values that do not fit."""

COPIES = {
    name: f"{sized}for (i = 0; i < {length}; i++) old.{name}[i] = new.{name}[i];"
    for name, length in {"big": 16, "tag": 4, "raw": "new.raw_count", "v": "new.v_count"}.items()
    for sized in [f"old.{name}_count = {length}; " if isinstance(length, str) else ""]
}


@pytest.fixture(params=SEEDS)
def rng(request):
    return random.Random(request.param)


@pytest.fixture
def doors(rng, tmp_path, pbio):
    """The newer type has another order of fields, another machine and another unit."""

    def version(unit):
        fields = {name: KINDS[name][0] for name in rng.sample(list(KINDS), len(KINDS))}
        record = parse_record({"r": {**fields, "p": {"type": "double", "units": unit}}})
        return Format.of(record, machine=rng.choice(["le64", "be32"]))

    old, copies = version("kPa"), " ".join(COPIES.get(name, f"old.{name} = new.{name};") for name in KINDS)
    return Doors(tmp_path, pbio, evolve(old, version("Pa"), f"{{ int i; {copies} old.p = new.p / 1000; }}"), old)


def drawn(rng, count):
    rows = [{"p": (1000.0 * n, float(n))} | {name: kind[1](rng) for name, kind in KINDS.items()} for n in range(count)]
    return ([{name: pair[side] for name, pair in row.items()} for row in rows] for side in (0, 1))


def test_every_door_gives_the_same_values(doors, rng):
    given, meant = drawn(rng, 40)
    for way in Doors.WAYS_IN:
        assert plain(doors.read(way(doors, given))) == plain(meant), way.__name__
    for way in Doors.WAYS_OUT:
        assert plain(way(doors, given)) == plain(meant), way.__name__


def test_every_door_refuses_the_same_values(doors, rng):
    wrong = [(name, value, BAD) for name, kind in KINDS.items() for value in kind[2]]
    wrong += [("n", None, NULL), ("v", [None], NULL), ("v", None, NULL), ("other", 1, "PBIO_UNKNOWN_COLUMN")]
    for name, value, code in wrong:
        (row,), _ = drawn(rng, 1)
        for way in Doors.WAYS_IN:
            if (way, name, value) == (Doors.grid_gateway, "v", None):
                continue  # in XML, no elements are an empty array
            with pytest.raises(PbioError) as caught:
                way(doors, [{**row, name: value}])
            assert caught.value.code == code, (way.__name__, name, value)
    assert not any(info.events for info in doors.space.channels())


def test_a_hidden_count_in_a_row_is_checked_and_makes_no_other_format(tmp_path, pbio):
    form = Format.of(parse_record({"r": {"v": "int32[]"}}))
    doors = Doors(tmp_path, pbio, form, form)

    def submit(doors, rows):
        (channel := doors.channel(form)).submit(rows)
        return channel

    for way in (Doors.writer, Doors.serializer, Doors.convert, Doors.publish_lines, Doors.submit, submit):
        assert doors.read(way(doors, [{"v": [1, 2], "v_count": 2}])) == [{"v": [1, 2]}]
        with pytest.raises(PbioError) as caught:
            way(doors, [{"v": [1, 2], "v_count": 3}])
        assert caught.value.code == BAD, way
    assert doors.read(doors.grid_gateway([{"v": [1, 2]}])) == [{"v": [1, 2]}]
    assert list(doors.store) == [form]


def test_spark_gives_the_same_values(doors, rng, spark):
    from pbio_spark.functions import from_pbio, schema_of_pbio, to_pbio

    given, meant = drawn(rng, 40)
    path, schema = doors.writer(given), schema_of_pbio([doors.wanted])
    frame = spark.read.format("pbio").load(str(path), readerFormat=doors.sent.id.hex()).cache()
    frame.write.format("pbio").mode("append").save(folder := str(doors.path("")), writeFormat=doors.like)
    channel = doors.channel(doors.sent)
    frame.write.format("pbio").mode("append").save(doors.space.root, channel=channel.name)
    encoded = frame.selectExpr("struct(*) r").select(to_pbio("r", frame.schema, {"writeFormat": doors.like}))
    for place in (folder, channel, doors.file(row[0] for row in encoded.collect())):
        assert plain(doors.read(place)) == plain(meant)
    values = spark.createDataFrame([(record,) for record in records_of(path)], "value binary")
    for read in (
        spark.read.format("pbio").load(str(path), **doors.reading),
        spark.read.format("pbio").schema(schema).load(str(path), formatStore=doors.space.root),
        spark.read.format("pbio").load(doors.space.root, channel=doors.submit(given).name, readerFormat="r@1"),
        values.select(from_pbio("value", schema, [doors.sent, doors.wanted]).alias("r")).select("r.*"),
    ):
        assert plain(read.toArrow().to_pylist()) == plain(meant)
        assert {k: v for k, v in read.schema["p"].metadata.items() if not k.startswith("pbio.")} == {"units": "kPa"}
    older = doors.channel(doors.wanted)
    with pytest.raises(Exception, match="PBIO_TAG_CONFLICT"):
        frame.write.format("pbio").mode("append").save(doors.space.root, channel=older.name)
    frame.write.format("pbio").mode("append").save(
        doors.space.root, channel=older.name, writeFormat=doors.sent.id.hex()
    )
    assert plain(doors.read(older)) == plain(meant)
    untagged = frame.withMetadata("p", {"units": "Pa"})
    with pytest.raises(Exception, match=r"PBIO_TAG_CONFLICT"):
        untagged.write.format("pbio").mode("append").save(doors.space.root, channel=older.name)
    frame.unpersist()
