"""The table of doubts is complete and closed, and alone decides what `strict` refuses."""

import ast
import pickle
from functools import cache

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import CODES
from pbio_spark.channels import Modulator
from tests.evolution.test_meanings import make_probes
from tests.evolution.test_right_guesses import probe, read, write
from tests.pages.manual import DOCS, blocks, run_examples
from tests.spark.channels.query import Query
from tests.test_layers import SOURCES

TABLE = "pbio_spark.base.doubt_kinds"

REFUSED_BY_TRUE = {
    "CIRCULAR_HISTORY",
    "CORRECTION_LOST",
    "CUT_HISTORY",
    "DOUBTFUL_SCALE",
    "END_LOST",
    "FIRST_VERSION_WITHOUT_RECORDS",
    "FLOATS_FOR_INTEGERS",
    "FORMAT_FITS_TWO_VERSIONS",
    "HANDLE_SUPERSEDED",
    "HISTORY_DISTURBS_TARGET",
    "HISTORY_LOST",
    "IMPLIED_UNIT",
    "KEPT_CODE_SEES_OTHER_MEANING",
    "MEANING_CHANGED",
    "MISSING_ANCESTOR",
    "MIXED_TAGS",
    "MODULATOR_SEES_OTHER_TYPE",
    "NEW_CODE_SEES_OTHER_MEANING",
    "NUMBER_SKIPS_IMPLIED_STEP",
    "OUTDATED_CHANNEL_TAG",
    "OUTDATED_FILE_TAG",
    "PLAIN_CHAR",
    "PLAIN_TYPE_FITS_TWO_VERSIONS",
    "READ_BACK_DIFFERS",
    "ROWS_FIT_TWO_VERSIONS",
    "STALE_STATE",
    "STEP_APPLIED_TWICE",
    "STORED_ROWS_OF_UNKNOWN_VERSION",
    "STORED_STEP_WINS",
    "STRAY_TYPE",
    "SUBSCRIBER_MOVED",
    "TAG_CONFLICT",
    "TWO_PROGRAMS",
    "TYPE_WITHOUT_ENTRY",
    "UNFIXED_NUMBER",
    "UNNAMED_MEANING",
    "UNNAMED_SYSTEM",
}
"""A release promises that `strict=true` refuses the same after an upgrade. Change this only to rename a kind."""


@cache
def list_nodes():
    """List the syntax of the modules outside the table that can make or alter a doubt."""
    texts = {module: path.read_text("utf-8") for module, path in SOURCES.items() if module != TABLE}
    return [(module, node) for module, text in texts.items() if "Doubt" in text for node in ast.walk(ast.parse(text))]


def test_each_kind_has_a_known_code():
    assert {kind.value.code for kind in DoubtKind} <= set(CODES)


def test_each_kind_is_used():
    attributes = [node for _, node in list_nodes() if isinstance(node, ast.Attribute)]
    used = {node.attr for node in attributes if getattr(node.value, "id", "") == "DoubtKind"}
    assert used == set(DoubtKind.__members__)


def test_only_the_table_gives_a_level():
    keywords = [(module, node.arg) for module, node in list_nodes() if isinstance(node, ast.keyword)]
    assert [module for module, name in keywords if name == "error_from"] == []
    assert [name for name, path in SOURCES.items() if b"DoubtRow(" in path.read_bytes()] == [TABLE]


def test_strict_true_refuses_a_fixed_set():
    assert {kind.name for kind in DoubtKind if Doubt(kind, "", "").is_error(True)} == REFUSED_BY_TRUE


def test_doubts_that_a_user_cannot_tell_apart_are_equal_also_in_a_worker():
    cut, padded = (Doubt(kind, "reason", "hint") for kind in (DoubtKind.ARRAY_CUT, DoubtKind.ARRAY_PADDED))
    assert len({cut, padded, pickle.loads(pickle.dumps(cut))}) == 1
    assert Doubt(DoubtKind.STALE_STATE, "reason", "hint") != Doubt(DoubtKind.SUSPECTED_STALE_STATE, "reason", "hint")


