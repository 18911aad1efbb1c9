"""No declared step is skipped on a guess, and a change of meaning that only the table of meanings finds counts too."""

from decimal import Decimal

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.formats.body.opt_info import FormatTransform
from pbio_spark.formats.evolve import with_transforms
from tests.evolution.refusals import refused
from tests.evolution.test_right_guesses import in_unit, make_history, make_prices, probe, read, write
from tests.spark.channels.query import Query

NULLS = {"onUnfilled": "ignore"}
NET = "round((long) x * 1.19 / 100)"


def make_probes():
    """Two versions of one type, whose step subtracts 2 pF."""
    return make_history(probe(), (probe(), {"x": "x - 2e-12"}))


def fails(code):
    return pytest.raises(pbio.PbioError, match=code)


@pytest.mark.more
@pytest.mark.parametrize(
    ("type_", "step", "stored", "expected"),
    [
        ("float64", "x - 2e-12", 12e-12, 12e-12 - 2e-12),
        ("float64", "x * 1.0000000005", 1e10, 1e10 * 1.0000000005),
        ("float64", "(double) (long) x", 2.7, 2.0),
        ("float64", "(double) (float) x", 0.1, pa.scalar(0.1, pa.float32()).as_py()),
        ("int32", "x / 10 * 10", 47, 40),
        ("int32", "(short) x", 70_000, 70_000 - 65_536),
    ],
)
def test_a_step_that_resembles_a_copy_runs(tmp_path, type_, step, stored, expected):
    v1, v2 = make_history(probe(type_), (probe(type_), {"x": step}))
    write(tmp_path, (v2, {"x": stored}))
    assert read(tmp_path, "probe@1") == [expected]
    write(tmp_path, (v1, {"x": stored}))
    assert read(tmp_path, "probe@1") == [expected, stored]
    refused("PBIO_TWO_MEANINGS", tmp_path)


def test_an_older_reader_gets_only_what_a_condition_lets_through(tmp_path):
    v2 = pbio.evolve(probe(), probe(), "{ old.id = new.id; if (new.x > 0) old.x = new.x; }")
    write(tmp_path, (v2.history[0], {"x": 1.0}), (v2, {"x": 5.0}), (v2, {"x": -5.0}))
    assert read(tmp_path, "probe@1") == [1.0, 5.0, 0.0]
    assert read(tmp_path) == [1.0, 5.0, -5.0]


def test_net_prices_do_not_pass_as_gross_ones(tmp_path):
    gross, net = make_prices(NET)
    write(tmp_path, (gross, {"x": Decimal(119)}), (net, {"x": Decimal(100)}))
    assert read(tmp_path, "probe@1") == [119, 119]
    refused("PBIO_UNFILLED", tmp_path, readerFormat="probe@2")
    refused("PBIO_TWO_MEANINGS", tmp_path)


@pytest.mark.more
def test_a_step_for_nullable_elements_is_tried_too(tmp_path):
    def order(type_):
        return pa.schema({"id": pa.int32(), "items": pa.list_(pa.struct({"x": type_}))})

    old, new = order(pa.decimal128(10, 2)), order(pa.decimal128(12, 4))
    for name, step, gross in (("net", NET, "119.00"), ("finer", "round(x / 100.0)", "100.0049")):
        v2 = pbio.evolve(old, new, changes={"items.x": step.replace("x", "items.x")})
        rows = (
            (v2.history[0], {"items": []}),
            (v2, {"items": [{"x": Decimal("100.0049" if gross != "119.00" else 100)}, {"x": None}]}),
        )
        assert read(write(tmp_path / name, *rows), "record@1" if name == "net" else None, column="items")[1] == [
            {"x": Decimal(gross)},
            {"x": None},
        ]


@pytest.mark.parametrize("step", ["x * 0.3048 * 1.005", "fabs(x) * 0.3048 * 1.005", "x * 0.306324"])
def test_a_calibration_survives_a_return_to_the_first_unit(tmp_path, step):
    *_, v3 = make_history(in_unit("m"), (in_unit("ft"), {"x": step}), (in_unit("m"), {}))
    assert read(write(tmp_path, (v3, {"x": 200.0})), "probe@1") == [pytest.approx(201.0)]


