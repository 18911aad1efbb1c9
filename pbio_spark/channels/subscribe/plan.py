"""A subscriber's types and the format of some events -> the plan of reading these events, and of identifying them."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, repeat

import pyarrow as pa

from ecode.types import Record
from morph import Rejection
from morph.planning.null_room import with_null_decimals
from morph.planning.padded import with_padded_nulls
from morph.twins import list_fixed_arrays
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.rejections import reject_events
from pbio_spark.channels.subscribe.options import SubscriptionOptions
from pbio_spark.channels.subscribe.unfilled import refuse_unfilled
from pbio_spark.channels.types import AnyType, channel_format, event_format
from pbio_spark.channels.versions import find_lineage
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.planning.reader_programs import check_filter
from pbio_spark.engine.reading.request import ErrorPolicy, ReadRequest, Selection, records_to_targets
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import oldest_first, with_history
from pbio_spark.formats.spellings import has_class_defaults, with_reader_defaults
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.catalogue import append_histories
from pbio_spark.versioning.lineage import load_versions
from pbio_spark.versioning.names.lookup import resolve_label
from pbio_spark.versioning.names.reader_types import ReaderType

log = logging.getLogger("pbio_spark.channels")

PLACE = pa.field("\0place", pa.struct([("ordinal", pa.int64())]))
"""The last column of batches that identify the event of each row."""

PLACES = pa.field(PLACE.name, pa.struct([*PLACE.type, ("run", pa.int64())]))
"""`PLACE` for events of a stretch, with the number of each event's group."""


