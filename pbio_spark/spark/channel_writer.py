"""Writing to channels: tasks write data files, and the driver publishes them in one commit.

The driver prepares what tasks need and refuses what can be refused there. It compiles encoders and derivations, so
tasks neither compile nor open the log. A task that fails removes its files; if its job fails, the abort removes the
files of the other tasks; `vacuum` finds the rest.

A stream's batch is identified by its query's ID and its number, which come from the checkpoint: a batch that is retried
after its commit is not published again. If a batch of that number was published with other events, the checkpoint does
not belong to that batch, and it is unknown which of the events are in the space.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import product

import pyarrow as pa
from cachetools import LRUCache
from pyspark import TaskContext
from pyspark.sql.datasource import DataSourceArrowWriter, WriterCommitMessage

from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import (
    ChannelInfo,
    ChannelSpace,
    Columns,
    Data,
    Deriver,
    Packed,
    Preparer,
    Source,
    State,
    Submission,
    TaskWriter,
    application_for_channel,
    doubt_number,
    find_labelled,
    remove_files,
    seconds_to_wait,
    stored_format,
    wait_for_subscribers,
)
from pbio_spark.engine.reading.version_names import LATEST
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_key
from pbio_spark.formats.arrow.tags import list_carried, mark_as_untouched
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.history import with_history
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.formats.versioning.history import KnownVersions
from pbio_spark.spark.adapter.metrics import format_written
from pbio_spark.spark.arrow import receive_batch
from pbio_spark.spark.compat import DataSourceStreamArrowWriter
from pbio_spark.spark.errors import says_reason_first
from pbio_spark.spark.pauses import PAUSES
from pbio_spark.spark.restarts import refuse_unless_restarted
from pbio_spark.storage.locations import arguments_of
from pbio_spark.storage.reconnect import reconnect
from pbio_spark.storage.sharing import check_shared
from pbio_spark.tables.options.options import Options, machine_of, nulls_of, options_to_key
from pbio_spark.tables.query.request import options_to_catalogue, store_of
from pbio_spark.tables.write.numbers import doubt_latest
from pbio_spark.tables.write.steps import find_parent

log = logging.getLogger("pbio_spark.source")


_KEPT = 16
"""How many channel spaces, writers for tasks and refusals a driver's process caches: Spark makes a new writer for
every micro-batch, and another for its commit."""
_spaces: LRUCache[tuple[str, str], ChannelSpace] = LRUCache(_KEPT)
_task_writers: LRUCache[object, tuple[TaskWriter, list[tuple[Doubt, str]]]] = LRUCache(_KEPT)
_refusals: LRUCache[tuple[str, int, str], bool] = LRUCache(_KEPT)


@dataclass(frozen=True, slots=True)
class TaskEvents(WriterCommitMessage):
    """The result of one task.

    Attributes:
        space: the ID of the channel space that it wrote to.
        query: the ID of the stream; None in batches.
        packed: its data files.
        written: its counts for the adapter.
    """

    space: str
    query: str | None
    packed: tuple[Packed, ...]
    written: str = ""


class _Writer:
    """Publishes batches of one schema. Created on the driver; a copy writes in each task."""

    def __init__(self, root: str, options: Options, schema: pa.Schema, overwrite: bool, stream: str | None) -> None:
        """
        Args:
            stream: what tells a stream from others, such as its checkpoint; None for a batch.

        Raises:
            PbioError: PBIO_NO_SPACE, PBIO_UNKNOWN_CHANNEL, PBIO_REJECTED, and what else `Preparer.prepare` raises that
                can be known without rows; PBIO_BAD_OPTION for an overwrite, and for contradictory options;
                PBIO_UNKNOWN_FORMAT and what `evolve` raises for transforms.
        """
        if overwrite:
            raise PbioError(
                "PBIO_BAD_OPTION",
                "events of a channel cannot be overwritten: its log only grows",
                file=root,
                hint='mode("append"); `keep` and vacuum remove old events',
            )
        self.root = root
        self.schema = mark_as_untouched(schema, is_from_spark=True)
        self._fail_on_loss = options.fail_on_data_loss
        self._has_number = True
        self._seconds = seconds_to_wait(options.delivery, options.sync_timeout)
        space = _opened(root)
        self._space = space.id
        self._folder = space.folder
        try:
            state = space.history.snapshot()
            named = None if options.channel is None else state.named(options.channel).check_durable()
            fixed = named if options.channel_column is None else None
            self._channel = None if fixed is None else fixed.id
            self._state = state.copy_channels(self._channel)
            infos = _channels(self._state) if fixed is None else [fixed]
            self._tasks = _task_writer(space, options, self.schema, infos, stream)
            self._tasks.warm(self._state, infos)
        except PbioError as error:
            raise error.at(file=root) from None

    def write(self, iterator: Iterator[pa.RecordBatch]) -> TaskEvents:
        context = TaskContext.get()
        assert context is not None
        refuse_unless_restarted(self._tasks.preparer.unless_restarted, self.root)
        batches = (receive_batch(batch, self.schema) for batch in iterator)
        packed = self._tasks.write(batches, self._state, context.partitionId(), is_numbered=self._has_number)
        sizes = (file.bytes for part in packed for file in part.files)
        written = format_written((int(part.own.rows["count"].sum()) for part in packed), sizes)
        return TaskEvents(self._space, context.getLocalProperty("sql.streaming.queryId"), tuple(packed), written)

    def _publish(self, messages: Sequence[WriterCommitMessage | None], transaction: tuple[str, int] | None) -> None:
        """Publish what tasks wrote, if anything.

        Raises what `Publisher.publish` and `wait_for_subscribers` raise, and PBIO_NO_SPACE.
        """
        packed = _packed(messages)
        if not packed:
            return
        space = _opened(self.root)
        if {message.space for message in messages if isinstance(message, TaskEvents)} != {space.id}:
            raise PbioError(
                "PBIO_NO_SPACE",
                "the channel space was replaced since the write began",
                file=self.root,
                hint="write again: nothing was published",
            )
        if space.folder.is_local:
            check_shared(space.folder.path(output.file.path) for output in packed)
        published = replace(space.publisher, deriver=self._tasks.deriver).publish(
            packed, transaction, fail_on_loss=self._fail_on_loss, is_gapless=True
        )
        with suppress(PbioError):  # an error would say that nothing was published
            self._warn_of_refusals(space, published.version)
        if published.known and not published.events:
            # A retried batch ends here, too; but a producer that restarts at 0 would mistake this for success.
            reason = "the transaction, or the sequence numbers of the producers, are not above the last ones"
            log.warning("%s: all %d events had been published before: %s", self.root, published.known, reason)
        elif published.known:
            log.info("%s: %d of the events had been published before", self.root, published.known)
        if self._seconds is not None:
            channels = {channel for output in packed for channel in output.own.rows["channel"].tolist()}
            wait_for_subscribers(space.folder, space.history, channels, published.version, self._seconds)

    def _warn_of_refusals(self, space: ChannelSpace, version: int | None) -> None:
        """Warn which derived channels lack the events of a commit, and why; once for each reason."""
        entry = None if version is None else space.history.entry(version)
        refused = entry.change.refused if entry is not None and isinstance(entry.change, Data) else ()
        for channel, reason in refused:
            if _refusals.get((space.id, channel, reason)):
                continue
            _refusals[space.id, channel, reason] = True
            info = space.history.state.channels.get(channel)
            name = channel if info is None else repr(info.name)
            log.warning("%s: the events of channel %s are not derived: %s", self.root, name, reason)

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
                application_for_channel(_opened(self.root).history, *transaction, self._channel),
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
        queries = [message.query for message in messages if isinstance(message, TaskEvents)]
        if queries:
            assert queries[0] is not None
            self._publish(messages, (queries[0], batch_id))

    def abort(self, messages: Sequence[WriterCommitMessage | None], batch_id: int) -> None:
        self._discard(messages)


def _packed(messages: Iterable[WriterCommitMessage | None]) -> list[Packed]:
    return [output for message in messages if isinstance(message, TaskEvents) for output in message.packed]


def _opened(root: str) -> ChannelSpace:
    """A channel space, which this process may already have open. Raises what `ChannelSpace.open` raises."""
    key = root, repr(arguments_of(root))
    space = _spaces.get(key)
    if space is not None:
        reconnect(space.folder)
        reconnect(space.formats)
    if space is None or not space.is_there or space.history.is_replaced():
        space = _spaces[key] = ChannelSpace.open(root)
    return space


def _channels(state: State) -> list[ChannelInfo]:
    """One channel of each type, and channels with derived ones, the most recently used first."""
    latest = sorted(state.channels.values(), key=lambda info: info.last)
    of_type, parents = {info.format: info for info in latest}, state.parents
    return [info for info in reversed(latest) if info.id in parents or of_type[info.format] is info]


def _task_writer(
    space: ChannelSpace, options: Options, schema: pa.Schema, infos: Sequence[ChannelInfo], stream: str | None
) -> TaskWriter:
    """The writer for some options and columns, possibly from the cache.

    A stream keeps the versions that its options named at its start. For a batch they depend on the formats of now.
    """
    known = None
    if stream is None and (options.write_format or options.transforms):
        known = frozenset((*space.formats, *(store_of(options) or ()))), frozenset(info.lineage for info in infos)
    job = PAUSES.count if stream is None else stream
    key = space, schema_key(schema), options_to_key(replace(options, txn_version=None)), job, known
    if key not in _task_writers:
        _task_writers[key] = _make_task_writer(space, options, schema, infos)
    writer, doubts = _task_writers[key]
    writer.reuse(warns_again=stream is None)
    for doubt, channel in doubts:
        writer.preparer.report(doubt, channel)
    return writer


def _make_task_writer(
    space: ChannelSpace, options: Options, schema: pa.Schema, infos: Sequence[ChannelInfo]
) -> tuple[TaskWriter, list[tuple[Doubt, str]]]:
    """A writer, and the doubts about the versions that the options name, each with its channel."""
    columns = Columns(
        options.channel_column, options.producer_column, options.sequence_column, options.event_time_column
    )
    transforms = _find_parents(space, options, schema, columns, infos) if options.transforms else []
    nulls = None if options.nulls is None else nulls_of(options)
    version = _find_version(space, options, schema, infos)
    preparer = Preparer(
        space.formats,
        machine=machine_of(options),
        transforms=transforms,
        nulls=nulls,
        null_value=options.null_value,
        version=version,
        strict=options.strict,
    )
    named = [(str(options.write_format), version)] if version else [(text.target, to) for to, text in transforms]
    doubts = []
    doubt_number.cache_clear()  # the space may have new formats
    for (name, chosen), info in product(named, infos):
        is_latest = name.lower() == LATEST
        doubt = doubt_latest(chosen, schema) if is_latest else doubt_number(name, chosen, info.lineage, space.formats)
        if doubt is not None:
            doubts.append((doubt, info.name))
    deriver = Deriver(space.formats, Source(services=options.services))
    publisher = replace(space.publisher, deriver=deriver, has_timer=False)  # workers outlive their queries
    no_rows = pa.Table.from_batches([], schema)  # `empty_table` would import pandas
    submission = Submission(options.channel, no_rows, producer=options.producer, columns=columns)
    return TaskWriter(publisher, preparer, submission), doubts


def _find_version(
    space: ChannelSpace, options: Options, schema: pa.Schema, infos: Sequence[ChannelInfo]
) -> Format | None:
    """The version that `writeFormat` names. Raises PBIO_BAD_OPTION, and what `find_labelled` raises."""
    if (label := options.write_format) is None:
        return None
    if not is_label(label) or options.transforms:
        reason = "on a channel, option 'writeFormat' names a version by its number or ID, and excludes 'transforms'"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="give writeFormat=name@N, or else transforms")
    return find_labelled(label, infos, space.formats, list_carried(schema))


def _find_parents(
    space: ChannelSpace, options: Options, schema: pa.Schema, columns: Columns, infos: Sequence[ChannelInfo]
) -> list[tuple[Format, TransformText]]:
    """The formats that the transforms lead to. A plain name is first that of a channel's own type."""
    own = [with_history(stored_format(info.format, space.formats), space.formats.get) for info in infos]
    beside = {*columns.names} - {field.name for form in own[:1] for field in form.record.fields}
    fields = pa.schema([field for field in schema if field.name not in beside])

    def find(text: TransformText) -> Format:
        if not own or any(text.target in (form.name, form.id.hex()) for form in own):
            return options_to_catalogue(options, own or space.formats).find(text.target, own)
        known = KnownVersions(options_to_catalogue(options, space.formats).with_stored())
        return find_parent(text, columns_to_record(fields, own[0].name), known, own, options.strict)

    return [(find(text), text) for text in options.transforms]
