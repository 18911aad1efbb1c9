"""A read that sweeps gives the rows, the places and the errors of one that does not."""

import random
from math import inf, nan

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.reading import planner
from pbio_spark.reading.walking import chunks, sweep
from tests.selection import LONG

FIELDS = {"id": "int64", "small": "int8", "wide": "uint32", "x": "float64", "text": "string", "marks": "int16[]"}
NUMBERS = {
    "small": [-128, -1, 0, 5, 127],
    "wide": [0, 5, 2**31, 2**32 - 1],
    "x": [-inf, -2.5, -0.0, 0.0, 5.0, inf, nan],
}


def draw_rows(chance, count, first=0):
    longest = chance.choice([2, 20, 300])
    for number in range(first, first + count):
        text = chance.choice([None, "é", "t" * chance.randrange(longest)])
        numbers = {name: chance.choice(values) for name, values in NUMBERS.items()}
        yield {"id": number, **numbers, "text": text, "marks": [7] * chance.randrange(3)}


def draw_options(chance):
    def draw_test():
        op, value = chance.choice(["<", "<=", "=", ">=", ">"]), chance.choice([-2.5, -1, 0, 5, 127, 2**31])
        return f"{chance.choice(list(NUMBERS))} {op} {value}"

    tests = [None, draw_test(), f"{draw_test()} AND {draw_test()}", f"{draw_test()} OR id < 9", "small IN (-1, 5)"]
    return {
        "predicate": chance.choice(tests),
        "mode": chance.choice(["FAILFAST", "PERMISSIVE", "DROPMALFORMED"]),
        "recordsPerBatch": chance.choice([150, 5000]),
        "metadataColumn": "place",
    }


@pytest.fixture
def compare(monkeypatch):
    """Reads both ways, through small windows. Returns how many records were swept."""
    for module, name in ((sweep, "WINDOW"), (chunks, "WINDOW"), (chunks, "FIRST_WINDOW")):
        monkeypatch.setattr(module, name, 4096)
    results, run = [], sweep.Sweeper.sweep
    monkeypatch.setattr(sweep.Sweeper, "sweep", lambda *given: results.append(run(*given)) or results[-1])

    def read(path, least, options):
        monkeypatch.setattr(planner, "LEAST_SWEPT", least)
        try:
            rows = pbio.read_arrow(path, **options).to_pylist()
        except pbio.PbioError as error:
            return str(error)
        for row in rows:  # how much of a damaged place is shown depends on the window
            (row.get("_corrupt_record") or {}).pop("bytes", None)
        return list(map(repr, rows))

    def compare(path, **options):
        results.clear()
        assert read(path, 0, options) == read(path, 1 << 60, options), options
        return sum(len(swept.offsets) for swept in results if swept)

    return compare


@pytest.mark.parametrize("seed", range(200 if LONG else 8))
def test_files_with_other_items_and_damage(tmp_path, compare, seed):
    chance, path = random.Random(seed), tmp_path / "a.ffs"
    for part in range(3):
        machine = chance.choice(["x86-64", "x86-64", "sparc"])
        with pbio.open_writer(path, {"row": FIELDS}, append=True, machine=machine, indexed=seed % 4 == 3) as writer:
            writer.write(draw_rows(chance, 400, 400 * part))
            writer.comment("between")
    assert compare(path) > 300
    sound = path.read_bytes()
    for _ in range(6):
        data, at = bytearray(sound), chance.randrange(5000, len(sound))
        data[at : at + 9] = chance.choice([data[at : at + 9], b"\xff" * 9, b"\xff" + data[at + 1 : at + 9], b""])
        path.write_bytes(data)
        compare(path, resync=True, **draw_options(chance))


def test_nulls_decimals_and_values_that_no_column_holds(tmp_path, compare):
    numbers = pa.array([None if n % 7 == 0 else n % 100 + 999 * (n == 2500) for n in range(3000)], pa.int16())
    pbio.write(pa.table({"n": numbers, "price": numbers.cast(pa.decimal128(9, 2))}), tmp_path / "t")
    for predicate in ("n <= 0", "price > 98.5", "price BETWEEN 3 AND 4 AND n > 3"):
        assert compare(tmp_path / "t", predicate=predicate) > 2500
    assert compare(tmp_path / "t", predicate="n < 5", schema=pa.schema({"n": pa.int8()}), recordsPerBatch=500) > 1000


def test_parts_of_a_channel(tmp_path, compare):
    chance, space = random.Random(1), pbio.ChannelSpace.create(tmp_path)
    channel, other = (space.create_channel(name, {"row": FIELDS}) for name in "ab")
    for part in range(2):
        channel.submit(list(draw_rows(chance, 600, 600 * part)))
        other.submit(list(draw_rows(chance, 20)))
    space.compact()
    places = pbio.read_arrow(tmp_path, channel="a", metadataColumn="place")["place"].to_pylist()
    ends = {"startingOffsets": places[333]["position"], "endingOffsets": places[999]["position"]}
    assert sum(compare(tmp_path, channel="a", **ends, **draw_options(chance)) for _ in range(8)) > 1000
