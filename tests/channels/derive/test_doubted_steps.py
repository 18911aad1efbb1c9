"""Events that reach the code of a derived channel by a doubtful stored step: they are kept, and its readers stop."""

from dataclasses import replace
from decimal import Decimal
from functools import partial

import pytest

import pbio_spark as pbio
from tests.evolution.test_suspect_programs import find_entries

OLD = {"sale": {"is_large": "int32", "till": "int32"}}
NEW = {"sale": {"price": {"type": "int64", "logical": "decimal(12,2)"}, "till": "int32"}}
SHIPPED = pbio.evolve(OLD, NEW, "old.is_large = new.price > 10000; old.till = new.till;", strict=False)
SALES = [{"price": Decimal(50), "till": 1}, {"price": Decimal(150), "till": 2}]
TILL = {"till": {"till": "int32"}}
COPY = "{ output.till = input.till; return input.is_large; }"
CODES = {
    "filter": {"filter": "{ return input.is_large; }"},
    "transform": {"transform": COPY, "type": TILL},
    "state": {"filter": "{ state.n += input.is_large; return state.n; }", "state": {"n": 0}},
}


def read_tills(root, name, strict=None):
    subscription = pbio.ChannelSpace.open(root, strict=strict).channel(name).subscribe(start="earliest")
    return [event.values["till"] for event in subscription.events()]


@pytest.mark.parametrize("is_evolved", [True, False])
@pytest.mark.parametrize("code", CODES)
def test_readers_get_the_doubt_and_lose_nothing(tmp_path, code, is_evolved):
    space = pbio.ChannelSpace.create(tmp_path)
    sales = space.create_channel("sales", OLD)
    space.derive_channel("large", sales, **CODES[code])
    space.derive_channel("below", "large", filter="{ return input.till > 0; }")
    space.derive_channel("tills", sales, transform="{ output.till = input.till; return input.till > 1; }", type=TILL)
    if is_evolved:
        space.evolve_channel("sales", SHIPPED).submit(SALES)
    else:
        sales.submit(SALES, format=SHIPPED)

    for name in ("large", "below"):
        with pytest.raises(pbio.PbioError, match=f"PBIO_DOUBTFUL_SCALE.*{name}.*in the stored step"):
            read_tills(tmp_path, name)
        assert read_tills(tmp_path, name, strict=False) == [2]
    assert read_tills(tmp_path, "tills") == [2]


def test_code_of_an_earlier_release_is_doubted_too(tmp_path, monkeypatch):
    space = pbio.ChannelSpace.create(tmp_path)
    sales, derive = space.create_channel("sales", OLD), pbio.Modulator.to_derivation
    with monkeypatch.context() as earlier:
        earlier.setattr(pbio.Modulator, "to_derivation", lambda *a, **k: replace(derive(*a, **k), keeps_nulls=False))
        space.derive_channel("large", sales, **CODES["transform"])
    space.evolve_channel("sales", SHIPPED).submit(SALES)

    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        pbio.read_arrow(tmp_path, channel="large")
    assert pbio.read_arrow(tmp_path, channel="large", strict=False).to_pylist() == [{"till": 2}]


