"""A file keeps each accepted row once, wherever a signal interrupts its writer."""

from __future__ import annotations

import gc
import io
import os
import signal
import threading
import time
from contextlib import suppress
from functools import partial

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.spellings import type_to_format
from pbio_spark.storage import compressed
from pbio_spark.tables.write import record_writer
from pbio_spark.wire import FileWriter, Scanner, decode, encode
from pbio_spark.wire import writer as wire_writer
from pbio_spark.wire.container import ItemKind
from pbio_spark.wire.indexes.index import IndexCheck
from tests.interrupts import SIGNAL, check_once, each_point, raising_handler

TYPE = {"sample": {"n": "int64", "note": "*int64"}}
FORMAT = type_to_format(TYPE, "native")

KINDS = {
    "plain": {},
    "indexed": {"indexed": True},
    "append": {"append": True, "indexed": True},
    "zstd": {"compression": "zstd"},
    "lz4": {"compression": "lz4"},
    "gzip": {"compression": "gzip", "append": True},
    "bzip2": {"compression": "bzip2"},
}


@pytest.fixture(autouse=True)
def small_buffers(monkeypatch):
    """Let a few rows fill each buffer."""
    monkeypatch.setattr(record_writer, "_PENDING", 3)
    monkeypatch.setattr(compressed, "FRAME", 150)
    monkeypatch.setattr(io, "DEFAULT_BUFFER_SIZE", 200)
    monkeypatch.setattr(os, "fsync", lambda _: None)


def row(number):
    return {"n": number, "note": None}


def read_numbers(data):
    """Return the numbers in the bytes of a file, after checking its index."""
    scanner = Scanner(compressed.decompressed(io.BytesIO(data), ""))
    index, numbers = IndexCheck(scanner), []
    for item in scanner.items():
        assert not list(index.check(item))
        if item.kind is ItemKind.DATA:
            record = scanner.window.read(item.offset + 8, item.end - item.offset - 8)
            numbers.append(decode(FORMAT, bytes(record))["n"])
    assert not list(index.end(scanner.offset))
    return numbers


def calls_of_open_writer(writer):
    """Yield calls, each with the numbers of the rows that it writes."""
    for number in range(1, 5):
        yield partial(writer.write, row(number)), [number]
    yield partial(writer.write, {"n": 5}), [5]  # which waits to be encoded with others
    yield writer.flush, []
    yield partial(writer.write, [row(6), row(7)]), [6, 7]
    yield partial(writer.comment, "a comment"), []
    yield partial(writer.write, row(8)), [8]


def calls_of_file_writer(writer):
    for number in range(1, 10):
        yield partial(writer.data, FORMAT, encode(FORMAT, row(number))), [number]
    yield writer.flush, []
    yield partial(writer.data, FORMAT, row(10)), [10]


def calls_with_a_table(writer):
    yield partial(writer.write, row(1)), [1]
    yield partial(writer.write, pa.table({"n": [2, 3], "note": [0, 0]})), [2, 3]
    yield partial(writer.write, row(4)), [4]


def run(writer, calls, interrupter, *, goes_on):
    """Make the calls and close the writer. Return the numbers that were accepted, and those that were interrupted."""
    accepted, interrupted = [], []
    for call, numbers in calls:
        if interrupter.run(call):
            accepted += numbers
            continue
        interrupted += numbers
        if not goes_on:
            writer.__exit__(KeyboardInterrupt, KeyboardInterrupt(), None)
            return accepted, interrupted
    if not interrupter.run(writer.close):
        writer.close()
    return accepted, interrupted


def check_each_point(path, open_file, calls_of, options, *, goes_on, stride=1):
    for interrupter in each_point(stride):
        path.unlink(missing_ok=True)
        if options.get("append"):
            with open_file(path, **options | {"append": False}):
                pass
        writer = open_file(path, **options)
        accepted, interrupted = run(writer, calls_of(writer), interrupter, goes_on=goes_on)
        check_once(read_numbers(path.read_bytes()), accepted, interrupted)


def open_writer(path, **options):
    """Open a writer that has made its encoder, which has many points and stores nothing."""
    writer = pbio.open_writer(path, FORMAT, **options)
    writer._writer.quick_item(row(0))
    return writer


def test_a_block_that_ctrl_c_ends_keeps_its_rows(tmp_path):
    open_file = partial(pbio.open_writer, type=TYPE)
    check_each_point(tmp_path / "a.ffs", open_file, calls_of_open_writer, KINDS["zstd"], goes_on=False, stride=13)


@pytest.mark.more
@pytest.mark.release_cases("lz4-*", "bzip2-*", "append-False", "gzip-*", "plain-False", "zstd-False")
@pytest.mark.parametrize("goes_on", [False, True])
@pytest.mark.parametrize("kind", KINDS)
def test_open_writer_stores_each_accepted_row_once(tmp_path, kind, goes_on):
    check_each_point(tmp_path / "a.ffs", open_writer, calls_of_open_writer, KINDS[kind], goes_on=goes_on)


