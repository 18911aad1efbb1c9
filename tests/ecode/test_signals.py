"""`deferring_signals` runs each handler once, after its block, and leaves the handlers as they were."""

from __future__ import annotations

import asyncio
import faulthandler
import math
import os
import signal
import sys
import threading
import time

import pytest

from ecode.native.guard import COMPILER, guarding
from ecode.support.signals import deferring_signals
from tests.interrupts import SIGNAL, each_point, raising_handler


def test_repeated_signals_wait_for_the_outermost_block():
    steps = []
    with raising_handler(lambda *_: steps.append("handled")), deferring_signals():
        with deferring_signals():
            signal.raise_signal(SIGNAL)
            signal.raise_signal(SIGNAL)
        steps.append("finished")
    assert steps == ["finished", "handled"]


def test_each_handler_runs_although_an_earlier_one_exits():
    handled = []
    before = signal.signal(signal.SIGUSR2, lambda number, _: handled.append(number))
    with raising_handler(lambda *_: sys.exit(3)), pytest.raises(SystemExit), deferring_signals():  # noqa: PT012
        signal.raise_signal(SIGNAL)
        signal.raise_signal(signal.SIGUSR2)
    signal.signal(signal.SIGUSR2, before)
    assert handled == [signal.SIGUSR2]


def test_a_second_signal_ends_a_slow_block():
    steps = []
    block = deferring_signals(math.inf, lambda: steps.append("divided"))
    with raising_handler(), pytest.raises(KeyboardInterrupt), block:  # noqa: PT012
        for step in ("first", "second"):
            signal.raise_signal(SIGNAL)
            steps.append(step)
    assert steps == ["first", "divided"]


def test_a_signal_that_has_run_out_of_patience_is_handled_once():
    handled = []
    with raising_handler(lambda *_: handled.append(None)), deferring_signals(0.01):
        signal.raise_signal(SIGNAL)
        while not handled:
            time.sleep(0.01)
    assert len(handled) == 1


def test_a_second_signal_does_not_end_a_compilation_inside_a_step():
    steps = []
    with raising_handler(lambda *_: steps.append("handled")), deferring_signals(), guarding(COMPILER):
        signal.raise_signal(SIGNAL)
        signal.raise_signal(SIGNAL)
        steps.append("compiled")
    assert steps == ["compiled", "handled"]


def test_a_watchdog_ends_a_block_that_awaits_a_second_ctrl_c():
    handled = []
    before = signal.signal(signal.SIGINT, lambda number, _: handled.append(number))
    with raising_handler(lambda number, _: handled.append(number)):
        with deferring_signals(0.01, awaits_second_interrupt=True):
            signal.raise_signal(signal.SIGINT)
            time.sleep(0.15)
            signal.raise_signal(SIGNAL)
            while not handled:
                time.sleep(0.01)
        signal.signal(signal.SIGINT, before)
    assert handled == [SIGNAL, signal.SIGINT]


def test_a_callback_of_asyncio_runs_once_for_a_signal_in_a_slow_block():
    calls = []

    async def run():
        asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, calls.append, None)
        with deferring_signals(0.01):
            signal.raise_signal(signal.SIGUSR2)
            time.sleep(0.15)
        await asyncio.sleep(0.05)

    asyncio.run(run())
    assert len(calls) == 1


def test_an_interrupt_at_any_point_leaves_the_handlers_as_they_were():
    def run_block():
        with deferring_signals(), deferring_signals(math.inf):
            pass

    for interrupter in each_point():
        before = list(map(signal.getsignal, signal.valid_signals()))
        interrupter.run(run_block)
        assert list(map(signal.getsignal, signal.valid_signals())) == before


def test_a_handler_in_c_stays_in_front_of_that_of_python(tmp_path):
    with raising_handler(lambda *_: None), open(tmp_path / "stack", "w") as file:
        faulthandler.register(SIGNAL, file, chain=True)
        with deferring_signals():
            pass
        signal.raise_signal(SIGNAL)
        faulthandler.unregister(SIGNAL)
    assert (tmp_path / "stack").read_text()


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_child_that_another_thread_forks_during_a_block_has_its_handlers():
    codes = []

    def fork():
        with deferring_signals():  # which does nothing in this thread
            if not (child := os.fork()):
                os._exit(signal.getsignal(SIGNAL) is not signal.default_int_handler)
        codes.append(os.waitpid(child, 0)[1])

    with raising_handler(), deferring_signals():
        thread = threading.Thread(target=fork)
        thread.start()
        thread.join()
    assert codes == [0]
