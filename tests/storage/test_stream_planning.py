"""A stream plans the objects that our writers have stored without downloading them."""

import numpy as np
import pyarrow as pa
import pytest

import pbio_spark as pbio
from tests.spark.follow.test_indexed import Query
from tests.spark.local import next_offset
from tests.storage.watched import command, file_of

ROWS = 40_000


def downloads_to_plan(s3, query):
    """The keys of the data files that are downloaded to plan the next batch."""
    s3.requests.clear()
    reader, start = query.start(), query.offsets[-1]
    assert reader.partitions(start, next_offset(reader, start))
    return {request.key for request in s3.requests if request.sent and request.key.endswith((".ffs", ".zst"))}


@pytest.mark.more
@pytest.mark.parametrize("compression", ["none", "zstd"])
def test_written_objects_are_not_downloaded(s3, compression):
    table = pa.table({"n": np.arange(2 * ROWS + 5)})
    pbio.write(table, f"{s3.root}/t", maxRecordsPerFile=ROWS, compression=compression, **s3.options)
    query = Query(f"{s3.root}/t", **s3.options)
    assert not downloads_to_plan(s3, query)
    assert query.run() == list(range(2 * ROWS + 5))


def test_only_objects_that_changed_since_the_index_are_downloaded(s3):
    s3.put("t/a.ffs", file_of(1, 2))
    s3.put("t/b.ffs", file_of(3, 4))
    assert command(s3, "index", f"{s3.root}/t").exit_code == 0
    s3.put("t/b.ffs", file_of(5, 6))
    query = Query(f"{s3.root}/t", **s3.options)
    assert downloads_to_plan(s3, query) == {"t/b.ffs"}
    assert query.run() == [1, 2, 5, 6]


def test_a_stream_stops_at_an_overwrite_of_objects_that_it_has_read(s3):
    s3.put("t/a.ffs", file_of(1, 2))
    s3.put("t/b.ffs", file_of(3, 4))
    query = Query(f"{s3.root}/t", **s3.options)
    assert query.run() == [1, 2, 3, 4]
    for _ in range(2):
        pbio.write(pbio.scan(f"{s3.root}/t", **s3.options), f"{s3.root}/t", mode="overwrite", **s3.options)
    with pytest.raises(pbio.PbioError, match=r"PBIO_READ_AGAIN.*an overwrite"):
        query.run()