def test_the_example_of_the_manual_prints_what_is_shown(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_examples(blocks(DOCS / "reference" / "doubts.md"))


# Each job below rests on the step `x - 2e-12`, which resembles a copy. Its change of meaning is only suspected.

POSITIVE = "{ return input.x > 0; }"
PEAKS = {"state": {"top": 0.0}, "filter": "{ if (input.x <= state.top) return 0; state.top = input.x; return 1; }"}


def reopen(space):
    return pbio.ChannelSpace.open(space.root, strict=space.strict)


def replace_code(space, v1, v2):
    space.derive_channel("positive", space.create_channel("c", v1), filter=POSITIVE)
    space.evolve_channel("c", v2)
    space.replace_channel("positive", filter=POSITIVE)


def replace_code_with_state(space, v1, v2):
    space.derive_channel("peaks", space.create_channel("c", v1), **PEAKS)
    space.evolve_channel("c", v2)
    space.replace_channel("peaks", **PEAKS)


def give_kept_code(space, v1, v2):
    space.create_channel("c", v1).subscribe(name="desk", modulator=Modulator(filter=POSITIVE)).close()
    later = reopen(space).create_channel("c", v2, exist_ok=True)
    later.subscribe(name="desk", modulator=Modulator(filter=POSITIVE)).close()


def subscribe_on_an_old_handle(space, v1, v2):
    channel = space.create_channel("c", v1)
    reopen(space).evolve_channel("c", v2)
    channel.subscribe().close()


def move_a_subscriber(space, v1, v2):
    space.create_channel("c", v1).subscribe(name="alarm").close()
    space.evolve_channel("c", v2).subscribe(name="alarm").close()


def evolve_to_a_plain_type(space, v1, v2):
    space.create_channel("c", v1)
    space.evolve_channel("c", v2)
    space.evolve_channel("c", probe(), keep="7d")


def copy_to_rows_without_an_origin(space, v1, v2):
    folder = f"{space.root}-copy"
    pbio.write(pa.table({"id": pa.array([0], pa.int32()), "x": [1.0]}), folder)
    space.create_channel("c", v2).submit({"id": 1, "x": 1.0})
    pbio.write(pbio.scan(space.root, channel="c"), folder, mode="append", strict=space.strict)


def read_a_number_that_a_step_between_schemas_moves(space, v1, v2):
    schema = pa.schema({"id": pa.int32(), "x": pa.float64()})
    space.create_channel("c", schema).submit({"id": 0, "x": 1.0})
    space.evolve_channel("c", pbio.evolve(schema, schema, changes={"x": "x - 2e-12"}))
    read(space.root, "event@1", channel="c", strict=space.strict)


def restart_a_stream_of_latest(space, v1, v2):
    options = {"channel": "c", "readerFormat": "latest", "startingOffsets": "earliest", "strict": str(space.strict)}
    space.create_channel("c", v1).submit({"id": 0, "x": 1.0})
    query = Query(space, **options)
    query.batch()
    space.evolve_channel("c", v2).submit({"id": 1, "x": 1.0}, format=v2)
    Query(space, query.offset, **options).batch()


@pytest.mark.more
@pytest.mark.parametrize(
    ("job", "code"),
    [
        (replace_code, "PBIO_TWO_MEANINGS"),
        (replace_code_with_state, "PBIO_STALE_STATE"),
        (give_kept_code, "PBIO_TWO_MEANINGS"),
        (subscribe_on_an_old_handle, "PBIO_VERSION_MOVED"),
        (move_a_subscriber, "PBIO_VERSION_MOVED"),
        (evolve_to_a_plain_type, "PBIO_VERSION_MOVED"),
        (copy_to_rows_without_an_origin, "PBIO_AMBIGUOUS_VERSION"),
        (read_a_number_that_a_step_between_schemas_moves, "PBIO_UNSTABLE_NUMBER"),
        (restart_a_stream_of_latest, "PBIO_TAG_CONFLICT"),
    ],
)
def test_a_suspected_change_of_meaning_stops_only_strict_all(tmp_path, caplog, job, code):
    job(pbio.ChannelSpace.create(tmp_path / "true", strict=True), *make_probes())
    assert f"[{code}]" in caplog.text
    with pytest.raises(pbio.PbioError, match=code):
        job(pbio.ChannelSpace.create(tmp_path / "all", strict="all"), *make_probes())


def test_a_copy_whose_first_version_is_only_suspected_to_differ_stops_only_strict_all(tmp_path, caplog):
    v1 = {"record": probe()["probe"]}
    write(tmp_path, (pbio.evolve(v1, v1, changes={"x": "x - 2e-12"}), {"x": 2e-12}))
    assert read(tmp_path, "record@1", strict=True) == [0.0]
    assert "[PBIO_UNSTABLE_NUMBER]" in caplog.text
    with pytest.raises(pbio.PbioError, match="PBIO_UNSTABLE_NUMBER"):
        read(tmp_path, "record@1", strict="all")
