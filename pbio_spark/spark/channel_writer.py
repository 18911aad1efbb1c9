"""Writing to channels: tasks write data files, and the driver publishes them in one commit.

The driver prepares what tasks need and refuses what can be refused there. It compiles encoders and derivations, so
tasks neither compile nor open the log. Only if the plan depends on which job is writing, after an evolution, does each
task make it (`job_notes`). A task that fails removes its files; if its job fails, the abort removes the files of the
other tasks; `vacuum` finds the rest.

A stream's batch is identified by its query's ID and its number, which come from the checkpoint: a batch that is retried
after its commit is not published again. If a batch of that number was published with other events, the checkpoint does
not belong to that batch, and it is unknown which of the events are in the space.
"""

from __future__ import annotations

import logging
import pickle
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import pyarrow as pa
from pyspark import TaskContext
from pyspark.sql.datasource import DataSourceArrowWriter, WriterCommitMessage

from pbio_spark.base.doubts import HeldDoubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import (
    ChannelSpace,
    Data,
    Packed,
    application_for_channel,
    remove_files,
    seconds_to_wait,
    wait_for_subscribers,
)
from pbio_spark.formats.arrow.metadata import schema_key
from pbio_spark.spark.adapter.metrics import format_written
from pbio_spark.spark.arrow import receive_batch
from pbio_spark.spark.channel_plan import (
    ChannelPlan,
    ChannelPlanner,
    NamedVersions,
    find_deriver,
    open_space,
    write_options_to_key,
)
from pbio_spark.spark.compat import DataSourceStreamArrowWriter, commits_streams
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.job_notes import BATCHES, Job, JobNote, JobNotes, find_job
from pbio_spark.spark.late_strict import raise_if_session_is_strict
from pbio_spark.storage.sharing import check_shared
from pbio_spark.tables.options.options import Options

log = logging.getLogger("pbio_spark.source")


@dataclass(frozen=True, slots=True)
class TaskEvents(WriterCommitMessage):
    """The result of one task.

    Attributes:
        space: the ID of the channel space that it wrote to.
        packed: its data files.
        named: the versions that the options named for it.
        used: see `JobNote`; only for the channels that it wrote to.
        doubts: those of its plan, of which the commit warns.
        written: its counts for the adapter.
    """

    space: str
    job: Job
    packed: tuple[Packed, ...]
    named: NamedVersions
    used: Mapping[int, str]
    doubts: tuple[HeldDoubt, ...]
    written: str


