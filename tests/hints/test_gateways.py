"""The hints of `pbio gateway send` and `ThinSender`. A second gateway is the listener, and stores what arrives."""

import re
import shlex
import time

import pytest

from pbio_spark import ChannelSpace, PbioError, ThinSender, evolve
from pbio_spark.connectors.gateways.evpath import Stone, ThinSettings
from tests.connectors.gateways.evpath.streams import running

FIRST = {"r": {"n": "int32"}}
NAME = "viewer"


@pytest.fixture
def space():
    made = ChannelSpace.create("space")
    made.create_channel("c", FIRST)
    return made


@pytest.fixture
def listener(monkeypatch):
    monkeypatch.setattr("pbio_spark.connectors.gateways.evpath.outward._WATCH", 0.0)
    settings = ThinSettings(create=True, linger=0, stones={3: Stone("old"), 4: Stone("new")})
    with running(ChannelSpace.create("far"), settings) as gateway:
        yield gateway


@pytest.fixture
def send(pbio, listener):
    begin = "gateway", "send", "space", "c", "--evpath", "{}:{}".format(*listener.address), "--log-level", "warning"
    return lambda *flags, name=NAME, stone=3: pbio(*begin, "--stone", stone, "--name", name, *flags)


def arrived(last, channel="old"):
    """The values at the listener, once it has the last one."""
    far, deadline, values = ChannelSpace.open("far"), time.monotonic() + 20, []
    while last not in values and time.monotonic() < deadline:
        time.sleep(0.01)
        if channel in {one.name for one in far.channels()}:
            values = [
                next(iter(one.values.values())) for one in far.channel(channel).subscribe(start="earliest").events()
            ]
    return values


def flag_in(ran, name):
    return shlex.split(re.search(rf"{name}(=[^\s,]+)?", ran.err.partition("hint:")[2])[0])[0]


def stop_at(space, send, later, value):
    """Send 1 and 2, and stop twice at a value of a later version, which 3 follows."""
    assert send().code == 0
    space.channel("c").submit({"n": 1})
    channel = space.evolve_channel("c", later)
    channel.submit([{channel.format.record.fields[0].name: one} for one in (2, value, 3)])
    first, again = send(), send()
    assert (first.code, again.code, first.err) == (1, 1, again.err)
    return again


LATER = {
    "null": ({"r": {"n": "*int32"}}, None),
    "wide": ({"r": {"n": "int64"}}, 2**40),
    "step": (evolve(FIRST, {"r": {"m": "int64"}}, changes={"n": "m"}), 2**40),
}


@pytest.mark.more
@pytest.mark.parametrize(
    ("case", "flag", "values"),
    [*((case, "--skip-bad", [1, 2, 3]) for case in LATER), ("null", "--null-value", [1, 2, 0, 3])],
)
def test_a_flag_leads_past_an_event_and_no_other_is_sent_twice(space, send, case, flag, values):
    ran = send(flag_in(stop_at(space, send, *LATER[case]), flag))
    assert (ran.code, "WARNING" in ran.err) == (0, flag == "--skip-bad")
    assert arrived(3) == values


@pytest.mark.more
@pytest.mark.parametrize("case", LATER)
def test_another_name_goes_on_in_the_current_version(space, send, case):
    start = flag_in(stop_at(space, send, *LATER[case]), "--start")
    assert send(start, name="other", stone=4).code == 0
    assert (arrived(2), arrived(3, "new")) == ([1, 2], [LATER[case][1], 3])


@pytest.mark.more
def test_events_that_trap_the_filter_or_reach_no_version_can_be_left_out(space, send):
    space.channel("c").submit({"n": 1})
    later = evolve(FIRST, {"r": {"n": "int32", "k": "int32"}}, changes={"n": "n + k"})
    space.evolve_channel("c", later).submit([{"n": n, "k": 0} for n in (2, 0, 4)])
    ran = send()
    assert ran.err.startswith("[PBIO_REJECTED]")
    trapped = send("--filter", "{ return 4 / input.n; }", "--start", "4.0.0", name="other", stone=4)
    assert flag_in(trapped, "--skip-bad") == flag_in(ran, "--skip-bad")
    ran = send("--filter", "{ return 4 / input.n; }", "--skip-bad")
    assert (ran.code, ran.err.count("WARNING")) == (0, 2)
    assert arrived(4) == [2, 4]


@pytest.mark.more
@pytest.mark.parametrize("loss", ["dropped", "removed", "expired"])
def test_a_sender_goes_on_after_events_that_are_gone(space, send, loss):
    space.channel("c").subscribe(name=NAME, expire_after="0.01s" if loss == "expired" else "1d").close()
    space.channel("c").submit({"n": 1})
    if loss == "dropped":
        space.drop_channel("c")
        space.create_channel("c", FIRST)
    else:
        space.evolve_channel("c", keep="0.01s")
        time.sleep(0.05)
        space.vacuum(grace=0, linger=0)
    space.channel("c").submit({"n": 2})
    ran = send()
    assert ran.err.startswith("[PBIO_EVENTS_GONE]")
    assert send(flag_in(ran, "--fail-on-loss")).code == 0
    assert arrived(2) == [2]


@pytest.mark.parametrize(("keyword", "values"), [("mode", [2, 3]), ("null_value", [2, 0, 3])])
def test_python_gets_the_keywords_of_the_sender(space, listener, keyword, values):
    def run(**orders):
        return ThinSender(space.channel("c"), listener.address, 3, **orders).run()

    run()
    space.evolve_channel("c", LATER["null"][0]).submit([{"n": n} for n in (2, None, 3)])
    with pytest.raises(PbioError, match="PBIO_CANNOT_BE_NULL") as caught:
        run()
    eval(f"run({re.search(rf'{keyword}=\S+', caught.value.hint)[0]})", {"run": run})
    assert arrived(3) == values