@pytest.mark.more
def test_two_changes_are_no_rollback(tmp_path):
    first = probe("int64")
    v1, v2, v3 = make_history(
        first, (probe("int64", note="string"), {"x": "x * 10"}), (first, {"x": "x << 2", "note": None})
    )
    write(tmp_path, (v1, {"x": 400}), (v3, {"x": 400}))
    assert [read(tmp_path, version, **NULLS) for version in (v1, v2, v3)] == [[400, 16_000], [None, 1600], [None, 400]]


def test_two_conditions_on_another_field_are_no_rollback(tmp_path):
    steps = (probe(), {"x": "id % 2 ? x : 0.0"}), (probe(), {"x": "id > 8 ? x : x * 2"})
    v1, _, v3 = make_history(probe(), *steps)
    assert read(write(tmp_path, (v1, {"x": 1.5})), v3, **NULLS) == [None]


def test_two_changes_of_one_element_are_no_rollback(tmp_path):
    steps = (
        (probe("float32[3]"), {"x": "{x[0], x[1], x[2] + 5}"}),
        (probe("float64[3]"), {"x": "{x[0], x[1], x[2] - 3}"}),
    )
    v1, v2, v3 = make_history(probe("float64[3]"), *steps)
    write(tmp_path, (v1, {"x": [1.0, 2.0, 3.0]}))
    assert read(tmp_path, v2, **NULLS) == read(tmp_path, v3, **NULLS) == [None]


@pytest.mark.more
@pytest.mark.parametrize(
    ("index", "expected"), [("new.n - 1 - i", None), ("j++", [1.0, 2.0, 3.0])], ids=["reversed", "in order"]
)
def test_a_program_that_moves_elements_has_no_inverse(tmp_path, index, expected):
    type_ = probe("float64[n]", n="int32")
    loop = f"{{ int i, j = 0; old.n = new.n; for (i = 0; i < new.n; i++) old.x[i] = new.x[{index}]; }}"
    v2 = pbio.evolve(type_, type_, loop, changes={})
    assert read(write(tmp_path, (type_, {"x": [1.0, 2.0, 3.0]})), v2, **NULLS) == [expected]


def test_a_loop_is_skipped_for_the_fields_that_it_leaves_alone(tmp_path):
    first = in_unit("ms", "int64", gain="float64")
    there = in_unit("s", "int64", gain="float64"), {"gain": "gain - 2e-12"}
    renamed = {"probe": {"id": "int32", "t": first["probe"]["x"], "gain": "float64"}}
    *_, v4 = make_history(first, there, (first, {"x": "x / 1000"}), (renamed, {"x": "t"}))
    write(tmp_path, (v4, {"t": 3499, "gain": 12e-12}))
    assert read(tmp_path, "probe@1") == [3499]
    assert read(tmp_path, "probe@1", "gain") == [12e-12 - 2e-12]


def test_a_saturating_step_runs_after_a_rollback(tmp_path):
    narrow = probe("uint8"), {"x": "x"}
    *_, v3 = make_history(probe("int32"), narrow, (probe("int32"), {"x": "x > 255 ? 255 : x"}, {"x": "x"}))
    assert read(write(tmp_path, (v3, {"x": 300})), "probe@2") == [255]


def test_a_declared_saturation_is_no_doubt_beside_a_rounded_conversion(tmp_path):
    millis, seconds = in_unit("ms", "int64"), in_unit("s", "int64")
    steps = (seconds, {}), (millis, {"x": "round(x / 1000.0)"}), (millis, {"x": "x > 9000 ? 9000 : x"}, {"x": "x"})
    v1, *_, v4 = make_history(millis, *steps)
    write(tmp_path, (v1, {"x": 3499}), (v4, {"x": 20_000}))
    assert read(tmp_path, v4) == [3499, 20_000]
    assert read(tmp_path, v1) == [3499, 9000]


