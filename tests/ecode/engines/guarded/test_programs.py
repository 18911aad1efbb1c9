"""Programs at the ends of their numbers, where a stray access would end the process: see `programs`."""

import pytest

from tests.guarded.memory import run_guarded
from tests.selection import LONG

# 10^6 pairs of a program and an event in the long form.
SEED, PROGRAMS, EVENTS = (1000, 120, 8400) if LONG else (20, 4, 200)


@pytest.mark.more
def test_engines_agree_at_the_ends_and_touch_nothing_else() -> None:
    assert f"{PROGRAMS * EVENTS} pairs agree" in run_guarded(
        "tests.ecode.engines.guarded.programs", SEED, PROGRAMS, EVENTS
    )
