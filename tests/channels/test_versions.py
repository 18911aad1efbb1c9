"""Each handle, sender, subscriber and piece of code has one version, whatever the others do."""

import json
from pathlib import Path

import pyarrow as pa
import pytest

import pbio_spark as pbio
from pbio_spark.channels import Modulator, Submission, problems
from tests.channels.live.conftest import runtime  # noqa: F401
from tests.channels.sensors import C, F
from tests.channels.spaces import again, values

OLD = pbio.Format.of({"oven": {"temp": F}})
BARE_NEW = {"oven": {"temp": C, "door": "string"}}
NEW = pbio.evolve(OLD, BARE_NEW, changes={})
HOT = "{ return input.temp > 200; }"
COPY = {"transform": "{ output.temp = input.temp; return 1; }", "type": {"shown": {"temp": "float64"}}}
both_kinds = pytest.mark.parametrize("live", [False, True])


def temps(subscription):
    return [round(event.values["temp"], 6) for event in subscription.events()]


def restart(space, type_=OLD, live=False):
    return again(space).create_channel("c", type_, exist_ok=True, live=live)


def evolve(space, *versions):
    for version in versions:
        again(space).evolve_channel("c", version)


def last_commit_format(space):
    return max(json.loads(path.read_bytes())["version"] for path in Path(space.root).glob("_log/*.json"))


@both_kinds
def test_a_new_row_changes_no_other(space, live):
    channel, rows = restart(space, live=live), [{"temp": 212.0}, {"temp": 100.0, "door": "open"}, {"temp": 212.0}]
    evolve(space, NEW)
    with channel.subscribe() as subscription:
        for row in rows:
            channel.submit(row)
        channel.submit(rows, producer="p", sequence=0)
        with channel.sender(producer="p", sequence=3) as sender:
            for row in rows:
                sender.send(row)
        events = [(event.values["temp"], event.sequence) for event in subscription.events()]
    assert events == [(pytest.approx(212), number) for number in (None, None, None, *range(6))]


@pytest.mark.more
def test_two_handles_of_one_program_keep_their_versions(space):
    old = space.create_channel("c", OLD)
    evolve(space, NEW)
    new = space.create_channel("c", BARE_NEW, exist_ok=True)
    space.publish([Submission(old, [{"temp": 212.0}]), Submission(new, [{"temp": 100.0}])])
    old.submit(pa.table({"temp": [212.0], "more": [1]}))
    with pytest.raises(pbio.PbioError, match="PBIO_REJECTED"):
        new.submit(pa.table({"temp": [100.0]}))
    with pytest.raises(pbio.PbioError, match="temp has different meanings"):
        again(space).channel("c").submit({"temp": 100.0})
    assert temps(old.subscribe(start="earliest")) == [212] * 3
    assert temps(new.subscribe(start="earliest")) == [100] * 3


@pytest.mark.more
def test_keys_of_structures_tell_the_version(space):
    old, new = ({"car": {"tyres": "tyre[]"}, "tyre": {name: "*float64"}} for name in ("psi", "bar"))
    channel = restart(space, old)
    evolve(space, pbio.evolve(old, new, changes={"tyres.psi": "tyres.bar"}))
    for handle in (channel, space.channel("c")):
        handle.submit([{"tyres": [{}, {"psi": 2.0}]}, {"tyres": [{}, {"bar": 2.0}]}])
    assert values(space.channel("c")) == [{"tyres": [{"bar": None}, {"bar": 2.0}]}] * 4


def test_an_old_row_of_an_unnamed_handle_gets_its_upgrade(space):
    restart(space)
    evolve(space, pbio.evolve(OLD, {"oven": {"temp": F, "door": "string"}}, changes={}, upgrade={"door": '"shut"'}))
    with space.channel("c").sender() as sender:
        for row in {}, {"door": "open"}, {"door": None}:
            sender.send({"temp": 1.0} | row)
    assert [event["door"] for event in values(space.channel("c"))] == ["shut", "open", None]


