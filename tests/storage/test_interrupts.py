"""A signal that interrupts a writer of an object costs no row, and can end the wait for a stuck store."""

from __future__ import annotations

import gc
import signal
import threading

import pytest

import pbio_spark as pbio
from pbio_spark.storage import upload
from pbio_spark.wire import writer as wire_writer
from tests.interrupts import SIGNAL, raising_handler

pytestmark = pytest.mark.more


def open_with_a_row(s3, name, on_put):
    """Open a writer with one row. The store signals this thread when the object comes, and then calls `on_put`."""
    thread = threading.get_ident()

    def answer(request):
        if request.kind == "PUT":
            signal.pthread_kill(thread, SIGNAL)
            on_put()

    writer = pbio.open_writer(f"{s3.root}/{name}", {"sample": {"n": "int64"}}, **s3.options)
    writer.write({"n": 1})
    s3.answer = answer
    return writer


@pytest.mark.parametrize("name", ["a.ffs", "a.ffs.zst"])
def test_close_stores_the_object_before_ctrl_c_takes_effect(s3, name, monkeypatch):
    monkeypatch.setattr(wire_writer, "PATIENCE", 60)
    writer = open_with_a_row(s3, name, lambda: None)
    with raising_handler(), pytest.raises(KeyboardInterrupt):
        writer.close()
    writer.close()
    assert s3.read(name) == [1]


def test_close_tells_that_ctrl_c_has_ended_the_wait_for_a_stuck_store(s3, monkeypatch):
    monkeypatch.setattr(wire_writer, "PATIENCE", 0.05)
    is_free = threading.Event()
    writer = open_with_a_row(s3, "a.ffs", lambda: is_free.wait(60))
    with raising_handler(), pytest.raises(KeyboardInterrupt):
        writer.close()
    is_free.set()
    with pytest.raises(pbio.PbioError) as raised:
        writer.close()
    assert raised.value.code == "PBIO_OUTCOME_UNKNOWN"


def test_ctrl_c_ends_the_wait_for_the_parts_of_an_object_that_is_given_up(s3, monkeypatch):
    def answer(request):
        if request.kind == "PART":
            is_sending.set()
            is_free.wait(30)
            answered.append(request)

    monkeypatch.setattr(wire_writer, "PATIENCE", 0.05)
    is_sending, is_free, answered = threading.Event(), threading.Event(), []
    s3.answer = answer
    writer = pbio.open_writer(f"{s3.root}/a.ffs", {"sample": {"text": "string"}}, **s3.options)
    timer = threading.Timer(0.2, signal.pthread_kill, (threading.get_ident(), SIGNAL))
    with raising_handler(), pytest.raises(KeyboardInterrupt), writer:  # noqa: PT012
        writer.write({"text": "x" * upload.PART})
        writer.flush()
        is_sending.wait()
        timer.start()
        raise ValueError
    assert not answered
    is_free.set()
    del writer
    gc.collect()
    assert s3.names() == []
