"""What code has missed at a source is an error for all readers that lack it, also later ones and those further down."""

from __future__ import annotations

import pytest

from pbio_spark import ChannelSpace, PbioError

COUNT = {"count": {"n": "int64"}}
FRAGILE = "{ return 12 / input.n; }"
FAILURES = {
    "a trap": {"filter": FRAGILE},
    "a trap with state": {"filter": "{ static int seen; seen++; return 12 / input.n; }"},
    "a refusal": {"filter": "{ return clock() > 0; }", "services": ["clock"]},
}


def read(channel, **keywords):
    with channel.subscribe(start="earliest", **keywords) as subscription:
        return [event.values["n"] for event in subscription.events()]


@pytest.mark.parametrize("what", FAILURES)
def test_a_channel_below_code_that_fails_lacks_events_too(space, what):
    counts = space.create_channel("counts", COUNT)
    below = space.derive_channel(
        "below", space.derive_channel("above", counts, **FAILURES[what]), filter="{ return 1; }"
    )
    counts.submit([{"n": 0}, {"n": 1}])
    with pytest.raises(PbioError, match=r"PBIO_EVENTS_GONE.*code above it fails"):
        read(below)
    assert read(below, fail_on_loss=False) == ([] if what == "a refusal" else [1])
    assert read(ChannelSpace.open(space.root, strict=False).channel("below")) == read(below, fail_on_loss=False)


@pytest.mark.parametrize("what", ["a trap", "a trap with state"])
def test_suspended_code_is_an_error_for_a_reader_that_starts_later(space, what):
    counts = space.create_channel("counts", COUNT)
    fragile = space.derive_channel("fragile", counts, **FAILURES[what], max_traps=2)
    counts.submit([{"n": 0}, {"n": 0}])
    with fragile.subscribe() as late, fragile.subscribe(fail_on_loss=False) as lenient:
        counts.submit({"n": 1})
        with pytest.raises(PbioError, match=r"PBIO_EVENTS_GONE.*lacks up to 1 .*suspended"):
            list(late.events())
        assert list(lenient.events()) == []