def test_a_failed_sender_returns_the_events_of_each_version(space):
    restart(space)
    evolve(space, NEW)
    sender, rows = restart(space).sender(linger="1h"), [{"temp": 212.0}, {"temp": 100.0, "door": "open"}]
    for row in rows:
        sender.send(row)
    space.drop_channel("c")
    with pytest.raises(pbio.NotStoredError) as failure:
        sender.close()
    assert list(failure.value.events()) == rows


def test_a_named_subscriber_keeps_its_version_until_it_names_another(space):
    channel = restart(space)
    channel.subscribe(name="alarm").close()
    evolve(space, NEW)
    channel.submit([{"temp": 212.0}, {"temp": 32.0}])
    assert temps(again(space).channel("c").subscribe(name="alarm", filter=HOT)) == [212]
    assert temps(restart(space, BARE_NEW).subscribe(name="alarm")) == [100, 0]
    assert temps(again(space).channel("c").subscribe(name="alarm")) == [100, 0]


@pytest.mark.more
@both_kinds
def test_the_code_of_a_restarted_program_sees_its_version(space, live):
    restart(space, live=live)
    evolve(space, NEW)
    channel = restart(space, live=live)
    shown = space.derive_channel("shown", channel, **COPY)
    with (
        channel.subscribe(modulator=Modulator(filter=HOT)) as hot,
        channel.subscribe(filter=HOT) as local,
        shown.subscribe() as copies,
    ):
        channel.submit({"temp": 100.0, "door": "open"})
        hot.replace(filter="{ return input.temp > 210; }")
        channel.submit({"temp": 212.0})
        assert temps(hot) == temps(local) == temps(copies) == [212, 212]


def test_a_modulator_of_an_earlier_version_gets_no_added_field(space):
    restart(space)
    evolve(space, {"oven": {"temp": F, "door": "string"}})
    with restart(space).subscribe(modulator=Modulator(filter=HOT)) as hot:
        space.channel("c").submit({"temp": 212.0, "door": "open"})
        assert [event.values for event in hot.events()] == [{"temp": 212.0}]


@pytest.mark.more
@pytest.mark.parametrize("is_filter", [True, False])
def test_programs_below_replaced_code_keep_their_unit(space, is_filter):
    def code(unit):
        top = {"state": {"top_c" if unit == C else "top_f": 0.0}}  # other state says that the code is written anew
        return top | (
            {"filter": "{ return input.temp > 0; }"} if is_filter else COPY | {"type": {"oven": {"temp": unit}}}
        )

    channel = restart(space)
    for name in ("middle", "leaf"):
        space.derive_channel(name, "c", **code(F)).subscribe(name="alarm").close()
    below = space.derive_channel("below", "middle", **COPY)
    evolve(space, NEW)
    for name in ("middle", "leaf") * 2:
        space.replace_channel(name, **code(C))
        channel.submit({"temp": 212.0})
    space.history.checkpoint()
    assert values(below) == [{"temp": 212.0}] * 4
    for name in ("middle", "leaf"):
        assert temps(again(space).channel(name).subscribe(name="alarm", filter=HOT)) == [212] * 4
    assert (again(space).channels(), list(problems(space))) == (space.channels(), [])


@pytest.mark.more
@pytest.mark.parametrize("is_shared", [False, True])
def test_a_subscriber_returns_with_replaced_code_to_its_backlog(space, is_shared):
    channel, warm = restart(space), Modulator(filter="{ return input.temp > 50; }")
    if is_shared:
        channel.subscribe(name="other", modulator=Modulator(filter=HOT)).close()
    with channel.subscribe(name="desk", modulator=Modulator(filter=HOT)) as subscription:
        channel.submit([{"temp": 61.0}, {"temp": 301.0}])
        subscription.replace(warm)
    evolve(space, NEW)
    channel.submit([{"temp": 62.0}, {"temp": 302.0}])
    for backlog in ([301, 62, 302], []):
        with again(space).channel("c").subscribe(name="desk", modulator=warm) as returned:
            assert temps(returned) == backlog
            returned.acknowledge()


