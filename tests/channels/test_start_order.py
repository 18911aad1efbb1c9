"""Programs of three versions start in any order, and each reads and writes its own."""

from contextlib import ExitStack
from itertools import permutations

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.channels import Modulator, problems
from tests.channels.live.conftest import runtime  # noqa: F401
from tests.channels.sensors import V1, V2, V3, VERSIONS, row
from tests.channels.spaces import again, values
from tests.channels.test_versions import HOT, NEW, OLD, both_kinds, evolve, last_commit_format, restart, temps

ALL = "{ return input.n >= 0; }"


def taken(subscription):
    return [event.values for event in subscription.events()]


@pytest.mark.more
@both_kinds
@pytest.mark.parametrize("order", list(permutations((1, 2, 3))), ids=str)
def test_any_order(space, order, live):
    handles, readers = {}, []
    with ExitStack() as stack:
        for version in order:
            channel = restart(space, VERSIONS[version - 1], live)
            channel = handles[version] = channel.space.evolve_channel(channel, VERSIONS[version - 1])
            shared = channel.space.derive_channel("all", channel, filter=ALL, exist_ok=True)
            boiling = Modulator(filter=HOT if version == 1 else "{ return input.temp < 200; }")
            subscriptions = channel.subscribe(), shared.subscribe(), channel.subscribe(modulator=boiling)
            readers += [(version, stack.enter_context(subscription)) for subscription in subscriptions]
        for version in (1, 2, 3):
            handles[version].submit(row(version, version))
        for version, subscription in readers:
            assert taken(subscription) == [row(version, 1, None), row(version, 2), row(version, 3)]
    assert space.channel("c").info.types == tuple(version.id.hex() for version in VERSIONS)
    space.history.checkpoint()
    assert (again(space).channels(), list(problems(space))) == (space.channels(), [])


def test_code_that_reads_no_changed_field_serves_programs_of_two_meanings(space, caplog):
    for version in (V1, V3):
        channel = restart(space, version)
        channel.space.derive_channel("some", channel, filter=ALL, exist_ok=True)
        channel.subscribe(name="display", modulator=Modulator(filter=ALL)).close()
    assert caplog.messages == []


@pytest.mark.more
def test_a_parameter_in_another_unit_is_not_the_one_that_was_set(space):
    def subscribe(version, least):
        warm = Modulator(filter="{ return input.temp > param.least; }", parameters={"least": least})
        return restart(space, version).subscribe(name="display", modulator=warm)

    with subscribe(V1, 122.0) as old:
        old.set_parameters({"least": 50.0})
    with subscribe(V3, 50.0) as new:
        restart(space, V3).submit([row(3, 1) | {"temp": temp} for temp in (20.0, 60.0)])
        assert [event["temp"] for event in taken(new)] == [60]


@pytest.mark.parametrize("step", [1, -1])
def test_programs_of_schemas(space, step):
    old = pa.table({"a": [1.0, None]})
    new = old.rename_columns(["b"])
    programs = [(old.schema, old), (pbio.evolve(old.schema, new.schema, changes={"a": "b"}), new)][::step]
    for type_, table in programs:
        restart(space, type_).submit(table)
    for type_, table in programs:
        assert values(restart(space, type_)) == table.to_pylist() * 2


def test_a_late_old_program_changes_nothing_for_those_that_name_no_version(space):
    bare = {"oven": {"temp": "float64"}}
    restart(space, pbio.evolve(bare, bare, "{ old.temp = new.temp / 10; }"))
    assert last_commit_format(space) == 3
    restart(space, bare).submit({"temp": 2.0})
    for events in ({"temp": 20.0}, pa.table({"temp": [20.0]})):
        again(space).channel("c").submit(events)
    assert (values(space.channel("c")), last_commit_format(space)) == ([{"temp": 20.0}] * 3, 9)


def test_a_version_that_the_channel_cannot_get_changes_nothing(space):
    space.derive_channel("hot", restart(space), filter=HOT)
    with pytest.raises(pbio.PbioError, match="PBIO_CHANNEL_EXISTS"):
        restart(space, pbio.evolve(OLD, {"oven": {"door": "string"}}, changes={"temp": None}))
    assert list(again(space).formats) == [OLD]


def test_a_recording_takes_a_late_old_program(space):
    with space.record(restart(space, V2, live=True), "stored"):
        restart(space, V1, live=True).submit(row(1, 1), delivery="sync")
    assert values(space.channel("stored")) == [row(2, 1, None)]


@pytest.mark.more
def test_subscribers_of_filters_upgrade_and_roll_back_with_their_backlog(space):
    for start, version in enumerate((1, 2, 3, 1, 2), 1):
        channel = restart(space, VERSIONS[version - 1])
        shared = channel.space.derive_channel("all", channel, filter=ALL, exist_ok=True)
        readers = shared.subscribe(name="desk"), channel.subscribe(name="desk", modulator=Modulator(filter=ALL))
        channel.submit(row(version, 1, None))
        assert list(map(taken, readers)) == [[row(version, 1, None)] * start] * 2
    unnamed = again(space).channel("c").subscribe(name="desk", modulator=Modulator(filter=ALL))
    assert taken(unnamed) == [row(2, 1, None)] * 5


def test_replaced_code_keeps_the_version_of_its_subscriber(space):
    old = restart(space)
    old.subscribe(name="desk", modulator=Modulator(filter=HOT)).close()
    evolve(space, NEW)
    desk = again(space).channel("c").subscribe(name="desk", modulator=Modulator(filter=HOT))
    desk.replace(filter="{ return input.temp > 210; }")
    old.submit([{"temp": 205.0}, {"temp": 212.0}])
    assert temps(desk) == [212]


@pytest.mark.more
@both_kinds
def test_rows_for_a_filtered_channel_mean_the_version_of_its_handle(space, live):
    old, new = (
        space.derive_channel("all", restart(space, version, live), filter=ALL, exist_ok=True) for version in (V1, V3)
    )
    with old.subscribe() as subscription:
        new.submit(row(3, 1))
        new.submit(pa.Table.from_pylist([row(3, 1)]))
        with new.sender() as sender:
            sender.send(row(3, 1))
        assert taken(subscription) == [row(1, 1)] * 3


@pytest.mark.parametrize("first", [OLD, NEW], ids=["evolved", "skipped"])
def test_a_modulator_sees_the_version_of_its_handler(space, first):
    restart(space, first)
    channel = restart(space, NEW)
    with channel.subscribe({OLD: None}, modulator=Modulator(filter=HOT)) as hot:
        channel.submit([{"temp": 100.0}, {"temp": 0.0}])
        assert temps(hot) == [212]


def test_a_newer_program_derives_the_shared_channel_between_two_calls_of_an_old_one(space):
    old = restart(space, V1)
    space.derive_channel("all", restart(space, V2), filter=ALL)
    shared = old.space.derive_channel("all", old, filter=ALL, exist_ok=True)
    old.submit(row(1, 1))
    assert values(shared) == [row(1, 1)]


@pytest.mark.more
@pytest.mark.parametrize(("least", "backlog"), [(1.0, [9]), (5.0, [9]), (7.0, [9]), (2.0, [3, 9])])
def test_a_subscriber_returns_with_its_first_its_last_or_new_parameters(space, least, backlog):
    def subscribe(least):
        code = Modulator(filter="{ return input.temp > param.least; }", parameters={"least": least})
        return restart(space).subscribe(name="desk", modulator=code)

    subscribe(1.0).set_parameters({"least": 5.0})
    restart(space).submit([{"temp": 3.0}, {"temp": 9.0}])
    assert temps(subscribe(least)) == backlog
