"""Files that are valid but unusual give their rows or an error with a code; never other rows."""

import bz2
import dataclasses
import gzip
import io
import json
import lzma
import struct
import tracemalloc
import zlib

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pb
from pbio_spark.wire import container
from pbio_spark.wire.indexes.sidecar import file_index_from_json, file_index_to_json
from tests.spark.channels.query import Query, columns

CELL = pb.Format.of(
    pb.parse_record({"cell": {"n": "int32", "volts": "float64", "size": "int32", "note": "uint8[size]"}})
)
RAW = b"".join(struct.pack("<i", n) for n in range(1000))


def ffs(*numbers, note=b""):
    with pb.FileWriter(file := io.BytesIO()) as writer:
        for n in numbers:
            writer.data(CELL, {"n": n, "volts": 3.5, "note": list(note), "size": len(note)})
    return file.getvalue()


def lz4_block(data):
    return pa.Codec("lz4_raw").compress(data, asbytes=True)


ARCHIVES = {
    "legacy LZ4": ("a", lambda data: struct.pack("<II", 0x184C2102, len(lz4_block(data))) + lz4_block(data)),
    "Hadoop's LZ4": ("a.lz4", lambda data: struct.pack(">II", len(data), len(lz4_block(data))) + lz4_block(data)),
    "lzma": ("a", lambda data: lzma.compress(data, lzma.FORMAT_ALONE)),
    "compress": ("A.Z", lambda data: b"\x1f\x9d\x8c" + data),
    "zlib": ("a.deflate", zlib.compress),
    "gzip inside": ("a.gz", lambda data: gzip.compress(gzip.compress(data))),
    "bzip2 inside": ("a", lambda data: lzma.compress(bz2.compress(data))),
}


@pytest.mark.more
@pytest.mark.parametrize("kind", ARCHIVES)
def test_archives_that_are_not_read_are_refused_by_name(tmp_path, kind):
    name, pack = ARCHIVES[kind]
    for data, options in ((ffs(1), {}), (RAW, {"cHeader": "struct r { int n; };", "truncatedTail": "ignore"})):
        (tmp_path / name).write_bytes(pack(data))
        with pytest.raises(pb.PbioError, match=rf"this is an archive \({kind}"):
            pb.read_arrow(tmp_path, **options)


def test_xz_is_read_and_written(tmp_path):
    (tmp_path / "raw").write_bytes(lzma.compress(RAW[:400]) + lzma.compress(RAW[400:]))
    assert pb.read_arrow(tmp_path / "raw", cHeader="struct r { int n; };")["n"].to_pylist() == [*range(1000)]
    with pb.open_writer(tmp_path / "a.ffs.XZ", {"r": {"n": "int"}}) as writer:
        writer.write({"n": 7})
    (tmp_path / "b.ffs").write_bytes(lzma.decompress((tmp_path / "a.ffs.XZ").read_bytes()))
    assert list(pb.read(f"{tmp_path}/*.ffs*")) == [{"n": 7}] * 2


def with_wide_window(codec, data):
    if codec == "xz":
        return lzma.compress(data, filters=[{"id": lzma.FILTER_LZMA2, "dict_size": 192 << 20, "mf": lzma.MF_HC3}])
    return b"\x28\xb5\x2f\xfd\0\xa0" + (len(data) << 3 | 1).to_bytes(3, "little") + data  # 1 GB, one raw block


@pytest.mark.more
@pytest.mark.parametrize(("codec", "name"), [("zstd", "a.zst"), ("zstd", "a"), ("xz", "a.xz")])
def test_a_window_beyond_the_limit_is_not_corruption(tmp_path, codec, name):
    (tmp_path / name).write_bytes(with_wide_window(codec, ffs(1)))
    (tmp_path / "b").write_bytes(ffs(2))
    with pytest.raises(pb.PbioError, match="window of more than 128 MB"):
        pb.read_arrow(tmp_path, ignoreCorruptFiles=True)
    with pytest.raises(pb.PbioError, match="window of more than 128 MB"):
        Query(tmp_path, None, columns(("n", pa.int32())), ignoreCorruptFiles=True).batch()


@pytest.mark.more
@pytest.mark.parametrize("kind", [container.ItemKind.DATA, container.ItemKind.FORMAT])
def test_a_small_compressed_file_cannot_claim_much_memory(tmp_path, pbio, kind, monkeypatch):
    monkeypatch.setattr("resource.getrlimit", lambda _: (1 << 30, -1))
    zstd, size = pa.Codec("zstd"), 17 << 24
    word, length = (3 << 24, len(CELL.id) + size) if kind is container.ItemKind.DATA else (2 << 24 | 12, size)
    head = zstd.compress(ffs(1) + struct.pack(">II", word, length) + CELL.id, asbytes=True)
    (path := tmp_path / "a.zst").write_bytes(head + zstd.compress(bytes(1 << 24), asbytes=True) * 17)
    tracemalloc.start()
    try:
        with pytest.raises(pb.PbioError, match=r"(?s)PBIO_RECORD_TOO_LARGE.*decompress the file"):
            pb.read_arrow(path, ignoreCorruptFiles=True)
        assert all("PBIO_RECORD_TOO_LARGE" in (ran := pbio(verb, path)).err + ran.out for verb in ("cat", "verify"))
        assert tracemalloc.get_traced_memory()[1] < size // 2
    finally:
        tracemalloc.stop()