@pytest.mark.more
def test_evolutions_without_a_program_are_steps(space):
    channel, fields = restart(space, {"r": {"x": "float32"}}), {"x": "float64"}
    old, high = channel.subscribe(), space.derive_channel("high", "c", filter="{ return input.x > 0; }")
    channel.submit({"x": 0.5})
    for name in "abcd":
        evolve(space, {"r": (fields := fields | {name: "string"})})
    added = dict.fromkeys("abcd")
    evolve(
        space, pbio.evolve({"r": fields}, {"r": {"y": "float64"} | dict.fromkeys(added, "string")}, changes={"x": "y"})
    )
    channel.submit({"y": 0.1})
    assert [event.values for event in old.events()] == values(high) == [{"x": 0.5}, {"x": pytest.approx(0.1)}]
    assert (
        values(space.channel("c"))
        == pbio.read_arrow(space.root, channel="c").to_pylist()
        == [added | {"y": y} for y in (0.5, 0.1)]
    )


@pytest.mark.more
def test_a_channel_of_a_schema_evolves_from_that_schema(space):
    old = pa.table({"a": [1.0, None], "b": [None, 2]})
    new = old.rename_columns(["c", "b"])
    channel = restart(space, old.schema)
    running = channel.subscribe()
    channel.submit(old)
    evolve(space, *[pbio.evolve(old.schema, new.schema, changes={"a": "c"})] * 2)
    restart(space, new.schema).submit(new)
    assert values(space.channel("c")) == new.to_pylist() * 2
    assert [event.values for event in running.events()] == old.to_pylist() * 2


@both_kinds
def test_equal_types_are_two_versions(space, live):
    bare = {"oven": {"temp": "float64"}}
    tenths = pbio.evolve(bare, bare, "{ old.temp = new.temp / 10; }")
    restart(space, bare, live)
    evolve(space, tenths)
    old, new = restart(space, bare, live), restart(space, tenths, live)
    with old.subscribe() as first, new.subscribe({json.dumps(bare): None}) as typed, new.subscribe() as second:
        for handle, temp in (old, 2.0), (new, 20.0):
            handle.submit({"temp": temp})
            handle.submit(pa.table({"temp": [temp]}))
        assert (temps(first), temps(typed), temps(second)) == ([2] * 4, [2] * 4, [20] * 4)


@both_kinds
@pytest.mark.parametrize("state", ["", "static int n; n++;"])
def test_a_step_without_a_way_back_as_in_the_morphing_paper(space, live, state):
    old = {"monitor": {"free": "int32", "traffic": "int32"}}
    new = {"monitor": dict.fromkeys(("total", "used", "rx", "tx"), "int32")}
    summary, details = {"free": 6, "traffic": 3}, {"total": 8, "used": 2, "rx": 1, "tx": 2}
    channel, idle = restart(space, old, live), Modulator(filter=f"{{ {state} return input.used < 5; }}")
    with channel.subscribe() as running:
        channel.submit(summary)
        evolve(space, pbio.evolve(old, new, "{ old.free = new.total - new.used; old.traffic = new.rx + new.tx; }"))
        evolved = space.channel("c")
        with (
            evolved.subscribe() as strict,
            evolved.subscribe(on_reject="drop") as lenient,
            evolved.subscribe(modulator=idle) as eager,
        ):
            for row in (summary, details):
                channel.submit(row)
            for subscription, code in (strict, "PBIO_REJECTED"), (eager, "PBIO_EVENTS_GONE"):
                with pytest.raises(pbio.PbioError, match=code):
                    next(subscription.events())
            assert [event.values for event in lenient.events()] == [details]
        assert [event.values for event in running.events()] == [summary] * 3


