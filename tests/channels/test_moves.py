"""Handles, subscribers and code keep their meanings. A call that may mean another is refused, and changes nothing."""

import re
from contextlib import contextmanager

import pytest

import pbio_spark as pbio
from pbio_spark.channels import Modulator
from tests.channels.spaces import again


def oven(unit, name="temp"):
    return {"oven": {name: {"type": "float64", "units": unit}, "n": "int64"}}


OLD = oven("degF")
NEW = pbio.evolve(OLD, oven("degC"), changes={})
HOT = "{ return input.temp > 200; }"
PEAK = "{ if (input.%s <= state.top) return 0; state.top = input.%s; return 1; }"


def peaks(field="temp", state="top"):
    return {"state": {state: 0.0}, "filter": (PEAK % (field, field)).replace("top", state)}


def read(channel, field="temp", **options):
    with channel.subscribe(start="earliest", **options) as subscription:
        return [round(event.values[field], 6) for event in subscription.events()]


@pytest.fixture(autouse=True)
def _no_warnings(caplog):
    yield
    assert [record.message for record in caplog.get_records("call") if record.message.startswith("[PBIO")] == []


@contextmanager
def refused(space, code):
    last = space.history.last_version()
    with pytest.raises(pbio.PbioError) as refusal:
        yield refusal
    assert (refusal.value.code, space.history.last_version()) == (code, last)


def follow(space, refusal):
    """The handles in a hint, in its order."""
    calls = re.findall(r"create_channel\(.*?\)", refusal.value.hint)
    return [eval(f"space.{call}", {"space": again(space)}) for call in calls]


@pytest.mark.more
@pytest.mark.parametrize("state", [peaks(), {"filter": "{ static double top; top += input.temp; return 1; }"}])
def test_replaced_code_keeps_state_of_another_unit(space, state):
    space.derive_channel("peaks", space.create_channel("c", OLD), **state)
    space.evolve_channel("c", NEW)
    with refused(space, "PBIO_STALE_STATE"):
        space.replace_channel("peaks", **state, max_traps=10)


@pytest.mark.more
def test_a_field_that_was_renamed_and_converted_makes_state_stale(space):
    space.derive_channel("peaks", space.create_channel("c", OLD), **peaks())
    space.evolve_channel("c", pbio.evolve(OLD, oven("degC", "celsius"), changes={"temp": "celsius"}))
    with refused(space, "PBIO_STALE_STATE"):
        space.replace_channel("peaks", **peaks("celsius"))


def test_a_field_that_was_only_renamed_leaves_state_valid(space, caplog):
    space.derive_channel("peaks", space.create_channel("c", OLD), **peaks())
    space.evolve_channel("c", pbio.evolve(OLD, oven("degF", "heat"), changes={"temp": "heat"}))
    space.replace_channel("peaks", **peaks("heat"))
    assert not caplog.messages


@pytest.mark.more
def test_other_state_starts_anew_in_silence(space, caplog):
    channel = space.create_channel("c", OLD)
    space.derive_channel("peaks", channel, **peaks())
    channel.submit({"temp": 104.0, "n": 1}, producer="p")
    channel = space.evolve_channel("c", NEW)
    space.replace_channel("peaks", **peaks(state="top_c"))
    channel.submit({"temp": 90.0, "n": 2}, producer="p")
    assert (caplog.messages, read(space.channel("peaks"))) == ([], [40, 90])


@pytest.mark.more
def test_a_running_total_goes_on_after_another_field_has_changed_its_unit(space, caplog):
    transform = "{ state.total += input.n; output.total = state.total; return 1; }"
    code = {"state": {"total": 0}, "transform": transform, "type": {"sum": {"total": "int64"}}}
    channel = space.create_channel("c", OLD)
    space.derive_channel("totals", channel, **code)
    channel.submit({"temp": 104.0, "n": 2}, producer="p")
    channel = space.evolve_channel("c", NEW)
    space.replace_channel("totals", **code, max_traps=10)
    channel.submit({"temp": 90.0, "n": 3}, producer="p")
    assert (read(space.channel("totals"), "total"), caplog.messages) == ([2, 5], [])


