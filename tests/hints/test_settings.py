"""The examples in hints about addresses and settings mean what they seem to. Nothing here connects."""

from datetime import datetime
from functools import partial
from operator import attrgetter

import pytest

from pbio_spark.channels import Position
from pbio_spark.connectors.gateways.config import text_to_config
from pbio_spark.connectors.gateways.evpath import Stone
from pbio_spark.connectors.gateways.grid import EventName
from pbio_spark.connectors.gateways.grid.peers.parameters import seconds_of, to_parameters
from pbio_spark.connectors.gateways.grid.values.plan import record_to_plan
from pbio_spark.connectors.gateways.grid.values.writing import event_to_node
from pbio_spark.connectors.gateways.text import to_address
from pbio_spark.connectors.kafka.address import Address, parse_address
from pbio_spark.storage.locations import locate
from pbio_spark.storage.settings import to_arguments
from tests.hints.following import Hint, evaluating


def configure(setting, template, text):
    return attrgetter(setting)(text_to_config(template % text))


def ask_for_period(text):
    return seconds_of(to_parameters(EventName("Load"), {"Period": text}).children[0])


def send_to_grid(values):
    plan = record_to_plan({"Load": {"load": "float64"}}, "Load", "")
    return {child.name: child.text for child in event_to_node(plan, values, time=datetime.fromisoformat(TIME)).children}


TIME = "2000-11-09T21:51:45Z"
advertise = partial(configure, "grid.advertise", "[grid]\nadvertise = '%s'")
HINTS = [
    Hint(ask_for_period, "such as (.*)", 600, "soon"),
    Hint(evaluating(send_to_grid), "such as (.*)", {"load": "0.5", "TimeStamp": TIME}, "5"),
    Hint(lambda text: to_arguments({"storage": text}), "such as (.*)", {"region_name": "eu-west-1"}, "{'a': one}"),
    Hint(lambda name: to_arguments({name: "url"}), r"as in (\S+),", {"endpoint_url": "url"}, "storage"),
    Hint(partial(configure, "access.publish", "[access]\npublish = %s"), "write (.*), or", ("a", "b"), "'a'"),
    Hint(partial(configure, "evpath.stones", "[evpath.stones]\n%s"), "numbers: (.*)", {0: Stone("channel")}, "a = 'b'"),
    Hint(
        partial(configure, "grid.names", "%s\nload = 'c'"),
        "example is (.*)",
        {"http://www.example.org/events": {"load": "c"}},
        "[grid.events]",
    ),
    Hint(advertise, "example is (.*)", "node7.example.org:26400", "node7"),
    Hint(advertise, "such as (.*)", "node7.example.org:1", "h h:1", r"\1:1"),
    Hint(to_address, "example is (.*)", ("127.0.0.1", 26100), "a:b"),
    Hint(parse_address, "example is (.*)", Address("localhost:9092", "formats"), "formats"),
    Hint(parse_address, "brackets: (.*)", Address("[::1]:9092", "t"), "kafka://::1:9092/t", r"kafka://\1/t"),
    Hint(parse_address, r"(\S+) is usual", Address("localhost:9092", "t"), "kafka://localhost/t", r"kafka://\1/t"),
    Hint(Position.parse, "example: (.*)", Position(12, 0, 7), "12"),
    Hint(lambda url: locate(url)[1], "as in (.*)", "/data/readings", "file://data/readings"),
]


@pytest.mark.parametrize("hint", HINTS, ids=str)
def test_the_example_of_a_hint_is_accepted(hint, caplog):
    assert hint.follow(caplog) == hint.expected