def test_kept_events_may_be_said_to_lack_a_field(space):
    old, new = ({"r": dict.fromkeys(names, "int32")} for names in ("ns", "nab"))
    restart(space, old).submit({"n": 1, "s": 5})
    with pytest.raises(pbio.PbioError, match="would lose values"):
        evolve(space, pbio.evolve(old, new, changes={"s": "a + b"}))
    evolve(space, pbio.evolve(old, new, changes={"s": "a + b"}, upgrade={"a": None, "b": None}))
    assert values(space.channel("c")) == [{"n": 1, "a": None, "b": None}]


@pytest.mark.more
@both_kinds
@pytest.mark.parametrize(
    "code", [{"filter": "{ return 9 / input.temp; }"}, {"filter": "{ static int n; n++; return 9 / input.temp; }"}]
)
def test_an_event_that_code_cannot_get_is_a_gap(space, live, code):
    channel = restart(space, {"r": {"temp": "int16"}}, live)
    below = space.derive_channel("below", space.derive_channel("small", "c", **code), **COPY)
    evolve(space, {"r": {"temp": "int64"}})
    with below.subscribe() as strict, below.subscribe(fail_on_loss=False) as lenient:
        for temp in (1, 2**40, 2):
            restart(space, {"r": {"temp": "int64"}}, live).submit({"temp": temp})
        events = strict.events()
        assert next(events).values == {"temp": 1}
        with pytest.raises(pbio.PbioError, match=r"PBIO_EVENTS_GONE.*cannot hold"):
            next(events)
        assert temps(lenient) == [1, 2]
    if not live:
        for _ in range(110):
            channel.submit({"temp": 10})
        space.vacuum(grace=0, linger=0)
        with pytest.raises(pbio.PbioError, match="PBIO_EVENTS_GONE"):
            pbio.read_arrow(space.root, channel="small")


@pytest.mark.more
def test_a_filter_of_the_current_version_does_not_move_its_subscriber(space):
    is_open = '{ return input.door == "open"; }'
    restart(space).subscribe(name="alarm").close()
    space.evolve_channel("c", NEW).submit({"temp": 100.0, "door": "open"})
    with pytest.raises(pbio.PbioError, match="PBIO_BAD_PROGRAM"):
        again(space).channel("c").subscribe(name="alarm", filter=is_open)
    assert temps(restart(space, NEW).subscribe(name="alarm", filter=is_open)) == [100]


def test_an_expired_subscriber_returns_to_its_version(clock, space):
    channel = restart(space)
    channel.subscribe(name="alarm", expire_after="1h").close()
    evolve(space, NEW)
    channel.submit({"temp": 212.0})
    for _ in range(3):
        clock.go(hours=2)
        space.vacuum()
    assert space.subscribers() == []
    assert temps(again(space).channel("c").subscribe(name="alarm", filter=HOT)) == [212]


def test_a_recording_follows_steps_that_its_events_do_not_carry(space):
    euros, cents, later = ({"sale": dict.fromkeys(names, "float64")} for names in ("p", "pa", "pab"))
    channel = restart(space, euros, live=True)
    with space.record(channel, "stored"):
        old = space.channel("stored").subscribe()
        evolve(space, pbio.evolve(euros, cents, changes={"p": "p / 100"}), later)
        channel.submit({"p": 250.0, "a": 0.0, "b": 0.0}, delivery="sync")
    assert [event.values for event in old.events()] == [{"p": 2.5}]


def test_the_command_publishes_files_and_lines_in_their_versions(space, tmp_path, request):
    euros, cents = ({"sale": dict.fromkeys(names, "float64")} for names in ("p", "pa"))
    command = request.getfixturevalue("pbio")
    restart(space, euros)
    evolve(space, pbio.evolve(euros, cents, changes={"p": "p / 100"}))
    with pbio.open_writer(tmp_path / "old.ffs", euros) as writer:
        writer.write({"p": 2.5})
    (tmp_path / "both.jsonl").write_text('{"p": 250, "a": 1}\n{"p": 2.5}\n')
    for name in ("old.ffs", "both.jsonl"):
        command("space", "publish", space.root, "c", tmp_path / name)
    assert [event["p"] for event in values(space.channel("c"))] == [250] * 3
