"""In a lenient mode, records whose type or unit does not fit the columns are bad records."""

import pyarrow as pa
import pytest

import pbio_spark as pb
from tests.spark.by_hand import save
from tests.spark.channels.query import Query, columns

LETTER = pa.struct([("reason", pa.string()), ("bytes", pa.binary())])
COLUMNS = (("n", pa.int64()), ("x", pa.float64()), ("_corrupt_record", LETTER))


def form_of(type_, unit=None):
    x = pb.Field("x", type_, pb.Notes(units=unit))
    return pb.Format.of(pb.record("r", [pb.Field("n", pb.INT64), x]))


GOOD = form_of(pb.FLOAT64, "m")
MISFITS = {
    "type": (form_of(pb.STRING), "far" * 500_000),
    "unit": (form_of(pb.FLOAT64, "s"), 2.0),
    "shape": (form_of(pb.Array(pb.FLOAT64, (2,))), [1.0, 2.0]),
}


def send(path, *records):
    with path.open("wb") as file, pb.FileWriter(file) as writer:
        for n, (form, x) in enumerate(records):
            writer.data(form, pb.encode(form, {"n": n, "x": x}))


@pytest.mark.parametrize("kind", MISFITS)
def test_a_stream_goes_on_and_the_record_can_be_replayed(tmp_path, caplog, kind):
    bad = form, x = MISFITS[kind]
    send(tmp_path / "0.ffs", (GOOD, 0.5))
    query = Query(tmp_path, schema=columns(*COLUMNS), mode="PERMISSIVE")
    assert [row["x"] for row in query.batch()] == [0.5]
    send(tmp_path / "1.ffs", bad)
    (row,) = query.batch()
    assert (row["n"], pb.decode(form, row["_corrupt_record"]["bytes"])) == (None, {"n": 0, "x": x})
    assert all(
        part in row["_corrupt_record"]["reason"] for part in ("INCOMPATIBLE_TYPE", "1.ffs", form.id.hex(), "$.x")
    )
    send(tmp_path / "2.ffs", (GOOD, 1.5), bad, (GOOD, 2.5))
    assert [row["x"] for row in query.batch()] == [1.5, None, 2.5]
    assert caplog.text.count("all records of a format are bad") == 1
    send(tmp_path / "3.ffs", bad, (GOOD, 3.5))
    restarted = Query(tmp_path, query.offset, columns(*COLUMNS), mode="PERMISSIVE")
    assert [row["x"] for row in restarted.batch()] == [None, 3.5]
    with pytest.raises(pb.PbioError, match="PBIO_INCOMPATIBLE_TYPE"):
        Query(tmp_path, query.offset, columns(*COLUMNS[:2])).batch()


@pytest.mark.parametrize("options", [{}, {"predicate": "x > 0"}, {"scanLimit": 1}])
def test_a_batch_leaves_them_out(tmp_path, options):
    send(tmp_path / "0.ffs", (GOOD, 0.5), MISFITS["shape"], (GOOD, 1.5))
    table = pb.read_arrow(tmp_path, schema=pa.schema(COLUMNS[:2]), mode="DROPMALFORMED", **options)
    assert table["n"].to_pylist() == [0, 2]


def test_columns_that_fit_nothing_are_an_error_unless_the_records_are_kept(tmp_path):
    send(tmp_path / "0.ffs", MISFITS["shape"])
    with pytest.raises(pb.PbioError, match="PBIO_INCOMPATIBLE_TYPE"):
        pb.read_arrow(tmp_path, schema=pa.schema(COLUMNS[:2]), mode="PERMISSIVE")
    assert pb.read_arrow(tmp_path, schema=pa.schema(COLUMNS), mode="PERMISSIVE")["_corrupt_record"].null_count == 0


def test_events_of_a_channel(space):
    form, x = MISFITS["shape"]
    space.create_channel("bad", form).submit({"n": 0, "x": x})
    space.create_channel("good", GOOD).submit({"n": 1, "x": 0.5})
    query = Query(space, None, columns(*COLUMNS), channels="bad,good", mode="PERMISSIVE", startingOffsets="earliest")
    assert {(row["x"], row["_corrupt_record"] is None) for row in query.batch()} == {(None, False), (0.5, True)}


@pytest.mark.more
def test_saved_bad_records_are_read_back_as_a_column(tmp_path):
    send(tmp_path / "0.ffs", (GOOD, 0.5), MISFITS["shape"])
    table = pb.read_arrow(tmp_path, schema=pa.schema(COLUMNS), mode="PERMISSIVE")
    save(tmp_path / "saved", *table.to_batches())
    assert pb.read_arrow(tmp_path / "saved").to_pylist() == table.to_pylist()
