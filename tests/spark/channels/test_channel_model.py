"""A channel against a model: each event comes once and in order, in whatever order writers, readers and upkeep act."""

import logging
import re
import tempfile
import time
from itertools import islice
from pathlib import Path

import pyarrow as pa
import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import ChannelSpace, Modulator, problems
from pbio_spark.channels.log.log import FolderLog
from pbio_spark.spark.compat import VERSION
from tests.channels.clock import DAY, Clock
from tests.channels.sensors import V1, VERSIONS, row
from tests.selection import LONG
from tests.spark.by_hand import run_task, stream_writer
from tests.spark.channels.query import Query

SOME_LIMITS = [{"maxRecordsPerTrigger": 1}, {"maxRecordsPerTrigger": 7}, {"maxBytesPerTrigger": 100}]
LIMITS = st.sampled_from([{}, *(SOME_LIMITS if VERSION >= (4, 2) else ())])
COUNTS, AGES = st.integers(1, 4), st.integers(0, 2)
STREAMS = st.sampled_from(["sensors", "even"])

MULTIPLES = "{ return input.n % param.of == 0 && input.temp > 200; }"
CODES = {
    "none": (None, 1),
    "shared": (Modulator(filter="{ return input.n % 2 == 0; }"), 2),
    "thirds": (Modulator(filter=MULTIPLES, parameters={"of": 3}), 3),
    "all": (Modulator(filter=MULTIPLES, parameters={"of": 1}), 1),
    "counting": (Modulator(filter="{ static long k = 0; return ++k > 0 && input.n % 2 == 0; }"), 2),
}
"""Modulators, each with the number whose multiples it wants."""


def number_of(values):
    """The number of an event, whose other values must be right in the version that it was read as."""
    version = 1 if "rh" in values else 2 if "humidity" in values else 3
    assert values == row(version, values["n"], values.get("site"))
    return values["n"]


class Stream:
    """A query with its checkpoint, which has nothing until the first batch is planned.

    Attributes:
        skipped: how many events of its channel came before its start.
        planned: the end of the batch that has not reached the sink.
        failed: what an attempt at that batch has read.
    """

    def __init__(self, root, **options):
        self.root, self.options = root, options
        self.offset = self.planned = self.failed = None
        self.numbers, self.skipped = [], 0
        self.query = Query(root, **options)

    def restart(self, limits, published):
        """It names its first version, since inferred columns may not change their unit."""
        self.query = Query(self.root, self.offset, readerFormat=V1.id.hex(), **self.options, **limits)
        if self.offset is None and self.planned is None and self.options["startingOffsets"] == "latest":
            self.skipped = published

    def attempt(self):
        """The numbers of the next batch; None if nothing has come."""
        if self.planned is None and (end := self.query.end()) != self.query.offset:
            self.planned = end
        if self.planned is None:
            return None
        numbers = [number_of(values) for task in self.query.tasks(self.planned) for values in task]
        assert self.failed in (None, numbers)
        self.failed = numbers
        return numbers

    def fetch(self):
        if (numbers := self.attempt()) is not None:
            self.numbers += numbers
            self.offset = self.query.offset = self.planned
            self.planned = self.failed = None
        return numbers is not None


