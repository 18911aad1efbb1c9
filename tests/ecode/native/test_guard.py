"""Signals and forks in the middle of a compilation."""

import multiprocessing
import signal
import threading
import uuid

import pytest
from numba.core import event

from ecode.native import compile_kernel


class AfterPass(event.Listener):
    """Calls a function once, while numba holds its lock."""

    def __init__(self, action):
        self.actions = [action]

    def on_start(self, _):
        pass

    def on_end(self, _):
        if self.actions:
            self.actions.pop()()


@pytest.fixture(autouse=True)
def no_cache(monkeypatch):
    monkeypatch.setenv("ECODE_CACHE_DIR", "")


def compile_and_run():
    assert compile_kernel(f"def kernel(count, table):\n    return count + 1  # {uuid.uuid4()}\n").load()(1, 0) == 2


def test_ctrl_c_in_a_finalizer_is_not_lost():
    class Finalized:
        def __del__(self):
            signal.raise_signal(signal.SIGINT)

    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        with event.install_listener("numba:run_pass", AfterPass(Finalized)), pytest.raises(KeyboardInterrupt):
            compile_and_run()
    finally:
        signal.signal(signal.SIGINT, before)
    compile_and_run()


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_child_that_is_forked_during_a_compilation_can_compile():
    is_compiling, compiler = threading.Event(), threading.Thread(target=compile_and_run)
    child = multiprocessing.get_context("fork").Process(target=compile_and_run, daemon=True)
    with event.install_listener("numba:run_pass", AfterPass(is_compiling.set)):
        compiler.start()
        is_compiling.wait()
        child.start()
        compiler.join()
    child.join()
    assert child.exitcode == 0
