"""What transforms leave unwritten counts as missing."""

import pytest

from morph import Policy, Rejection, Transform, TransformGraph, resolve
from pbio_spark import parse_record

POINT = {"point": {"x": "int", "y": "int"}}
TYPES = {
    "v1": parse_record({"r": {"a": "point", "b": "point[]"}, **POINT}),
    "v2": parse_record({"r": {"p": "point"}, **POINT}),
    "v3": parse_record({"r": {"n": "int"}}),
}
WHOLE = "old.p.x = old.p.y = new.n;"


@pytest.mark.parametrize(
    ("first", "second", "unwritten"),
    [
        (WHOLE, "old.a = new.p; old.b_count = 1; old.b[0] = new.p;", ()),
        (WHOLE, "old.a.x = 1; old.b_count = 1; old.b[0] = new.p;", ("a.y",)),
        (WHOLE, "old.a = new.p; old.b_count = 1; old.b[0].x = 1;", ("b.y",)),
        ("old.p.x = 1;", "old.a = new.p; old.b_count = 0;", ("a.y",)),
        ("old.p.x = 1;", "old.a.x = new.p.y; old.a.y = new.p.x; old.b_count = 0;", ("a.x",)),
    ],
)
def test_unwritten_fields_are_missing(first, second, unwritten):
    graph = TransformGraph(TYPES, [Transform("v3", "v2", first), Transform("v2", "v1", second)])
    answer = resolve("v3", {"mine": TYPES["v1"]}, graph)
    assert (answer.unwritten, answer.comparison.missing) == (unwritten, len(unwritten))
    strict = resolve("v3", {"mine": TYPES["v1"]}, graph, Policy(mismatch_threshold=0))
    assert isinstance(strict, Rejection) == bool(unwritten)


def test_an_empty_transform_reaches_nothing():
    answer = resolve("v2", {"mine": TYPES["v1"]}, TransformGraph(TYPES, [Transform("v2", "v1", "")]))
    assert isinstance(answer, Rejection)
    assert [problem.code for problem in answer.problems] == ["MORPH_BAD_TRANSFORM"]
