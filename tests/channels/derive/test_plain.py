"""Interpreted programs do what kernels do: events, states, traps."""

from __future__ import annotations

import pickle
import random
from typing import Any

import pyarrow as pa
import pytest

import ecode
from pbio_spark.channels import Channel, ChannelSpace, Source
from tests.channels.derive.test_replay import EVENT, FILTERS, PARAMETERS, STATE, SUM, TRANSFORMS
from tests.channels.spaces import everything, values

UNUSED = ecode.service("double unused(double x)", lambda x: x)


def states(channel: Channel) -> dict[str, str]:
    held = channel.space.history.catch_up().derived.states[channel.info.id]
    return {producer: one.text for producer, one in held.items()}


@pytest.mark.more
def test_the_interpreter_and_kernels_make_the_same(space: ChannelSpace) -> None:
    chance = random.Random(11)
    base = ChannelSpace.open(space.root, source=Source(services=[UNUSED])).create_channel("base", EVENT)
    pairs = []
    made = [(type_, one) for type_ in (EVENT, SUM) for one in TRANSFORMS[type_.name]]
    for number, (filter_, (own, transform)) in enumerate(zip(FILTERS, made, strict=False)):
        pair = [
            base.space.derive_channel(
                f"{number}-{len(services)}", "base", filter=filter_, transform=transform, type=own,
                parameters=PARAMETERS, state=STATE, services=services,
            )
            for services in ([], ["double unused(double x)"])
        ]  # fmt: skip
        pairs.append(pair)
    for _ in range(5):
        rows: list[dict[str, Any]] = [
            {
                "n": chance.randint(-3, 9),
                "x": chance.choice([0.0, -0.0, 1.5, 1e300, float("inf")]),
                "s": chance.choice("aé"),
            }
            for _ in range(12)
        ]
        base.submit(rows, producer=chance.choice("pq"))
    for kernel, plain in pairs:
        shown = [[repr(event.values) for event in everything(one, fail_on_loss=False)] for one in (kernel, plain)]
        assert shown[0] == shown[1]
        assert states(kernel) == states(plain)
    reports = base.space.history.catch_up().derived.reports
    counts = [[[one.trapped for one in reports[channel.info.id].values()] for channel in pair] for pair in pairs]
    assert all(kernel == plain for kernel, plain in counts)
    assert any(kernel != [0] for kernel, _ in counts)


def test_a_deriver_travels_after_it_has_run(space: ChannelSpace) -> None:
    base = ChannelSpace.open(space.root, source=Source(services=[ecode.service("double size(double x)", abs)]))
    base.create_channel("base", EVENT)
    code = {"filter": "{ static int n = 0; n++; return size(input.x) > 1; }", "services": ["double size(double x)"]}
    derived = base.derive_channel("large", "base", **code)
    base.channel("base").submit([{"n": 1, "x": -2.0, "s": "a"}], producer="p")
    assert len(values(derived)) == 1
    assert pickle.loads(pickle.dumps(base._deriver)).source.name == base.source.name


@pytest.mark.more
@pytest.mark.parametrize("services", [[], ["double unused(double x)"]], ids=["kernel", "interpreter"])
def test_an_empty_list_is_no_null(space: ChannelSpace, services: list[str]) -> None:
    source = ChannelSpace.open(space.root, source=Source(services=[UNUSED]))
    counted = source.create_channel("counted", {"r": {"id": "int32", "n": "int32", "v": "int32[n]"}})
    masked = source.create_channel("masked", pa.schema({"id": pa.int32(), "v": pa.list_(pa.int32())}))
    code = {"filter": "{ return present(input.v); }", "services": services}
    derived = [source.derive_channel(f"some-{base.name}", base.name, **code) for base in (counted, masked)]
    counted.submit([{"id": 1, "n": 0, "v": []}, {"id": 2, "n": 1, "v": [7]}])
    masked.submit([{"id": 1, "v": []}, {"id": 2, "v": [7]}, {"id": 3, "v": None}])
    assert [[event.values["id"] for event in everything(one)] for one in derived] == [[1, 2], [1, 2]]
