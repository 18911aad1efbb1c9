"""The public attributes of errors, and other values with hints, have exact built-in types, which serialisers take."""

import copy
import pickle
from dataclasses import asdict

import msgspec
import numpy as np
import pyarrow as pa
import pytest

import ecode
import morph
import pbio_spark as pbio
from ecode.errors import Category, diagnostic
from ecode.support.remedies import EntryOptions, NearWord, Remedies, Remedy, recall_hint, spell
from pbio_spark.base.errors import LimitError, PathNotFoundError
from pbio_spark.base.remedies import hints_for
from pbio_spark.storage.locations import Location
from tests.hints.following import measured, put

HINT = Remedies(NearWord("did you mean 'x'?"), Remedy("give {nulls}={}", Remedy("{mode}")), by="; or ")
TEXT = NearWord("a text of a subclass")
SHOUTING = EntryOptions(str.upper)
CLONES = {"itself": lambda error: error, "copy": copy.copy, "pickle": lambda error: pickle.loads(pickle.dumps(error))}


def make_errors():
    facts = {"file": Location("s3://a/b", {"region": "x"}), "offset": np.int64(3), "format": TEXT, "field": TEXT}
    for class_ in (pbio.PbioError, PathNotFoundError, LimitError, pbio.NotStoredError, pbio.NotDeliveredError):
        yield class_("PBIO_BAD_ITEM", TEXT, hint=HINT, **facts).at(record=np.int32(1))
    yield morph.MorphError("MORPH_BAD_POLICY", TEXT, TEXT, HINT)
    yield ecode.EcodeError("ECODE_TYPE", TEXT, HINT)
    yield ecode.CompileError([diagnostic("x", 0, Category.NAME, "unknown", HINT)])
    for class_ in (ecode.ParameterError, ecode.CostError, ecode.NotCompilable):
        yield class_(TEXT, HINT)


def assert_plain(error):
    """Check `args` and all attributes. Enumerations and diagnostics are values of their own, whose parts are plain."""
    public = {name: value for name, value in vars(error).items() if not name.startswith("_")}
    diagnostics = public.pop("diagnostics", ())
    public.pop("category", None)
    values = [*public.values(), *error.args, *(mistake.hint for mistake in diagnostics)]
    assert {type(value) for value in values} <= {str, int, type(None)}
    assert msgspec.json.decode(msgspec.json.encode(vars(error)))["hint"] == error.hint


@pytest.mark.parametrize("clone", CLONES)
@pytest.mark.parametrize("error", list(make_errors()), ids=lambda error: type(error).__name__)
def test_an_error_has_plain_attributes_and_its_hint_can_still_be_spelled(error, clone):
    error = CLONES[clone](error)
    assert_plain(error)
    assert error.hint == "did you mean 'x'?; or give nulls=mode"
    with pytest.raises(pbio.PbioError) as wrapped, hints_for(SHOUTING):
        raise pbio.PbioError("PBIO_BAD_PROGRAM", "outer", hint=recall_hint(error))
    assert_plain(wrapped.value)
    assert wrapped.value.hint == "did you mean 'x'?; or give NULLS=MODE"


@pytest.mark.parametrize("hint", [None, str(HINT), "another"])
def test_an_assigned_hint_replaces_the_parts_of_the_earlier_one(hint):
    error = pbio.PbioError("PBIO_BAD_ITEM", "damage", hint=HINT)
    error.hint = hint
    assert spell(recall_hint(error), [SHOUTING]) == hint


@pytest.mark.parametrize(
    "job",
    [
        lambda: pbio.read_arrow("in", columns=["lenght"]),
        lambda: pbio.write(pa.table({"n": pa.array([None], pa.int32())}), "out", nulls="refuse"),
        lambda: pbio.evolve(measured("m"), {"r": {"length": "float64"}}, changes={"x": "lenght"}),
        lambda: pbio.read_arrow("in", filter="{ return input.lenght > 1; }"),
    ],
)
def test_the_error_of_a_job_has_plain_attributes(job):
    put({"r": {"length": "float64"}}, {"length": 7})
    with pytest.raises(pbio.CodedError) as caught:
        job()
    assert caught.value.hint
    error = caught.value
    while isinstance(error, pbio.CodedError):
        assert_plain(error)
        error = error.__cause__


def test_a_rejection_has_a_plain_hint_that_can_still_be_spelled():
    rejection = pickle.loads(pickle.dumps(morph.Rejection("key", "r", (), 0, (), "too far", HINT)))
    assert type(rejection.hint) is str
    assert msgspec.json.decode(msgspec.json.encode(asdict(rejection)))["hint"] == HINT
    assert "NULLS=MODE" in spell(recall_hint(rejection), [SHOUTING])
