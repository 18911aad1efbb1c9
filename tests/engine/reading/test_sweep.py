"""A read that sweeps gives the rows, the places and the errors of one that does not."""

import io
import random
from math import inf, nan
from unittest.mock import patch

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.reading import planner, small_files
from pbio_spark.engine.reading.counters import COUNTERS
from pbio_spark.engine.reading.request import BatchLimits
from pbio_spark.engine.reading.walking import chunks, sweep
from pbio_spark.formats import FieldLayout, StructLayout
from pbio_spark.storage.version import FileVersion
from pbio_spark.tables.files import indexing, table
from pbio_spark.tables.files.listing import ListedFile
from tests.selection import LONG, sample

FIELDS = {"id": "int64", "small": "int8", "wide": "uint32", "x": "float64", "text": "string", "marks": "int16[]"}
PLACE = pa.struct({"offset": pa.int64(), "ordinal": pa.int64()})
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
        "metadataColumn": chance.choice([None, "place"]),
    }


def damage(chance, sound):
    data, at = bytearray(sound), chance.randrange(5000, len(sound))
    data[at : at + 9] = chance.choice([data[at : at + 9], b"\xff" * 9, b"\xff" + data[at + 1 : at + 9], b""])
    return data


@pytest.fixture
def compare(monkeypatch):
    """Reads both ways, through small windows. Returns how many records were swept."""
    windows = (sweep, "WINDOW"), (chunks, "WINDOW"), (chunks, "FIRST_WINDOW"), (small_files, "FIRST_WINDOW")
    for module, name in windows:
        monkeypatch.setattr(module, name, 4096)
    results, sweep_run = [], sweep.Sweeper.sweep

    def note_sweeps(*given, **named):
        for swept in sweep_run(*given, **named):
            results.append(swept.records)
            yield swept

    monkeypatch.setattr(sweep.Sweeper, "sweep", note_sweeps)

    def read(path, least, options):
        monkeypatch.setattr(planner, "LEAST_SWEPT", least)
        before = COUNTERS.copy()
        try:
            batches = list(pbio.read_batches(path, **options))  # all are held while the later ones are made
        except pbio.PbioError as error:
            return str(error)
        for batch in batches:
            batch.validate(full=True)
            assert len(batch) <= options.get("recordsPerBatch", 32768)
        rows = [row for batch in batches for row in batch.to_pylist()]
        for row in rows:  # how much of a damaged place is shown depends on the window
            (row.get("_corrupt_record") or {}).pop("bytes", None)
        return list(map(repr, rows)), COUNTERS - before

    def compare(path, **options):
        results.clear()
        assert read(path, 0, options) == read(path, 1 << 60, options), options
        return sum(results)

    return compare


@pytest.mark.parametrize("seed", sample(range(200 if LONG else 8), in_ci=4))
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
        path.write_bytes(damage(chance, sound))
        compare(path, resync=True, **draw_options(chance))


SHARED = {"id": "int64", "small": "int8", "wide": "uint32", "x": "float64", "text": "string"}
OLD = pbio.Format.of({"row": {**SHARED, "share": "int64"}})
NEW = pbio.evolve(OLD, {"row": {"total": "int64", "parts": "int64", **SHARED}}, changes={"share": "total / parts"})
OTHER = pbio.Format.of({"status": {"code": "int32"}})
FILTER = "{ return 100 / (input.id - 1700) < 200 && input.id % 3 != 0; }"
QUERIES = {
    "oldest": {"readerFormat": "oldest"},
    "union": {},
    "no columns": {"columns": [], "readerFormat": "oldest"},
    "numbers": {"columns": ["share", "id"], "readerFormat": "oldest"},
    "filter": {"readerFormat": "oldest", "filter": FILTER},
    "transform": {
        "readerFormat": "oldest",
        "schema": pa.schema({"small": pa.int8(), "wide": pa.int64(), "x": pa.float64(), "id": pa.int64(), "t": "str"}),
        "transform": "{ output.id = input.share; output.t = input.text; output.small = input.small; "
        "output.wide = input.wide; output.x = input.x; return input.id % 5 != 0; }",
    },
}


