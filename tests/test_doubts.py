"""The table of doubts is complete, and `strict` decides about doubts alone."""

import ast
import pickle
from functools import cache, partial

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import CODES
from pbio_spark.channels import Modulator
from tests.evolution.test_meanings import make_probes
from tests.evolution.test_right_guesses import probe, read
from tests.pages.manual import DOCS, blocks, run_examples
from tests.spark.channels.query import Query
from tests.test_layers import SOURCES

TABLE = "pbio_spark.base.doubt_kinds"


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


def test_doubts_that_a_user_cannot_tell_apart_are_equal_also_in_a_worker():
    kinds = [kind for kind in DoubtKind if kind.value.code == "PBIO_DOUBTFUL_LAYOUT"]
    one, other = (Doubt(kind, "reason", "hint") for kind in kinds[:2])
    assert len({one, other, pickle.loads(pickle.dumps(one))}) == 1


def test_the_example_of_the_manual_prints_what_is_shown(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_examples(blocks(DOCS / "reference" / "doubts.md"))


@pytest.mark.parametrize(
    ("variable", "option", "is_error"),
    [("", None, True), ("", "all", True), ("", False, False), ("false", None, False), ("0", True, True)],
)
def test_a_doubt_is_an_error_unless_strict_is_false(tmp_path, monkeypatch, caplog, variable, option, is_error):
    monkeypatch.setenv("PBIO_STRICT", variable)
    with pbio.open_writer(tmp_path / "1.ffs", {"trip": {"id": "int32", "price": "float64"}}) as writer:
        writer.write({"id": 1, "price": 4.0})
    call = partial(pbio.read_arrow, tmp_path, readerFormat={"trip": {"id": "int32", "fee": "float64"}}, strict=option)
    if is_error:
        with pytest.raises(pbio.PbioError, match="PBIO_SPLIT_COLUMN"):
            call()
    else:
        assert call().to_pylist() == [{"id": 1, "fee": None}]
    assert [record.code for record in caplog.records] == ["PBIO_SPLIT_COLUMN"] * (not is_error)


# Each job below rests on the step `x - 2e-12`, which resembles a copy, and counts as a change of meaning all the same.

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


def move_a_subscriber(space, v1, v2):
    space.create_channel("c", v1).subscribe(name="alarm").close()
    space.evolve_channel("c", v2).subscribe(name="alarm").close()


def evolve_to_a_plain_type(space, v1, v2):
    space.create_channel("c", v1)
    space.evolve_channel("c", v2)
    space.evolve_channel("c", probe(), keep="7d")


def read_a_channel_without_a_version(space, v1, v2):
    space.create_channel("c", v2).submit({"id": 1, "x": 1.0})
    pbio.read_arrow(space.root, channel="c", strict=space.strict)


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
        (move_a_subscriber, "PBIO_VERSION_MOVED"),
        (evolve_to_a_plain_type, "PBIO_VERSION_MOVED"),
        (read_a_channel_without_a_version, "PBIO_TWO_MEANINGS"),
        (read_a_number_that_a_step_between_schemas_moves, "PBIO_UNSTABLE_NUMBER"),
        (restart_a_stream_of_latest, "PBIO_TAG_CONFLICT"),
    ],
)
def test_a_change_that_resembles_a_copy_is_refused_whatever_strict_says(tmp_path, job, code):
    with pytest.raises(pbio.PbioError, match=code):
        job(pbio.ChannelSpace.create(tmp_path / "space", strict=False), *make_probes())
