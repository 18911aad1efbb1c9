"""For each source and subscription, submitted = delivered + reported, whatever happens to the processes."""

from __future__ import annotations

import json
import os
import random
import signal
import time

import pytest

from tests import children, selection
from tests.channels.live import schedule
from tests.selection import LONG

STEPS = 120 if LONG else 40
ACTIONS = {"source": 4, "subscriber": 2, "pause": 4, "resume": 3, "fork": 2, "end": 3, "kill": 2}


@pytest.mark.more
@pytest.mark.parametrize("seed", selection.sample(range(20 if LONG else 2), in_ci=1))
def test_every_event_arrives_or_is_counted(space, live, tmp_path, seed):
    choose, table = random.Random(seed), tmp_path / "table"
    table.write_bytes(bytes(48 * STEPS))
    running, ended, outs, subscribers = [], [], {}, set()

    def start(target, *arguments):
        out = tmp_path / f"{len(outs)}.out"
        out.touch()
        process = children.start(out, target, space.root, str(table), *arguments)
        outs[process] = out
        running.append(process)
        while "ready" not in out.read_text():
            assert process.is_alive(), out.read_text()
            time.sleep(0.005)
        return process

    def subscribe():
        options = {"capacity": choose.choice([1, "20k", "16m"]), "max_wait": choose.choice([0, 0.05, 0.3])}
        options["on_full"] = choose.choice([None, None, "drop_oldest"])
        subscribers.add(start(schedule.subscriber, choose.random() < 0.5, options))

    def end(process):
        running.remove(process)
        ended.append(process)
        os.kill(process.pid, signal.SIGTERM if process in subscribers else signal.SIGINT)
        os.kill(process.pid, signal.SIGCONT)

    try:
        subscribe()
        for step in range(STEPS):
            (action,) = choose.choices(list(ACTIONS), list(ACTIONS.values()))
            process = choose.choice(running)
            if action == "source" and len(running) < 7:
                start(schedule.source, 2 * step, choose.choice([1, 1000, 50_000]))
            elif action == "subscriber" and len(running) < 6:
                subscribe()
            elif action in ("pause", "resume"):
                os.kill(process.pid, signal.SIGSTOP if action == "pause" else signal.SIGCONT)
            elif action == "fork" and process not in subscribers:
                os.kill(process.pid, signal.SIGUSR1)
            elif action == "end" and process is not running[0]:
                end(process)
            elif action == "kill" and process is not running[0]:
                running.remove(process)
                children.end(process)
            time.sleep(choose.choice([0, 0.02, 0.3]))
        for process in sorted(running, key=subscribers.__contains__):
            end(process)
            process.join()
        for process in ended:
            process.join()
            assert process.exitcode == 0, outs[process].read_text()
    finally:
        for process in outs:
            children.end(process)
    rows = [row for one in subscribers & {*ended} for row in json.loads(outs[one].read_text().splitlines()[-1])]
    assert [row for row in rows if not row[0] <= row[1] <= row[2] or row[3]] == []
    assert any(row[0] > 0 for row in rows)
