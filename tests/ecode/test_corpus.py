"""All conformance cases with both engines: this project's own, and the corpus if it is there."""

from pathlib import Path

import pytest

from tests.corpus import CORPUS, needs_corpus
from tests.ecode import corpus
from tests.selection import sample

pytestmark = pytest.mark.more

OWN = Path(__file__).parents[1] / "golden" / "ecode"
FOLDER = CORPUS / "ecode"
PARTS = 12


@needs_corpus
def test_the_interpreter_runs_the_corpus() -> None:
    passed, failed = corpus.failures(FOLDER, corpus.ENGINES["python"])
    assert failed == []
    assert passed == sum(1 for _ in corpus.cases(FOLDER)) > 400


@needs_corpus
@pytest.mark.parametrize("part", sample(range(PARTS), in_ci=1))
def test_kernels_run_the_corpus(part: int) -> None:
    for case in list(corpus.cases(FOLDER))[part::PARTS]:
        corpus.check(case, corpus.ENGINES["numba"])


@pytest.mark.parametrize("engine", corpus.ENGINES)
def test_own_cases(engine: str) -> None:
    cases = list(corpus.cases(OWN))
    for case in cases:
        corpus.check(case, corpus.ENGINES[engine])
    assert len({case["id"] for case in cases}) == len(cases) > 75
