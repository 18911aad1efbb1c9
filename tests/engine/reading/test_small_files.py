"""A folder of small files gives the rows and errors that its files give one by one, in the usual way."""

import gzip
import logging
import struct
from random import Random
from unittest.mock import patch

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.engine.columns import Decoder
from pbio_spark.engine.reading.walking import chunks
from pbio_spark.wire import MAGIC

OLD = {"r": {"n": "int64", "km": "float64", "name": "string"}}
NEW = {"r": {"n": "int64", "m": "float64", "name": "string", "marks": "int32[]"}}
HEADER = "struct r { long long n; unsigned flag : 1; };"


def write_files(folder, chance):
    """Files of one or several versions, byte orders and names, some compressed, in three partitions."""
    new = pbio.evolve(OLD, NEW, changes={"km": "m / 1000"})
    kinds = [
        (pbio.Format.of(OLD), {"km": 1.5}),
        (pbio.Format.of(OLD, machine="be32"), {"km": 2.5}),
        (new, {"m": 3500.0, "marks": [1, 2]}),
    ]
    other = pbio.Format.of({"other": {"x": "int32"}})
    for number in range(12):
        path = folder / f"day={number // 5}" / f"{number:02}.ffs"
        path.parent.mkdir(exist_ok=True)
        with pbio.FileWriter(path) as writer:
            for row in range(chance.randrange(1, 6)):
                form, values = chance.choice(kinds)
                writer.data(form, {"n": 10 * number + row, "name": chance.choice([None, "", "é"]), **values})
                if chance.random() < 0.2:
                    writer.data(other, {"x": 1})
                    writer.comment("between records")
        if number % 4 == 3:
            path.write_bytes(gzip.compress(path.read_bytes()))
    return sorted(folder.glob("*/*.ffs"))


def corrupt(path, chance):
    content = bytearray(path.read_bytes())
    match chance.randrange(4):
        case 0:
            del content[chance.randrange(len(content)) :]
        case 1:  # Another file begins inside the last record.
            content[-len(MAGIC) :] = content
        case _:
            content[-chance.randrange(1, 40)] ^= 0xC0
    path.write_bytes(content)


def read(folder, caplog, **options):
    """The rows or the error, and the warnings."""
    caplog.clear()
    try:
        result = repr(pbio.read_arrow(folder, **options).to_pylist())
    except pbio.PbioError as error:
        result = str(error)
    return result, sorted(record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING)


@pytest.mark.more
@pytest.mark.parametrize(
    "options",
    [
        {},
        {"mode": "DROPMALFORMED", "ignoreCorruptFiles": True},
        {"mode": "PERMISSIVE", "columnNameOfCorruptRecord": "bad", "ignoreCorruptFiles": True},
        {"mode": "PERMISSIVE", "metadataColumn": "at"},
        {"mode": "DROPMALFORMED", "predicate": "km > 2", "recordsPerBatch": 4},
        {"readerFormat": "oldest", "filter": "{ return 100 / (input.n - 71) != 5; }"},
    ],
    ids=["strict", "dropping", "permissive", "metadata", "predicate", "trap"],
)
def test_rows_errors_and_warnings_are_those_of_the_usual_walk(tmp_path, caplog, options):
    for seed in range(4):
        chance, folder = Random(seed), tmp_path / str(seed)
        folder.mkdir()
        for path in chance.sample(write_files(folder, chance), seed):
            corrupt(path, chance)
        together = read(folder, caplog, formatName="r", **options)
        with patch.object(chunks, "walk_whole_file", return_value=None):
            assert together == read(folder, caplog, formatName="r", **options)
        assert seed or "filter" in options or together[0].startswith("[{'n': ")


def test_files_of_one_partition_share_a_call_of_one_decoder(tmp_path):
    for number in range(9):
        (folder := tmp_path / f"day={number // 3}").mkdir(exist_ok=True)
        (folder / f"{number}.bin").write_bytes(struct.pack("qq", number, number % 2) * 2)
    with patch.object(Decoder, "decode", autospec=True, side_effect=Decoder.decode) as decode:
        rows = pbio.read_arrow(tmp_path, cHeader=HEADER).to_pylist()
    assert rows == [{"n": n, "flag": n % 2, "day": n // 3} for n in range(9) for _ in range(2)]
    assert [len(call.args[1]) for call in decode.call_args_list] == [6, 6, 6]
    assert len({call.args[0] for call in decode.call_args_list}) == 1


def test_partitions_of_zero_and_minus_zero_stay_apart(tmp_path):
    for name in ("-0.0", "0.0"):
        (tmp_path / f"x={name}").mkdir()
        (tmp_path / f"x={name}" / "log.bin").write_bytes(bytes(16))
    table = pbio.read_arrow(tmp_path, cHeader=HEADER, schema=pa.schema({"n": "int64", "x": "double"}))
    assert repr(table["x"].to_pylist()) == "[-0.0, 0.0]"


@pytest.mark.parametrize(("is_bad", "code"), [(True, "PBIO_VALUE_BEYOND_TYPE"), (False, "PBIO_PATH_NOT_FOUND")])
def test_a_bad_record_is_reported_before_a_later_file_that_has_vanished(tmp_path, is_bad, code):
    for number, value in enumerate([1, 2**40 * is_bad, 3]):
        with pbio.open_writer(tmp_path / f"{number}.ffs", {"r": {"n": "int64"}}) as writer:
            writer.write({"n": value})
    batches = pbio.read_batches(tmp_path, schema=pa.schema({"n": "int32"}))
    (tmp_path / "2.ffs").unlink()
    with pytest.raises(pbio.PbioError, match=code) as raised:
        batches.read_all()
    assert raised.value.file == str(tmp_path / ("1.ffs" if is_bad else "2.ffs"))
