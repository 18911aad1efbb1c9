"""The processes of a schedule. A file has a row for each source: its process, submits begun, submits done."""

from __future__ import annotations

import json
import logging
import os
import signal
import sys
import time
from collections import defaultdict
from contextlib import suppress
from itertools import count

import numpy as np

from pbio_spark import ChannelSpace, Modulator
from pbio_spark.channels.lifetime import deferring_interrupt
from pbio_spark.channels.live import node

PROCESS, BEGUN, DONE = range(3)


def open_table(path):
    return np.memmap(path, np.int64, "r+").reshape(-1, 3)


def _begin(root, number):
    """The channel, and a list that grows with each signal of a number."""
    node.PATIENCE, signals = 0.3, []
    logging.disable(logging.WARNING)
    signal.signal(number, lambda *_: signals.append(None))
    return ChannelSpace.open(root).channel("live"), signals


def _submit(live, row, size):
    row[BEGUN] += 1
    live.submit({"n": os.getpid(), "text": "x" * size})
    row[DONE] += 1


def source(root, table, place, size):
    """Submits until SIGINT. At its first SIGUSR1 it forks a source, which has the next row and ends abruptly."""
    (live, forks), rows = _begin(root, signal.SIGUSR1), open_table(table)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    rows[place, PROCESS], has_forked = os.getpid(), False
    dropped = []  # Python drops a Ctrl-C that comes in the callback of a weak reference, as at the end of an import
    sys.unraisablehook = lambda error: dropped.append(error.exc_type) or sys.__unraisablehook__(error)
    with suppress(KeyboardInterrupt):
        print("ready", flush=True)
        for n in count():
            if KeyboardInterrupt in dropped:
                break
            _submit(live, rows[place], size)
            if n % (500 if size == 1 else 20) == 0:  # small events come in bursts, which subscribers join
                time.sleep(0.02)
            if forks and not has_forked:
                has_forked = True
                with deferring_interrupt():  # Python drops a Ctrl-C that comes in a hook of fork, such as logging's
                    if not os.fork():
                        rows[place + 1, PROCESS] = os.getpid()
                        for _ in range(100):
                            _submit(live, rows[place + 1], size)
                        os._exit(0)


def subscriber(root, table, has_code, options):
    """Reads until SIGTERM. Prints for each source its account, the least and most that can have been submitted, and
    how many events had another number than what came before them adds up to."""
    (live, ends), rows = _begin(root, signal.SIGTERM), open_table(table)
    accounts, starts, misplaced = defaultdict(int), {}, defaultdict(int)

    def on_gap(gap):
        assert gap.size is not None, gap
        accounts[int(gap.source.split("-")[0])] += gap.size

    code = Modulator(filter="{ return input.n > 0; }") if has_code else None
    before_start = rows.copy()
    with live.subscribe(modulator=code, on_gap=on_gap, **options) as subscription:
        after_start = rows.copy()
        print("ready", flush=True)
        while not ends:
            for event in subscription.events(0.01):
                start = event.position.ordinal - accounts[process := event.values["n"]]
                misplaced[process] += starts.setdefault(process, start) != start
                accounts[process] += 1
                if ends:
                    break
        before_end = rows.copy()
    after_end = rows.copy()
    least, most = before_end[:, DONE] - after_start[:, BEGUN], after_end[:, BEGUN] - before_start[:, DONE]
    bounds = zip(after_end[:, PROCESS].tolist(), least.tolist(), most.tolist(), strict=True)
    print(json.dumps([[low, accounts[own], high, misplaced[own]] for own, low, high in bounds if own]), flush=True)
