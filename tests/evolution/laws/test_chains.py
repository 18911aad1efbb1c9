"""Chains: where each step in turn gives a value, reading across them gives the same.

`PBIO_LONG=1 pytest -n 2 tests/evolution/laws/test_chains.py` draws 1,000 chains.
"""

import pytest

from ecode.native import lazy
from tests.evolution.laws.chain_reads import Reads
from tests.evolution.laws.drawn_chains import Chain
from tests.evolution.laws.runs import without_compiler
from tests.machine_code import PRODUCT_THRESHOLD
from tests.selection import LONG, marked, sample

REGRESSIONS = marked(
    pytest.mark.more, (3, 7, 23, 39, 42, 50, 51, 52, 294, 318, 390, 459, 534, 613, 641, 784, 889, 977, 999)
)


@pytest.mark.parametrize("seed", range(1000) if LONG else [*sample(range(82, 1000, 23), in_ci=3), *REGRESSIONS])
def test_a_read_across_steps_gives_what_each_step_in_turn_gives(seed, tmp_path, monkeypatch):
    if LONG:  # Other long forms compile each kernel, which would take hours here.
        monkeypatch.setattr(lazy, "FEW_BYTES", PRODUCT_THRESHOLD)
    chain = Chain(seed)
    with without_compiler():
        reads = Reads(chain, tmp_path).compare()
    assert not reads.breaches, "\n".join(map(str, (chain, *reads.breaches[:5])))
    assert reads.agreeing
