"""Zeros before further records are damage. `truncatedTail` covers only a real tail."""

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.wire import ItemKind, Scanner
from tests import command
from tests.spark.channels.query import Query, columns

run = command.pbio

COUNT = pbio.Format.of({"count": {"n": "int64", "more": "int64[9]"}})
COLUMNS = columns(("n", pa.int64()))
GO_ON = {"resync": True, "mode": "DROPMALFORMED"}


def write(path, count=500, *, indexed=False):
    """Write a log as another program does. Returns the items of its records."""
    with pbio.FileWriter(path, indexed=indexed) as writer:
        for n in range(count):
            writer.data(COUNT, {"n": n, "more": [-1] * 9})
    return [item for item in Scanner(path.read_bytes()).items() if item.kind is ItemKind.DATA]


def zero(path, start, length):
    with path.open("r+b") as file:
        file.seek(start)
        file.write(bytes(length))


def find_error(call):
    with pytest.raises(pbio.PbioError) as caught:
        call()
    return caught.value


@pytest.mark.parametrize("options", [{}, {"truncatedTail": "ignore"}, {"strict": False}], ids=str)
@pytest.mark.parametrize("length", [256, 4096])
def test_a_hole_stops_batches_and_streams(tmp_path, options, length):
    items = write(path := tmp_path / "a.ffs")
    zero(path, items[100].offset, length)
    for call in (lambda: pbio.read_arrow(path, **options), lambda: Query(tmp_path, None, COLUMNS, **options).batch()):
        error = find_error(call)
        assert (error.code, error.offset) == ("PBIO_BAD_ITEM", items[100].offset)
        assert "truncatedTail" not in error.hint


def test_the_record_in_which_a_zeroed_sector_begins_is_no_row(tmp_path, caplog):
    items = write(path := tmp_path / "a.ffs")
    torn = next(item for item in items[100:] if 8 <= item.end % 512 < 64)
    zero(path, start := torn.end - torn.end % 512, 4096)
    assert find_error(lambda: pbio.read_arrow(path)).offset == torn.offset
    kept = [item.ordinal for item in items if item.end <= start or item.offset >= start + 4096]
    assert pbio.read_arrow(path, **GO_ON).to_pylist() == [{"n": n, "more": [-1] * 9} for n in kept]
    assert "leaves out" in caplog.text


@pytest.mark.parametrize("options", [{"mode": "DROPMALFORMED"}, {"ignoreCorruptFiles": True}], ids=str)
def test_a_stream_logs_the_loss_that_an_option_orders(tmp_path, caplog, options):
    items = write(path := tmp_path / "a.ffs")
    zero(path, items[100].offset, 4096)
    assert Query(tmp_path, None, COLUMNS, **options).numbers() == [list(range(100))]
    assert "zero bytes" in caplog.text


def test_a_batch_finds_the_records_between_a_huge_hole_and_preallocated_space(tmp_path):
    items = write(path := tmp_path / "a.ffs")
    data = path.read_bytes()
    path.write_bytes(data[: items[100].offset] + bytes(17 << 20) + data[items[100].offset :] + bytes(1 << 20))
    assert find_error(lambda: pbio.read_arrow(path, truncatedTail="ignore")).code == "PBIO_BAD_ITEM"


def test_zeros_to_the_end_are_a_tail(tmp_path):
    items = write(path := tmp_path / "a.ffs")
    zero(path, items[100].offset, path.stat().st_size)
    assert find_error(lambda: pbio.read_arrow(path)).code == "PBIO_TRUNCATED"
    assert pbio.read_arrow(path, truncatedTail="ignore")["n"].to_pylist() == list(range(100))


def test_a_stream_waits_at_a_reserved_last_index_block(tmp_path):
    query = Query(tmp_path, None, COLUMNS)
    with pbio.FileWriter(path := tmp_path / "a.ffs", indexed=True) as writer:
        for n in range(20):
            writer.data(COUNT, {"n": n, "more": [-1] * 9})
        writer.flush()
        assert find_error(lambda: pbio.read_arrow(path)).code == "PBIO_TRUNCATED"
        (first,) = query.numbers()
    (second,) = query.numbers()
    assert first + second == list(range(20))


def test_a_reserved_index_block_after_a_record_that_ends_in_zeros_is_no_hole(tmp_path):
    query, delivered = Query(tmp_path, None, COLUMNS), []
    with pbio.open_writer(tmp_path / "a.ffs", {"r": {"n": "int64", "v": "float64[100]"}}, indexed=True) as writer:
        for n in range(40):
            writer.write({"n": n, "v": [1.0] + [0.0] * 99})
            writer.flush()
            delivered += query.numbers() if n % 4 == 3 else []
    assert [n for batch in delivered + query.numbers() for n in batch] == list(range(40))


def test_the_record_in_which_the_zeros_of_a_tail_begin_is_no_row(tmp_path):
    items = write(path := tmp_path / "a.ffs")
    for into in (12, 60):  # in the ID of its format, and in its values
        torn = next(item for item in reversed(items[:400]) if into <= -item.offset % 512 < into + 8)
        zero(path, torn.offset + -torn.offset % 512, 1 << 16)
        assert "truncatedTail" in find_error(lambda: pbio.read_arrow(path)).hint
        assert pbio.read_arrow(path, truncatedTail="ignore")["n"].to_pylist() == list(range(torn.ordinal))
        if into > 12:
            assert pbio.scan(path, truncatedTail="ignore", acceptDoubts="zeros").count() == torn.ordinal + 1
        items = write(path)


def test_commands_that_skip_a_zeroed_sector_give_all_other_records(tmp_path, run):
    items = write(path := tmp_path / "a.ffs")
    torn = next(item for item in items[100:] if 8 <= item.end % 512 < 64)
    zero(path, start := torn.end - torn.end % 512, 4096)
    kept = sum(item.end <= start or item.offset >= start + 4096 for item in items)
    assert len(run("cat", "--skip-bad", path).out.splitlines()) == kept
    assert run("convert", "--skip-bad", path, "-o", tmp_path / "b.ffs").code == 0
    assert pbio.scan(tmp_path / "b.ffs").count() == kept
