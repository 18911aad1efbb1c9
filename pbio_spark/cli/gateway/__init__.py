"""`pbio gateway`: programs that do not use this project take part in channels, over the network."""

from __future__ import annotations

import logging
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any

import typer

from pbio_spark.base.option_values import parse_flag
from pbio_spark.cli.console import duration, e_code, printable, takes
from pbio_spark.cli.gateway import grid as grid_verbs
from pbio_spark.cli.gateway.encryption import Encryption
from pbio_spark.cli.space.derive import Name, Root, open_space

if TYPE_CHECKING:
    from pbio_spark.connectors.gateways.config import Config
    from pbio_spark.connectors.gateways.server import Server

app = typer.Typer(help="Let other programs send and receive events, over the network.", no_args_is_help=True)

for verb in (grid_verbs.names, grid_verbs.query, grid_verbs.subscribe, grid_verbs.publish):
    app.command()(verb)

GridAddress = Annotated[
    str | None,
    typer.Option("--grid", metavar="HOST:PORT", help="Listen here for producers and consumers of Grid events."),
]
Address = Annotated[
    str | None,
    typer.Option("--evpath", metavar="HOST:PORT", help="Listen here for thin streams of EVPath and FFS programs."),
]


@dataclass(frozen=True)
class Changed:
    """The changes that the options of `serve` make to the configuration."""

    create: Annotated[
        bool, typer.Option("--create", help="Make channels for stones, and for events of [grid] archive, without one.")
    ] = False
    linger: Annotated[float | None, duration("--linger", doc="How long an event may wait for its commit.")] = None
    advertise: Annotated[
        str | None,
        typer.Option(
            "--advertise", metavar="HOST:PORT", help="Where consumers of Grid events find it, for the directory."
        ),
    ] = None

    archive: Annotated[
        list[str] | None,
        typer.Option(
            "--archive", metavar="NAME", help="Store the Grid events of this name that producers send; * is all."
        ),
    ] = None

    def configured(self, config: Config) -> Config:
        """The configuration with the changes. Raises BadParameter, PBIO_BAD_OPTION."""
        if self.linger is not None and not 0 <= self.linger < float("inf"):
            raise typer.BadParameter("--linger is a time in seconds, such as 0.5")
        both: dict[str, Any] = {"create": True} if self.create else {}
        both |= {} if self.linger is None else {"linger": self.linger}
        to_grid = both if self.advertise is None else {**both, "advertise": self.advertise}
        if self.archive:
            names = [*config.grid.archive.split(), *self.archive]
            to_grid = {**to_grid, "archive": "*" if "*" in names else " ".join(names)}
        return replace(config, evpath=replace(config.evpath, **both), grid=replace(config.grid, **to_grid))


class LogLevel(StrEnum):
    """How much a gateway logs."""

    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


Level = Annotated[LogLevel, typer.Option("--log-level", case_sensitive=False, help="The least level that is logged.")]


@dataclass(frozen=True)
class Operated(Changed):
    """The options of `serve`, with those for its operator."""

    log_level: Level = LogLevel.INFO
    metrics: Annotated[
        str | None, typer.Option("--metrics", metavar="HOST:PORT", help="Serve metrics for Prometheus here.")
    ] = None


@app.command()
@takes(Operated)
def serve(
    root: Root,
    changed: Operated,
    evpath: Address = None,
    grid: GridAddress = None,
    config: Annotated[
        str | None,
        typer.Option("--config", metavar="FILE", help="What peers may do, and which stone is which channel."),
    ] = None,
    seconds: Annotated[
        float | None, duration("--for", least=0, doc="Stop after so long, instead of at SIGTERM.")
    ] = None,
) -> None:
    """Publish what other programs send, and let them subscribe, until SIGINT, SIGTERM or SIGHUP. Without HOST,
    only this machine can connect. Beyond that, --config must say who may publish.

    \b
    Example:
      pbio gateway serve space --evpath 127.0.0.1:0 --grid 127.0.0.1:0 --create --for 0.1
    """
    import asyncio

    from pbio_spark.connectors.gateways.config import Config, read_config

    if evpath is None and grid is None:
        raise typer.BadParameter("say where to listen: --evpath HOST:PORT, --grid HOST:PORT, or both")
    if changed.advertise is not None and grid is None:
        raise typer.BadParameter("--advertise needs --grid")
    if changed.archive and grid is None:
        raise typer.BadParameter("--archive needs --grid")
    made = changed.configured(Config() if config is None else read_config(config))
    with _log_to_stderr(changed.log_level):
        asyncio.run(_serve(root, {"evpath": evpath, "grid": grid, "metrics": changed.metrics}, made, seconds))


