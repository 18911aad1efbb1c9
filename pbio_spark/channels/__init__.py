"""Channels: named, typed streams of events, durable in one folder, for any number of writers and readers.

    table      channels as a `Table`, for Spark and `scan`
    space      `ChannelSpace`: create, open, list, drop, derive, publish
    channel    `Channel`: submit, subscribe
    reader_versions
               the version that a subscriber or its code gets
    moves      refuses to move a named subscriber to a version that its program has not asked for
    version_hints
               how errors spell versions, and the handles that name them
    display    what a notebook shows of a channel and of a space
    live       events from sources straight to subscribers, over ZeroMQ
    upkeep     what may be removed, and what is damaged
    concentrator
               one committer for the processes of a machine
    publish    a producer's events -> one commit
    subscribe  commits -> the events that a subscriber wants
    derive     one channel's events -> another's, where events are published
    datafiles  batches of encoded events, their files, and the footers of these
    presence   the current subscribers
    rejections the error for events that reach no wanted type
    versions   questions about a channel's versions, by what its log says
    types      the type of a channel, and its format
    log        commits in order, and the state that they add up to
    times      times in the log, and as users have them
    commits    the contents of one commit
    batcher    collects events, and commits them in batches
    layout     the files of a space
    lifetime   what happens when the process forks or ends
    wakeup     waiting without a lock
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

Nothing here knows Spark. Other packages use only the names that this module exports, each imported at its first use.
"""

from typing import TYPE_CHECKING

from ecode.support.exports import lazy_exports

if TYPE_CHECKING:
    from pbio_spark.channels.batcher import Batcher as Batcher
    from pbio_spark.channels.channel import Channel as Channel
    from pbio_spark.channels.commits.checked import EARLIEST as EARLIEST
    from pbio_spark.channels.commits.checked import LATEST as LATEST
    from pbio_spark.channels.commits.checked import PUT_BACK as PUT_BACK
    from pbio_spark.channels.commits.checked import check_name as check_name
    from pbio_spark.channels.commits.commit import Data as Data
    from pbio_spark.channels.concentrator.server import Concentrator as Concentrator
    from pbio_spark.channels.concentrator.server import ConcentratorLimits as ConcentratorLimits
    from pbio_spark.channels.datafiles.prepared import Prepared as Prepared
    from pbio_spark.channels.derive.deriver import Deriver as Deriver
    from pbio_spark.channels.derive.modulator import Modulator as Modulator
    from pbio_spark.channels.derive.reports import DerivationReport as DerivationReport
    from pbio_spark.channels.derive.reports import DerivationVersion as DerivationVersion
    from pbio_spark.channels.derive.reports import derivations_to_arrow as derivations_to_arrow
    from pbio_spark.channels.derive.source import SERVICES as SERVICES
    from pbio_spark.channels.derive.source import Source as Source
    from pbio_spark.channels.live.feed import Gap as Gap
    from pbio_spark.channels.live.recording import Recording as Recording
    from pbio_spark.channels.live.subscription import LiveSubscription as LiveSubscription
    from pbio_spark.channels.live.tcp import LiveTcp as LiveTcp
    from pbio_spark.channels.log.files import Folder as Folder
    from pbio_spark.channels.log.state import ChannelInfo as ChannelInfo
    from pbio_spark.channels.log.state import State as State
    from pbio_spark.channels.position import Position as Position
    from pbio_spark.channels.presence.expiry import expired as expired
    from pbio_spark.channels.presence.health import list_health as list_health
    from pbio_spark.channels.presence.retired import reinstate as reinstate
    from pbio_spark.channels.presence.subscribers import ANONYMOUS as ANONYMOUS
    from pbio_spark.channels.presence.subscribers import Subscriber as Subscriber
    from pbio_spark.channels.publish.deduplicate import application_for_channel as application_for_channel
    from pbio_spark.channels.publish.delivery import NotDeliveredError as NotDeliveredError
    from pbio_spark.channels.publish.delivery import seconds_to_wait as seconds_to_wait
    from pbio_spark.channels.publish.delivery import wait_for_subscribers as wait_for_subscribers
    from pbio_spark.channels.publish.packed import Packed as Packed
    from pbio_spark.channels.publish.packed import remove_files as remove_files
    from pbio_spark.channels.publish.prepare import Preparer as Preparer
    from pbio_spark.channels.publish.publisher import Published as Published
    from pbio_spark.channels.publish.publisher import Publisher as Publisher
    from pbio_spark.channels.publish.records import RecordPreparer as RecordPreparer
    from pbio_spark.channels.publish.records import Records as Records
    from pbio_spark.channels.publish.sender import NotStoredError as NotStoredError
    from pbio_spark.channels.publish.sender import Sender as Sender
    from pbio_spark.channels.publish.submission import Columns as Columns
    from pbio_spark.channels.publish.submission import Submission as Submission
    from pbio_spark.channels.publish.task import TaskWriter as TaskWriter
    from pbio_spark.channels.reader_versions import pin_version as pin_version
    from pbio_spark.channels.space import ChannelSpace as ChannelSpace
    from pbio_spark.channels.subscribe.data_files import DataFiles as DataFiles
    from pbio_spark.channels.subscribe.delivered import Delivery as Delivery
    from pbio_spark.channels.subscribe.delivered import Event as Event
    from pbio_spark.channels.subscribe.eager import EagerSubscription as EagerSubscription
    from pbio_spark.channels.subscribe.follower import LogFollower as LogFollower
    from pbio_spark.channels.subscribe.offset import LogOffset as LogOffset
    from pbio_spark.channels.subscribe.offset import json_to_offset as json_to_offset
    from pbio_spark.channels.subscribe.offset import offset_to_json as offset_to_json
    from pbio_spark.channels.subscribe.options import Start as Start
    from pbio_spark.channels.subscribe.reading import EVENT_TYPE as EVENT_TYPE
    from pbio_spark.channels.subscribe.reading import EventRange as EventRange
    from pbio_spark.channels.subscribe.reading import FileRange as FileRange
    from pbio_spark.channels.subscribe.reading import neighbours as neighbours
    from pbio_spark.channels.subscribe.skipping import Footers as Footers
    from pbio_spark.channels.subscribe.streams.eager_stream import OF_BATCHES as OF_BATCHES
    from pbio_spark.channels.subscribe.streams.eager_stream import EagerStream as EagerStream
    from pbio_spark.channels.subscribe.streams.stream_subscriber import StreamSubscriber as StreamSubscriber
    from pbio_spark.channels.subscribe.subscription import Subscription as Subscription
    from pbio_spark.channels.table.log import choose_channels as choose_channels
    from pbio_spark.channels.times import to_datetime as to_datetime
    from pbio_spark.channels.types import channel_format as channel_format
    from pbio_spark.channels.upkeep.check import leftovers as leftovers
    from pbio_spark.channels.upkeep.check import problems as problems
    from pbio_spark.channels.versions import describe_event as describe_event
    from pbio_spark.channels.versions import find_labelled as find_labelled
    from pbio_spark.channels.versions import find_lineage as find_lineage
    from pbio_spark.channels.versions import find_redefined as find_redefined
    from pbio_spark.formats.store import stored_format as stored_format
    from pbio_spark.versioning.lineage import WHOLE as WHOLE
    from pbio_spark.versioning.names.spaces import check_on_channel as check_on_channel
    from pbio_spark.versioning.names.spaces import check_root as check_root
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
