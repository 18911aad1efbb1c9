"""`ChannelTable`: the events of channels in one space as a `Table`."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from itertools import product

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import EVENT_TYPE, OF_BATCHES, EventRange, Position, check_root
from pbio_spark.channels.table.columns import ChannelColumns
from pbio_spark.channels.table.follower import ChannelFollower
from pbio_spark.channels.table.kept_types import find_input_types
from pbio_spark.channels.table.log import ChannelLog, channels_hint, read_formats, space_to_catalogue
from pbio_spark.channels.table.tasks import ChannelTasks, read_events
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.spellings import is_label
from pbio_spark.tables.base import Follower, Scan
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.reader_types import ReaderTypes
from pbio_spark.tables.query.request import options_to_request
from pbio_spark.tables.query.schema import infer_schema, tag_columns, with_special_columns
from pbio_spark.tables.stored_schema.tracker import SchemaTracker, refuse_given_columns, stream_hints
from pbio_spark.tables.task_sizes import gains_by_threads


class ChannelTable:
    """The channels that options name. The snapshot of a scan is the end of the log."""

    snapshot = None

    def __init__(self, paths: Sequence[str], options: Options) -> None:
        """Raises PBIO_BAD_OPTION for several spaces."""
        if len(paths) > 1:
            reason = f"channels are read from one space, not from {len(paths)}"
            raise PbioError(
                "PBIO_BAD_OPTION", reason, hint="load each space separately, and use union on the DataFrames"
            )
        self._root, self._options = paths[0], options
        self._types = ReaderTypes(options.reader_format)
        self._versions: dict[int, str] = {}
        """By the ID of a channel, its type when the columns were inferred; it may evolve before they are read."""
        self.chosen_columns: Sequence[str] = options.columns
        self._tracker: SchemaTracker | None = None

    def schema(self) -> pa.Schema:
        """The columns of the channels' types or of `readerFormat`, and those that options request.

        Raises PBIO_NO_SCHEMA without channels, PBIO_CANNOT_MERGE, and what `read_formats` and `check_names` raise.
        """
        options = replace(self._options, format_store=self._root)
        space, by_channel = read_formats(self._root, options)
        formats = list(by_channel.values())
        self._versions = {channel: form.id.hex() for channel, form in by_channel.items()}
        infos = {} if options.modulator else space.history.snapshot().channels
        lineages = [infos[channel].as_of(key) for channel, key in self._versions.items() if channel in infos]
        if options.schema_location is not None:
            types = find_input_types(space, [(info, key) for info in lineages for key in info.lineage], options)
            with stream_hints(options):
                self._tracker = SchemaTracker(
                    options, replace(types, formats=(*types.formats, *formats), leading=formats)
                )
            return with_special_columns(self._tracker.columns, options, EVENT_TYPE)
        if not formats and not options.reader_format:
            raise PbioError(
                "PBIO_NO_SCHEMA",
                f"no channel matches {options.channel_pattern!r}",
                file=self._root,
                hint=Remedies(
                    Remedy("give the columns with {schema} or {readerFormat}"),
                    channels_hint([info.name for info in space.channels()]),
                ),
            )
        catalogue = space_to_catalogue(space, options, formats)
        self._types = replace(self._types, inferred=self._types.look_up(catalogue, formats))
        if options.reader_format:
            is_plain = not any(map(is_label, options.reader_format))
            # Only the implied steps tell a channel's first type from a later version with the same fields.
            is_first = any(info.lineage[0] in options.reader_format for info in lineages)
            described = ChannelColumns(lineages, space.formats).described
            columns = infer_schema(formats, options, lineage=(*described, *formats))
            columns = tag_columns(columns, formats, options, described if is_first else (), is_plain=is_plain)
        else:
            columns = _infer_columns(formats, ChannelColumns(lineages, space.formats), options)
        return with_special_columns(columns, options, EVENT_TYPE)

    def scan(
        self,
        schema: pa.Schema,
        pushdown: Pushdown,
        *,
        is_projection: bool,
        parallelism: int = 0,
        snapshot: Position | None = None,
    ) -> Scan:
        """Raises what `ChannelLog` and `ChannelTasks` raise."""
        root, options = self._root, self._options
        request = self._request(schema, is_projection, pushdown)
        request = replace(request, reader_types=self._types.with_fixed(self._types.inferred))  # `latest` may have moved
        log = ChannelLog(root, options, self._versions, OF_BATCHES)
        try:
            end = log.end if snapshot is None else snapshot
            planner = ChannelTasks(log, options, request)
            tasks = planner.partitions(self._find_events(log, end), parallelism=parallelism)
            self._check_numbers(log, request.type_names)
        except BaseException as error:
            # Code that cannot run on stored events stays, so that the next batch can start where it began.
            if log.eager is not None and log.eager.is_new and getattr(error, "code", "") != "PBIO_EVENTS_GONE":
                log.eager.leave()
            raise
        read = partial(
            read_events, root, planner.plans, fail_on_loss=options.fail_on_data_loss, checksums=options.checksums
        )
        size = sum(task.bytes for task in tasks)
        uses_threads = gains_by_threads(size, sum(len(task.ranges) for task in tasks))
        return Scan(pushdown.schema, read, [(task, ()) for task in tasks], size, end, uses_threads=uses_threads)

    def estimate_rows(self) -> int:
        """The number of events in the log. It registers neither a subscriber nor a modulator with the space."""
        log = ChannelLog(self._root, replace(self._options, subscriber=None, modulator=None), {})
        return sum(events.stop - events.first for events in self._find_events(log, log.end))

    def stream(self, schema: pa.Schema, *, is_projection: bool) -> Follower:
        refuse_given_columns(self._options, is_projection=is_projection)
        is_projection = is_projection or self._tracker is not None
        request = replace(self._request(schema, is_projection, None), is_stream=True, is_open=True)
        return ChannelFollower(self._root, self._options, request, self._types, self._versions, self._tracker)

    def _request(self, schema: pa.Schema, is_projection: bool, pushdown: Pushdown | None) -> ReadRequest:
        options = self._options
        return options_to_request(
            options, schema, is_projection=is_projection, pushdown=pushdown, metadata_type=EVENT_TYPE
        )

    def _check_numbers(self, log: ChannelLog, names: Sequence[str]) -> None:
        """Refuse the unstable numbers that the planner cannot see, since that needs a channel's lineage."""
        lineages = dict.fromkeys(info.lineage for info in log.infos.values())
        for name, lineage in product(names, lineages):
            check_root(name, lineage, log.space.formats)

    def _find_events(self, log: ChannelLog, latest: Position) -> list[EventRange]:
        """The events between `startingOffsets` and `endingOffsets`. Raises PBIO_BAD_OPTION if they are exchanged."""
        starting, ending = self._options.starting_offsets, self._options.ending_offsets
        first, end = log.first("earliest"), latest if isinstance(ending, str) else Position(*ending)
        if isinstance(starting, tuple) and not isinstance(ending, str) and end < Position(*starting):
            reason = f"endingOffsets {end} comes before startingOffsets {Position(*starting)}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="exchange the two")
        if log.eager is not None:
            log.eager.check_end(end)
        return list(log.pieces(first, end))


def _infer_columns(formats: Sequence[Format], channels: ChannelColumns, options: Options) -> pa.Schema:
    """The columns of the types of some channels, or of what a modulator makes, each tagged with its version."""
    is_disputed = len(channels.types) > 1 and channels.list_disputed(channels.bind())
    columns = infer_schema(
        formats, options, channels.described if is_disputed else (), lineage=(*channels.described, *formats)
    )
    if options.transform or options.transforms or options.field_aliases:
        return columns
    if options.modulator:
        return tag_columns(columns, formats, options, (), is_plain=True)
    return channels.tag(columns)