class SubscriberPlanner:
    """Chooses which of a subscriber's types the events of each format become, and asks `ReadPlanner` for the plan.

    Attributes:
        channel: the channel that is being read.
        types: the subscriber's types by name; the channel's own type if it has asked for none.
        wanted: the same, as formats if they are versions.
    """

    def __init__(
        self,
        channel: ChannelInfo,
        formats: FormatStore,
        wanted: Sequence[AnyType],
        options: SubscriptionOptions,
        *,
        takes_rest: bool,
        look_up: Callable[[int], ChannelInfo | None],
    ) -> None:
        """Raises PBIO_UNFILLED, PBIO_REJECTED, PBIO_BAD_OPTION and PBIO_BAD_PROGRAM for what no event can satisfy.

        Args:
            wanted: the subscriber's types; a format brings its transforms along.
            takes_rest: whether events that reach none of `wanted` are delivered in their own type.
            look_up: gives the present state of a channel, which may have evolved since.
        """
        self.channel = channel
        self._formats, self._options, self._look_up = formats, options, look_up
        self._spellings = wanted
        self._name_types(list(map(self._as_version, wanted)))
        self._takes_rest = takes_rest and bool(self.types)
        self._plans: dict[str, tuple[ReadPlan, str | None] | None] = {}
        self._planners: dict[tuple[str, Record], ReadPlanner] = {}
        """By the name of a type, and its twin with the nulls that events may bring."""
        own = channel_format(channel, formats)
        if options.on_unfilled in (None, "fail"):
            is_strict = options.on_unfilled == "fail"
            unreached = [
                refuse_unfilled(
                    *type_,
                    own,
                    formats,
                    partial(self._unfilled, type_[0], own),
                    is_strict=is_strict,
                )
                for type_ in self.types.items()
            ]
            if unreached and all(unreached) and unreached[0] and options.on_reject == "fail" and not self._takes_rest:
                raise unreached[0]
        if not self.types:
            self._name_types([own])
        if options.filter is not None and len(self.types) > 1:
            hint = "subscribe once for each type, each with its filter"
            raise PbioError("PBIO_BAD_OPTION", "a filter needs one type, but the handlers have several", hint=hint)
        if options.filter is not None:
            check_filter(options.filter, *self.types.values())

    @property
    def version(self) -> str:
        """The ID of the version that a named subscriber returns to: the latest that it names, or else its channel's."""
        named = {form.id.hex() for form in self._own_formats}
        return next((key for key in reversed(self.channel.lineage) if key in named), self.channel.format)

    def _as_version(self, given: AnyType) -> Record | Format:
        """A bare type is the channel's earliest version that has it, and a format with transforms is its own."""
        own = channel_format(self.channel, self._formats)
        type_ = given if isinstance(given, Record) else event_format(resolve_label(given, self._formats, own))
        if isinstance(type_, Format) and carries_transforms(type_):
            return type_
        record = type_.record if isinstance(type_, Format) else type_
        versions = load_versions(self.channel.lineage, self._formats).formats
        return next((version for version in versions if version.record == record), record)

    def _name_types(self, wanted: Sequence[Record | Format]) -> None:
        records = [type_.record if isinstance(type_, Format) else type_ for type_ in wanted]
        self._has_class_defaults = any(map(has_class_defaults, records, self._spellings))
        spellings = chain(self._spellings, repeat(None))  # the types that it did not ask for come last
        self.types: dict[str, Record] = dict(records_to_targets(map(with_reader_defaults, records, spellings)))
        self.wanted = dict(zip(self.types, wanted, strict=True))
        self._own_formats = [type_ for type_ in wanted if isinstance(type_, Format)]

    def _reader_type(self, name: str) -> Record | ReaderType:
        """A wanted type, with the defaults that its format lacks."""
        version = self.wanted[name]
        return ReaderType(self.types[name], version, is_exact=True) if isinstance(version, Format) else self.types[name]

    def _describe(self, form: Format, lineage: tuple[str, ...]) -> tuple[Format, ...]:
        """The channel's history, as far as events of a format need it."""
        if [form] == list(self.wanted.values()):
            return ()
        has_steps = any(map(carries_transforms, self._own_formats))
        return load_versions(lineage, self._formats).describe([form], has_steps=has_steps)

    def also_take(self, form: Format) -> None:
        """Add the type of a format to `types`, and plan all formats again."""
        if form not in self.wanted.values():
            self._name_types([*self.wanted.values(), form])
        self._plans.clear()

    def plan_of(self, format_id: str) -> tuple[ReadPlan, str | None] | None:
        """The plan and the type for events of a format; None if they are dropped. Raises PBIO_REJECTED."""
        if format_id not in self._plans:
            self._plans[format_id] = self._find_plan(stored_format(format_id, self._formats))
        return self._plans[format_id]

    def _find_plan(self, form: Format) -> tuple[ReadPlan, str | None] | None:
        own = channel_format(self.channel, self._formats)
        any_type = ReadRequest(reader_types=tuple(map(self._reader_type, self.types)), has_threshold=self._takes_rest)
        lineage = find_lineage(self.channel, form, self._look_up)
        described = self._describe(form, lineage)
        route = ReadPlanner.among(any_type, [*self._own_formats, *described], self._formats).resolve(form, own)
        if isinstance(route, Rejection):
            if self._takes_rest:
                return self._new_planner(self._allow_nulls(form.record, ()), None).plan(InputSummary([form])), None
            if self._options.on_reject == "drop":
                return None
            raise reject_events(route)
        type_ = route.target
        assert type_ is not None
        record = self._allow_nulls(
            self.types[type_], (*oldest_first(with_history(form, self._formats.get)), *described)
        )
        if (type_, record) not in self._planners:
            self._planners[type_, record] = self._new_planner(record, self._reader_type(type_))
        summary = InputSummary([form], described, channel=own, lineages=[lineage])
        return self._planners[type_, record].plan(summary), type_

    def _allow_nulls(self, record: Record, sent: Sequence[Format]) -> Record:
        """Give a type the nulls that the channel's versions bring, and those by which a later sender's steps pad."""
        known = (*load_versions(self.channel.lineage, self._formats).formats, *append_histories(self._own_formats))
        record = with_null_decimals(record, [form.record for form in known])
        return with_padded_nulls(record, formats_to_history((*known, *sent))) if list_fixed_arrays(record) else record

    def _new_planner(self, record: Record, wanted: Record | ReaderType | None) -> ReadPlanner:
        """The planner for events as one of the subscriber's types, or, for the rest, as their own."""
        columns = record_to_arrow(record).append(PLACE if self.channel.is_live else PLACES)
        request = ReadRequest(Selection(columns, metadata_column=PLACE.name), errors=ErrorPolicy(self._options.mode))
        if wanted is not None:
            request = replace(request, reader_types=(wanted,), filter=self._options.filter, strict=self._options.strict)
            request = replace(
                request, has_class_defaults=self._has_class_defaults, on_unfilled=self._options.on_unfilled
            )
        return ReadPlanner.among(request, self._own_formats, self._formats)

    def _unfilled(self, type_: str, own: Format, form: Format) -> frozenset[str] | Rejection:
        """The fields of a type that events of a format leave null; or why they do not reach the type."""
        request = ReadRequest.of_type(self._reader_type(type_), on_reject="drop")
        planner = ReadPlanner.among(request, self._own_formats, self._formats)
        described = self._describe(form, find_lineage(self.channel, form, self._look_up))
        converter = planner.plan(InputSummary([form], described, channel=own)).converters[form.id]
        return converter if isinstance(converter, Rejection) else converter.unfilled


def split_place(batch: pa.RecordBatch) -> tuple[pa.RecordBatch, Int64s]:
    """The columns of a batch without PLACE, and the ordinals in PLACE."""
    ordinals = batch.column(batch.num_columns - 1).field(0).to_numpy(zero_copy_only=False)
    return batch.select(batch.schema.names[:-1]), ordinals
