"""A signal that interrupts a writer of an object costs no row, and can end the wait for a stuck store."""

from __future__ import annotations

import signal
import threading

import pytest

import pbio_spark as pbio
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