@pytest.mark.more
@pytest.mark.parametrize("kind", ["indexed", "zstd"])
def test_an_interrupted_table_costs_no_other_row(tmp_path, kind):
    with open_writer(tmp_path / "first.ffs") as writer:  # an import must not be interrupted
        writer.write(pa.table({"n": [1], "note": [0]}))
    check_each_point(tmp_path / "a.ffs", open_writer, calls_with_a_table, KINDS[kind], goes_on=True, stride=7)


@pytest.mark.more
@pytest.mark.release_cases("plain-False", "zstd-False")
@pytest.mark.parametrize("goes_on", [False, True])
@pytest.mark.parametrize("kind", ["plain", "indexed", "zstd"])
def test_a_file_writer_stores_each_accepted_record_once(tmp_path, kind, goes_on):
    check_each_point(tmp_path / "a.ffs", FileWriter, calls_of_file_writer, KINDS[kind], goes_on=goes_on)


@pytest.mark.more
@pytest.mark.parametrize("kind", ["indexed", "zstd"])
def test_a_file_object_gets_each_accepted_record_once(kind):
    for interrupter in each_point():
        file = io.BytesIO()
        writer = FileWriter(file, **KINDS[kind])
        accepted, interrupted = run(writer, calls_of_file_writer(writer), interrupter, goes_on=True)
        check_once(read_numbers(file.getvalue()), accepted, interrupted)


@pytest.mark.more
@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_an_interrupted_write_replaces_a_file_whole_or_not_at_all(tmp_path):
    path = tmp_path / "a.ffs.zst"
    old, new = pa.table({"n": [0]}), pa.table({"n": [1, 2]})
    pbio.write(old, path)
    earlier = path.read_bytes()
    pbio.write(new, path, mode="overwrite")
    later = path.read_bytes()
    for interrupter in each_point(41):
        path.write_bytes(earlier)
        interrupter.run(partial(pbio.write, new, path, mode="overwrite"))
        assert path.read_bytes() in (earlier, later)


def test_an_interrupt_while_a_write_opens_its_file_keeps_the_earlier_one(tmp_path, monkeypatch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    path = tmp_path / "a.ffs"
    pbio.write(pa.table({"n": [0]}), path)
    monkeypatch.setattr(wire_writer.ItemWriter, "__init__", interrupt)
    with suppress(KeyboardInterrupt):
        pbio.write(pa.table({"n": [1]}), path, mode="overwrite")
    gc.collect()
    assert pbio.read_arrow(path)["n"].to_pylist() == [0]
    assert list(tmp_path.iterdir()) == [path]


def test_a_timeout_is_not_taken_for_an_error_of_the_disk(tmp_path, monkeypatch):
    def time_out(*_):
        raise TimeoutError

    def slow_write(*arguments, write=os.pwrite):
        signal.raise_signal(SIGNAL)
        return write(*arguments)

    path = tmp_path / "a.ffs"
    with raising_handler(time_out), open_writer(path) as writer:
        writer.write(row(1))
        with monkeypatch.context() as patch:
            patch.setattr(os, "pwrite", slow_write)
            with pytest.raises(TimeoutError):
                writer.flush()
    assert read_numbers(path.read_bytes()) == [1]


def test_one_signal_ends_the_wait_for_a_stuck_file_and_later_calls_say_so(tmp_path, monkeypatch):
    monkeypatch.setattr(wire_writer, "PATIENCE", 0.05)
    path = tmp_path / "pipe"
    os.mkfifo(path)
    unread = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
    writer = pbio.open_writer(path, {"sample": {"text": "string"}})
    writer.write({"text": "x" * (4 << 20)})
    timer = threading.Timer(0.1, signal.pthread_kill, (threading.get_ident(), SIGNAL))
    with raising_handler():
        timer.start()
        with pytest.raises(KeyboardInterrupt):
            writer.flush()
    for call in (partial(writer.write, {"text": ""}), writer.flush, writer.close, writer.close):
        with pytest.raises(pbio.PbioError) as raised:
            call()
        assert raised.value.code == "PBIO_OUTCOME_UNKNOWN"
    os.close(unread)


def test_a_signal_does_not_tear_a_record_in_a_named_pipe(tmp_path):
    def read_after_the_signal():
        with open(tmp_path / "pipe", "rb") as pipe:
            pipe.peek(1)
            signal.pthread_kill(threading.main_thread().ident, SIGNAL)
            time.sleep(0.1)
            (tmp_path / "copy.ffs").write_bytes(pipe.read())

    os.mkfifo(tmp_path / "pipe")
    reader = threading.Thread(target=read_after_the_signal)
    reader.start()
    form = type_to_format({"sample": {"text": "string"}}, "native")
    with raising_handler(), FileWriter(tmp_path / "pipe") as writer:
        with pytest.raises(KeyboardInterrupt):
            writer.data(form, {"text": "x" * (1 << 20)})
        writer.data(form, {"text": "last"})
    reader.join()
    assert pbio.read_arrow(tmp_path / "copy.ffs")["text"].to_pylist() == ["x" * (1 << 20), "last"]