def test_a_step_that_keeps_a_range_runs_for_older_readers_and_is_a_doubt_for_newer_ones(tmp_path):
    step = "round(fabs((long) x) / 100.0)"
    v1, v2 = make_prices(step)
    write(tmp_path, (v1, {"x": Decimal(3)}), (v2, {"x": Decimal(-5)}))
    assert read(tmp_path, "probe@1") == [3, 5]
    with fails("PBIO_TWO_MEANINGS.*without an inverse"):
        read(tmp_path, "probe@2")

    entry = {"from": "probe@2", "to": "probe@1", "changes": {"x": step}, "upgrade": {"x": "x"}}
    assert read(tmp_path, "probe@2", transforms=[entry]) == [3, -5]


@pytest.mark.more
def test_a_square_and_its_root_undo_each_other(tmp_path):
    def write_history(folder, *upgrades):
        steps = (probe(note="string"), {"x": "x * x"}), (probe(), {"x": "sqrt(x)", "note": None})
        v1, _, v3 = make_history(probe(), *((*step, upgrade) for step, upgrade in zip(steps, upgrades, strict=True)))
        return write(folder, (v1, {"x": 9.0}), (v3, {"x": 16.0}))

    plain = write_history(tmp_path / "plain", None, None)
    assert read(plain, "probe@3") == [9, 16]
    assert read(write_history(tmp_path / "settled", {"x": "sqrt(x)"}, {"x": "x * x"}), "probe@3") == [9, 16]


def test_a_step_that_cannot_be_analysed_may_change_any_meaning(tmp_path):
    v1 = pbio.Format.of(probe())
    broken = with_transforms(
        pbio.Format.of(probe(note="string")), [FormatTransform(v1.id, "{ old.x = new.y; }")], (v1,)
    )
    write(tmp_path, (broken, {"x": 1.5}))
    refused("PBIO_TWO_MEANINGS", tmp_path)
    assert read(tmp_path, broken) == [1.5]


def test_an_unlinked_type_that_fits_both_meanings_is_refused(tmp_path):
    v1, v2 = make_probes()
    write(tmp_path, (v1, {"x": 1.0}), (v2, {"x": 2e-12}), (probe(extra="int32"), {"x": 3.0, "extra": 1}))
    refused("PBIO_TWO_MEANINGS", tmp_path, readerFormat="probe@1")


def test_a_stored_schema_keeps_gross_and_net_prices_apart(tmp_path):
    gross, net = make_prices(NET)
    options = {"schemaLocation": str(tmp_path / "schema")}
    first = Query(write(tmp_path / "in", (gross, {"x": Decimal(119)})), **options)
    first.batch()
    second = Query(write(tmp_path / "in", (net, {"x": Decimal(100)})), first.offset, **options)
    assert second.batch() == [{"id": 1, "x": 119, "x_2": 100}]


def test_a_restart_with_the_other_meaning_is_refused(tmp_path):
    v1, v2 = make_probes()
    first = Query(write(tmp_path, (v2, {"x": 2e-12})), readerFormat=v1.id.hex())
    assert first.batch() == [{"id": 0, "x": 0.0}]
    write(tmp_path, (v2, {"x": 2e-12}))
    with fails("PBIO_MEANING_CHANGED"):
        Query(tmp_path, first.offset, readerFormat=v2.id.hex()).batch()


def test_a_stream_of_a_channel_goes_on_after_its_evolution(tmp_path):
    v1, v2 = make_probes()
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("probes", v1).submit({"id": 0, "x": 1.0})
    first = Query(space, channel="probes", startingOffsets="earliest")
    first.batch()
    space.evolve_channel("probes", v2).submit({"id": 1, "x": 2e-12}, format=v2)
    assert first.batch() == [{"id": 1, "x": 0.0}]
    space.channel("probes").submit({"id": 2, "x": 2e-12}, format=v2)
    with fails("PBIO_CANNOT_MERGE"):
        Query(space, first.offset, channel="probes").batch()
    assert Query(space, first.offset, channel="probes", readerFormat=v1.id.hex()).batch() == [{"id": 2, "x": 0.0}]