def test_replaced_code_without_state_sees_another_unit(space):
    space.derive_channel("hot", space.create_channel("c", OLD), filter=HOT)
    space.evolve_channel("c", NEW)
    with refused(space, "PBIO_TWO_MEANINGS") as refusal:
        space.replace_channel("hot", filter=HOT)
    old, new = follow(space, refusal)
    in_f, in_c = space.derive_channel("f", old, filter=HOT), space.derive_channel("c2", new, filter=HOT)
    old.submit([{"temp": 212.0, "n": 1}, {"temp": 482.0, "n": 2}])
    assert (read(in_f), read(in_c)) == ([212, 482], [250])


def test_a_program_that_has_named_a_version_derives_from_a_name(space):
    space.create_channel("c", OLD)
    new = again(space).evolve_channel("c", NEW)
    with refused(space, "PBIO_TWO_MEANINGS"):
        space.derive_channel("hot", "c", filter=HOT)
    space.derive_channel("some", "c", filter="{ return input.n > 0; }")
    hot = space.derive_channel("hot", new, filter=HOT)
    new.submit([{"temp": 100.0, "n": 1}, {"temp": 250.0, "n": 2}], format=NEW)
    assert read(hot) == [250]


def test_code_at_the_sources_keeps_another_unit_than_its_program_has(space):
    old = space.create_channel("c", OLD)
    space.derive_channel("hot", old, filter=HOT)
    old.subscribe(name="desk", modulator=Modulator(filter=HOT)).close()
    new = again(space).create_channel("c", NEW, exist_ok=True)
    with refused(space, "PBIO_TWO_MEANINGS"):
        new.space.derive_channel("hot", new, filter=HOT, exist_ok=True)
    with refused(space, "PBIO_TWO_MEANINGS"):
        new.subscribe(name="desk", modulator=Modulator(filter=HOT)).close()


def test_a_subscriber_replaces_code_that_keeps_another_unit(space):
    every = Modulator(filter="{ return input.n >= 0; }")
    space.create_channel("c", OLD).subscribe(name="desk", modulator=every).close()
    new = again(space).create_channel("c", NEW, exist_ok=True)
    with new.subscribe(name="desk", modulator=every) as desk, refused(space, "PBIO_TWO_MEANINGS"):
        desk.replace(filter=HOT)


def test_a_modulator_sees_another_unit_than_its_handler(space):
    channel = space.create_channel("c", OLD)
    with refused(space, "PBIO_TWO_MEANINGS"):
        channel.subscribe({NEW: None}, modulator=Modulator(filter=HOT)).close()
    channel.subscribe({channel.info.format: None}, modulator=Modulator(filter=HOT)).close()
    channel.subscribe({NEW: None}, filter=HOT).close()


@pytest.mark.parametrize("is_named", [False, True], ids=["opened", "created"])
@pytest.mark.parametrize("is_own", [False, True], ids=["another program", "its own program"])
def test_a_handle_keeps_its_version_for_subscribers_and_code(space, is_named, is_own):
    channel = space.create_channel("c", OLD)
    channel = channel if is_named else space.channel("c")
    new = (space if is_own else again(space)).evolve_channel("c", NEW)
    hot = space.derive_channel("hot", channel, filter=HOT)
    with channel.subscribe(modulator=Modulator(filter=HOT)) as eager:
        new.submit([{"temp": 100.0, "n": 1}, {"temp": 0.0, "n": 2}], format=NEW)
        assert [round(event.values["temp"], 6) for event in eager.events()] == [212]
    assert (read(channel), read(channel, name="desk"), read(channel, filter=HOT)) == ([212, 32], [212, 32], [212])
    assert (read(hot), read(again(space).channel("c"))) == ([212], [100, 0])


def test_a_handle_gets_no_field_that_was_added_later(space):
    channel = space.create_channel("c", OLD)
    again(space).evolve_channel("c", {"oven": OLD["oven"] | {"door": "string"}}).submit({"temp": 1, "n": 1, "door": ""})
    with channel.subscribe(start="earliest") as subscription:
        assert [event.values for event in subscription.events()] == [{"temp": 1, "n": 1}]


@pytest.mark.parametrize("how", ["filter", "modulator"])
def test_code_that_only_suits_a_later_version_is_told_which_handle_has_it(space, how):
    later = pbio.evolve(OLD, oven("degF", "heat"), changes={"temp": "heat"})
    code = "{ return input.heat > 200; }"
    options = {"filter": code} if how == "filter" else {"modulator": Modulator(filter=code)}
    channel = space.create_channel("c", OLD)
    again(space).evolve_channel("c", later)
    with refused(space, "PBIO_BAD_PROGRAM") as refusal:
        channel.subscribe(**options)
    (new,) = follow(space, refusal)
    with new.subscribe(**options) as subscription:
        channel.submit([{"temp": 212.0, "n": 1}, {"temp": 32.0, "n": 2}])
        assert [event.values for event in subscription.events()] == [{"heat": 212, "n": 1}]


