"""The hints of reads of BP5."""

from functools import partial
from pathlib import Path

import numpy as np
import pytest

import pbio_spark as pbio
from tests.bp5.made import make
from tests.hints.following import Hint, to_options


def read(column, text, **options):
    return sorted(pbio.read_bp5("run.bp", **options | to_options(text))[column].to_pylist())


HINTS = [
    Hint(partial(read, "t"), r"(rows=steps)", [2], "rows=blocks and variables=t"),
    Hint(partial(read, "t", variables="t,later"), r"onUnfilled=\w+", [2]),
    Hint(partial(read, "t"), r"with (stepColumn)", [2], "stepColumn=t", r"\1=n"),
    Hint(partial(read, "x", rows="elements"), r'option\("(.*)", "(.*)"\)', [1, 5], remedy=r"\1=\2"),
    Hint(partial(read, "variable"), r"(rows=\w+) lists", ["id", "t", "x", "y"], "rows=elements"),
    Hint(partial(read, "variable"), r"(rows=\w+) lists", ["id", "t", "x", "y"], "variables=pressure"),
    Hint(partial(read, "x", where="{ return input.x > 1; }"), r"rows=\w+ and variables=\w+", [5]),
    Hint(partial(read, "t", where="{ return !present(input.later); }"), r"onUnfilled=\w+", [2]),
    Hint(partial(read, "t"), r"called '(\w+)'", [], "filter={ return 0; }", r"\1={ return 0; }"),
    Hint(partial(read, "t"), r"\{ return .*; \}", [2], "where=input.t > 1", r"where=\g<0>"),
]


@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_for_a_dataset_gives_the_right_values(hint, caplog):
    make(Path("run.bp"), [dict.fromkeys(("x", "y", "id"), np.array([1.0, 5.0])) | {"t": 2.0}])
    assert hint.follow(caplog) == hint.expected
