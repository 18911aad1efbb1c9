"""A bucket whose store answers 30 ms late: requests, bytes and time beside Parquet through pyarrow.dataset.

The store is moto on loopback, in a process of its own. Both sides run in this process, without Spark; a write is the
task and the commit that Spark would run. `PBIO_BENCH_DELAY` is the delay in seconds.
"""

from __future__ import annotations

import logging
import os
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from multiprocessing import get_context
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.dataset as ds
from pyarrow.fs import S3FileSystem

import pbio_spark as pbio
from benchmarks import Row, in_turns
from pbio_spark.storage.locations import locate
from pbio_spark.storage.settings import with_options
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.write.job import TaskOutput, WriteJob
from pbio_spark.wire.indexes.sidecar import STEP

DELAY = float(os.environ.get("PBIO_BENCH_DELAY", "0.03"))
FILES, LARGE, REPEATS = 200, 450_000, 3


def serve(ports: Any, counts: Any) -> None:
    """Run the store. `counts` are those of its requests, and of the bytes of objects that it has sent."""
    from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
    from werkzeug.serving import make_server

    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    store, lock = DomainDispatcherApplication(create_backend_app), threading.Lock()

    def app(environ: dict[str, Any], start_response: Any) -> list[bytes]:
        time.sleep(DELAY)
        body = list(store(environ, start_response))
        with lock:
            counts[0] += 1
            counts[1] += sum(map(len, body)) * (environ["REQUEST_METHOD"] == "GET")
        return body

    server = make_server("127.0.0.1", 0, app, threaded=True)
    ports.put(server.port)
    server.serve_forever()


class Bucket:
    """The same jobs for both formats."""

    def __init__(self, port: int, counts: Any) -> None:
        url, self._counts = f"http://127.0.0.1:{port}", counts
        self.options = {"storage.endpoint_url": url, "storage.key": "dummy", "storage.secret": "dummy-secret"}
        locate(with_options("s3://bucket/any", self.options))[0].mkdir("bucket")
        keys = {"access_key": "dummy", "secret_key": "dummy-secret", "region": "us-east-1"}
        self.arrow = S3FileSystem(endpoint_override=url, request_timeout=120, connect_timeout=120, **keys)

    def write(self, table: pa.Table, most: int, name: str = "") -> None:
        folders = ("day",) if "day" in table.column_names else ()
        options = Options(partition_columns=folders, max_records_per_file=most)
        path = with_options(f"s3://bucket/pbio-{name or uuid.uuid4().hex}", self.options)
        job = WriteJob(path, options, table.schema, overwrite=False)
        job.commit([TaskOutput(job.write(table.to_batches(10_000), 0, 0))])

    def write_parquet(self, table: pa.Table, most: int, name: str = "") -> None:
        folders = {"partitioning": ["day"], "partitioning_flavor": "hive"} if "day" in table.column_names else {}
        sizes = {"max_rows_per_file": most, "max_rows_per_group": min(most, 50_000)}
        path = f"bucket/parquet-{name or uuid.uuid4().hex}"
        ds.write_dataset(table, path, filesystem=self.arrow, format="parquet", **sizes, **folders)

    def plan(self, name: str, **options: Any) -> pa.RecordBatchReader:
        return pbio.read_batches(f"s3://bucket/pbio-{name}", **self.options, **options)

    def plan_parquet(self, name: str) -> ds.Dataset:
        return ds.dataset(f"bucket/parquet-{name}", filesystem=self.arrow, partitioning="hive")

    def count(self, work: Callable[[], object]) -> tuple[int, int]:
        """The requests and the downloaded bytes of some work."""
        self._counts[:] = [0, 0]
        work()
        return self._counts[0], self._counts[1]

    def read(self, name: str, below: int | None = None) -> tuple[Callable[[], object], Callable[[], object]]:
        """Our read and Parquet's, of all rows or of the first ones."""
        ours, theirs = ({}, None) if below is None else ({"predicate": f"id < {below}"}, ds.field("id") < below)
        return lambda: self.plan(name, **ours).read_all(), lambda: self.plan_parquet(name).to_table(filter=theirs)


@contextmanager
def served_bucket() -> Iterator[Bucket]:
    """A bucket whose server runs in a process of its own."""
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    context = get_context("spawn")
    ports, counts = context.Queue(), context.Array("q", 2)
    server = context.Process(target=serve, args=(ports, counts), daemon=True)
    server.start()
    try:
        yield Bucket(ports.get(), counts)
    finally:
        server.kill()


def rows() -> Iterator[Row]:
    with served_bucket() as bucket:
        yield from measured(bucket)


def measured(bucket: Bucket) -> Iterator[Row]:
    def timed(what: str, ours: Callable[[], object], theirs: Callable[[], object]) -> Row:
        times = in_turns({"pbio": ours, "Parquet": theirs}, REPEATS)
        return Row(what, "Parquet", times["pbio"], times["Parquet"], goal=1)

    ids = np.arange(FILES * 1000)
    values = {f"v{number}": column for number, column in enumerate(np.random.default_rng(1).random((9, LARGE)))}
    tables = {
        "small": (f"{FILES} files in {FILES // 4} folders", pa.table({"id": ids, "day": ids // 4000}), 1000),
        "large": (f"one file of {LARGE:,} rows", pa.table({"id": np.arange(LARGE), **values}), LARGE),
    }
    for name, (what, table, most) in tables.items():
        writes = partial(bucket.write, table, most), partial(bucket.write_parquet, table, most)
        ours, theirs = (bucket.count(partial(write, name))[0] for write in writes)
        yield Row(f"write {what}", "Parquet", ours, theirs, unit="requests")
        yield timed(f"write {what}", *writes)
        ours, theirs = (bucket.count(partial(plan, name))[0] for plan in (bucket.plan, bucket.plan_parquet))
        yield Row("plan a read", "Parquet", ours, theirs, unit="requests")
        yield Row("plan a read", "the goal", ours, 10, unit="requests", goal=1)
        if bucket.plan(name).read_all().sort_by("id")["id"] != table["id"]:
            raise ValueError(f"the rows of {what} differ")
        yield timed("plan and read all", *bucket.read(name))
        yield timed("plan and read ten rows", *bucket.read(name, 10))
    ours, theirs = (bucket.count(read)[1] for read in bucket.read("large", 10))
    yield Row("downloaded for ten rows", "Parquet", ours, theirs, unit="memory")
    yield Row("downloaded for ten rows", "twice their block", ours, 2 * STEP, unit="memory", goal=1)
