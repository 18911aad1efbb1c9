"""A doubt about the version of a handle or of code is one warning; a strict space raises it and changes nothing."""

import re
from contextlib import contextmanager

import pytest

import pbio_spark as pbio
from pbio_spark.channels import Modulator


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


@pytest.fixture(params=[False, True], ids=["lenient", "strict"])
def space(request, tmp_path):
    return pbio.ChannelSpace.create(tmp_path / "space", strict=request.param)


@pytest.fixture
def doubted(space, caplog):
    """Expects one doubt with a code in a block, and none before it."""

    @contextmanager
    def expect(code):
        assert not caplog.messages
        if space.strict:
            last = space.history.last_version()
            with pytest.raises(pbio.PbioError) as refusal:
                yield
            assert (refusal.value.code, space.history.last_version()) == (code, last)
        else:
            yield
            assert [message.partition("]")[0] for message in caplog.messages] == [f"[{code}"]
            assert re.search(r"\w@[12]", caplog.text)
            caplog.clear()

    yield expect
    assert not caplog.messages


def reopen(space):
    return pbio.ChannelSpace.open(space.root, strict=space.strict)


@pytest.mark.more
@pytest.mark.parametrize("state", [peaks(), {"filter": "{ static double top; top += input.temp; return 1; }"}])
def test_replaced_code_keeps_state_of_another_unit(space, doubted, state):
    space.derive_channel("peaks", space.create_channel("c", OLD), **state)
    space.evolve_channel("c", NEW)
    with doubted("PBIO_STALE_STATE"):
        space.replace_channel("peaks", **state, max_traps=10)


@pytest.mark.more
def test_a_field_that_was_renamed_and_converted_makes_state_stale(space, doubted):
    space.derive_channel("peaks", space.create_channel("c", OLD), **peaks())
    space.evolve_channel("c", pbio.evolve(OLD, oven("degC", "celsius"), changes={"temp": "celsius"}))
    with doubted("PBIO_STALE_STATE"):
        space.replace_channel("peaks", **peaks("celsius"))


def test_a_field_that_was_only_renamed_leaves_state_valid(space, caplog):
    space.derive_channel("peaks", space.create_channel("c", OLD), **peaks())
    space.evolve_channel("c", pbio.evolve(OLD, oven("degF", "heat"), changes={"temp": "heat"}))
    space.replace_channel("peaks", **peaks("heat"))
    assert not caplog.messages


@pytest.mark.more
def test_other_state_starts_anew_without_a_doubt(space, caplog):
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


def test_replaced_code_without_state_sees_another_unit(space, doubted):
    space.derive_channel("hot", space.create_channel("c", OLD), filter=HOT)
    space.evolve_channel("c", NEW)
    with doubted("PBIO_TWO_MEANINGS"):
        space.replace_channel("hot", filter=HOT)
    space.derive_channel("hot_c", space.create_channel("c", NEW.id.hex(), exist_ok=True), filter=HOT)


def test_code_at_the_sources_keeps_another_unit_than_its_program_has(space, doubted):
    old = space.create_channel("c", OLD)
    space.derive_channel("hot", old, filter=HOT)
    old.subscribe(name="desk", modulator=Modulator(filter=HOT)).close()
    new = reopen(space).create_channel("c", NEW, exist_ok=True)
    with doubted("PBIO_TWO_MEANINGS"):
        new.space.derive_channel("hot", new, filter=HOT, exist_ok=True)
    with doubted("PBIO_TWO_MEANINGS"):
        new.subscribe(name="desk", modulator=Modulator(filter=HOT)).close()


def test_a_subscriber_replaces_code_that_keeps_another_unit(space, doubted):
    every = Modulator(filter="{ return input.n >= 0; }")
    space.create_channel("c", OLD).subscribe(name="desk", modulator=every).close()
    new = reopen(space).create_channel("c", NEW, exist_ok=True)
    with new.subscribe(name="desk", modulator=every) as desk, doubted("PBIO_TWO_MEANINGS"):
        desk.replace(filter=HOT)