class _Writer:
    """Publishes batches of one schema. Created on the driver; a copy writes in each task."""

    def __init__(self, root: str, options: Options, schema: pa.Schema, overwrite: bool, stream: str | None) -> None:
        """
        Args:
            stream: a name that few other streams have, such as its checkpoint; None for a batch.

        Raises:
            PbioError: PBIO_NO_SPACE, PBIO_UNKNOWN_CHANNEL, PBIO_BAD_OPTION for an overwrite, and what
                `ChannelPlanner.plan` raises.
        """
        if overwrite:
            raise PbioError(
                "PBIO_BAD_OPTION",
                "events of a channel cannot be overwritten: its log only grows",
                file=root,
                hint='mode("append"); `keep` and vacuum remove old events',
            )
        self.root = root
        self.schema = schema
        self._options = options
        self._is_stream = stream is not None
        self._has_number = True
        self._seconds = seconds_to_wait(options.delivery, options.sync_timeout)
        space = open_space(root)
        self._space = space.id
        self._folder = space.folder
        alike = (
            (schema_key(self.schema), write_options_to_key(options)) if stream is None else (stream, options.channel)
        )
        # A copy of a space has the same ID, and may evolve by itself.
        self._notes = JobNotes((space.id, str(root), alike), is_stream=self._is_stream)
        try:
            state = space.history.snapshot()
            named = None if options.channel is None else state.named(options.channel).check_durable()
            fixed = named if options.channel_column is None else None
            self._channel = None if fixed is None else fixed.id
            self._state = state.copy_channels(self._channel)
            self._jobs = {job: self._for_tasks(note) for job, note in self._notes.load().items()}
            self._plan = self._plan_on_driver(space)
        except PbioError as error:
            raise error.at(file=root) from None

    def _for_tasks(self, note: JobNote) -> JobNote:
        """Return the part of a note that matters now: a version that a job has used counts once there are several."""
        channels = self._state.channels
        used = {key: version for key, version in note.used.items() if key in channels and channels[key].earlier}
        return JobNote(note.job, used, note.named)

    def _plan_on_driver(self, space: ChannelSpace) -> ChannelPlan | None:
        """Return the plan that serves every job, or None if each task must plan for its own."""
        if commits_streams():  # A channel that has evolved since the tasks began could refuse a new plan.
            return None
        planner = ChannelPlanner(space, self._options, self.schema, self._state, self._channel)
        return planner.plan(None, {}) if all(_is_as_new(note, planner) for note in self._jobs.values()) else None

    def _plan_in_task(self, note: JobNote) -> ChannelPlan:
        try:
            planner = ChannelPlanner(open_space(self.root), self._options, self.schema, self._state, self._channel)
            plan: ChannelPlan = pickle.loads(pickle.dumps(planner.plan(note.named, note.used)))  # noqa: S301
        except PbioError as error:
            raise error.at(file=self.root) from None
        return plan

    def write(self, iterator: Iterator[pa.RecordBatch]) -> TaskEvents:
        context = TaskContext.get()
        assert context is not None
        job = find_job(context)
        note = self._jobs.get(job, JobNote(job))
        plan = self._plan or self._plan_in_task(note)
        raise_if_session_is_strict(self, plan.doubts)
        batches = (receive_batch(batch, self.schema) for batch in iterator)
        packed = plan.tasks.write(batches, self._state, context.partitionId(), is_numbered=self._has_number)
        sizes = (file.bytes for part in packed for file in part.files)
        written = format_written((int(part.own.rows["count"].sum()) for part in packed), sizes)
        used = self._list_used(_list_channels(packed) if self._channel is None else [self._channel])
        return TaskEvents(self._space, job, tuple(packed), plan.named, used, plan.doubts, written)

    def _list_used(self, channels: Iterable[int]) -> dict[int, str]:
        """Return the type of each of some channels that has had no other."""
        infos = filter(None, map(self._state.channels.get, channels))
        return {info.id: info.format for info in infos if not info.earlier}

    def _note_job(self, results: Sequence[TaskEvents]) -> JobNote:
        """Warn of the doubts of a write, and note what its job has meant. Raises what `JobNotes.save` raises."""
        job = results[0].job
        before = self._notes.load().get(job)
        note = before or JobNote(job)
        doubts = {held.doubt: held for result in results for held in result.doubts}
        for doubt, held in doubts.items():
            if doubt not in note.warned:
                held.warn()
        used = dict(note.used)
        for result in results:
            used.update(result.used)
        note = replace(note, used=used)
        if self._is_stream:
            note = replace(note, named=note.named or results[0].named, warned=note.warned.union(doubts))
        if note != before or not self._is_stream:
            self._notes.save(note)
        return note

    def _publish(self, messages: Sequence[WriterCommitMessage | None], transaction: tuple[str, int] | None) -> None:
        """Publish what tasks wrote, if anything.

        Raises what `Publisher.publish` and `wait_for_subscribers` raise, and PBIO_NO_SPACE.
        """
        results = [message for message in messages if isinstance(message, TaskEvents)]
        if not results:
            return
        note = self._note_job(results)
        packed = _packed(messages)
        if not packed:
            return
        space = open_space(self.root)
        if {result.space for result in results} != {space.id}:
            raise PbioError(
                "PBIO_NO_SPACE",
                "the channel space was replaced since the write began",
                file=self.root,
                hint="write again: nothing was published",
            )
        if space.folder.is_local:
            check_shared(space.folder.path(output.file.path) for output in packed)
        deriver = find_deriver(space, self._options) if self._plan is None else self._plan.tasks.deriver
        published = replace(space.publisher, deriver=deriver).publish(
            packed, transaction, fail_on_loss=self._options.fail_on_data_loss, is_gapless=True
        )
        with suppress(PbioError):  # an error would say that nothing was published
            self._warn_of_refusals(space, note, published.version)
        if published.known and not published.events:
            # A retried batch ends here, too; but a producer that restarts at 0 would mistake this for success.
            reason = "the transaction, or the sequence numbers of the producers, are not above the last ones"
            log.warning("%s: all %d events had been published before: %s", self.root, published.known, reason)
        elif published.known:
            log.info("%s: %d of the events had been published before", self.root, published.known)
        if self._seconds is not None:
            channels = _list_channels(packed)
            wait_for_subscribers(space.folder, space.history, channels, published.version, self._seconds)

    def _warn_of_refusals(self, space: ChannelSpace, note: JobNote, version: int | None) -> None:
        """Warn which derived channels lack the events of a commit, and why. A job does so once for each reason."""
        entry = None if version is None else space.history.entry(version)
        refused = entry.change.refused if entry is not None and isinstance(entry.change, Data) else ()
        unknown = [refusal for refusal in dict.fromkeys(refused) if refusal not in note.refusals]
        for channel, reason in unknown:
            info = space.history.state.channels.get(channel)
            name = channel if info is None else repr(info.name)
            log.warning("%s: the events of channel %s are not derived: %s", self.root, name, reason)
        if unknown:
            self._notes.save(replace(note, refusals=note.refusals.union(unknown)))

    def _discard(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        """Remove the files of a job that failed before its commit; later they may already be published."""
        if None in messages:
            remove_files(self._folder, [file for output in _packed(messages) for file in output.files])


@says_reason_first
class ChannelWriter(_Writer, DataSourceArrowWriter):
    """`df.write`: one commit for all rows."""

    def __init__(self, root: str, options: Options, schema: pa.Schema, overwrite: bool) -> None:
        super().__init__(root, options, schema, overwrite, None)
        name, number = options.txn_app_id, options.txn_version
        self._transaction = None if name is None or number is None else (name, number)
        self._has_number = self._transaction is not None

    def commit(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        transaction = self._transaction
        if transaction is not None and self._channel is not None:
            transaction = (
                application_for_channel(open_space(self.root).history, *transaction, self._channel),
                transaction[1],
            )
        self._publish(messages, transaction)

    def abort(self, messages: Sequence[WriterCommitMessage | None]) -> None:
        self._discard(messages)


@says_reason_first
class ChannelStreamWriter(_Writer, DataSourceStreamArrowWriter):
    """`df.writeStream`: one commit for each micro-batch that has rows."""

    def __init__(self, root: str, options: Options, schema: pa.Schema, overwrite: bool, stream: str = "") -> None:
        """Raises what `_Writer` raises; PBIO_BAD_OPTION for outputMode("complete"), an overwrite to Spark."""
        if overwrite:
            raise PbioError(
                "PBIO_BAD_OPTION",
                'a channel cannot take outputMode("complete"), which replaces all rows: its log only grows',
                file=root,
                hint='use outputMode("append"), with withWatermark for an aggregation; or "update", which needs the '
                "JVM adapter; or publish in foreachBatch",
            )
        super().__init__(root, options, schema, overwrite, stream)

    def commit(self, messages: Sequence[WriterCommitMessage | None], batch_id: int) -> None:
        jobs = [message.job for message in messages if isinstance(message, TaskEvents)]
        if jobs:
            assert jobs[0] != BATCHES
            self._publish(messages, (jobs[0].query, batch_id))

    def abort(self, messages: Sequence[WriterCommitMessage | None], batch_id: int) -> None:
        self._discard(messages)


def _is_as_new(note: JobNote, planner: ChannelPlanner) -> bool:
    """Return True if the plan of a new job also serves the job of a note."""
    return not note.used and (note.named is None or planner.names_now(note.named))


def _list_channels(packed: Iterable[Packed]) -> set[int]:
    return {channel for output in packed for channel in output.own.rows["channel"].tolist()}


def _packed(messages: Iterable[WriterCommitMessage | None]) -> list[Packed]:
    return [output for message in messages if isinstance(message, TaskEvents) for output in message.packed]
