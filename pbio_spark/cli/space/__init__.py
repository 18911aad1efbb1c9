"""`pbio space`: channel spaces, their channels, and the events on them."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Iterator
from dataclasses import asdict
from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, TypeAlias

import typer

from pbio_spark.base.errors import PbioError
from pbio_spark.cli.console import (
    Files,
    TypeText,
    duration,
    e_code,
    printable,
    printable_lines,
    printable_path,
    report,
    said_type,
    size,
    table,
)
from pbio_spark.cli.formats import struct_to_text
from pbio_spark.cli.matching import TRANSFORM_HELP, one_format, parse_transform
from pbio_spark.cli.space import derive, live, relay
from pbio_spark.cli.space.concentrate import concentrate
from pbio_spark.cli.space.derive import SHOWN, Name, Root, open_space

if TYPE_CHECKING:
    from ecode.types import Record
    from pbio_spark.channels import Channel, Event

app = typer.Typer(help="Channel spaces: named, typed streams of events in a folder.", no_args_is_help=True)

Like: TypeAlias = Annotated[
    str | None, typer.Option("--like", metavar="FILE", help="A file of that type: FILE, FILE#NAME or FILE#ID.")
]


@app.command()
def init(root: Root) -> None:
    """Make a folder a channel space.

    \b
    Example:
      pbio space init other
    """
    from pbio_spark.channels import ChannelSpace

    print(f"{printable_path(root)}: space {ChannelSpace.create(root).id}")


@app.command()
def create(
    root: Root,
    name: Name,
    type_: TypeText = None,
    like: Like = None,
    is_live: Annotated[bool, typer.Option("--live", help="Events go to the current subscribers, unstored.")] = False,
) -> None:
    """Create a channel.

    \b
    Example:
      pbio space create space small --type '{"small": {"n": "int", "at": "timestamp"}}'
    """
    if (type_ is None) == (like is None):
        raise typer.BadParameter("give the type of the channel's events with either --type or --like")
    if type_ is None:
        assert like is not None
        channel = open_space(root).create_channel(name, one_format(like), live=is_live)
    else:
        channel = open_space(root).create_channel(name, said_type(type_), live=is_live)
    print(f"{printable(name)}: channel {channel.id} of")
    print(printable_lines("\n".join(map(struct_to_text, channel.format.record.structs))))


@app.command()
def evolve(
    root: Root,
    name: Name,
    type_: TypeText = None,
    like: Like = None,
    transform: Annotated[
        str | None, typer.Option(metavar="TEXT", help=f"From the new type to the present one: {TRANSFORM_HELP}")
    ] = None,
    keep: Annotated[
        str | None,
        typer.Option(metavar="HOW", help="Which events vacuum keeps: always, subscribed, or an age such as 7d."),
    ] = None,
) -> None:
    """Make a later version the type of a channel, or change how long it keeps events.

    \b
    Example:
      pbio space evolve space readings --keep 30d
    """
    from pbio_spark.formats import Format
    from pbio_spark.formats.evolve import evolve as evolve_format
    from pbio_spark.formats.history import prior_ids
    from pbio_spark.versioning.known import KnownVersions
    from pbio_spark.versioning.rows.taken_steps import find_taken

    if (type_ is not None and like is not None) or (type_ is None and like is None and (transform or keep is None)):
        raise typer.BadParameter("give the new type with either --type or --like, or give only --keep")
    channel = open_space(root).channel(name)
    new: Record | Format | None = said_type(type_) if type_ is not None else None if like is None else one_format(like)
    before = channel.info
    if new is not None and transform is not None:
        text = parse_transform(transform)
        current = channel.format
        priors = (prior for prior in current.history if prior.id in prior_ids(current))
        is_same = (new.record if isinstance(new, Format) else new) == current.record
        taken = find_taken(text, current.record, KnownVersions.of_format(current)) if is_same else ()
        if is_same and (text.is_idle or {*priors} & {*taken}):
            new = current  # the command is repeated
        else:
            new = evolve_format(current, new, text.ecode, changes=text.changes, upgrade=text.upgrade)
    info = channel.space.evolve_channel(channel, new, keep=keep).info
    outcome = "unchanged" if (info.format, info.keep) == (before.format, before.keep) else "changed"
    print(f"{printable(name)}: {outcome}; keeps {_keep_to_text(info.keep)}; version {len(info.types)} of its type is")
    print(printable_lines("\n".join(map(struct_to_text, channel.format.record.structs))))


def _keep_to_text(keep: str | int) -> str:
    words = {"always": "all events", "subscribed": "events until they are acknowledged", "never": "no events"}
    return words[keep] if isinstance(keep, str) else f"events for {timedelta(microseconds=keep)}"


app.command()(derive.derive)
app.command()(derive.replace)
app.command("set")(derive.set_)
app.command()(derive.parameters)
app.command()(concentrate)
app.command()(live.record)
app.command()(live.key)
app.command()(relay.relay)
app.command()(relay.archive)


@app.command()
def publish(
    root: Root,
    name: Name,
    files: Files,
    producer: Annotated[str | None, typer.Option(metavar="NAME", help="The name of the producer.")] = None,
    sequence: Annotated[
        int | None,
        typer.Option(
            metavar="N",
            help="The sequence number of the first event; the others count up from it. Events that were published "
            "before are not published again.",
        ),
    ] = None,
    event_time: Annotated[
        str | None,
        typer.Option(
            "--event-time", metavar="TIME", help="When the events happened, in ISO 8601; UTC if it has no zone."
        ),
    ] = None,
    wait: Annotated[
        float | None,
        duration(least=0, doc="How long to wait until all named subscribers have the events."),
    ] = None,
) -> None:
    """Publish the rows of JSON lines, or the records of PBIO files, in one commit. - means JSON lines on standard
    input.

    \b
    Example:
      pbio space publish space readings readings.jsonl --producer me --sequence 0
    """
    from pbio_spark.channels import Submission
    from pbio_spark.cli.space.submissions import files_to_submissions

    channel = _channel_to_publish(root, name, files)
    said = Submission(name, [], None, producer, sequence, None if event_time is None else relay.moment(event_time))
    try:
        if channel.is_live:
            sent = live.send(channel, files_to_submissions(files, channel, said), wait)
            print(f"{printable(name)}: events sent: {sent}")
            return
        published = channel.space.publish(
            files_to_submissions(files, channel, said),
            delivery="async" if wait is None else "sync",
            sync_timeout=wait or 0,
        )
    except PbioError as error:
        if error.code == "PBIO_CANNOT_BE_NULL":
            error.hint = "give it a value; a field of a channel has nulls if its type is a pointer, such as '*float64'"
        raise error.at(file=", ".join(files)) from None
    known = f"; published before: {published.known}" if published.known else ""
    if published.version is None or not published.events:
        print(f"{printable(name)}: no events to publish{known}")
    else:
        print(f"{printable(name)}: events published: {published.events}, in commit {published.version}{known}")


def _channel_to_publish(root: str, name: str, files: list[str]) -> Channel:
    """The channel. Raises PBIO_UNKNOWN_CHANNEL, with the order of the arguments if its name is among the files."""
    space = open_space(root)
    try:
        return space.channel(name)
    except PbioError as error:
        if error.code == "PBIO_UNKNOWN_CHANNEL" and files[0] in {info.name for info in space.channels()}:
            error.hint = f"the channel comes before the files: pbio space publish {root} {files[0]} {name}"
        raise


@app.command()
def drop(root: Root, name: Name) -> None:
    """Drop a channel: it takes no more events, and its name becomes free.

    \b
    Example:
      pbio space drop space gone
    """
    open_space(root).drop_channel(name)
    print(f"{printable(name)}: dropped")


@app.command()
def ls(root: Root) -> None:
    """List the channels.

    \b
    Example:
      pbio space ls space
    """
    space = open_space(root)
    infos = space.channels()
    subscribers = Counter(subscriber.channel for subscriber in space.subscribers())
    rows = [
        (
            printable(info.name),
            str(info.events),
            str(info.bytes),
            str(info.last or ""),
            printable(space.history.state.status(info.id).partition(":")[0]),
            str(subscribers[info.id]),
        )
        for info in infos
    ]
    header = ("channel", "published", "bytes", "last", "status", "subscribers")
    print(table(header, rows, right="published bytes last subscribers"))


@app.command()
def describe(
    root: Root,
    name: Name,
    versions: Annotated[
        bool, typer.Option("--versions", help="Also show how a derived channel was made over time; this reads the log.")
    ] = False,
    json: Annotated[bool, typer.Option("--json", help="Its counts and its subscribers, as one JSON object.")] = False,
) -> None:
    """Describe a channel: its type, its parent, its subscribers.

    \b
    Example:
      pbio space describe space readings
    """
    from pbio_spark.channels import list_health, to_datetime
    from pbio_spark.engine.values.json_lines import row_to_line

    space = open_space(root)
    channel = space.channel(name)
    info, state = channel.info, space.history.state
    subscribers = list_health(space.folder, space.history, info)
    if json:
        totals = {"channel": info.name, "status": channel.status, "events": info.events, "bytes": info.bytes}
        print(row_to_line(totals | {"versions": list(info.types), "subscribers": list(map(asdict, subscribers))}))
        return
    print(f"{printable(info.name)} (channel {info.id})")
    print(f"created: {to_datetime(info.created).isoformat()}")
    print(f"published: {info.events} events ({info.bytes} bytes), the last in commit {info.last}")
    numbered = sorted((producer, last) for (of, producer), last in state.sequences.items() if of == info.id)
    print(f"producers with sequence numbers: {len(numbered)}")
    if numbered:
        producers = [(printable(producer), str(last)) for producer, last in numbered[:SHOWN]]
        print(table(("producer", "last"), producers, right="last"))
    if len(numbered) > SHOWN:
        print(f"and {len(numbered) - SHOWN} more")
    if info.derivation is not None:
        derive.describe_derivation(space, channel, versions=versions)
    if info.keep not in ("always", "never"):
        print(f"keeps: {_keep_to_text(info.keep)}")
    if info.earlier:
        print(f"earlier versions of its type: {', '.join(info.earlier)}")
    print(printable_lines(str(channel.format)))
    rows = [
        (
            printable(subscriber.name),
            *map(str, (subscriber.position, subscriber.commits, subscriber.events)),
            subscriber.seen.isoformat(timespec="seconds"),
            "expired" if subscriber.expired else "there",
            "-" if subscriber.age is None else f"{subscriber.age:.0f}s",
            "some" if subscriber.lost is None else str(subscriber.lost),
            printable(subscriber.modulator or "-"),
        )
        for subscriber in subscribers
    ]
    if rows:
        print("subscribers, and what they have not acknowledged:")
        header = ("subscriber", "at", "commits", "events", "seen", "status", "age", "lost", "modulator")
        print(table(header, rows, right="commits events age lost"))


@app.command()
def tail(
    root: Root,
    name: Name,
    start: relay.Start = "earliest",
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Continue with events that are published later.")
    ] = False,
    filter_: Annotated[
        str | None,
        e_code("--filter", "The events to show; the filter sees them as `input`."),
    ] = None,
    count: Annotated[
        int | None,
        typer.Option("-n", metavar="N", min=0, help="Show only the last N events; then new ones with --follow."),
    ] = None,
) -> None:
    """Show events as lines of JSON; those of a live channel as they come.

    \b
    Example:
      pbio space tail space readings -n 2 --filter '{ return input.n > 1; }'
    """
    from pbio_spark.engine.values.python_rows import time_to_text

    channel = open_space(root).channel(name)
    if channel.is_live:
        start, follow = "latest" if start == "earliest" else start, True
    subscription = channel.subscribe(
        start=relay.start_of(start), filter=filter_, on_unfilled="warn", fail_on_loss=not channel.is_live
    )

    def events(timeout: float | None) -> Iterator[Event]:
        return (event for some in subscription.deliveries(timeout) for event in some.events(time_to_text))

    if count is not None:
        for event in deque(events(0), maxlen=count):
            print(_event_to_line(event), flush=follow)
    if count is None or follow:
        for event in events(None if follow else 0):
            print(_event_to_line(event), flush=follow)


@app.command()
def compact(
    root: Root,
    small: Annotated[int, size(doc="Files below this size are small.")] = 1 << 20,
    target: Annotated[int, size(doc="The size of the new files.")] = 64 << 20,
) -> None:
    """Combine small data files; a later vacuum removes the old ones.

    \b
    Example:
      pbio space compact space
    """
    count = open_space(root).compact(small=small, target=target)
    print(f"{printable_path(root)}: {count} files combined")


@app.command()
def vacuum(
    root: Root,
    grace: Annotated[float, duration(unit="h", doc="Files younger than this stay; a plain number means hours.")] = 24,
    cut: Annotated[bool, typer.Option("--cut", help="Also give up the commits that nothing needs any more.")] = False,
) -> None:
    """Remove expired subscribers, events beyond retention, and files that nothing needs.

    \b
    Example:
      pbio space vacuum space --grace 48
    """
    removed = open_space(root).vacuum(grace=f"{grace}h", linger=f"{grace}h", cut=cut)
    for name in removed.channels:
        print(f"{printable(name)}: old events removed")
    for subscriber in removed.subscribers:
        print(f"{printable(subscriber.name)}: expired subscriber removed")
    print(f"{printable_path(root)}: {removed.files} files removed ({removed.bytes} bytes)")


@app.command()
def verify(root: Root) -> None:
    """Check every commit, every data file and every event in it.

    \b
    Example:
      pbio space verify space
    """
    from pbio_spark.channels import leftovers, problems

    space = open_space(root)
    found = 0
    for problem in problems(space):
        report(problem)
        found += 1
    if found:
        raise typer.Exit(1)
    state = space.history.catch_up()
    events = sum(info.events for info in state.channels.values())
    print(
        f"{printable_path(root)}: valid (commits: {state.version}, channels: {len(state.channels)}, events: {events})"
    )
    if left := leftovers(space):
        print(f"data files that no commit names, of active or dead writers: {len(left)}")
    for path in space.folder.strangers():
        print(f"{printable(path)}: not a file of a channel space")


def _event_to_line(event: Event) -> str:
    from pbio_spark.engine.values.json_lines import row_to_line

    said = {"producer": event.producer, "sequence": event.sequence, "event_time": event.event_time}
    line = {
        "position": str(event.position),
        "published": event.published,
        **{name: value for name, value in said.items() if value is not None},
        "event": event.values,
    }
    return row_to_line(line)
