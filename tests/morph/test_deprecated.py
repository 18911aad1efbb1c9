"""What release 0.1.0 offered still gives its results, and warns."""

import json
import math

import pytest

import morph
from ecode.types import FLOAT64, INT32, Field, Notes, record

OLD = record("load", [Field("n", INT32)])
NEW = record("load", [Field("m", INT32)])
WANTED = record("load", [Field("n", INT32), Field("limit", FLOAT64, Notes(default=math.inf))])
BACK = morph.Transform("b", "a", "{ old.n = new.m; }")
GRAPH = morph.TransformGraph({"a": OLD, "a32": OLD, "b": NEW}, [BACK])


def test_answers_and_scores_go_through_json():
    answers = morph.resolve("b", {"w": WANTED}, GRAPH), morph.resolve("a", {"w": record("x", [])}, GRAPH)
    assert list(map(type, answers)) == [morph.Resolution, morph.Rejection]
    for value in (*answers, morph.scores({"a": OLD}, {"b": NEW})):
        with pytest.deprecated_call():
            assert type(value).from_json(json.loads(json.dumps(value.to_json(), allow_nan=False))) == value
    with pytest.deprecated_call():
        assert tuple(morph.answer_from_json(answer.to_json()) for answer in answers) == answers


@pytest.mark.parametrize("data", [[], {}, {"nme": ""}, {"route": 1}, {"name": 1}, {"considered": [{"verdict": ""}]}])
def test_other_json_is_refused(data):
    with pytest.deprecated_call(), pytest.raises(morph.MorphError, match="MORPH_BAD_JSON"):
        morph.answer_from_json(data)


def test_policies_have_names():
    with pytest.deprecated_call():
        assert (morph.policy_named("paper"), morph.policy_named("ffs")) == (morph.PAPER, morph.FFS)
    with pytest.deprecated_call(), pytest.raises(morph.MorphError, match="MORPH_BAD_POLICY"):
        morph.policy_named("other")


def test_lineages_and_graphs_list_every_format():
    lineage = morph.lineage(GRAPH)
    with pytest.deprecated_call() as warned:
        formats, again, graph = lineage.formats, morph.Lineage(formats=lineage.types), GRAPH.graph
    assert [warning.filename for warning in warned] == [__file__] * 3
    assert ([one.key for one in formats], again) == (["a", "a32", "b"], lineage)
    assert dict(graph.nodes(data="record")) == GRAPH.records
    assert list(graph.edges(data="transform")) == [("b", "a", BACK)]
