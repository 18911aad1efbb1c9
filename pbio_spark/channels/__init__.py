"""Channels: named, typed streams of events, durable in one folder, for any number of writers and readers.

    space      `ChannelSpace`: create, open, list, drop, derive, publish
    channel    `Channel`: submit, subscribe
    upkeep     what may be removed, and what is damaged
    concentrator
               one committer for the processes of a machine
    publish    a producer's events -> one commit
    subscribe  commits -> the events that a subscriber wants
    derive     one channel's events -> another's, where events are published
    datafiles  batches of encoded events, their files, and the footers of these
    presence   the current subscribers
    types      the type of a channel, and its format
    log        commits in order, and the state that they add up to
    times      times in the log, and as users have them
    commits    the contents of one commit
    batcher    collects events, and commits them in batches
    layout     the files of a space
    named      a channel as callers name it: by name, or as an open object
    position   the position of an event in a space

Each imports only those below it.

    >>> import tempfile
    >>> from pbio_spark.channels import ChannelSpace
    >>> from ecode.types import INT32, Field, record
    >>> space = ChannelSpace.create(tempfile.mkdtemp() + "/space")
    >>> counts = space.create_channel("counts", record("count", [Field("n", INT32)]))
    >>> counts.submit([{"n": 1}, {"n": 2}], producer="p", sequence=0).events
    2
    >>> counts.submit([{"n": 1}, {"n": 2}, {"n": 3}], producer="p", sequence=0).events
    1
    >>> [(str(event.position), event.values) for event in counts.subscribe(start="earliest").events()]
    [('2.0.0', {'n': 1}), ('2.0.1', {'n': 2}), ('3.0.2', {'n': 3})]

Nothing here knows Spark. Other packages use only the names that this module exports, each imported at first use: first
those for programs, then those that `pbio_spark.source` and the command line are built on.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING

from ecode.suggest import no_attribute

if TYPE_CHECKING:
    from pbio_spark.channels.batcher import Batcher
    from pbio_spark.channels.channel import Channel
    from pbio_spark.channels.commits.checked import EARLIEST, LATEST, PUT_BACK, check_name
    from pbio_spark.channels.commits.commit import Data
    from pbio_spark.channels.concentrator.server import Concentrator, ConcentratorLimits
    from pbio_spark.channels.datafiles.prepared import Prepared
    from pbio_spark.channels.derive.deriver import Deriver
    from pbio_spark.channels.derive.modulator import Modulator
    from pbio_spark.channels.derive.reports import DerivationReport, DerivationVersion, derivations_to_arrow
    from pbio_spark.channels.derive.source import SERVICES, Source
    from pbio_spark.channels.log.files import Folder
    from pbio_spark.channels.log.state import ChannelInfo, State
    from pbio_spark.channels.position import Position
    from pbio_spark.channels.presence.expiry import expired
    from pbio_spark.channels.presence.subscribers import ANONYMOUS, Subscriber
    from pbio_spark.channels.publish.delivery import NotDeliveredError, seconds_to_wait, wait_for_subscribers
    from pbio_spark.channels.publish.packed import Packed, remove_files
    from pbio_spark.channels.publish.prepare import Preparer
    from pbio_spark.channels.publish.publisher import Published, Publisher
    from pbio_spark.channels.publish.records import RecordPreparer, Records
    from pbio_spark.channels.publish.submission import Columns, Submission
    from pbio_spark.channels.publish.task import TaskWriter
    from pbio_spark.channels.space import ChannelSpace
    from pbio_spark.channels.subscribe.data_files import DataFiles
    from pbio_spark.channels.subscribe.delivered import Delivery, Event
    from pbio_spark.channels.subscribe.eager import EagerSubscription
    from pbio_spark.channels.subscribe.follower import LogFollower
    from pbio_spark.channels.subscribe.offset import LogOffset, json_to_offset, offset_to_json
    from pbio_spark.channels.subscribe.options import Start
    from pbio_spark.channels.subscribe.reading import EVENT_TYPE, Piece, Stretch
    from pbio_spark.channels.subscribe.skipping import Footers
    from pbio_spark.channels.subscribe.streams.eager_stream import OF_BATCHES, EagerStream
    from pbio_spark.channels.subscribe.streams.stream_subscriber import StreamSubscriber
    from pbio_spark.channels.subscribe.subscription import Subscription
    from pbio_spark.channels.times import to_datetime
    from pbio_spark.channels.types import WHOLE, channel_format, stored_format
    from pbio_spark.channels.upkeep.check import leftovers, problems

__all__ = [
    "ChannelSpace",
    "Channel",
    "Modulator",
    "Source",
    "SERVICES",
    "DerivationReport",
    "DerivationVersion",
    "derivations_to_arrow",
    "Submission",
    "Columns",
    "Published",
    "NotDeliveredError",
    "Subscriber",
    "Subscription",
    "EagerSubscription",
    "Start",
    "Delivery",
    "Event",
    "Position",
    "Batcher",
    "Data",
    "ChannelInfo",
    "Folder",
    "Footers",
    "State",
    "seconds_to_wait",
    "wait_for_subscribers",
    "Deriver",
    "Packed",
    "Prepared",
    "Preparer",
    "Publisher",
    "RecordPreparer",
    "Records",
    "channel_format",
    "stored_format",
    "to_datetime",
    "DataFiles",
    "EagerStream",
    "OF_BATCHES",
    "ANONYMOUS",
    "LogFollower",
    "LogOffset",
    "json_to_offset",
    "offset_to_json",
    "EVENT_TYPE",
    "PUT_BACK",
    "Piece",
    "Stretch",
    "StreamSubscriber",
    "Concentrator",
    "ConcentratorLimits",
    "leftovers",
    "problems",
    "expired",
    "check_name",
    "remove_files",
    "TaskWriter",
    "WHOLE",
    "EARLIEST",
    "LATEST",
]

_HOMES = {
    "batcher": ("Batcher",),
    "channel": ("Channel",),
    "commits.checked": ("EARLIEST", "LATEST", "PUT_BACK", "check_name"),
    "commits.commit": ("Data",),
    "subscribe.skipping": ("Footers",),
    "log.files": ("Folder",),
    "log.state": ("ChannelInfo", "State"),
    "position": ("Position",),
    "publish.delivery": ("NotDeliveredError", "seconds_to_wait", "wait_for_subscribers"),
    "concentrator.server": ("Concentrator", "ConcentratorLimits"),
    "derive.deriver": ("Deriver",),
    "derive.modulator": ("Modulator",),
    "derive.reports": ("DerivationReport", "DerivationVersion", "derivations_to_arrow"),
    "derive.source": ("SERVICES", "Source"),
    "publish.packed": ("Packed", "remove_files"),
    "publish.task": ("TaskWriter",),
    "datafiles.prepared": ("Prepared",),
    "publish.prepare": ("Preparer",),
    "publish.publisher": ("Published", "Publisher"),
    "publish.records": ("RecordPreparer", "Records"),
    "publish.submission": ("Columns", "Submission"),
    "times": ("to_datetime",),
    "types": ("WHOLE", "channel_format", "stored_format"),
    "space": ("ChannelSpace",),
    "subscribe.data_files": ("DataFiles",),
    "subscribe.delivered": ("Delivery", "Event"),
    "subscribe.eager": ("EagerSubscription",),
    "subscribe.streams.eager_stream": ("EagerStream", "OF_BATCHES"),
    "subscribe.follower": ("LogFollower",),
    "subscribe.offset": ("LogOffset", "json_to_offset", "offset_to_json"),
    "subscribe.reading": ("EVENT_TYPE", "Piece", "Stretch"),
    "subscribe.streams.stream_subscriber": ("StreamSubscriber",),
    "presence.subscribers": ("ANONYMOUS", "Subscriber"),
    "subscribe.options": ("Start",),
    "subscribe.subscription": ("Subscription",),
    "upkeep.check": ("leftovers", "problems"),
    "presence.expiry": ("expired",),
}


def __getattr__(name: str) -> object:
    for home, names in _HOMES.items():
        if name in names:
            return getattr(import_module(f"pbio_spark.channels.{home}"), name)
    raise no_attribute(__name__, name, __all__)