class Pager(logging.Handler):
    """A named subscriber whose code changes. It gets each wanted event, or is told how many it has missed.

    Attributes:
        done: how many events of the channel it has left behind.
        used: by the name of a code, `done` when it last ran.
        missed: the numbers of events in its warnings.
    """

    def __init__(self):
        super().__init__()
        self.done, self.used, self.missed, self.subscription = 0, {}, [], None
        logging.getLogger("pbio_spark").addHandler(self)

    def emit(self, record):
        if found := re.search(r"'pager' misses (\d+) event", record.getMessage()):
            self.missed.append(int(found[1]))

    def restart(self, channel, code, published, gone):
        """`gone` is how many of the published events the channel no longer keeps."""
        (modulator, self.of), self.code, self.missed = CODES[code], code, []
        self.subscription = channel.subscribe({V1: None}, name="pager", modulator=modulator, fail_on_loss=False)
        if code in self.used:
            self.done = self.used[code]
        else:
            left_at = max(self.used.values(), default=0)
            self.done = len(published) if code == "counting" else max(left_at, gone)
            assert self.missed == ([self.done - left_at] if self.done > left_at else [])
        self.used[code] = self.done

    def read(self, published):
        got = [number_of(event.values) for event in self.subscription.events()]
        assert got == [n for n in published[self.done :] if n % self.of == 0]
        self.subscription.acknowledge()
        self.done = self.used[self.code] = len(published)

    def close(self):
        logging.getLogger("pbio_spark").removeHandler(self)
        super().close()


