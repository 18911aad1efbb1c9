"""Damaged records, where a stray access would end the process: see `records` and `sweeps`."""

import pytest

from tests.guarded.memory import run_guarded
from tests.selection import LONG

RECORDS = 1_000_000 if LONG else 1_000


@pytest.mark.more
def test_kernels_refuse_what_the_codec_refuses_and_touch_nothing_else() -> None:
    assert f"{RECORDS} records" in run_guarded("tests.engine.columns.guarded.records", 1, RECORDS)


@pytest.mark.more
def test_sweeps_give_the_rows_of_the_codec_and_touch_nothing_else() -> None:
    files = 2_000 if LONG else 20
    assert f"{files} files" in run_guarded("tests.engine.columns.guarded.sweeps", 1, files)