def write_interleaved(chance, path, trap=None):
    """Stretches with different shares of two versions and another type. Returns the rows in the old version."""
    rows = []
    with path.open("wb") as file, pbio.FileWriter(file) as writer:
        for part in range(4):
            weights = chance.choice([(1, 1, 1), (1, 1, 0), (50, 1, 1), (0, 1, 0), (0, 0, 1)] if part else [(1, 1, 1)])
            for drawn in draw_rows(chance, 600, 600 * part):
                row, (form,) = {name: drawn[name] for name in SHARED}, chance.choices([OLD, NEW, OTHER], weights)
                number = row["id"]
                own = {"share": number} if form is OLD else {"total": 2 * number, "parts": 2 * (number != trap)}
                writer.data(form, {"code": 1} if form is OTHER else row | own)
                rows += [row | {"share": number}] * (form is not OTHER)
    return rows


@pytest.mark.more
@pytest.mark.parametrize("query", QUERIES)
@pytest.mark.parametrize("seed", sample(range(40 if LONG else 2), in_ci=1))
def test_interleaved_types_and_versions(tmp_path, monkeypatch, compare, seed, query):
    monkeypatch.setattr(indexing, "STEP", 9000)
    chance, path = random.Random(f"{seed}{query}"), tmp_path / "a.ffs"
    write_interleaved(chance, path, trap=chance.randrange(2400))
    options, sound = {"formatName": "row", **QUERIES[query]}, path.read_bytes()
    assert compare(path, mode="DROPMALFORMED", recordsPerBatch=50, **options) > 300
    for _ in range(6):
        path.write_bytes(chance.choice([sound, damage(chance, sound), sound[: chance.randrange(5000, len(sound))]]))
        sizes = {"maxPartitionBytes": chance.choice([None, 50_000]), "maxBatchBytes": chance.choice([None, 60_000])}
        compare(path, resync=True, **options, **draw_options(chance), **sizes)


def test_threads_give_the_rows_that_were_written(tmp_path, monkeypatch, compare):
    monkeypatch.setattr(table, "gains_by_threads", lambda *_: True)
    monkeypatch.setattr(pa, "cpu_count", lambda: 4)
    rows = [row for seed in range(6) for row in write_interleaved(random.Random(seed), tmp_path / f"{seed}.ffs")]
    options = {"formatName": "row", "readerFormat": "oldest", "recordsPerBatch": 150, "maxPartitionBytes": 1}
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    assert list(map(repr, pbio.read_arrow(tmp_path, **options).to_pylist())) == list(map(repr, rows))
    assert compare(tmp_path / "0.ffs", **options) > 300


def test_a_rare_type_after_many_others(tmp_path, compare):
    with (tmp_path / "a.ffs").open("wb") as file, pbio.FileWriter(file) as writer:
        for number in range(6000):
            row = dict.fromkeys(SHARED, 1) | {"text": "t", "share": number}
            writer.data(*(OLD, row) if number % 2000 == 1999 else (OTHER, {"code": number}))
    assert compare(tmp_path, formatName="row") > 4000


def test_the_loop_is_compiled_only_if_a_file_can_be_swept(tmp_path, monkeypatch, compare):
    rows = pa.table({"n": range(5000)})
    pbio.write(rows, tmp_path / "t", compression="zstd")
    (tmp_path / "log.bin").write_bytes(rows["n"].to_numpy().astype("<i8").tobytes())
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    with patch.object(planner, "sweep_kernel") as loop:
        assert pbio.read_arrow(tmp_path / "t")["n"] == rows["n"]
        assert pbio.read_arrow(tmp_path / "log.bin", cHeader="struct row { long long n; };")["n"] == rows["n"]
    loop.assert_not_called()
    pbio.write(rows, tmp_path / "t", mode="append")
    assert compare(tmp_path / "t") > 4000


