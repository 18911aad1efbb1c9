"""`period`: a program that may make events of its own, once its time has passed: at a commit, or by a `timer`.

The interpreter runs it once per producer, at most once per commit. It returns 0 for no event, 1 for the event in
`output`, and 2 for that event and another call, with `emitted` one higher.
"""

from __future__ import annotations

from collections.abc import Mapping
from copy import deepcopy
from typing import Any

import ecode
from pbio_spark.channels.commits.derivation import block_to_inputs
from pbio_spark.channels.derive.check import EMITTED
from pbio_spark.channels.derive.step import Statics
from pbio_spark.reading.request import PARAMETERS

MOST_EMITTED = 1000
"""The most events that one run may make."""


def due(ran: int, every: int, now: int) -> tuple[bool, int]:
    """Whether `period` is due at a time, after it ran at another (0: it never did); and what to record as its last run.

    The first event only starts the clock. A clock that jumps ahead causes one run; a clock that goes back by more than
    a period starts again.

    >>> due(0, 60, 1000), due(1000, 60, 1059), due(1000, 60, 1060), due(1000, 60, 9999), due(1000, 60, 900)
    ((False, 1000), (False, 1000), (True, 1060), (True, 9999), (False, 900))
    """
    if ran == 0 or now < ran - every:
        return False, now
    return (True, now) if now - ran >= every else (False, ran)


def run_period(program: ecode.Program, values: Mapping[str, Any], statics: Statics) -> list[dict[str, Any]]:
    """The events that one run makes, as plain values; `statics` is updated.

    Raises ecode.Trap, with `statics` as it was, for a program that traps or makes events without end.
    """
    given = {PARAMETERS: block_to_inputs(values)} if values else {}
    before = deepcopy(statics)
    made: list[dict[str, Any]] = []
    try:
        while True:
            outcome = program.run({EMITTED: len(made), **given}, statics)
            if outcome.returned:
                made.append(outcome.outputs["output"])
            if outcome.returned != 2:
                return made
            if len(made) == MOST_EMITTED:
                raise ecode.CostError(
                    f"period has made {MOST_EMITTED} events in one run", "return 1 for the last event of a run"
                )
    except BaseException:
        statics.clear()
        statics.update(before)
        raise
