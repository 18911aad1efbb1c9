"""`pbio gateway serve` beyond loopback. No test really listens there."""

import asyncio
import re
from pathlib import Path

import pytest

from pbio_spark import ChannelSpace, GridProducer
from tests.connectors.gateways.certificates import certificate
from tests.connectors.gateways.grid.samples import TYPES

TLS = "[tls]\ncertificate = 'gateway.pem'\nkey = 'gateway.key'\n"


@pytest.fixture
def bound(tmp_path, monkeypatch):
    """The hosts that servers have asked for; each gets loopback in its place."""
    hosts, start_server = [], asyncio.start_server

    def start_on_loopback(connected, host, port, **options):
        hosts.append(host)
        return start_server(connected, "127.0.0.1", port, **options)

    monkeypatch.setattr(asyncio, "start_server", start_on_loopback)
    monkeypatch.chdir(tmp_path)
    ChannelSpace.create("space")
    certificate(tmp_path, "gateway", certificate(tmp_path, "authority"))
    return hosts


def serve(pbio, config, *addresses):
    Path("gateway.toml").write_text(config)
    return pbio("gateway", "serve", "space", *addresses, "--config", "gateway.toml", "--for", "0")


@pytest.mark.parametrize("config", ["", "[access]\ncode = []", TLS], ids=["nothing", "other right", "no clients"])
@pytest.mark.parametrize(("wide", "local"), [("--evpath", "--grid"), ("--grid", "--evpath")])
def test_nothing_is_bound_unless_it_is_said_who_may_publish(pbio, bound, monkeypatch, config, wide, local):
    monkeypatch.setattr("pbio_spark.connectors.gateways.monitoring.start_http_server", lambda *said: bound.append(said))
    ran = serve(pbio, config, wide, "0.0.0.0:0", local, "0", "--metrics", "0")
    assert (ran.code, ran.err.split()[0], bound) == (1, "[PBIO_OPEN_GATEWAY]", [])
    assert "at: 0.0.0.0:0" in ran.err


def test_each_way_in_the_hint_lets_it_listen_in_silence(pbio, bound):
    error = pbio("gateway", "serve", "space", "--evpath", "0.0.0.0:0", "--for", "0").err
    assert "--config" in error
    assert "[tls] clients" in error
    for config in (*re.findall("`(.*?)`", error), f"{TLS}clients = 'authority.pem'"):
        ran = serve(pbio, config, "--evpath", "0.0.0.0:0", "--log-level", "warning")
        assert (ran.code, ran.err) == (0, "")
    assert bound == ["0.0.0.0"] * 3


def test_a_producer_takes_no_events_and_may_listen_anywhere(bound):
    with GridProducer.open(TYPES, "0.0.0.0:0"):
        assert bound == ["0.0.0.0"]