@pytest.mark.parametrize("is_rollback", [False, True])
def test_a_channel_with_events_does_not_evolve_by_a_step_without_an_inverse(tmp_path, is_rollback):
    two_changes = (probe("int32"), {"x": "x * 10"}), (probe("int64"), {"x": "x << 2"})
    *_, old, new = make_history(probe("int64"), *two_changes) if is_rollback else make_prices(NET)
    pbio.ChannelSpace.create(tmp_path).create_channel("c", old).submit({"id": 0, "x": 119})
    with fails("PBIO_CANNOT_EVOLVE"):
        pbio.ChannelSpace.open(tmp_path, strict=False).evolve_channel("c", new)
    assert read(tmp_path, old, channel="c") == [119]


def test_a_named_subscriber_keeps_its_version_and_gets_corrected_values(tmp_path):
    gross, net = make_prices(NET)
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("sales", gross).subscribe(name="books", start="earliest").close()
    space.evolve_channel("sales", net).submit({"id": 1, "x": Decimal(100)}, format=net)
    with pbio.ChannelSpace.open(tmp_path).channel("sales").subscribe(name="books") as subscription:
        assert [event.values["x"] for event in subscription.events()] == [119]


@pytest.mark.parametrize(
    "rows", [{"id": 1, "x": 1.0}, pa.table({"id": pa.array([1], "int32"), "x": [1.0]})], ids=["dict", "table"]
)
def test_events_that_fit_both_meanings_are_refused(tmp_path, rows):
    v1, v2 = make_probes()
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_channel("probes", v1)
    space.evolve_channel("probes", v2)
    channel = pbio.ChannelSpace.open(tmp_path, strict=False).channel("probes")
    with fails("PBIO_REJECTED"):
        channel.submit(rows)
    channel.submit(rows, format=v1)
    assert read(tmp_path, v2, channel="probes") == [1.0 + 2e-12]


def test_rows_that_fit_both_meanings_of_a_folder_are_refused(tmp_path):
    v1, v2 = make_probes()
    write(tmp_path, (v1, {"x": 1.0}), (v2, {"x": 1.0}))
    rows = pa.table({"id": pa.array([2], "int32"), "x": [1.0]})
    with pytest.raises(pbio.PbioError, match="PBIO_AMBIGUOUS_VERSION"):
        pbio.write(rows, tmp_path, mode="append", strict=False)
    pbio.write(rows, tmp_path, mode="append", writeFormat="probe@1")
    assert sorted(read(tmp_path, "probe@1")) == [1.0 - 2e-12, 1.0, 1.0]


def test_a_scan_that_is_written_as_another_meaning_is_refused(tmp_path):
    v1, v2 = make_probes()
    scan = pbio.scan(write(tmp_path / "in", (v2, {"x": 1.0})), readerFormat="probe@2")
    target = write(tmp_path / "out", (v1, {"x": 1.0}), (v2, {"x": 1.0}))
    for version, code in (("probe@1", "PBIO_CANNOT_MERGE"), (v1, "PBIO_TAG_CONFLICT")):
        with pytest.raises(pbio.PbioError, match=code):
            pbio.write(scan, target, mode="append", writeFormat=version, strict=False)


def test_a_scan_that_is_published_to_an_older_channel_is_converted(tmp_path):
    v1, v2 = make_probes()
    channel = pbio.ChannelSpace.create(tmp_path / "space").create_channel("probes", v1)
    channel.submit(pbio.scan(write(tmp_path / "in", (v2, {"x": 2e-12})), readerFormat="probe@2"))
    assert read(tmp_path / "space", v1, channel="probes") == [0.0]


@pytest.mark.parametrize(("step", "kinds"), [(NET, ["retyped", "computed"]), ("round(x / 100.0)", ["retyped"])])
def test_describe_shows_a_computation_beside_more_decimals(tmp_path, step, kinds):
    v1, v2 = make_prices(step)
    write(tmp_path, (v1, {"x": Decimal(1)}), (v2, {"x": Decimal(1)}))
    assert [change["change"] for change in pbio.describe(tmp_path).changes] == kinds


def test_describe_shows_a_tiny_gain(tmp_path):
    _, v2 = make_history(probe(), (probe(), {"x": "x * 1.0000000005"}))
    (change,) = pbio.describe(write(tmp_path, (v2, {"x": 1.0}))).changes
    assert change["formula"] == "x = x * 1.0000000005"
