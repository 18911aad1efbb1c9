"""Code at a source: its services are called once and may fail, its state is the source's, and `period` has a timer."""

from __future__ import annotations

import gc
import threading

import pytest

import ecode
from pbio_spark.channels import ChannelSpace, Source
from tests.channels.spaces import COUNT, surviving, values

HALF = "{ static int k = 0; k++; return k % 2; }"


def source_of(space, name="plant", *services):
    return ChannelSpace.open(space.root, source=Source(name, services=services)).channel("counts")


def numbers(channel):
    return [one["n"] for one in values(channel)]


@pytest.fixture
def counts(space):
    return space.create_channel("counts", COUNT)


@pytest.mark.more
@pytest.mark.parametrize("state", [None, {"seen": 0}])
@pytest.mark.parametrize("between", ["parameters", "subscriber", "code"])
def test_a_service_is_called_once_for_an_event_when_the_commit_is_retried(space, counts, state, between):
    valve = {"parameters": {"by": 1}, "services": ["int valve(int by)"], "state": state}
    steered = space.derive_channel("steered", counts, filter="{ return valve(param.by) % 2; }", **valve)
    change = {
        "parameters": lambda: space.set_parameters(steered, {"by": 2}),
        "subscriber": lambda: space.derive_channel("other", counts, filter="{ return 1; }"),
        "code": lambda: space.replace_channel(steered, filter="{ return valve(param.by) & 1; }", **valve),
    }[between]
    calls = []

    def opened(by):
        calls.append(by)
        if len(calls) == 1:
            change()
        return len(calls)

    source = source_of(space, "plant", ecode.service("int valve(int by)", opened))
    source.submit([{"n": n} for n in range(3)])
    assert (calls, numbers(steered), numbers(counts)) == ([1, 1, 1], [0, 2], [0, 1, 2])
    source.submit({"n": 3})
    assert calls[3:] == [2 if between == "parameters" else 1]


@pytest.mark.parametrize("wrong", [lambda: 1 / 0, lambda: None, lambda: "warm"])
def test_a_failing_service_costs_its_event_and_leaves_the_state(space, counts, wrong):
    code = "{ state.n += 1; probe(input.n); output.n = state.n; return 1; }"
    made = space.derive_channel(
        "made", counts, transform=code, type=COUNT, state={"n": 0}, services=["double probe(int i)"]
    )
    probe = ecode.service("double probe(int i)", lambda i: wrong() if i == 1 else 20.0)
    source_of(space, "plant", probe).submit([{"n": n} for n in range(3)])
    assert (numbers(counts), surviving(made, "n"), space.derivations()[0].trapped) == ([0, 1, 2], [1, 2], 1)


@pytest.mark.more
def test_a_failing_sampled_service_costs_only_the_channels_that_call_it(space, counts):
    hot = space.derive_channel("hot", counts, filter="{ return heat() > 0; }", services=["double heat()"])
    odd = space.derive_channel("odd", counts, filter="{ return input.n % 2; }")
    heat = ecode.service("double heat()", lambda: 1 / 0, is_sampled=True)
    source_of(space, "plant", heat).submit([{"n": 1}, {"n": 2}])
    assert (numbers(counts), numbers(odd), surviving(hot, "n")) == ([1, 2], [1], [])
    assert "the service heat failed: ZeroDivisionError" in hot.status


def test_each_named_source_has_its_own_statics(space, counts):
    half = space.derive_channel("half", counts, filter=HALF)
    sources = [source_of(space, "a"), source_of(space, "b"), counts]
    for n in range(12):
        sources[n % 3].submit({"n": n})
    assert numbers(half) == [0, 1, 2, 6, 7, 8]


def test_a_named_source_continues_with_the_state_that_it_shared_in_release_0_9(space, counts, monkeypatch):
    half = space.derive_channel("half", counts, filter=HALF)
    with monkeypatch.context() as earlier:
        earlier.setattr(Source, "holder", "")
        source_of(space).submit({"n": 0})
    source_of(space).submit([{"n": 1}, {"n": 2}])
    assert numbers(half) == [0, 2]


@pytest.mark.more
def test_period_runs_while_the_producer_is_quiet_and_its_space_is_open(space, counts):
    summary = "{ output.n = state.sum; state.sum = 0; return output.n > 0; }"
    sums = space.derive_channel(
        "sums", counts, filter="{ state.sum += input.n; return 0; }", state={"sum": 0}, period=summary, every=0.02
    )
    before = set(threading.enumerate())
    source, events = source_of(space), sums.subscribe().events(timeout=None)
    for expected, some in ((7, [3, 4]), (5, [5])):
        source.submit([{"n": n} for n in some], producer="p")
        event = next(events)
        assert (event.values, event.producer) == ({"n": expected}, "p")
    (timer,) = set(threading.enumerate()) - before
    version = space.history.catch_up().version
    del source
    while timer.is_alive():
        gc.collect()
        timer.join(0.05)
    assert space.history.catch_up().version == version  # runs without a result are not committed
