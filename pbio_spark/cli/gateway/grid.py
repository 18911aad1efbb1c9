"""`pbio gateway names`, `query`, `subscribe` and `publish`: Grid events, with any peer that speaks their protocol."""

from __future__ import annotations

import asyncio
import re
import sys
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import Files, TypeText, assignments, duration, printable, said_type, table, takes
from pbio_spark.cli.gateway.encryption import Encryption

if TYPE_CHECKING:
    from ecode.types import Record
    from pbio_spark.connectors.gateways.grid import EventName, GridEvent

_TIME = "TimeStamp"
_GIVE_TIME = 'give it, as "TimeStamp": "2000-11-09T21:51:45Z"; --now, or "TimeStamp": "now", is the time of sending'

Address = Annotated[str, typer.Argument(metavar="HOST:PORT", help="Where the peer listens.")]
EventOf = Annotated[str, typer.Argument(metavar="NAME", help="Of the events.")]
Namespace = Annotated[
    str | None, typer.Option(metavar="URI", help="The name space of the events; by default the working group's.")
]
Settings = Annotated[
    list[str] | None,
    typer.Option("--set", metavar="NAME=VALUE", help='A parameter, with units if it has some: --set "Period=600 sec".'),
]


@takes(Encryption)
def names(address: Address, encryption: Encryption) -> None:
    """List the events that a producer has.

    \b
    Example:
      pbio gateway names 127.0.0.1:26400
    """
    from pbio_spark.connectors.gateways.grid import GridConsumer

    with GridConsumer.open(address, tls=encryption.context()) as consumer:
        found = consumer.names()
    print(table(("event", "name space"), [(printable(one.name), printable(one.namespace)) for one in found]))


@takes(Encryption)
def query(
    address: Address,
    name: EventOf,
    encryption: Encryption,
    namespace: Namespace = None,
    set_: Settings = None,
    type_: TypeText = None,
) -> None:
    """Ask a producer for one event, and show it as a line of JSON. Without --type its values are strings.

    \b
    Example:
      pbio gateway query 127.0.0.1:26400 readings
    """
    from pbio_spark.connectors.gateways.grid import GridConsumer

    wanted, parameters, tls = _event_name(name, namespace), _parameters(set_), encryption.context()
    with GridConsumer.open(address, _types(wanted, type_), tls=tls) as consumer:
        print(_event_to_json(consumer.query(wanted, parameters)))


@takes(Encryption)
def subscribe(
    address: Address,
    name: EventOf,
    encryption: Encryption,
    namespace: Namespace = None,
    set_: Settings = None,
    type_: TypeText = None,
    seconds: Annotated[
        float | None, duration("--for", least=0, doc="Stop after so long, instead of at SIGINT.")
    ] = None,
) -> None:
    """Show a producer's events as lines of JSON, until it ends the subscription; standard error says so unless Count is
    reached.

    Without --type their values are strings.

    \b
    Example:
      pbio gateway subscribe 127.0.0.1:26400 readings --set After=earliest --set Count=1
    """
    from pbio_spark.connectors.gateways.grid import GridConsumer

    wanted, parameters, tls = _event_name(name, namespace), _parameters(set_), encryption.context()

    async def run() -> None:
        async with await GridConsumer.connect(address, _types(wanted, type_), tls=tls) as consumer:
            shown = 0
            async for event in await consumer.subscribe(wanted, parameters):
                print(_event_to_json(event), flush=True)
                shown += 1
            if str(shown) != parameters.get("Count"):
                ended = f"{printable(name)}: the producer has ended the subscription; events shown: {shown}"
                print(ended, file=sys.stderr)

    with suppress(TimeoutError):
        asyncio.run(asyncio.wait_for(run(), seconds))


@dataclass(frozen=True)
class PublishOptions(Encryption):
    """The options of `publish` about the rows and their producer."""

    now: Annotated[bool, typer.Option("--now", help="Give rows without a TimeStamp the time of sending.")] = False
    producer: Annotated[
        str | None,
        typer.Option(
            "--producer", metavar="NAME", help="The name of the events' producer; an archive puts this host before it."
        ),
    ] = None
    sequence: Annotated[
        str | None,
        typer.Option(
            "--sequence", metavar="FIRST", help="Number the producer's events, so that an archive takes each once."
        ),
    ] = None

    def first(self) -> int | None:
        """The number of the first event. Raises BadParameter for it, and for a producer without a name."""
        if self.producer is not None and not self.producer.strip():
            raise typer.BadParameter("--producer takes a name, which cannot be blank")
        said = self.sequence
        if said is None or (said.isascii() and said.isdecimal()):
            return None if said is None else int(said)
        name, _, number = said.rpartition(":")
        near = f"; did you mean --producer {name} --sequence {number}?" if name and number.isdecimal() else ""
        raise typer.BadParameter(f"--sequence takes a whole number from 0, not {said!r}{near}")


