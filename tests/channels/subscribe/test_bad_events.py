"""A bad event costs only itself, whatever it was published with."""

import pytest

import pbio_spark as pbio
from tests.channels.live.conftest import runtime  # noqa: F401

SMALL, LARGE = ({"count": {"n": kind, "note": "string"}} for kind in ("int16", "int64"))
CAUSES = pytest.mark.parametrize(
    ("bad", "filter_", "code"),
    [(100_000, None, "PBIO_VALUE_BEYOND_TYPE"), (0, "{ return 999 / input.n; }", "PBIO_TRAP")],
)


def submit(space, numbers):
    space.evolve_channel("c", LARGE).submit([{"n": n, "note": None} for n in numbers])


@pytest.mark.more
@CAUSES
@pytest.mark.parametrize("way", ["events", "deliveries"])
def test_a_live_subscriber_gets_the_error_in_its_place(space, bad, filter_, code, way):
    numbers, seen = [bad, *range(1, 300), bad, bad, 7, bad], []
    with space.create_channel("c", SMALL, live=True).subscribe(filter=filter_) as subscription:
        submit(space, numbers)
        for _ in range(5):
            try:
                for item in getattr(subscription, way)():
                    seen += [item.values["n"]] if way == "events" else item.batch["n"].to_pylist()
            except pbio.PbioError as error:
                seen.append(error.code)
    assert (seen, subscription.lost) == ([code if n == bad else n for n in numbers], 4)


@CAUSES
def test_a_durable_subscriber_stops_at_it_after_each_restart(space, bad, filter_, code):
    space.create_channel("c", SMALL).subscribe(name="desk")
    for numbers in ([1], [2, 3, bad, 4]):
        submit(space, numbers)
    seen = []
    for _ in range(2):
        with pytest.raises(pbio.PbioError, match=code):
            space.channel("c").subscribe(seen.append, name="desk", filter=filter_).run()
        assert [event.values["n"] for event in seen] == [1, 2, 3]