def test_few_rows_do_not_hold_the_room_of_many(tmp_path, monkeypatch, compare):
    pbio.write(pa.table({"n": [number % 100 for number in range(20_000)]}), tmp_path / "t")
    assert compare(tmp_path / "t", predicate="n < 30", recordsPerBatch=500) > 19_000
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    rows = pbio.read_arrow(tmp_path / "t", predicate="n < 30", recordsPerBatch=500)
    assert rows.get_total_buffer_size() < 1.5 * rows.nbytes


@pytest.mark.more
def test_batches_stay_small_when_strings_grow(tmp_path, monkeypatch, compare):
    texts = ["t" * (1 if number < 3000 else 500) for number in range(6000)]
    pbio.write(pa.table({"text": texts}), tmp_path / "t")
    assert compare(tmp_path / "t", maxBatchBytes=50_000) > 5000
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    assert max(batch.nbytes for batch in pbio.read_batches(tmp_path / "t", maxBatchBytes=50_000)) <= 50_000


@pytest.mark.more
def test_nulls_decimals_and_values_that_no_column_holds(tmp_path, compare):
    numbers = pa.array([None if n % 7 == 0 else n % 100 + 999 * (n == 2500) for n in range(3000)], pa.int16())
    pbio.write(pa.table({"n": numbers, "price": numbers.cast(pa.decimal128(9, 2))}), tmp_path / "t")
    for predicate in ("n <= 0", "price > 98.5", "price BETWEEN 3 AND 4 AND n > 3"):
        assert compare(tmp_path / "t", predicate=predicate) > 2500
    assert compare(tmp_path / "t", predicate="n < 90", schema=pa.schema({"n": pa.int8()}), recordsPerBatch=500) > 1000


@pytest.mark.more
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
    assert compare(tmp_path, channel="a", **ends, filter=FILTER, recordsPerBatch=150) > 300


def test_a_task_begins_with_the_sweep(tmp_path, monkeypatch, compare):
    monkeypatch.setattr(indexing, "STEP", 9000)
    with pbio.open_writer(tmp_path / "a.ffs", {"row": {"n": "int64"}}) as writer:
        writer.write({"n": number} for number in range(5000))
    assert compare(tmp_path, maxPartitionBytes=40_000) == 5000


def make_format(machine, body_version, *, has_text):
    pointer = 8 if machine == "x86-64" else 4
    fields = [FieldLayout("n", "integer", 4, 0), *[FieldLayout("text", "string", pointer, 8)] * has_text]
    return pbio.Format.from_structs([StructLayout("row", tuple(fields), 16)], machine, body_version=body_version)


@pytest.mark.more
@pytest.mark.parametrize("has_text", [False, True])
@pytest.mark.parametrize(("machine", "body_version"), [("x86-64", 2), ("sparc", 2), ("x86-64", 1), ("sparc", 1)])
def test_each_byte_of_a_header_in_a_run_is_checked(tmp_path, compare, machine, body_version, has_text):
    form, path = make_format(machine, body_version, has_text=has_text), tmp_path / "a.ffs"
    with path.open("wb") as file, pbio.FileWriter(file) as writer:
        for number in range(600):
            writer.data(form, {"n": number, "text": "t" * (number % 9)} if has_text else {"n": number})
    assert compare(path) == 600
    sound, offset = path.read_bytes(), pbio.read_arrow(path, metadataColumn="at")["at"][300]["offset"].as_py()
    for at in range(offset, offset + 8 + form.header_size):
        path.write_bytes(sound[:at] + bytes([sound[at] ^ 1 << at % 8]) + sound[at + 1 :])
        assert compare(path, mode="PERMISSIVE", resync=True) > 200