def test_a_modulator_sees_another_unit_than_its_handler(space, doubted):
    channel = space.create_channel("c", OLD)
    with doubted("PBIO_TWO_MEANINGS"):
        channel.subscribe({NEW: None}, modulator=Modulator(filter=HOT)).close()
    channel.subscribe({channel.info.format: None}, modulator=Modulator(filter=HOT)).close()
    channel.subscribe({NEW: None}, filter=HOT).close()


def test_another_program_has_evolved_the_channel_of_a_handle(space, doubted):
    channel = space.create_channel("c", OLD)
    channel.submit({"temp": 212.0, "n": 1})
    reopen(space).evolve_channel("c", NEW)
    with doubted("PBIO_VERSION_MOVED"):
        assert read(channel) == [100]
    assert read(space.create_channel("c", OLD, exist_ok=True)) == [212]


@pytest.mark.more
@pytest.mark.parametrize("modulator", [None, Modulator(filter="{ return input.n >= 0; }")], ids=["plain", "filtered"])
@pytest.mark.parametrize(
    "later", [NEW, pbio.evolve(OLD, oven("degF", "heat"), changes={"temp": "heat"})], ids=["converted", "renamed"]
)
def test_the_handle_of_an_evolution_moves_a_named_subscriber(space, doubted, later, modulator):
    old = space.create_channel("c", OLD)
    for name in ("alarm", "typed", "staying", "moving"):
        old.subscribe(name=name, modulator=modulator).close()
    old.submit({"temp": 212.0, "n": 1})
    evolved = space.evolve_channel("c", later)
    with doubted("PBIO_VERSION_MOVED"):
        assert read(evolved, "n", name="alarm", modulator=modulator) == [1]
    if space.strict:
        assert read(reopen(space).channel("c"), name="alarm", modulator=modulator) == [212]
    assert read(evolved, name="typed", handlers={"oven@1": None}, modulator=modulator) == [212]
    assert read(space.create_channel("c", OLD, exist_ok=True), name="staying", modulator=modulator) == [212]
    assert read(space.create_channel("c", later, exist_ok=True), "n", name="moving", modulator=modulator) == [1]
    evolved.subscribe(name="new", modulator=modulator).close()


def test_an_evolution_that_only_adds_a_field_moves_a_subscriber_without_a_doubt(space, caplog):
    space.create_channel("c", OLD).subscribe(name="alarm").close()
    evolved = space.evolve_channel("c", {"oven": OLD["oven"] | {"door": "string"}})
    evolved.submit({"temp": 212.0, "n": 1, "door": "open"})
    assert (read(evolved, name="alarm"), caplog.messages) == ([212], [])


def test_a_plain_type_that_fits_two_meanings_is_given_to_evolve_channel(space, doubted):
    sale = {"sale": {"price": "float64"}}
    cents = pbio.evolve(sale, sale, changes={"price": "price / 100.0"})
    space.create_channel("c", sale)
    space.evolve_channel("c", cents)
    with doubted("PBIO_VERSION_MOVED"):
        space.evolve_channel("c", sale, keep="7d")
    space.evolve_channel("c", keep="7d")
    space.evolve_channel("c", "sale@1").submit({"price": 7.0})
    space.evolve_channel("c", cents).submit({"price": 700.0})
    space.create_channel("c", cents.id.hex(), exist_ok=True).submit({"price": 700.0})
    assert read(space.channel("c"), "price") == [700] * 3


def test_the_environment_makes_a_space_strict_unless_it_says_otherwise(tmp_path, monkeypatch):
    monkeypatch.setenv("PBIO_STRICT", "1")
    space = pbio.ChannelSpace.create(tmp_path)
    space.derive_channel("peaks", space.create_channel("c", OLD), **peaks())
    space.evolve_channel("c", NEW)
    with pytest.raises(pbio.PbioError, match="PBIO_STALE_STATE"):
        space.replace_channel("peaks", **peaks())
    assert pbio.ChannelSpace.open(tmp_path, strict=False).replace_channel("peaks", **peaks()) > 0
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_OPTION"):
        pbio.ChannelSpace.open(tmp_path, strict="yes")