@pytest.mark.more
@pytest.mark.parametrize("options", [{}, {"recordsPerBatch": 4}])
@pytest.mark.parametrize("described", [True, False])
def test_a_torn_record_is_not_completed_by_what_was_appended(tmp_path, pbio, options, described):
    first = ffs(0, 1, 2, 3)
    size = len(first) - len(ffs(0, 1, 2))
    appended = ffs(7, 8, 9)[4:] if described else ffs(7, 8, 9)[-3 * size :]
    for lost in range(1, size):
        (path := tmp_path / "a.ffs").write_bytes(first[:-lost] + appended)
        table = pb.read_arrow(path, resync=True, mode="DROPMALFORMED", **options)
        assert table["n"].to_pylist() == [0, 1, 2, 7, 8, 9], lost
    path.write_bytes(first[:-7] + appended)
    assert pb.read_arrow(path, mode="DROPMALFORMED", **options)["n"].to_pylist() == [0, 1, 2]
    lines = pbio("cat", path, "--skip-bad", "--json").out.splitlines()
    assert [json.loads(line)["value"]["n"] for line in lines] == [0, 1, 2, 7, 8, 9]


@pytest.mark.more
@pytest.mark.parametrize("lost", range(1, 6))
def test_a_torn_record_is_not_completed_by_the_start_of_another_file(tmp_path, lost):
    (tmp_path / "a.ffs").write_bytes(ffs(0, 1)[:-lost] + ffs(7, 8))
    assert pb.read_arrow(tmp_path, resync=True, mode="DROPMALFORMED")["n"].to_pylist() == [0, 7, 8]
    with pytest.raises(pb.PbioError, match="torn"):
        pb.read_arrow(tmp_path)


@pytest.mark.parametrize("compress", [gzip.compress, lzma.compress])
def test_a_padded_file_can_be_continued(tmp_path, compress):
    (tmp_path / "a").write_bytes(compress(ffs(1)) + bytes(512))
    with pb.FileWriter(tmp_path / "a", append=True) as writer:
        writer.data(CELL, {"n": 2, "volts": 0, "size": 0, "note": []})
    assert pb.read_arrow(tmp_path)["n"].to_pylist() == [1, 2]


@pytest.mark.parametrize("duration", [np.timedelta64(2**40, "D"), np.timedelta64(3, "M")])
def test_durations_that_no_column_holds_are_refused(tmp_path, duration):
    rows = np.array([(duration,)], [("took", duration.dtype)])
    for given in (rows, {"took": duration}):
        with pytest.raises(pb.PbioError, match="PBIO_BAD_VALUE"), pb.open_writer(tmp_path / "a", rows.dtype) as writer:
            writer.write(given)


@pytest.mark.more
def test_a_record_that_carries_a_file_is_not_torn(tmp_path):
    (tmp_path / "a.ffs").write_bytes(ffs(1, 2, note=ffs(5, 6, 7, 8))[:-9])
    assert pb.read_arrow(tmp_path, truncatedTail="ignore")["n"].to_pylist() == [1]


@pytest.mark.more
def test_statistics_without_samples_are_ignored(tmp_path, pbio):
    (tmp_path / "a.ffs").write_bytes(ffs(1, 2))
    pbio("index", tmp_path / "a.ffs")
    index = file_index_from_json((sidecar := tmp_path / ".a.ffs.outline").read_text())
    assert index.ranges
    for samples in ((), (1,)):
        sidecar.write_text(file_index_to_json(dataclasses.replace(index, samples=samples)))
        assert [len(pb.read_arrow(tmp_path / "a.ffs", predicate=f"n < {n}")) for n in (0, 2)] == [0, 1]


@pytest.mark.parametrize("dtype", ["M8[10ms]", ">M8[15m]", "M8[3D]", "M8[250us]", "m8[100ms]", "m8[2h]"])
def test_numpy_times_with_a_multiple_of_a_unit(tmp_path, dtype):
    rows = np.array([(7000,)], [("at", dtype)])
    with pb.open_writer(tmp_path / "a.ffs", rows.dtype) as writer:
        writer.write(rows)
        writer.write({"at": rows["at"][0]})
        with pytest.raises(pb.PbioError, match="PBIO_BAD_VALUE"):
            writer.write(np.array([(2**62,)], rows.dtype))
    (wanted,) = rows["at"].astype("M8[D]" if "D" in dtype else f"{rows.dtype[0].kind}8[us]").tolist()
    assert pb.read_arrow(tmp_path)["at"].to_pylist() == [wanted] * 2


@pytest.mark.more
@pytest.mark.parametrize("members", ["", "int a, b, c;"])
def test_text_in_records_that_a_predicate_excludes_is_not_an_error(tmp_path, members):
    padding = bytes(12 * bool(members))
    records = [struct.pack("<i4s", 1, b"ok") + padding] * 40 + [struct.pack("<i4s", 0, b"\xff\xfe") + padding]
    (tmp_path / "log").write_bytes(b"".join(records * 2))
    options = {"cHeader": f"struct r {{ int kind; char note[4]; {members} }};", "recordsPerBatch": 30}
    assert pb.read_arrow(tmp_path, predicate="kind = 1", **options)["note"].to_pylist() == ["ok"] * 80
    assert len(pb.read_arrow(tmp_path, predicate="kind = 1 AND note = 'ok'", **options)) == 80
    with pytest.raises(pb.PbioError, match="PBIO_BAD_STRING"):
        pb.read_arrow(tmp_path, predicate="kind < 2", **options)
