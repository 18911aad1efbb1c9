"""Each record comes once, however its file arrives. `months.py` has the model.

The seed picks the kind of log, whether the job is nightly or keeps running, and whether the logs are compressed; 18
seeds have all combinations.
"""

import pytest

from tests.selection import LONG, sample
from tests.spark.follow.months import ORDINARY, TROUBLED, MonthOfTransfers


def draw_months(first, in_long_form):
    """Seeds in steps of 7, so that the first few differ in all respects."""
    return sample(range(first, first + 7 * (in_long_form if LONG else 18), 7), in_ci=2)


@pytest.mark.more
@pytest.mark.parametrize("seed", [*draw_months(0, 300), *([] if LONG else [651, 1652])])
def test_a_job_gets_each_record_once_or_stops_with_a_hint_that_works(tmp_path, seed):
    MonthOfTransfers(tmp_path, seed, is_strict=True, events=ORDINARY + TROUBLED).live()


@pytest.mark.parametrize("seed", draw_months(1, 200))
def test_ordinary_transfers_neither_stop_a_job_nor_double_a_row(tmp_path, seed):
    MonthOfTransfers(tmp_path, seed, is_strict=True, events=ORDINARY).live()


@pytest.mark.more
@pytest.mark.parametrize("seed", draw_months(2, 100))
def test_ordinary_transfers_double_no_row_without_strict(tmp_path, seed):
    MonthOfTransfers(tmp_path, seed, is_strict=False, events=ORDINARY).live()


@pytest.mark.more
@pytest.mark.parametrize("seed", draw_months(3, 100))
def test_a_job_without_strict_loses_no_record_that_it_has_seen(tmp_path, seed):
    MonthOfTransfers(tmp_path, seed, is_strict=False, events=ORDINARY + TROUBLED).live()