@takes(PublishOptions)
def publish(
    address: Address,
    name: EventOf,
    files: Files,
    published: PublishOptions,
    namespace: Namespace = None,
    type_: TypeText = None,
) -> None:
    """Send the rows of JSON lines as events to a consumer, such as an archive. - means standard input.

    Each row has a TimeStamp, such as 2000-11-09T21:51:45Z or now, unless --now is given. With --sequence, which
    needs --producer, an archive leaves out events that it has from the same producer.
    Files that are each numbered from 0 need a producer each. Exit code 1 if events were refused.

    \b
    Examples:
      pbio gateway publish 127.0.0.1:26400 readings timed.jsonl
      pbio gateway publish 127.0.0.1:26400 readings timed.jsonl --producer probe --sequence 0
    """
    from pbio_spark.connectors.gateways.grid import GridProducer

    first, tls = published.first(), published.context()
    record = _type_of(files, type_)
    count = sum(1 for _ in _rows(files, record, published.now))  # a bad line is found before anything is sent
    wanted = _event_name(name, namespace)

    async def run() -> str | None:
        producer = GridProducer({wanted: record})
        async with await producer.connect(address, tls=tls) as connection:
            subscription = await connection.subscribe(wanted, subscription_id=published.producer)
            for number, row in enumerate(_rows(files, record, published.now)):
                await producer.publish(wanted, row, sequence=None if first is None else first + number)
            return await subscription.unsubscribe()

    said = asyncio.run(run())
    print(f"{printable(name)}: events sent: {count}" + (f"; the consumer says: {printable(said)}" if said else ""))
    _report(said, count)


def _report(said: str | None, sent: int) -> None:
    """Warn of events that were known already. Raises PBIO_REFUSED if some were refused."""
    from pbio_spark.connectors.gateways.grid import text_to_handed

    handed = text_to_handed(said)
    if handed.known:
        which = "1 event was" if handed.known == 1 else f"{handed.known} events were"
        print(
            f"warning: {which} not published: the producer {printable(handed.producer)!r} has published events with "
            "their numbers before. If these are others, give another --producer, or a higher --sequence",
            file=sys.stderr,
        )
    if handed.refused:
        reason = f"the consumer refused {handed.refused} of {sent} events"
        why = ": " if handed.refused == 1 else ", the first because: "
        raise PbioError("PBIO_REFUSED", f"{reason}{why}{handed.reason}")


def _event_name(name: str, namespace: str | None) -> EventName:
    from pbio_spark.connectors.gateways.grid import EventName

    return EventName(name) if namespace is None else EventName(name, namespace)


def _types(name: EventName, type_: str | None) -> dict[str | EventName, Record] | None:
    return None if type_ is None else {name: said_type(type_)}


def _parameters(said: Sequence[str] | None) -> dict[str, Any]:
    """Parameters as they are given: `NAME=VALUE`, where a number may have units after a blank."""
    found: dict[str, Any] = {}
    for name, value in assignments(said or ()).items():
        measured = re.fullmatch(r"([+-]?[0-9.]+(?:[eE][+-]?[0-9]+)?) (\S+)", value)
        found[name] = value if measured is None else (measured[1], measured[2])
    return found


def _type_of(files: Sequence[str], type_: str | None) -> Record:
    """The type of the rows of files of JSON lines."""
    from pbio_spark.cli.from_json import lines_of
    from pbio_spark.engine.values.inference import infer_columns
    from pbio_spark.formats.arrow.written import columns_to_record

    return columns_to_record(infer_columns(lines_of(files)), "event", "mask") if type_ is None else said_type(type_)


def _rows(files: Sequence[str], record: Record, now: bool) -> Iterator[dict[str, Any]]:
    """The rows of files of JSON lines. Rows of the present have null as their time.

    Raises PBIO_CANNOT_BE_NULL for a row without a time, unless such rows are of `now`.
    """
    from pbio_spark.cli.from_json import at_lines, in_batches, lines_of
    from pbio_spark.engine.values.python_rows import sound_rows
    from pbio_spark.engine.values.rows import rows_to_batch
    from pbio_spark.formats import Format

    form = Format.of(record)
    for lines in in_batches(lines_of(files), form):
        for line in lines:
            match line.row.get(_TIME):
                case None if not now:
                    reason = f"line {line.number} has no {_TIME}, which every event has"
                    raise PbioError("PBIO_CANNOT_BE_NULL", reason, file=line.file, hint=_GIVE_TIME)
                case "now":
                    del line.row[_TIME]
        with at_lines(lines):
            yield from sound_rows(rows_to_batch([line.row for line in lines], form, is_json=True))


def _event_to_json(event: GridEvent) -> str:
    from pbio_spark.engine.values.json_lines import row_to_line

    said = {"sequence": event.sequence, "position": event.position}
    shown = {
        "time": event.time.isoformat(),
        **{name: value for name, value in said.items() if value is not None},
        "event": event.values,
    }
    return row_to_line(shown)