class Channel(RuleBasedStateMachine):
    """
    Attributes:
        published: the numbers of the events in the log.
        last: by producer, its last events and the sequence number of the first of them.
        written: a batch of a stream whose task has written it; its writer, its message and its rows.
        committed: the rows of the last batch that the stream has published.
    """

    def __init__(self):
        super().__init__()
        self.scratch, self.patches, self.began = tempfile.TemporaryDirectory(), pytest.MonkeyPatch(), time.time_ns()
        self.clock = Clock(self.patches)
        self.jump(0)
        self.root = Path(self.scratch.name) / "space"
        self.space = ChannelSpace.create(self.root, concentrator="off")
        self.channel = self.space.create_channel("sensors", V1)
        self.space.derive_channel("even", "sensors", filter="{ return input.n % 2 == 0 && input.temp > 200; }")
        self.version, self.made, self.published, self.last = 1, 0, [], {}
        self.batch, self.written, self.committed = 0, None, None
        self.sender = self.channel.sender(producer="sender", linger=0)
        self.streams = {
            "sensors": Stream(self.root, channel="sensors", startingOffsets="earliest", subscriber="stream"),
            "even": Stream(self.root, channel="even", startingOffsets="latest"),
        }
        self.streams["sensors"].query.end()  # Spark triggers a query as it starts, which registers its name
        self.handled, self.subscription = [], None
        self.restart_subscriber()
        self.pager = Pager()
        self.restart_pager("thirds")

    def other(self):
        return ChannelSpace.open(self.root, concentrator="off")

    def rows(self, count, age):
        """New events, in the latest version or an earlier one."""
        self.made += count
        return [row(max(1, self.version - age), n) for n in range(self.made - count, self.made)]

    def expected(self, name):
        return [n for n in self.published if name == "sensors" or n % 2 == 0]

    # Writers

    @rule(producer=st.sampled_from("ab"), count=COUNTS, age=AGES, failure=st.sampled_from([None, "before", "after"]))
    def submit(self, producer, count, age, failure):
        """A writer that dies around its commit starts again, and submits the same events."""
        before, first = self.last.get(producer, ([], 0))
        self.last[producer] = self.rows(count, age), first + len(before)
        if failure is not None:
            append = FolderLog.append

            def die(*arguments):
                if failure == "after":
                    append(*arguments)
                raise PbioError("PBIO_OUTCOME_UNKNOWN", "the writer has died", hint="start it again")

            with self.patches.context() as patch:
                patch.setattr(FolderLog, "append", die)
                with pytest.raises(PbioError, match="has died"):
                    self.submit_last(producer)
            self.restart_writer()
        assert self.submit_last(producer).events == (0 if failure == "after" else count)
        self.published += [values["n"] for values in self.last[producer][0]]

    def submit_last(self, producer):
        rows, first = self.last[producer]
        return self.channel.submit(rows, producer=producer, sequence=first)

    @precondition(lambda self: "a" in self.last)
    @rule()
    def submit_again(self):
        assert self.submit_last("a").events == 0

    @rule(commits=st.sampled_from([1, 2, 55]))
    def send(self, commits):
        """A sender of the first version. Many commits bring checkpoints and folds."""
        for values in self.rows(commits, self.version):
            self.sender.send(values)
            self.sender.flush()
            self.published.append(values["n"])

    @rule()
    def restart_writer(self):
        self.channel = self.other().channel("sensors")

    @rule(count=COUNTS, age=AGES)
    def write_a_batch(self, count, age):
        """One that was written before has failed."""
        self.written = self.write(pa.RecordBatch.from_pylist(self.rows(count, age)))

    def write(self, rows):
        writer = stream_writer(self.root, rows.schema, channel="sensors")
        return writer, run_task(writer, 0, rows), rows

    @precondition(lambda self: self.written)
    @rule()
    def commit_the_batch(self):
        (writer, message, self.committed), self.written = self.written, None
        writer.commit([message], self.batch)
        self.published += self.committed["n"].to_pylist()
        self.batch += 1

    @precondition(lambda self: self.committed)
    @rule()
    def replay_the_last_batch(self):
        writer, message, _ = self.write(self.committed)
        writer.commit([message], self.batch - 1)

    # Upkeep

    @precondition(lambda self: self.version < len(VERSIONS))
    @rule()
    def evolve(self):
        self.other().evolve_channel("sensors", VERSIONS[self.version])
        self.version += 1

    @rule(keep=st.sampled_from(["always", "subscribed", "30d"]))
    def keep(self, keep):
        self.space.evolve_channel("sensors", keep=keep)

    @rule()
    def compact(self):
        self.space.compact()

    @rule()
    def vacuum(self):
        self.space.vacuum(grace="5d" if self.written else 0, linger=0)  # the clock may jump by four days

    @rule(days=st.sampled_from([-2, -0.01, 0, 0.01, 2]))
    def jump(self, days):
        self.clock.now = self.began // 1000 + int(days * DAY)

    # Readers

    @rule(name=STREAMS)
    def fetch(self, name):
        self.streams[name].fetch()

    @rule(name=STREAMS, limits=LIMITS, has_failed=st.booleans())
    def restart_stream(self, name, limits, has_failed):
        if has_failed:
            self.streams[name].attempt()
        self.streams[name].restart(limits, len(self.expected(name)))

    @rule(most=st.sampled_from([1, 3, 1000]))
    def handle(self, most):
        for event in islice(self.subscription.events(), most):
            self.handled.append(number_of(event.values))
            self.subscription.acknowledge()

    @rule()
    def restart_subscriber(self):
        if self.subscription is not None:
            next(self.subscription.events(), None)  # taken, but neither handled nor acknowledged
        self.subscription = self.other().channel("sensors").subscribe(start="earliest", name="handler")

    @rule(code=st.sampled_from(sorted(CODES)))
    def restart_pager(self, code):
        channel = self.other().channel("sensors")
        kept = sum(len(delivery.batch) for delivery in channel.subscribe(start="earliest").deliveries())
        self.pager.restart(channel, code, self.published, len(self.published) - kept)

    @rule()
    def page(self):
        self.pager.read(self.published)

    @invariant()
    def readers_have_a_beginning_of_the_events(self):
        assert self.handled == self.published[: len(self.handled)]
        for name, stream in self.streams.items():
            assert stream.numbers == self.expected(name)[stream.skipped :][: len(stream.numbers)]

    def teardown(self):
        try:
            self.sender.close()
            self.handle(10**9)
            assert self.handled == self.published
            self.page()
            for name, stream in self.streams.items():
                stream.restart({}, len(self.expected(name)))
                while stream.fetch():
                    pass
                assert stream.numbers == self.expected(name)[stream.skipped :]
            assert list(problems(self.other())) == []
        finally:
            self.pager.close()
            self.patches.undo()
            self.scratch.cleanup()


TestChannel = pytest.mark.machine_code(Channel.TestCase)
TestChannel.settings = settings(max_examples=60 if LONG else 6, stateful_step_count=80 if LONG else 40)