def test_a_subscriber_returns_to_its_code_and_version_without_naming_it(space):
    channel = space.create_channel("c", OLD)
    channel.subscribe(name="desk", modulator=Modulator(filter=HOT)).close()
    again(space).evolve_channel("c", NEW).submit([{"temp": 100.0, "n": 1}, {"temp": 0.0, "n": 2}], format=NEW)
    assert read(again(space).channel("c"), name="desk", modulator=Modulator(filter=HOT)) == [212]


@pytest.mark.parametrize(("first", "then"), [(None, HOT), (HOT, None), (HOT, "{ return input.temp > 50; }")])
def test_other_code_does_not_move_a_subscriber(space, first, then):
    before, after = (code and Modulator(filter=code) for code in (first, then))
    channel = space.create_channel("c", OLD)
    channel.subscribe(name="desk", modulator=before).close()
    again(space).evolve_channel("c", NEW)
    with refused(space, "PBIO_VERSION_MOVED") as refusal:
        again(space).channel("c").subscribe(name="desk", modulator=after)
    with follow(space, refusal)[0].subscribe(name="desk", modulator=after) as desk:
        channel.submit({"temp": 212.0, "n": 1})
        assert [event.values["temp"] for event in desk.events()] == [212]


@pytest.mark.more
@pytest.mark.parametrize("modulator", [None, Modulator(filter="{ return input.n >= 0; }")], ids=["plain", "filtered"])
@pytest.mark.parametrize(
    "later", [NEW, pbio.evolve(OLD, oven("degF", "heat"), changes={"temp": "heat"})], ids=["converted", "renamed"]
)
def test_the_handle_of_an_evolution_does_not_move_a_named_subscriber(space, later, modulator):
    old = space.create_channel("c", OLD)
    for name in ("alarm", "typed", "staying", "moving"):
        old.subscribe(name=name, modulator=modulator).close()
    old.submit({"temp": 212.0, "n": 1})
    evolved = space.evolve_channel("c", later)
    with refused(space, "PBIO_VERSION_MOVED"):
        assert read(evolved, "n", name="alarm", modulator=modulator) == [1]
    assert read(again(space).channel("c"), name="alarm", modulator=modulator) == [212]
    assert read(evolved, name="typed", handlers={"oven@1": None}, modulator=modulator) == [212]
    assert read(space.create_channel("c", OLD, exist_ok=True), name="staying", modulator=modulator) == [212]
    assert read(space.create_channel("c", later, exist_ok=True), "n", name="moving", modulator=modulator) == [1]
    evolved.subscribe(name="new", modulator=modulator).close()


def test_an_evolution_that_only_adds_a_field_moves_a_subscriber_in_silence(space, caplog):
    space.create_channel("c", OLD).subscribe(name="alarm").close()
    evolved = space.evolve_channel("c", {"oven": OLD["oven"] | {"door": "string"}})
    evolved.submit({"temp": 212.0, "n": 1, "door": "open"})
    assert (read(evolved, name="alarm"), caplog.messages) == ([212], [])


def test_a_plain_type_that_fits_two_meanings_is_given_to_evolve_channel(space):
    sale = {"sale": {"price": "float64"}}
    cents = pbio.evolve(sale, sale, changes={"price": "price / 100.0"})
    space.create_channel("c", sale)
    space.evolve_channel("c", cents)
    with refused(space, "PBIO_VERSION_MOVED"):
        space.evolve_channel("c", sale, keep="7d")
    space.evolve_channel("c", keep="7d")
    space.evolve_channel("c", "sale@1").submit({"price": 7.0})
    space.evolve_channel("c", cents).submit({"price": 700.0})
    space.create_channel("c", cents.id.hex(), exist_ok=True).submit({"price": 700.0})
    assert read(space.channel("c"), "price") == [700] * 3


def test_no_switch_lets_code_keep_stale_state(space):
    space.derive_channel("peaks", space.create_channel("c", OLD), **peaks())
    space.evolve_channel("c", NEW)
    with refused(space, "PBIO_STALE_STATE"):
        pbio.ChannelSpace.open(space.root, strict=False).replace_channel("peaks", **peaks())