def test_the_doubt_outlasts_new_code_and_upkeep_even_if_no_event_has_passed(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    space.derive_channel("large", space.create_channel("sales", OLD), **CODES["transform"])
    sales = space.evolve_channel("sales", SHIPPED)
    sales.submit(SALES[0])
    space.replace_channel(
        "large", transform="{ output.till = input.till; return input.price > (long) 10000; }", type=TILL
    )
    later = space.channel("large").subscribe()
    for _ in range(120):
        sales.submit(SALES[1])
    space.compact()
    space.vacuum(grace=0, cut=True)

    assert len(list(later.events())) == 120
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        read_tills(tmp_path, "large")


def test_a_named_subscriber_stops_again_until_it_accepts_the_step(tmp_path):
    def receive(strict=None):
        sales = pbio.ChannelSpace.open(tmp_path, strict=strict).create_channel("sales", OLD, exist_ok=True)
        tills = []
        modulator = pbio.Modulator(**CODES["transform"])
        with sales.subscribe(lambda event: tills.append(event.values["till"]), name="a", modulator=modulator) as own:
            own.run()
        return tills

    sales = pbio.ChannelSpace.create(tmp_path).create_channel("sales", OLD)
    assert receive() == []
    sales.submit(SALES, format=SHIPPED)
    for _ in range(2):
        with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
            receive()
    assert receive(strict=False) == [2]


@pytest.mark.parametrize("strict", [None, False])
def test_a_live_source_decides_for_its_subscribers(tmp_path, strict):
    space = pbio.ChannelSpace.create(tmp_path, strict=strict)
    large = space.derive_channel("large", space.create_channel("sales", OLD, live=True), **CODES["transform"])
    with large.subscribe() as subscription:
        space.evolve_channel("sales", SHIPPED).submit(SALES[1])
        if strict is None:
            with pytest.raises(pbio.PbioError, match=r"PBIO_EVENTS_GONE.*in the stored step from sale@2"):
                list(subscription.events(timeout=0))
        else:
            assert [event.values for event in subscription.events(timeout=0)] == [{"till": 2}]


def test_a_reader_that_starts_inside_the_commit_gets_the_doubt(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path, strict=False)
    sales = space.create_channel("sales", OLD)
    large = space.derive_channel("large", sales, **CODES["transform"])
    sales.submit(SALES * 2, format=SHIPPED)
    _, second = large.subscribe(start="earliest").events()
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        pbio.read_arrow(tmp_path, channel="large", startingOffsets=str(second.position))


def test_state_that_such_events_have_changed_keeps_the_doubt(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    sales = space.create_channel("sales", OLD)
    large = space.derive_channel("large", sales, **CODES["state"])
    sales.submit(SALES, format=SHIPPED, producer="a")
    later = large.subscribe()
    sales.submit({"is_large": 1, "till": 3}, producer="b")
    assert [event.values["till"] for event in later.events()] == [3]
    sales.submit({"is_large": 0, "till": 4}, producer="a")
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        list(later.events())


def test_state_keeps_the_doubt_of_events_that_have_left_it_as_it_was(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    sales = space.create_channel("sales", OLD)
    large = space.derive_channel("large", sales, **CODES["state"])
    sales.submit({"is_large": 1, "till": 0})
    sales.submit(SALES[0], format=SHIPPED)
    later = large.subscribe()
    sales.submit({"is_large": 0, "till": 4})
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        list(later.events())


@pytest.mark.parametrize("state", [None, {"n": 0}])
@pytest.mark.parametrize("sale", SALES, ids=["unchanged", "changed"])
def test_a_shared_block_keeps_the_doubt_until_all_of_its_values_are_set(tmp_path, sale, state):
    def submit_and_read():
        space = pbio.ChannelSpace.open(tmp_path)
        with space.channel("above").subscribe() as subscription:
            space.channel("tills").submit({"till": 5})
            return [event.values["till"] for event in subscription.events()]

    space = pbio.ChannelSpace.create(tmp_path)
    space.create_parameters("seen", {"large": 0, "least": 0}, writable=True)
    sales, tills = space.create_channel("sales", OLD), space.create_channel("tills", TILL)
    space.derive_channel("counts", sales, filter="{ return param.large += input.is_large; }", parameters="seen")
    space.derive_channel("above", tills, filter="{ return input.till > param.large; }", parameters="seen", state=state)
    sales.submit(sale, format=SHIPPED)
    space.set_parameters("seen", {"least": 1})
    space.history.checkpoint()
    with pytest.raises(pbio.PbioError, match=r"PBIO_DOUBTFUL_SCALE(?s:.*)set_parameters"):
        submit_and_read()

    space.set_parameters("seen", {"large": 0, "least": 1})
    if state is None:
        assert submit_and_read() == [5]
    else:
        with pytest.raises(pbio.PbioError, match=r"PBIO_DOUBTFUL_SCALE(?s:.*)its state"):
            submit_and_read()


def test_the_parent_has_the_right_events_as_the_hint_says(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    space.derive_channel("large", space.create_channel("sales", OLD), **CODES["filter"])
    space.evolve_channel("sales", SHIPPED).submit([*SALES, {"price": Decimal(20_000), "till": 3}])
    with pytest.raises(pbio.PbioError, match="read the parent"):
        pbio.read_arrow(tmp_path, channel="large")
    options = {"channel": "sales", "readerFormat": OLD, **CODES["filter"]}
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE") as caught:
        pbio.read_arrow(tmp_path, **options)
    assert pbio.read_arrow(tmp_path, transforms=find_entries(caught.value), **options)["till"].to_pylist() == [3]


@pytest.mark.parametrize("limit", ["10000", "(long) 10000"], ids=["doubted", "only wrong"])
def test_events_of_a_corrected_step_reach_old_readers_and_only_earlier_ones_fail(tmp_path, limit):
    wrong, right = (
        pbio.evolve(OLD, NEW, f"old.is_large = new.price > {text}; old.till = new.till;", strict=False)
        for text in (limit, "(long) 1000000")
    )
    space = pbio.ChannelSpace.create(tmp_path)
    old = space.create_channel("sales", OLD)
    space.derive_channel("large", old, **CODES["transform"])
    space.evolve_channel("sales", wrong)
    space.evolve_channel("sales", right).submit([*SALES, {"price": Decimal(20_000), "till": 3}])
    space.derive_channel("again", old, **CODES["transform"])
    assert [event.values["is_large"] for event in old.subscribe(start="earliest").events()] == [0, 0, 1]
    assert pbio.read_arrow(tmp_path, channel="sales", readerFormat=OLD)["is_large"].to_pylist() == [0, 0, 1]
    assert read_tills(tmp_path, "large") == [3]

    old.submit(SALES, format=wrong)
    with pytest.raises(pbio.PbioError, match=r"PBIO_(DOUBTFUL_SCALE|TWO_PROGRAMS)(?s:.*)own version, sale@2"):
        list(old.subscribe(start="earliest").events())
    assert len(list(old.subscribe({"sale@2": None}, start="earliest").events())) == 5
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL"):
        read_tills(tmp_path, "large")


WAY, METRES = {"way": {"km": "float64"}}, {"way": {"m": "float64"}}
WRONG, RIGHT = (pbio.evolve(WAY, METRES, changes={"km": f"m / {factor}"}) for factor in (100, 1000))


def evolve_way(root, name, *versions):
    space = pbio.ChannelSpace.create(root, exist_ok=True)
    space.create_channel(name, WAY)
    return [space.evolve_channel(name, version) for version in versions][-1]


def read_km(root, **options):
    return pbio.read_arrow(root, readerFormat=WAY, **options)["km"].to_pylist()


@pytest.mark.parametrize("before", [[RIGHT], [WRONG, RIGHT]])
def test_a_later_version_of_the_uncorrected_step_is_no_correction(tmp_path, before):
    later = pbio.evolve(WRONG, {"way": {"m": "float64", "n": "int32"}}, changes={})
    evolve_way(tmp_path, "a", *before, later).submit({"m": 2000.0, "n": 1})
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
        read_km(tmp_path, channel="a")


def test_a_correction_holds_for_other_machines_and_for_channels_that_agree(tmp_path):
    sparc = pbio.evolve(WAY, pbio.Format.of(METRES, "sparc"), changes={"km": "m / 1000"})
    evolve_way(tmp_path, "a", RIGHT).submit({"m": 1000.0})
    evolve_way(tmp_path, "b", WRONG, RIGHT).submit({"m": 2000.0}, format=sparc)
    evolve_way(tmp_path, "c", RIGHT, WRONG).submit({"m": 3000.0})
    assert read_km(tmp_path, channels="a,b") == [1, 2]
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
        read_km(tmp_path, channels="b,c")


def test_a_correction_is_taken_back_as_the_hint_says(tmp_path):
    evolve_way(tmp_path, "a", RIGHT, WRONG, WRONG)
    space = pbio.ChannelSpace.open(tmp_path)
    with pytest.raises(pbio.PbioError, match=r"PBIO_TWO_PROGRAMS(?s:.*)exist_ok=True.*\+ 0"):
        space.evolve_channel("a", RIGHT)
    space.create_channel("a", RIGHT, exist_ok=True).submit({"m": 1000.0})
    space.evolve_channel("a", pbio.evolve(WAY, METRES, changes={"km": "m / 1000 + 0"})).submit({"m": 2000.0})
    assert read_km(tmp_path, channel="a") == [1, 2]


def test_an_old_sender_on_another_machine_takes_no_correction_back(tmp_path):
    sparc = pbio.evolve(WAY, pbio.Format.of(METRES, "sparc"), changes={"km": "m / 100"})
    channel = evolve_way(tmp_path, "a", WRONG, RIGHT)
    with pytest.raises(pbio.PbioError, match=r"PBIO_TWO_PROGRAMS(?s:.*)submit as format"):
        pbio.ChannelSpace.open(tmp_path).evolve_channel("a", sparc)
    channel.submit({"m": 2000.0}, format=sparc)
    assert pbio.read_arrow(tmp_path, channel="a").to_pylist() == [{"m": 2000.0}]
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
        read_km(tmp_path, channel="a")


@pytest.mark.parametrize("live", [False, True])
@pytest.mark.parametrize("machine", ["native", "sparc"])
def test_events_of_a_program_that_the_channel_never_had_are_refused_until_it_is_corrected(tmp_path, live, machine):
    space = pbio.ChannelSpace.create(tmp_path)
    old = space.create_channel("a", WAY, live=live)
    channel = space.evolve_channel("a", WRONG)
    right = pbio.evolve(WAY, pbio.Format.of(METRES, machine), changes={"km": "m / 1000"})
    later = pbio.evolve(right, {"way": {"m": "float64", "n": "int32"}}, changes={})
    with old.subscribe() as subscription:
        for form, row in ((right, {"m": 1.0}), (later, {"m": 1.0, "n": 1})):
            with pytest.raises(pbio.PbioError, match=r"PBIO_TWO_PROGRAMS(?s:.*)give evolve_channel that version"):
                channel.submit(row, format=form)
            with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
                channel.sender(format=form)

        space.evolve_channel("a", right)
        channel.submit({"m": 2000.0}, format=right)
        channel.submit({"m": 3000.0, "n": 1}, format=later)
        assert [event.values["km"] for event in subscription.events(timeout=0.2)] == [2, 3]


@pytest.mark.parametrize("first", [[], [WAY]])
def test_a_program_is_also_compared_with_that_of_a_version_that_the_channel_has_skipped(tmp_path, first):
    own, rival = (pbio.evolve(form, {"way": {"m": "float64", "n": "int32"}}, changes={}) for form in (WRONG, RIGHT))
    space = pbio.ChannelSpace.create(tmp_path)
    for version in (*first, own):
        channel = space.create_channel("a", version, exist_ok=True)
    with pytest.raises(pbio.PbioError, match=r"PBIO_TWO_PROGRAMS(?s:.*)use its program"):
        channel.submit({"m": 100.0, "n": 1}, format=rival)
    channel.submit({"m": 200.0, "n": 1}, format=own)
    assert read_km(tmp_path, channel="a") == [2]


@pytest.mark.more
def test_spark_writes_no_program_that_the_channel_never_had(spark, tmp_path):
    channel = evolve_way(tmp_path, "a", WRONG)
    channel.space.formats.put(RIGHT)
    writer = spark.sql("SELECT 2000D AS m").write.format("pbio").mode("append")
    writer = writer.options(channel="a", writeFormat=RIGHT.id.hex())
    with pytest.raises(Exception, match="PBIO_TWO_PROGRAMS"):
        writer.save(str(tmp_path))
    channel.space.evolve_channel("a", RIGHT)
    writer.save(str(tmp_path))
    assert read_km(tmp_path, channel="a") == [2]


def test_a_recording_stores_the_events_of_a_program_that_its_channel_never_had(tmp_path):
    durable = evolve_way(tmp_path, "a", WRONG)
    live = durable.space.create_channel("live", WAY, live=True)
    with durable.space.record(live, durable) as recording:
        live.submit({"m": 2000.0}, format=RIGHT)
        live.submit({"m": 300.0}, format=WRONG)
    assert recording.events == 2
    assert pbio.read_arrow(tmp_path, channel="a")["m"].to_pylist() == [2000, 300]


def test_a_new_version_on_a_corrected_step_needs_the_correction_itself(tmp_path):
    later = pbio.evolve(RIGHT, {"way": {"m": "float64", "n": "int32"}}, changes={})
    evolve_way(tmp_path, "a", WRONG, later).submit({"m": 2000.0, "n": 1})
    with pytest.raises(pbio.PbioError, match="PBIO_TWO_PROGRAMS"):
        read_km(tmp_path, channel="a")
    pbio.ChannelSpace.open(tmp_path).evolve_channel("a", RIGHT)
    assert read_km(tmp_path, channel="a") == [2]


def test_the_doubt_of_a_block_ends_as_the_message_says_if_its_writer_has_state(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path)
    space.create_parameters("seen", {"large": 0}, writable=True)
    sales = space.create_channel("sales", OLD)
    count = "{{ state.{0} += input.is_large; return param.large = state.{0}; }}"
    space.derive_channel("counts", sales, filter=count.format("n"), parameters="seen", state={"n": 0})
    above = space.derive_channel("above", sales, filter="{ return input.till > param.large; }", parameters="seen")
    sales.submit(SALES, format=SHIPPED)
    later = above.subscribe()
    sales.submit({"is_large": 0, "till": 5})
    with pytest.raises(pbio.PbioError, match="other state, and then give set_parameters"):
        list(later.events())

    space.replace_channel("counts", filter=count.format("m"), parameters="seen", state={"m": 0})
    space.set_parameters("seen", {"large": 0})
    later = above.subscribe()
    for till in (6, 7):
        sales.submit({"is_large": 1, "till": till})
    assert [event.values["till"] for event in later.events()] == [6, 7]


def test_state_below_a_doubted_channel_keeps_the_doubt_and_needs_no_room_for_it(tmp_path):
    space = pbio.ChannelSpace.create(tmp_path, source=pbio.Source(max_state=25))
    sales = space.create_channel("sales", OLD)
    large = space.derive_channel("large", sales, **CODES["transform"])
    count = "{ state.n++; output.till = state.n; return 1; }"
    counts = space.derive_channel("counts", large, transform=count, type=TILL, state={"n": 0})
    sales.submit(SALES, format=SHIPPED)
    later = counts.subscribe()
    sales.submit({"is_large": 1, "till": 3})
    with pytest.raises(pbio.PbioError, match="PBIO_DOUBTFUL_SCALE"):
        list(later.events())
    assert read_tills(tmp_path, "counts", strict=False) == [1, 2]


def test_the_correction_of_an_earlier_version_is_refused_and_not_ignored(tmp_path):
    later = pbio.evolve(WRONG, {"way": {"m": "float64", "n": "int32"}}, changes={})
    evolve_way(tmp_path, "a", WRONG, later, WRONG)
    space = pbio.ChannelSpace.open(tmp_path)
    for give in (space.evolve_channel, partial(space.create_channel, exist_ok=True)):
        with pytest.raises(pbio.PbioError, match=r"PBIO_TWO_PROGRAMS(?s:.*)only its current version"):
            give("a", RIGHT)