def test_records_that_contain_ffs_bytes(tmp_path, monkeypatch, compare):
    monkeypatch.setattr(indexing, "STEP", 9000)
    monkeypatch.setattr(indexing, "LEAST_SWEPT", 0)
    form, inner = pbio.Format.of({"row": {"n": "int64", "blob": "uint8[]"}}), io.BytesIO()
    with pbio.FileWriter(inner) as writer:
        for _ in range(3):
            writer.data(form, {"n": -1, "blob": []})
    rows = [{"n": number, "blob": list(inner.getvalue()[-(number % 700) :])} for number in range(0, 3000, 7)]
    with pbio.open_writer(tmp_path / "a.ffs", form) as writer:
        writer.write(rows)
    assert compare(tmp_path, maxPartitionBytes=20_000, columns=["n"]) > 300
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    assert pbio.read_arrow(tmp_path, maxPartitionBytes=20_000, columns=["n"])["n"].to_pylist() == [*range(0, 3000, 7)]


def test_a_string_without_its_nul_does_not_end_in_the_next_record(tmp_path, compare):
    path = tmp_path / "a.ffs"
    with pbio.open_writer(path, {"row": {"text": "string"}}, checksums=False) as writer:
        writer.write({"text": "the end" if number == 400 else "t"} for number in range(3000))
    path.write_bytes(path.read_bytes().replace(b"the end\0", b"the end!"))
    assert compare(path, mode="DROPMALFORMED", recordsPerBatch=200) > 500
    assert pbio.read_arrow(path, mode="DROPMALFORMED")["text"].to_pylist() == ["t"] * 2999


def test_a_scaled_number_beyond_float32_is_a_bad_record_among_numbers_alone(tmp_path, monkeypatch, compare):
    old = pbio.Format.of({"row": {"x": {"type": "float32", "units": "mm"}}})
    new = pbio.evolve(old, {"row": {"x": {"type": "float32", "units": "m"}}}, changes={})
    with pbio.open_writer(tmp_path / "a.ffs", new) as writer:
        writer.write({"x": 3e38 if number == 2000 else 1.0} for number in range(4000))
    assert compare(tmp_path, readerFormat="oldest", mode="DROPMALFORMED", recordsPerBatch=500) > 1000
    monkeypatch.setattr(planner, "LEAST_SWEPT", 0)
    with pytest.raises(pbio.PbioError, match=r"(?s)PBIO_VALUE_BEYOND_TYPE.*record 2000"):
        pbio.read_arrow(tmp_path, readerFormat="oldest")


@pytest.mark.parametrize("seed", sample(range(200 if LONG else 6), in_ci=3))
def test_planning_counts_records_and_finds_points_as_the_walk_does(tmp_path, monkeypatch, compare, seed):
    monkeypatch.setattr(indexing, "STEP", 9000)
    monkeypatch.setattr(indexing, "CHUNKS", BatchLimits(100))
    chance, path = random.Random(seed), tmp_path / "a.ffs"
    write_interleaved(chance, path)
    sound = path.read_bytes()
    places = pbio.read_arrow(path, formatName=["row", "status"], schema=pa.schema({"at": PLACE}), metadataColumn="at")
    starts = {(place["offset"], place["ordinal"]) for place in places["at"].to_pylist()}

    def index(least):
        monkeypatch.setattr(indexing, "LEAST_SWEPT", least)
        with path.open("rb") as source:
            file = ListedFile(str(path), FileVersion.of_stat(path.stat()))
            found, error = indexing.index_file(file, source, resync=bool(seed % 2))
        return (found.formats, found.counts, found.is_whole, str(error)), found.points

    points = index(0)[1]
    assert points != index(1 << 60)[1], "nothing was swept"
    assert {(point.offset, point.ordinal) for point in points} <= starts
    assert len(points) >= len(sound) // (9000 + 4096) - 1
    for data in (sound, sound[: chance.randrange(5000, len(sound))], *(damage(chance, sound) for _ in range(6))):
        path.write_bytes(data)
        assert index(0)[0] == index(1 << 60)[0]
