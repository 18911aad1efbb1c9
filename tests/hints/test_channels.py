"""The hints of channels, whose remedies are Python."""

import logging
from datetime import UTC, datetime, timedelta
from functools import partial
from shutil import rmtree
from uuid import uuid4

import pyarrow as pa
import pytest

import ecode.types
import pbio_spark as pbio
from pbio_spark.channels import Columns, Source, Submission
from tests.hints.following import Hint, evaluating, measured, read

PLAIN = {"r": {"x": "float64"}}
EVENTS = [{"x": 1.0}, {"x": 500.0}]


def run(code):
    """The values in the channel `d` if some code creates it, or else in `c`."""
    space = pbio.ChannelSpace.open("in")
    names = {"space": space, "channel": space.channel("c"), "events": EVENTS, "pbio": pbio, "measured": measured}
    names |= {kind.__name__: kind for kind in (Columns, Source, Submission, datetime, timedelta, pbio.ChannelSpace)}
    names |= {"UTC": UTC, "path": "in", "pbio_spark": pbio, "PLAIN": PLAIN, "table": pa.table}
    names |= {"ecode": ecode, "function": abs, "warn": logging.getLogger().warning, "uuid4": uuid4}
    exec(code, names)
    name = "d" if "d" in [info.name for info in space.channels()] else "c"
    return read(channel=name, readerFormat="oldest", failOnDataLoss=False)["x"]  # a mistaken source loses events


def receive(arguments):
    """The values that a subscriber gets from the start."""
    channel = pbio.ChannelSpace.open("in").channel("c")
    options = {"start": "earliest"} | eval(f"dict({arguments})")
    with channel.subscribe(**options) as subscription:
        return next(subscription.events()).values["x"]


def fill_space():
    create_space()
    run("channel.submit(events)")


def lose_events():
    space = pbio.ChannelSpace.create("in")
    channel = space.create_channel("c", PLAIN, keep=timedelta(microseconds=1))
    channel.submit(EVENTS)
    space.vacuum(grace=0)
    channel.submit({"x": 7})


def evolve_space():
    fill_space()
    run(EVOLVE)


def store_price(type_):
    pbio.ChannelSpace.create("in", exist_ok=True).create_channel("c", type_).submit({"price": 1.5})
    return read(channel="c")


def create_space():
    pbio.ChannelSpace.create("in").create_channel("c", measured("km"))


def evolve_to_net_prices(arguments):
    """A kept gross price, after a step that only resembles a change of decimals, and has no inverse."""
    gross, net = ({"r": {"id": "int32", "x": type_}} for type_ in ("decimal(10,2)", "decimal(12,4)"))
    path = uuid4().hex
    pbio.ChannelSpace.create(path).create_channel("c", gross).submit({"id": 1, "x": 119})
    step = pbio.evolve(gross, net, changes={"x": "round((long) x * 1.19 / 100)"}, **eval(f"dict({arguments})"))
    pbio.ChannelSpace.open(path).evolve_channel("c", step)
    return read(path=path, channel="c", readerFormat="r@2")["x"]


def of_code(code, wrong, pattern, expected=(1, 500), remedy=""):
    """The mistake and then the remedy stand for the `%s` in the code."""
    return Hint(lambda text: run(code % text), pattern, list(expected), wrong, remedy, create_space)


def of_derivation(arguments, *rest, **named):
    return of_code(f"space.derive_channel('d', 'c', {arguments}); channel.submit(events)", *rest, **named)


def of_source(arguments, opening, *rest, **named):
    """A derivation whose events come from a space that is opened with further arguments. Its status has the hint."""
    derive = f"space.derive_channel('d', 'c', exist_ok=True, {arguments})"
    submit = f"ChannelSpace.open(path, {opening}).channel('c').submit(events)"
    return of_code(f"{derive}; {submit}; warn(space.channel('d').status)", *rest, **named)


