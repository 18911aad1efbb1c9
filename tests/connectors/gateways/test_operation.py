"""What an operator sets and sees: rights, the log, metrics, signals."""

import asyncio
import os
import re
import signal
import socket
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection

import pytest

from pbio_spark import Format, GridConsumer, PbioError, evolve, parse_record
from pbio_spark.connectors.gateways.config import Tls
from pbio_spark.connectors.gateways.limits import GatewayLimits
from pbio_spark.connectors.gateways.server import Listener, Server
from pbio_spark.connectors.gateways.text import to_address
from tests import children
from tests.connectors.gateways.certificates import certificate
from tests.connectors.gateways.evpath.streams import Running, thin_stream
from tests.connectors.gateways.grid.samples import NAME, TYPES
from tests.connectors.gateways.grid.spaces import hand_over, loads_in, new_space
from tests.connectors.gateways.test_server import Half, echo


def serve(*arguments):
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # the tests may run under nohup
    children.run_pbio("gateway", "serve", *arguments)


@contextmanager
def gateway(space, folder, config="", *flags):
    (folder / "g.toml").write_text(config)
    (log := folder / "log").touch()
    ports = [word for name in ("--grid", "--evpath", "--metrics") for word in (name, "127.0.0.1:0")]
    process = children.start(log, serve, space.root, *ports, "--config", str(folder / "g.toml"), *flags)
    try:
        Running.wait_for(lambda: re.search(r"metrics: .*\n", log.read_text()) or not process.is_alive())
        yield dict(re.findall(r"(?m)^(\w+): (\S+)$", log.read_text()))
        os.kill(process.pid, signal.SIGHUP)
        process.join()
        assert process.exitcode == 0
    finally:
        children.end(process)


@pytest.mark.more
def test_metrics_and_the_log_show_what_happens(tmp_path):
    space = new_space(tmp_path)
    with gateway(space, tmp_path, "", "--archive", NAME, "--log-level", "WARNING") as at:
        asyncio.run(hand_over(at["grid"], range(3)))
        with GridConsumer.open(at["grid"], TYPES) as consumer, closing(HTTPConnection(at["metrics"])) as http:
            assert len(list(consumer.subscribe(NAME, {"After": "earliest", "Count": 2}))) == 2
            with pytest.raises(PbioError):
                consumer.query("absent")
            http.request("GET", "/metrics")
            metrics = dict(re.findall(r"(?m)^pbio_gateway_(\S+) (\S+)$", http.getresponse().read().decode()))
    assert metrics['events_total{direction="in",protocol="grid"}'] == "3.0"
    assert metrics['events_total{direction="out",protocol="grid"}'] == "2.0"
    assert metrics['refusals_total{code="PBIO_REFUSED",protocol="grid"}'] == "1.0"
    assert (metrics['connections{protocol="grid"}'], metrics["lag_commits"]) == ("1.0", "0.0")
    log = (tmp_path / "log").read_text()
    assert ("'absent'" in log, "INFO" in log) == (True, False)


@pytest.mark.more
@pytest.mark.parametrize("denied", ["publish", "code", "parameters"])
def test_each_right_is_for_the_peers_that_have_it(tmp_path, denied):
    space = new_space(tmp_path)
    space.derive_channel("busy", NAME, filter="{ return input.Load1 > param.least; }", parameters={"least": 1.0})
    old, new = (Format.of(parse_record({"r": {name: "int"}})) for name in "ab")
    thin = space.create_channel("thin", old)
    rights = dict.fromkeys(("publish", "code", "parameters"), "127.0.0.0/8") | {denied: "probe 7"}
    config = '[evpath.stones]\n3 = "thin"\n[access]\n' + "".join(f'{k} = ["{v}"]\n' for k, v in rights.items())
    with gateway(space, tmp_path, config, "--archive", "*") as at, GridConsumer.open(at["grid"]) as consumer:
        uses = {
            "publish": lambda: asyncio.run(hand_over(at["grid"], [1])),
            "code": lambda: consumer.subscribe(NAME, {"Filter": "{ return 1; }"}),
            "parameters": lambda: consumer.subscribe("busy", {"least": 5}),
        }
        with pytest.raises(PbioError, match=rf"PBIO_REFUSED.*\[access\] {denied}"):
            uses.pop(denied)()
        for use in uses.values():
            use()
        for form, row in ((old, {"a": 1}), (evolve(old, new, "{ old.a = new.b; }"), {"b": 1})):
            Running(None, to_address(at["evpath"]), None).send(thin_stream(form, [row]))
    assert loads_in(space) == ([] if denied == "publish" else [1.0])
    assert space.parameters("busy") == {"least": 1.0 if denied == "parameters" else 5.0}
    assert thin.info.events == {"publish": 0, "code": 1, "parameters": 2}[denied]


def test_unfinished_handshakes_count_as_connections_and_end(tmp_path, caplog):
    certificate(tmp_path, "localhost")
    tls = Tls(str(tmp_path / "localhost.pem"), str(tmp_path / "localhost.key")).context()

    async def main():
        async with Server([Listener(Half(echo), "127.0.0.1", 0)], GatewayLimits(per_peer=1, slow=0.3), tls) as server:
            for peer in [socket.create_connection(server.addresses["test"]) for _ in range(2)]:
                with peer, suppress(ConnectionError):
                    assert await asyncio.to_thread(peer.recv, 1) == b""

    asyncio.run(main())
    assert re.findall(r"PBIO_\w+", caplog.text) == ["PBIO_LIMIT", "PBIO_REFUSED"]
