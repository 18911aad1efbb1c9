"""Any of a history's records, from any writer, read in any way as the model says."""

from random import Random

import pytest

from tests.evolution.reads import KINDS, run_reads
from tests.selection import LONG, marked, sample

QUICK_SEEDS = range(12)
"""These take every kind of read; the others draw a few, since most reads compile a kernel."""
RARE_SEEDS = (97, 1206, 1210, 1223)
"""Two versions with a parent of their own type and another one; a unit that returns with another zero; two
branches with the same division of integers."""


@pytest.mark.parametrize(
    "seed", range(2000) if LONG else [*sample(QUICK_SEEDS, in_ci=2), *marked(pytest.mark.more, RARE_SEEDS)]
)
def test_reads_agree_with_the_model(tmp_path, caplog, seed):
    caplog.set_level("ERROR", "pbio_spark")  # warnings would bury the report
    report = []
    for kind in KINDS if seed in QUICK_SEEDS else Random(f"kinds {seed}").sample(list(KINDS), 2):
        folder, reads = run_reads(tmp_path, seed, kind)
        assert reads
        if faults := [f"    {read.label}: {fault}" for read in reads for fault in read.find_faults(folder.records)]:
            report += [f"{kind} ({'; '.join(folder.log)})", *faults]
    if report:
        pytest.fail("\n".join([str(folder.history), *report]), pytrace=False)