SHARE = (
    "name, values = 'p', {'least': 7}; %s\n"
    "space.derive_channel('d', 'c', filter='{ return input.x > param.least; }', parameters=name, exist_ok=True)"
)
EVOLVE = "channel = space.evolve_channel('c', pbio.evolve(measured('km'), measured('m'), changes={}))"
HINTS = [
    *(
        of_code(
            f"{EVOLVE}; ChannelSpace.open(path).publish([Submission({arguments}, %s)])",
            "",
            r"(format=).*such as (r@1)",
            [1],
            r"\1'\2'",
        )
        for arguments in (
            "'c', [dict(x=1.0)]",
            "'c', table(dict(x=[1.0]))",
            "None, table(dict(x=[1.0], to=['c'])), columns=Columns('to')",
        )
    ),
    Hint(evolve_to_net_prices, r"(upgrade)=\{field: expr", [100], remedy=r"\1={'x': 'round((long) x * 100 / 1.19)'}"),
    Hint(evolve_to_net_prices, r"(upgrade)=.*, or (None) for null", [None], remedy=r"\1={'x': \2}"),
    Hint(receive, r"fail_on_loss=\w+", 7, "start='0.0.0'", r"start='0.0.0', \g<0>", lose_events),
    Hint(partial(read, channel="c", startingOffsets="0.0.0"), r"failOnDataLoss=\w+", {"x": [7]}, given=lose_events),
    Hint(receive, r'use "(\w+)",', 1, "start='first'", r"start='\1'", fill_space),
    Hint(receive, "such as ('.*')", 1, "name='n', expire_after='soon'", r"name='n', expire_after=\1", fill_space),
    Hint(receive, r"\{ return .*; \}", 500, "filter='x > 1'", r"filter='\g<0>'", fill_space),
    Hint(receive, "FAILFAST", 1, "mode='failfst'", r"mode='\g<0>'", fill_space),
    Hint(read, r"option (channel)\b", {"x": [1, 500]}, remedy=r"\1=c", given=fill_space),
    Hint(read, r'readerFormat="r@1"', {"x": [1, 500]}, "channel=c", r"channel=c and \g<0>", evolve_space),
    of_code(
        f"{EVOLVE}; ChannelSpace.open(path).channel('c').submit(table(dict(x=[1.0])), %s)",
        "",
        r"(format=).*such as (r@1)",
        [1],
        r"\1'\2'",
    ),
    of_code(
        "space.create_channel('stock', PLAIN, exist_ok=True); space.derive_channel('d', %s, filter='{ return 1; }')\n"
        "space.channel('stock').submit(events)",
        "5",
        "example: (.*),",
    ),
    of_derivation(
        "%s", "'{ return input.x > 1; }'", r"(pbio\.Modulator\(filter=)", [500], r"\1'{ return input.x > 1; }')"
    ),
    of_code("space.create_parameters('p', {'n': 0}, lazy=1, %s); channel.submit(events)", "", r"writable=\w+"),
    of_code("space.publish([Submission(events=events, %s)])", "channel=None", r"give (\w+=)", remedy=r"\1'c'"),
    *(Hint(store_price, r"\{.*\}", {"price": [1.5]}, wrong) for wrong in (5, "price double")),
    of_code("ChannelSpace.open(path, strict=%s).channel('c').submit(events)", "'very'", 'give (".*?")'),
    of_code(
        "space.derive_channel('d', %s, filter='{ return input.x > 1; }'); channel.submit(events)",
        "'cc'",
        "did you mean ('.*')",
        [500],
    ),
    of_code("%s.channel('c').submit(events)", "ChannelSpace.create(path)", "`(.*)` opens"),
    of_code("space.create_channel('c', measured('km'), %s).submit(events)", "", r"exist_ok=\w+"),
    of_code("space.create_channel('d', PLAIN, keep=%s).submit(events)", "'long'", "such as (.*)"),
    of_code("space.create_channel('d', PLAIN, keep='7d', %s).submit(events)", "live=True", r"or (live=\w+)"),
    of_code("space.%s", "publish(events)", r"publish\(.*\)"),
    of_code("channel.submit(events, event_time=%s)", "5", "example: (.*)"),
    of_code("channel.submit(events, sequence=1, %s)", "", r"give (\w+=)", remedy=r"\1'p'"),
    of_code("channel.submit(events, sync_timeout=%s)", "'soon'", "such as (.*)"),
    *(
        of_code(
            "channel.submit(table({'x': [1.0], 'feed': ['a'], 'number': [1]}), columns=%s)", wrong, "such as (.*)", [1]
        )
        for wrong in ("['feed']", "'feed'", "None")
    ),
    of_code(
        f"{EVOLVE}; version, format = measured('m'), PLAIN; channel.submit(events, format=%s)",
        "format",
        r"pbio_spark\.evolve\(.*?\)",
        [0.001, 0.5],
    ),
    of_code("frame = table({'x': [1.0, 500.0]}); %s", "pbio.write(frame, path, channel='c')", r"with (channel.*)"),
    of_derivation("filter=%r", True, r"\{.*\}", [500]),
    of_derivation("filter='{ return input.x > param.least; }', parameters=%s", "[70]", "example: (.*)", [500]),
    of_derivation("filter='{ return 1; }', period='{ return 0; }', %s", "", "such as (.*)"),
    of_code(
        "space = ChannelSpace.open(path, source=Source(services=['clock'])); channel = space.channel('c')\n"
        "space.derive_channel('d', 'c', filter='{ return 1; }', services=%s); channel.submit(events)",
        "'clock'",
        "such as (.*)",
    ),
    of_code("with channel.sender(capacity=%s) as sender: sender.send(events[0])", "'much'", "such as (.*)", [1]),
    of_code(
        "ChannelSpace.create(f'memory://{space.root}', exist_ok=True, %s); channel.submit(events)",
        "concentrator='required'",
        r"concentrator='\w+'",
    ),
    of_code(
        "name = 'c'; space.drop_channel(name); space.create_channel(name, PLAIN); %s.submit(events)",
        "channel",
        "again: `(.*)`",
    ),
    Hint(evaluating(store_price, **vars(ecode.types)), r"such as (.*\)),", {"price": [1.5]}, "5"),
    of_code(f"{SHARE}; channel.submit(events)", "pass", r"(\S+, values\)) begins", [500], r"space.\1"),
    of_code(
        f"{SHARE % 'space.create_parameters(name, values, exist_ok=True)'}; space.%s; channel.submit(events)",
        "set_parameters('d', {'least': 0})",
        r"(set_p.*)\.\.\.",
        remedy=r"\1{'least': 0})",
    ),
    of_code(
        "name, values = str(uuid4()), {'n': 0}; space.%s\n"
        "space.derive_channel('d', 'c', filter='{ param.n = 7; return input.x > 7; }', parameters=name)\n"
        "channel.submit(events)",
        "create_parameters(name, values)",
        r"made with (.*\))",
        [500],
    ),
    of_derivation("filter='{ return input.x > param.n; }', %s", "", r"give (\w+=\{)", [500], r"\1'n': 7}"),
    of_derivation("filter='{ return state.n++; }', %s", "", r"give (\w+=\{)", [500], r"\1'n': 0}"),
    of_source("filter='{ return clock() > 0; }', services=['clock']", "%s", "", r"source=Source\(.*?\)"),
    of_source("filter='{ return clock() > 0; }', %s", "source=Source(services=['clock'])", "", r"services=\[.*\]"),
    of_source(
        "filter='{ return f(input.x) > 7; }', services=['double f(double x)']",
        "source=Source(services=[%s])",
        "'zzz'",
        "(.*) makes one",
        [500],
    ),
    of_source(
        "filter='{ return input.x > temperature(-7); }', services=[%s]",
        "source=Source(services=[ecode.service('double temperature(int sensor)', function)])",
        "'zzz'",
        "example: (.*)",
        [500],
    ),
    *(
        of_source(
            "filter='{ return ++state.n; }', state={'n': 0}",
            "%s",
            f"source=Source({limit}=1)",
            rf"source=Source\({limit}=",
            remedy=r"\g<0>999)",
        )
        for limit in ("max_state", "max_states")
    ),
]


@pytest.mark.more
@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_hint_of_a_channel_publishes_the_right_events(hint, caplog):
    assert hint.follow(caplog) == hint.expected


def test_a_space_that_was_replaced_opens_again_as_hinted(caplog):
    create_space()
    old = pbio.ChannelSpace.open("in")
    old.channels()
    rmtree("in")
    pbio.ChannelSpace.create("in").create_channel("new", PLAIN)
    call = evaluating(lambda space: space.channels()[0].name, old=old, ChannelSpace=pbio.ChannelSpace, path="in")
    assert Hint(call, "again: `(.*)`", None, "old").follow(caplog) == "new"
