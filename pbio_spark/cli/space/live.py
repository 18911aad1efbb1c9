"""`pbio space record` and `key`: live channels from the command line."""

from __future__ import annotations

import math
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated

import typer

from pbio_spark.cli.console import duration, printable, takes
from pbio_spark.cli.space.concentrate import until_signal
from pbio_spark.cli.space.derive import Root

if TYPE_CHECKING:
    from pbio_spark.channels import Channel, LiveTcp, Submission


@dataclass(frozen=True)
class TcpOptions:
    """How other machines are reached."""

    host: Annotated[
        str | None, typer.Option("--tcp", metavar="HOST", help="Take events of other machines, at this address.")
    ] = None
    port: Annotated[int, typer.Option(metavar="N", help="The port for --tcp; 0 takes a free one.")] = 0
    secret: Annotated[str | None, typer.Option("--key", metavar="FILE", help="The secret key for --tcp.")] = None
    trusted: Annotated[str | None, typer.Option(metavar="FOLDER", help="Public keys of others, for --tcp.")] = None
    advertised: Annotated[
        str | None, typer.Option(metavar="HOST:PORT", help="What others dial instead, such as a published port.")
    ] = None

    def tcp(self) -> LiveTcp | None:
        """Raises BadParameter."""
        from pbio_spark.channels import LiveTcp

        if self == TcpOptions():
            return None
        if self.host is None or self.secret is None:
            raise typer.BadParameter("other machines need both --tcp and --key; `pbio space key` makes a key")
        return LiveTcp(self.host, self.secret, self.trusted, self.port, self.advertised)


@takes(TcpOptions)
def record(
    root: Root,
    live: Annotated[str, typer.Argument(metavar="LIVE", help="A live channel, or one derived from it.")],
    durable: Annotated[str, typer.Argument(metavar="DURABLE", help="The channel to fill; it is created if needed.")],
    said: TcpOptions,
    seconds: Annotated[
        float | None, duration("--for", least=0, doc="Stop after so long, instead of at SIGTERM.")
    ] = None,
) -> None:
    """Store the events of a live channel in a durable one, which Spark can read, until SIGINT or SIGTERM.

    It then stores the events that are on their way, and fails if any were lost.

    \b
    Example:
      pbio space record space ticks stored-ticks --for 0.1
    """
    from pbio_spark.channels import ChannelSpace

    space = ChannelSpace.open(root, tcp=said.tcp())
    with until_signal(math.inf if seconds is None else seconds) as reports, ExitStack() as ending:
        recording = space.record(live, durable)

        def show() -> None:
            lost = recording.subscription.lost
            print(f"{printable(durable)}: events stored: {recording.events}, lost: {lost}", flush=True)

        ending.callback(show)  # also if closing fails for a gap
        ending.enter_context(recording)
        print(f"{printable(durable)}: recording {printable(live)}", flush=True)
        shown = 0
        for is_due in reports:
            recording.wait(0)
            if is_due and recording.events != shown:
                shown = recording.events
                show()


def key(path: Annotated[str, typer.Argument(metavar="NAME", help="The path of the keys, without a suffix.")]) -> None:
    """Make the keys for live channels over TCP: NAME.key_secret, and the public NAME.key.

    \b
    Example:
      pbio space key lab
    """
    from pbio_spark.channels import LiveTcp

    print(f"{printable(LiveTcp.create_key(path))}: keep it secret; others may trust {printable(path)}.key")


def send(channel: Channel, submissions: Iterable[Submission], wait: float | None) -> int:
    """Submit to a live channel; returns the number of events."""
    return sum(
        channel.submit(
            one.events,
            format=one.format,
            producer=one.producer,
            sequence=one.sequence,
            event_time=one.event_time,
            delivery="async" if wait is None else "sync",
            sync_timeout=wait or 0,
        ).events
        for one in submissions
    )
