"""Records after those that a file's header counts are a doubt; padding and a confirmed trailer are none."""

import gzip
import os
import re
import struct

import pytest

import pbio_spark as pbio
from tests.spark.ingest.job import Job

pytestmark = pytest.mark.more

HEADER = "struct head { unsigned count; }; struct sample { int magic, n; };"
COUNTED = {"cHeader": HEADER, "cStruct": "sample", "cFileHeader": "head", "recordCount": "count"}


@pytest.fixture(params=[{}, {"cSync": "magic == 7"}], ids=["plain", "framed"])
def options(request):
    return {**COUNTED, **request.param, "strict": "all"}


def pack_log(counted, written=100):
    return struct.pack("<I", counted) + b"".join(struct.pack("<ii", 7, n) for n in range(written))


@pytest.mark.parametrize("counted", [0, 50, 99])
@pytest.mark.parametrize(("name", "compress"), [("a.bin", bytes), ("a.bin.gz", gzip.compress)])
def test_a_stale_count_is_a_doubt_that_either_remedy_settles(tmp_path, caplog, options, counted, name, compress):
    (tmp_path / name).write_bytes(compress(pack_log(counted)))
    assert len(pbio.read_arrow(tmp_path, **options | {"strict": False})) == counted
    assert caplog.text.count("PBIO_DOUBTFUL_LAYOUT") == 1
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT") as refusal:
        pbio.scan(tmp_path, **options).count()
    confirmed = re.search('recordCount="(.*)"', refusal.value.hint)[1]
    assert len(pbio.read_arrow(tmp_path, **options | {"recordCount": confirmed})) == counted
    del options[re.search(r"leave out (\w+)", refusal.value.hint)[1]]
    assert pbio.read_arrow(tmp_path, **options)["n"].to_pylist() == [*range(100)]


def test_a_log_that_is_split_into_tasks_is_checked_too(tmp_path, options):
    (tmp_path / "a.bin").write_bytes(pack_log(97) + bytes(64))
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT") as refusal:
        pbio.read_arrow(tmp_path, maxPartitionBytes=200, **options)
    assert "leave out" not in refusal.value.hint, "the padding would become rows"


@pytest.mark.parametrize("rest", [bytes(800), b"\xff" * 333, b"END OF THE LOG\n", b"\1\2\3"], ids=len)
def test_padding_and_a_short_trailer_are_no_doubt(tmp_path, options, rest):
    (tmp_path / "a.bin").write_bytes(pack_log(100) + rest)
    assert len(pbio.read_arrow(tmp_path, **options)) == 100


@pytest.mark.parametrize("count", [3, "3"])
def test_a_literal_count_is_no_doubt(tmp_path, options, count):
    (tmp_path / "a.bin").write_bytes(pack_log(0))
    assert len(pbio.read_arrow(tmp_path, **options | {"recordCount": count})) == 3


@pytest.mark.parametrize("counted", [0, 7])
def test_a_stream_waits_for_a_running_logger_and_stops_for_a_crashed_one(tmp_path, options, counted):
    job = Job(tmp_path, **options)
    (path := tmp_path / "a.bin").write_bytes(pack_log(counted))
    assert len(job.run()) == counted
    os.utime(path, (path.stat().st_mtime - 3600,) * 2)
    for _ in range(2):
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_LAYOUT"):
            job.run()
    path.write_bytes(pack_log(100))
    assert [row["n"] for row in job.run()] == [*range(counted, 100)]