async def _serve(root: str, addresses: dict[str, str | None], config: Config, seconds: float | None) -> None:
    from pbio_spark.connectors.gateways.evpath import ThinGateway
    from pbio_spark.connectors.gateways.grid import GridGateway
    from pbio_spark.connectors.gateways.monitoring import serving_metrics
    from pbio_spark.connectors.gateways.server import Listener, ProtocolHandler, Server
    from pbio_spark.connectors.gateways.text import to_address

    space = open_space(root)
    halves: list[ProtocolHandler] = [ThinGateway(space, config.evpath), GridGateway(space, config.grid)]
    listeners = [
        Listener(half, *to_address(address)) for half in halves if (address := addresses[half.name]) is not None
    ]
    server = Server(listeners, config.limits, None if config.tls is None else config.tls.context(), config.access)
    with (
        nullcontext() if addresses["metrics"] is None else serving_metrics(*to_address(addresses["metrics"])) as metrics
    ):
        await server.run(seconds, lambda: _announce(server, metrics))


def _announce(server: Server, metrics: str | None) -> None:
    from pbio_spark.connectors.gateways.text import address_to_text

    for name, place in server.addresses.items():
        print(f"{name}: {address_to_text(*place)}", flush=True)
    if metrics is not None:
        print(f"metrics: {metrics}", flush=True)


@dataclass(frozen=True)
class Sent(Encryption):
    """The options of `send` about the subscriber."""

    subscriber: Annotated[
        str | None,
        typer.Option(
            "--name",
            metavar="NAME",
            help="The name of the subscriber, which resumes where it was; by default HOST:PORT.",
        ),
    ] = None
    start: Annotated[
        str,
        typer.Option(
            metavar="WHERE", help="Where a new subscriber starts: earliest, latest, or a position such as 12.0.7."
        ),
    ] = "earliest"
    filter: Annotated[
        str | None,
        e_code("--filter", "The events to send; the filter sees them as `input`."),
    ] = None
    skip_bad: Annotated[
        bool, typer.Option("--skip-bad", help="Leave out and log events that cannot be read or sent.")
    ] = False
    null_value: Annotated[
        str | None,
        typer.Option(
            "--null-value",
            metavar="VALUE",
            help='What nulls become if the type has none: a number, or {"field": value}.',
        ),
    ] = None
    fail_on_loss: Annotated[
        str,
        typer.Option("--fail-on-loss", metavar="true|false", help="Whether events that are no longer kept stop it."),
    ] = "true"


@app.command()
@takes(Sent)
def send(
    root: Root,
    name: Name,
    sent: Sent,
    evpath: Annotated[str, typer.Option("--evpath", metavar="HOST:PORT", help="Where an EVPath program listens.")],
    stone: Annotated[int, typer.Option("--stone", metavar="N", help="The stone there that the events are for.")],
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Continue with later events, and over new connections.")
    ] = False,
    log_level: Level = LogLevel.INFO,
) -> None:
    """Send a channel's events to a thin listener, as a named subscriber.

    \b
    Examples:
      pbio gateway send space readings --evpath 127.0.0.1:26300 --stone 3
      pbio gateway send space readings --evpath 127.0.0.1:26300 --stone 3 --name many --filter '{ return input.n > 1; }'
    """
    from pbio_spark.connectors.gateways.evpath import ThinSender
    from pbio_spark.connectors.gateways.text import to_address

    address, tls = to_address(evpath), sent.context()  # report wrong usage before problems of the space
    with _log_to_stderr(log_level), _set_by_signals() as stop:
        channel = open_space(root).channel(name)
        options: dict[str, Any] = {"name": sent.subscriber, "start": sent.start, "filter": sent.filter, "tls": tls}
        options |= {"null_value": sent.null_value, "fail_on_loss": parse_flag("fail_on_loss", sent.fail_on_loss)}
        options["mode"] = "DROPMALFORMED" if sent.skip_bad else "FAILFAST"
        sender = ThinSender(channel, address, stone, **options)
        sender.run(follow=follow, stop=stop)
    print(f"{printable(name)}: events sent: {sender.sent}, as {printable(sender.name)!r}")


@contextmanager
def _log_to_stderr(level: LogLevel) -> Iterator[None]:
    """Log to standard error, one line for each message."""
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(logging.Formatter("%(asctime)s %(levelname)s %(message)s"))
    log = logging.getLogger("pbio_spark")
    before = log.level
    log.addHandler(handler)
    log.setLevel(level.name)
    try:
        yield
    finally:
        log.removeHandler(handler)
        log.setLevel(before)


@contextmanager
def _set_by_signals() -> Iterator[threading.Event]:
    """An event that the first signal to stop sets; the next one has its usual effect."""
    from pbio_spark.connectors.gateways.server import stop_signals

    stop = threading.Event()
    before = {number: signal.getsignal(number) for number in stop_signals()}

    def restore() -> None:
        for number, handler in before.items():
            signal.signal(number, handler)

    def end(*_: object) -> None:
        stop.set()
        restore()

    for number in before:
        signal.signal(number, end)
    try:
        yield stop
    finally:
        restore()
