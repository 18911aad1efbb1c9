"""The program of a host: it publishes numbered events, subscribes to those of the others, and prints a journal.

The live channel `all` and the durable channel `stored` join all hosts. A live channel such as `alpha-beta` joins two,
and is published with `sync`. The program sends between the lines `send` and `rest` of its input.

It uses only public names, so PYTHONPATH can name another release.
"""

from __future__ import annotations

import itertools
import json
import logging
import os
import re
import socket
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

from pbio_spark import Channel, ChannelSpace, Event, Gap, LiveTcp, PbioError

TICK = {"tick": {"source": "int64", "number": "int64"}}
HOST = socket.gethostname()
STORE_FAILURES = ("PBIO_FILE_SYSTEM", "PBIO_OUTCOME_UNKNOWN")
sending = threading.Event()


def note(kind: str, **facts: object) -> None:
    """Print a line of the journal in one write, so that neither a kill nor another thread tears it."""
    os.write(1, json.dumps({"kind": kind, "time": time.monotonic(), **facts}).encode() + b"\n")


class WarningHandler(logging.Handler):
    def emit(self, record: logging.LogRecord) -> None:
        note("warning", text=record.getMessage())


def note_event(channel: str, event: Event) -> None:
    note("event", channel=channel, **event.values)


def note_gap(channel: str, gap: Gap) -> None:
    note("gap", channel=channel, source=int(re.split(r"\D", gap.source)[0]), size=gap.size, text=gap.reason)


def submit(channel: Channel, number: int, **options: object) -> str:
    """Publish one event; returns the code of the error, or an empty text."""
    began = time.monotonic()
    code = ""
    try:
        channel.submit({"source": os.getpid(), "number": number}, **options)
    except PbioError as error:
        if error.code not in (("PBIO_NOT_DELIVERED",) if channel.is_live else STORE_FAILURES):
            raise
        code = error.code
    note("submit", channel=channel.name, number=number, began=began, text=code)
    return code


def publish_live(channel: Channel, pause: float, **options: object) -> None:
    for number in itertools.count():
        sending.wait()
        submit(channel, number, **options)
        time.sleep(pause)


def publish_durably(channel: Channel) -> None:
    for number in itertools.count():
        sending.wait()
        while submit(channel, number, producer=str(os.getpid()), sequence=number):
            time.sleep(1)
        time.sleep(2)


def read_durably(channel: Channel) -> None:
    while True:
        try:
            with channel.subscribe(partial(note_event, channel.name), name=HOST, start="earliest") as subscription:
                subscription.run(timeout=None)
        except PbioError as error:
            if error.code not in STORE_FAILURES:
                raise
            time.sleep(1)


def start(work: Callable[..., object], *arguments: object, **options: object) -> None:
    threading.Thread(target=work, args=arguments, kwargs=options, daemon=True).start()


def end_on_error(failure: threading.ExceptHookArgs) -> None:
    threading.__excepthook__(failure)
    os._exit(1)


def main(root: str, storage: dict[str, str], tcp: dict[str, object], others: list[str]) -> None:
    threading.excepthook = end_on_error
    logging.getLogger("pbio_spark").addHandler(WarningHandler(logging.WARNING))
    if not os.path.exists("lab.key_secret"):
        LiveTcp.create_key("lab")
    space = ChannelSpace.create(root, exist_ok=True, tcp=LiveTcp(key="lab.key_secret", **tcp), **storage)
    open_live = partial(space.create_channel, live=True, exist_ok=True)
    stored = space.create_channel("stored", TICK, exist_ok=True)
    start(publish_durably, stored)
    start(read_durably, stored)
    start(publish_live, open_live("all", TICK), 0.1)
    for other in others:
        start(publish_live, open_live(f"{HOST}-{other}", TICK), 0.5, delivery="sync", sync_timeout=8)
    for name in ["all", *(f"{other}-{HOST}" for other in others)]:
        subscription = open_live(name, TICK).subscribe(partial(note_event, name), on_gap=partial(note_gap, name))
        start(subscription.run, timeout=None)
    note("ready")
    commands = {"send": sending.set, "rest": sending.clear}
    for line in sys.stdin:
        commands[line.strip()]()


if __name__ == "__main__":
    main(**json.loads(sys.argv[1]))
