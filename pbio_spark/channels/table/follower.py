"""Reading channels as a stream."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from itertools import product
from typing import Any

import msgspec

from pbio_spark.base.checkpoint_hints import OF_ANOTHER_QUERY
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import (
    ANONYMOUS,
    LogOffset,
    Position,
    StreamSubscriber,
    channel_format,
    check_root,
    json_to_offset,
    offset_to_json,
)
from pbio_spark.channels.table.former_code import without_code
from pbio_spark.channels.table.kept_types import (
    KeptTypes,
    bound_to_json,
    check_filtered,
    check_inferred,
    check_restart,
    find_input_types,
    keep_bound,
    keep_types,
    report_dropped,
    without_types,
)
from pbio_spark.channels.table.log import ChannelLog, space_to_catalogue
from pbio_spark.channels.table.tasks import ChannelTasks, read_events
from pbio_spark.channels.table.unbound_offsets import read_types
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.storage.backoff import Backoff
from pbio_spark.tables.base import UNREAD, Follower, Offset, Task, TriggerLimits
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.reader_types import ReaderTypes
from pbio_spark.tables.stored_schema.tracker import SchemaTracker
from pbio_spark.versioning.columns.restart import paths_to_json

LONGEST_PAUSE = 0.5
"""The longest wait, in seconds, between checks for the next commit, where each takes a request to a server."""


READER = "reader"
"""The key, in an offset, of the name under which sources know a query with code."""


class ChannelFollower(Follower):
    """Plans the batches of a stream of channels; the first call opens the log."""

    def __init__(
        self,
        root: str,
        options: Options,
        request: ReadRequest,
        types: ReaderTypes,
        versions: Mapping[int, str],
        tracker: SchemaTracker | None,
    ) -> None:
        """`versions` are the `types` of `ChannelLog`."""
        self._versions, self._tracker = versions, tracker
        self._admitted: set[tuple[int, str]] = set()
        """The channels and formats of the events for which the stored schema is known to have columns."""
        self._root = root
        self._options = options
        self.limits = TriggerLimits(options.max_records_per_trigger, options.max_bytes_per_trigger)
        self._request, self._types = request, types
        self._fixed: dict[str, str] = {}
        """For each name in `readerFormat`, the ID of its format."""
        self._opened: tuple[ChannelLog, ChannelTasks, StreamSubscriber | None] | None = None
        self._is_bounded = False
        self._end: Position | None = None
        self._backoff, self._pause = Backoff(0.01, LONGEST_PAUSE), 0.0
        self._made: Offset | None = None
        self._has_moved = self._has_compared = False

    def _open(
        self, stored: Mapping[str, Any] | None = None
    ) -> tuple[ChannelLog, ChannelTasks, StreamSubscriber | None]:
        """The log; `stored` is the offset at which the first batch of a run begins, if the query ran before."""
        if self._opened is None:
            reader = stored.get(READER) if isinstance(stored, Mapping) else None  # it may be of another source
            if reader is not None and not str(reader).startswith(ANONYMOUS):
                raise PbioError(
                    "PBIO_BAD_OFFSET",
                    f"the checkpoint's offset names the reader {str(reader)[:80]!r}",
                    hint=OF_ANOTHER_QUERY,
                )
            code_type = KeptTypes.of(stored).find_code_type() if stored and self._options.modulator else None
            log = ChannelLog(self._root, self._options, self._versions, reader, code_type, stored)
            name = self._options.subscriber
            try:
                kept = read_types(log, without_code(log, stored) if stored else {}, self._request)
                self._keep_types(log, kept)
                if self._tracker is not None:
                    self._tracker.start(kept.to_meanings(log.space.formats))
                elif not (self._request.is_projection or self._types.types):
                    check_filtered(log, self._versions)
                    report_dropped(log, kept)
                planner = self._start_planning(log, kept)
            except BaseException:
                if log.eager is not None:
                    log.eager.withdraw()
                raise
            self._opened = log, planner, None if name is None else StreamSubscriber(name, log.space.folder, log)
            if self._is_bounded:
                self._end = log.now()
            if log.eager is not None:
                self.on_attach()
        return self._opened

    def _keep_types(self, log: ChannelLog, kept: KeptTypes) -> bool:
        """Whether a channel has returned to the type of an offset. Later types still say how to fill their columns."""
        is_fixed = bool(self._types.types or self._tracker)
        return not is_fixed and keep_types(log, kept, is_projection=self._request.is_projection)

    def _start_planning(self, log: ChannelLog, kept: KeptTypes) -> ChannelTasks:
        """The planner, for the reader types that an offset has fixed, or else for those of today."""
        if self._tracker is not None:
            schema, bodies = self._tracker.schema, self._options.format_bodies
            options = replace(self._options, format_bodies=(*bodies, *schema.formats))
            return ChannelTasks(log, options, replace(self._request, pins=schema.pins))
        formats = [channel_format(info, log.space.formats) for info in log.infos.values()] if self._types.names else []
        catalogue = space_to_catalogue(log.space, self._options, formats)
        for name, info in product(set(self._types.names) - kept.reader_formats.keys(), log.infos.values()):
            check_root(name, info.lineage, log.space.formats)
        fixed = self._types.fix(kept.reader_formats, catalogue, lambda: self._types.look_up(catalogue, formats))
        self._fixed = {name: form.id.hex() for name, form in fixed.items()}
        for name, form in fixed.items():
            check_inferred(form, self._types.inferred.get(name, form), catalogue)
        request = replace(self._request, reader_types=self._types.with_fixed(fixed))
        bound = {} if request.reader_types else keep_bound(log, kept, is_projection=request.is_projection)
        return ChannelTasks(log, self._options, request, bound)

    def _to_json(self, offset: LogOffset) -> Offset:
        """An offset, with the name under which sources know the query, so that it is recognised by its checkpoint."""
        log, planner, _ = self._open()
        channels = sorted(log.infos.keys() & (offset.channels or ()))
        kept = KeptTypes(
            channel_types={str(channel): log.infos[channel].format for channel in channels},
            reader_formats=self._fixed,
            has_own_type=bool(self._types.types) and not self._fixed,
            units=paths_to_json(planner.units.items()),
            union_versions=bound_to_json(planner.bound),
            column_versions=None if self._tracker is None else paths_to_json(self._tracker.references),
            code_type=None if log.eager is None else log.eager.code_type,
        )
        types: Offset = msgspec.to_builtins(kept)
        reader = {READER: log.eager.name} if log.eager is not None and log.eager.is_anonymous else {}
        # Spark compares offsets as text, so the keys keep their order.
        return {**offset_to_json(offset, log.space.id), "channelTypes": kept.channel_types, **reader, **types}

    def _compare_meanings(self, stored: Mapping[str, Any]) -> None:
        """Check, once in a run, that its columns have the meanings that they have at a stored offset."""
        if not self._has_compared:
            log, *_ = self._open()
            now, columns = self._to_json(json_to_offset(stored, log.space.id)), self._request.selection.data_schema
            known = (*self._options.format_bodies, *(() if self._tracker is None else self._tracker.schema.formats))
            before = read_types(log, stored, self._request)
            check_restart(log, before, KeptTypes.of(now), columns, known)
            self._has_compared = True

    def _admit(self, start: LogOffset, end: LogOffset) -> None:
        """Raises what `SchemaTracker.admit` raises."""
        log, *_ = self._open()
        if self._tracker is not None and start != end:
            groups = {(piece.group.channel, piece.group.format) for piece in log.pieces(start, end.position)}
            groups |= {(info.id, info.format) for info in log.infos.values()}
            if events := [(log.infos[channel], key) for channel, key in sorted(groups - self._admitted)]:
                self._tracker.admit(find_input_types(log.space, events, self._options))
                self._admitted |= groups

    def _resumed(self, stored: Mapping[str, Any]) -> LogOffset:
        """A stored offset, for the channels that are read now."""
        log, *_ = self._open(stored)
        offset = json_to_offset(stored, log.space.id)
        return log.resumed(offset if log.eager is None else log.eager.resumed(offset))

    def initial_offset(self) -> Offset:
        log, _, subscriber = self._open()
        try:
            first = log.first("latest", is_stream=True)
        except BaseException:
            if log.eager is not None:
                log.eager.withdraw()
            raise
        return self._to_json(first if log.eager is not None or subscriber is None else subscriber.start(first))

    def stop_growing(self) -> None:
        self._is_bounded = True
        if self._opened is not None:  # otherwise the log is opened with the offset, on which planning depends
            self._end = self._opened[0].now()

    def latest_offset(self, start: Offset, limits: TriggerLimits) -> Offset:
        log, _, subscriber = self._open(start)
        start = without_code(log, start)
        stored = json_to_offset(start, log.space.id)
        log.checked(max((stored.position, *stored.starts.values())))
        self._compare_meanings(start)
        place = self._resumed(start)
        if log.eager is not None:
            log.eager.stay()
        if subscriber is not None:
            subscriber.finish(place)  # the query has durably finished everything before a batch's start
        time.sleep(self._pause)
        latest = log.latest(place, self._end, limits.items, limits.size)
        self._admit(place, latest)
        if log.eager is not None:
            log.eager.tell()
        self._has_moved = latest != place
        is_idle = latest == place and not log.space.folder.is_local
        if not is_idle:
            self._backoff.reset()
        self._pause = self._backoff.pause() if is_idle else 0.0
        self._made = self._to_json(stored if latest == place else latest)
        if without_types(self._made) == without_types(start):  # other types alone make no batch
            self._made = start
        return self._made

    def available(self, end: Offset) -> Offset:
        log, *_ = self._open()
        if not self._has_moved:
            return end
        reached, last = json_to_offset(end, log.space.id), log.now()
        events, size = log.backlog.count(reached, last) if reached.position < last else (0, 0)
        return {**self._to_json(reached.at(last)), UNREAD: {"records": events, "bytes": size}} if events else end

    def tasks(self, start: Offset, end: Offset, pushdown: Pushdown | None = None, parallelism: int = 0) -> list[Task]:
        log, planner, subscriber = self._open(start)
        start = without_code(log, start)
        end = without_code(log, end, start)
        stated = KeptTypes.of(end)
        kept = read_types(log, end, self._request) if planner.bound else stated
        has_other_names = any(self._fixed.get(name, key) != key for name, key in kept.reader_formats.items())
        if self._keep_types(log, kept) or has_other_names or kept != stated:
            # A batch is run again, after a version or a release has come.
            planner = self._start_planning(log, kept)
            self._opened = log, planner, subscriber
        first, last = (json_to_offset(stored, log.space.id) for stored in (start, end))
        if log.eager is not None:
            last = last.at(log.eager.carry_over(last))
        if end != self._made:
            self._compare_meanings(end)
            self._admit(self._resumed(start), last)
        pieces = log.pieces(self._resumed(start), last.position)
        # A failed batch is planned again without announcing its formats: the user has seen why it failed.
        known = first.formats if end == self._made else None
        planner.push_down(pushdown)
        options = self._options
        read = partial(read_events, self._root, fail_on_loss=options.fail_on_data_loss, checksums=options.checksums)
        return [
            partial(read, {type_id: planner.plans[type_id] for type_id, _ in task.ranges}, task)
            for task in planner.partitions(pieces, known=known, parallelism=parallelism)
        ]

    def close(self, is_final: Callable[[], bool]) -> None:
        """Sources stop running the code of a query that was ended, unless it has a name.

        A query whose driver has died may be restarted, and then finds its code.
        """
        if self._opened is not None and self._opened[0].eager is not None and is_final():
            self._opened[0].eager.leave()
