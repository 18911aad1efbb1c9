"""The rows of the manual's table "Which version a write stores", each on a request without any file."""

import pickle
from dataclasses import replace

import pyarrow as pa
import pytest

from pbio_spark import Format, PbioError, evolve
from pbio_spark.engine.columns import format_to_encode_plan
from pbio_spark.formats.arrow.tags import mark_as_untouched, with_tags
from pbio_spark.formats.store import MemoryStore
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.rows.decision import place_rows
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget

FRACTION = Format.of({"node": {"load": "float64"}})
PERCENT = evolve(FRACTION, FRACTION, changes={"load": "load / 100"})
WITH_HOST = evolve(PERCENT, {"node": {"load": "float64", "host": "int32"}}, changes={})
LOAD = pa.schema({"load": pa.float64()})
LOAD_AND_HOST = LOAD.append(pa.field("host", pa.int32()))


def folder_of(*stored):
    """Return the target of an append to a folder that has records of some formats."""
    described = dict.fromkeys(older for form in stored for older in (*reversed(form.history), form))
    return WriteTarget(WriteMode.APPEND, "folder", tuple(described), stored)


def request_for(schema, target, **options):
    return WriteRequest(schema, target, format_to_encode_plan, **options)


def decide(schema, target, **options):
    """Return the version as which readers take the rows, and whether their format has a history."""
    request = request_for(schema, target, **options)
    placement = place_rows(request)
    form = request.to_format(placement)
    label = target.described_versions.adding(form).label(form)
    return label, bool(form.history)


def read_as(form, **marks):
    """Return the column `load` as a `scan` of a version gives it."""
    return mark_as_untouched(with_tags(LOAD, {"load": form}, has_steps=True, **marks))


def test_a_label_names_the_version_and_casts_the_columns():
    integers = pa.schema({"load": pa.int32()})
    assert decide(integers, folder_of(PERCENT), label="node@2") == ("node@2", True)
    assert place_rows(request_for(integers, folder_of(PERCENT), label="node@2")).schema.types == [pa.float64()]


def test_a_label_is_found_in_the_format_store():
    assert decide(LOAD, folder_of(), label="node@2", store=MemoryStore([PERCENT])) == ("node@2", True)


def test_a_label_allows_no_further_column():
    with pytest.raises(PbioError) as raised:
        decide(LOAD_AND_HOST, folder_of(PERCENT), label="node@2")
    assert (raised.value.code, raised.value.field) == ("PBIO_UNKNOWN_COLUMN", "$.host")


def test_an_exact_format_is_the_version():
    assert decide(LOAD, folder_of(FRACTION), exact=PERCENT) == ("node@2", True)


def test_a_step_makes_its_result_only_once():
    steps = (TransformText(target="node@1", changes={"load": "load / 100"}),)
    assert decide(LOAD, folder_of(FRACTION), steps=steps) == ("node@2", True)
    assert decide(LOAD, folder_of(FRACTION, PERCENT), steps=steps) == ("node@2", True)
    assert decide(LOAD_AND_HOST, folder_of(FRACTION, PERCENT), steps=steps) == ("node@2", True)


def test_a_label_must_name_the_result_of_a_step():
    steps = (TransformText(target="node@1", changes={"load": "load / 100"}),)
    assert decide(LOAD, folder_of(FRACTION), steps=steps, label="node@2") == ("node@2", True)
    with pytest.raises(PbioError, match="PBIO_BAD_OPTION"):
        decide(LOAD, folder_of(FRACTION), steps=steps, label="node@1")


@pytest.mark.parametrize("is_plain", [False, True])
def test_tags_choose_between_two_meanings(is_plain):
    assert decide(read_as(PERCENT, is_plain=is_plain), folder_of(FRACTION, PERCENT)) == ("node@2", True)


def test_tags_bring_their_history_to_a_new_folder():
    assert decide(read_as(PERCENT), folder_of()) == ("record@2", True)


def test_fields_that_fit_one_meaning_are_that_version():
    assert decide(LOAD_AND_HOST, folder_of(WITH_HOST)) == ("node@3", True)


@pytest.mark.parametrize("label", [None, "latest"])
def test_fields_that_fit_two_meanings_are_refused(label):
    with pytest.raises(PbioError, match="PBIO_AMBIGUOUS_VERSION"):
        decide(LOAD, folder_of(PERCENT), label=label, strict=False)


def test_columns_that_fit_nothing_are_a_plain_type():
    assert decide(LOAD, folder_of()) == ("record@1", False)
    assert decide(pa.schema({"n": pa.int32()}), folder_of(PERCENT), name="count") == ("count@1", False)


def test_an_append_without_tags_lists_neither_the_store_nor_all_files():
    class UnlistedStore(MemoryStore):
        def __iter__(self):
            pytest.fail("the store was listed")

    target = replace(folder_of(WITH_HOST), list_all_described=lambda: pytest.fail("all files were read"))
    assert decide(LOAD_AND_HOST, target, store=UnlistedStore()) == ("node@3", True)


def test_a_copy_of_a_target_does_not_keep_its_cached_versions():
    target = folder_of(PERCENT)
    pickled = pickle.dumps(target)
    assert target.remaining_versions.label(PERCENT) == "node@2"
    assert pickle.dumps(target) == pickled
    assert pickle.loads(pickled).described == target.described
    assert replace(target, described=()).described_versions.formats == ()
