"""The hints of the compiler of E-code."""

import pyarrow as pa
import pytest

import ecode
import pbio_spark as pbio
from tests.hints.following import Hint, evaluating, put, read, to_options

LOAD = pbio.parse_record({"r": {"load": "int32"}})
LONG = "{ return 7; }".ljust(ecode.Limits().source + 1)


def run(source, **options):
    return ecode.compile(source, [ecode.Param("input", LOAD)], **options).run({"input": {"load": 5}}).returned


def unset(text):
    pbio.write(pa.table({"x": [None, 1.0]}), "1.ffs", mode="overwrite", **to_options(text))
    (format_,) = pbio.read_formats("1.ffs")
    put(pbio.evolve(format_, LOAD, ecode="{ unset(old.x); }"), {"load": 5})
    return read(readerFormat=format_)["x"]


HINTS = [
    Hint(run, 'as a string: "(.*)"', 1, None),
    Hint(lambda text: run(f"{{ int a[2]; a[0] = 7; int *p = {text}; return *p; }}"), r"element: (\S+)", 7, "&a"),
    Hint(lambda text: run(f"{{ {text} }}", returns=None), "write '(.*)'", None, "return 1;"),
    Hint(
        evaluating(lambda limits: run(LONG, limits=limits), Limits=ecode.Limits),
        r"Limits\(source=",
        7,
        "None",
        rf"\g<0>{len(LONG)})",
    ),
    *(Hint(unset, pattern, [None], "nullValue=0") for pattern in ("nulls=mask", "nulls=pointer")),
]


@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_for_a_program_gives_the_right_result(hint, caplog):
    assert hint.follow(caplog) == hint.expected
