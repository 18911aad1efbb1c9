"""A subscriber's types and the format of some events -> the plan of reading these events, and of identifying them."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from dataclasses import replace
from functools import partial
from typing import Literal

import pyarrow as pa

from ecode.errors import valid_text
from ecode.types import Record
from morph import Policy, Rejection
from morph.units import NO_UNITS, Units, has_units, record_to_paths
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.subscribe.options import SubscriptionOptions
from pbio_spark.channels.subscribe.unfilled import refuse_unfilled
from pbio_spark.channels.types import channel_format, stored_format
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.store import FormatStore
from pbio_spark.reading.column_paths import converter_to_unfilled
from pbio_spark.reading.compile import plan_read
from pbio_spark.reading.plan import ErrorPolicy, ReadPlan, Selection
from pbio_spark.reading.resolve import Request, check_filter, find_route, records_to_targets, rejection_to_error

log = logging.getLogger("pbio_spark.channels")

NEAREST = Policy(same_name=False)
"""How events match a subscriber's types: as in the paper, but ignoring names, since a channel has one."""

PLACE = pa.field("\0place", pa.struct([("ordinal", pa.int64())]))
"""The last column of batches that identify the event of each row."""

PLACES = pa.field(PLACE.name, pa.struct([*PLACE.type, ("run", pa.int64())]))
"""`PLACE` for events of a stretch, with the number of each event's group."""


class SubscriberPlanner:
    """Chooses which of a subscriber's types the events of each format become, and compiles the plan for that.

    Attributes:
        channel: the channel that is being read.
        types: the subscriber's types by name; the channel's own type if it has asked for none.
    """

    def __init__(
        self,
        channel: ChannelInfo,
        formats: FormatStore,
        records: Iterable[Record],
        options: SubscriptionOptions,
        *,
        takes_rest: bool,
    ) -> None:
        """Raises PBIO_UNFILLED, PBIO_REJECTED, PBIO_BAD_OPTION and PBIO_BAD_PROGRAM for what no event can satisfy.

        Args:
            takes_rest: whether events that reach none of `records` are delivered in their own type.
        """
        self.channel = channel
        self.types = dict(records_to_targets(records))
        self._formats, self._options = formats, options
        self._takes_rest = takes_rest and bool(self.types)
        self._plans: dict[str, tuple[ReadPlan, str | None] | None] = {}
        self._units: dict[str | None, Units] = {}
        """For each type, the units of its events so far; at first those of the channel's own events."""
        own = channel_format(channel, formats)
        if options.on_unfilled in (None, "fail"):
            is_strict = options.on_unfilled == "fail"
            unreached = [
                refuse_unfilled(*type_, own, formats, partial(self._unfilled, *type_), is_strict=is_strict)
                for type_ in self.types.items()
            ]
            if unreached and all(unreached) and unreached[0] and options.on_reject == "fail" and not self._takes_rest:
                raise unreached[0]
        if not self.types:
            self.types[own.name] = own.record
        if options.filter is not None and len(self.types) > 1:
            hint = "subscribe once for each type, each with its filter"
            raise PbioError("PBIO_BAD_OPTION", "a filter needs one type, but the handlers have several", hint=hint)
        if options.filter is not None:
            check_filter(options.filter, *self.types.values())

    def also_take(self, form: Format) -> None:
        """Add the type of a format to `types`, and plan all formats again."""
        if form.record not in self.types.values():
            self.types = dict(records_to_targets([*self.types.values(), form.record]))
        self._plans.clear()

    def plan_of(self, format_id: str) -> tuple[ReadPlan, str | None] | None:
        """The plan and the type for events of a format; None if they are dropped. Raises PBIO_REJECTED."""
        if format_id not in self._plans:
            self._plans[format_id] = self._find_plan(stored_format(format_id, self._formats))
        return self._plans[format_id]

    def _find_plan(self, form: Format) -> tuple[ReadPlan, str | None] | None:
        own = channel_format(self.channel, self._formats)
        # What a channel took reaches its own type.
        policy = replace(NEAREST, unwritten_is_missing=list(self.types.values()) != [own.record])
        any_type = Request(tuple(self.types.items()), policy=policy)
        if has_units(own.record) and not self._units:
            first = find_route(own, any_type, (), self._formats)
            if not isinstance(first, Rejection) and first.target is not None:
                paths = record_to_paths(self.types[first.target])
                self._units[first.target] = NO_UNITS.adopting(first.reached or own.record, paths)
        route = find_route(form, any_type, (), self._formats)
        type_, record, request = None, form.record, None
        if not isinstance(route, Rejection):
            assert route.target is not None
            type_, record = route.target, self.types[route.target]
            request = Request(
                ((type_, record),), policy=policy, filter=self._options.filter, units=self._units.get(type_, NO_UNITS)
            )
        elif not self._takes_rest:
            if self._options.on_reject == "drop":
                return None
            raise rejection_to_error(route)
        schema = record_to_arrow(record).append(PLACE if self.channel.is_live else PLACES)
        plan = format_to_plan(form, schema, self._formats, request, mode=self._options.mode)
        converter, self._units[type_] = plan.converters[form.id], plan.selection.units
        lacking = sorted(() if isinstance(converter, Rejection) else converter_to_unfilled(converter))
        if lacking and type_ is not None and self._options.on_unfilled != "ignore":
            log.warning(
                "channel %s: events of the format %s (%s) lack %s of the type %s, which are null there",
                self.channel.name,
                *map(valid_text, (form.name, form.id.hex(), ", ".join(lacking), type_)),
            )
        return plan, type_

    def _unfilled(self, name: str, type_: Record, form: Format) -> frozenset[str] | Rejection:
        """The fields of a type that events of a format leave null; or why they do not reach the type."""
        request = Request(((name, type_),), policy=NEAREST)
        converter = format_to_plan(form, record_to_arrow(type_), self._formats, request).converters[form.id]
        return converter if isinstance(converter, Rejection) else converter_to_unfilled(converter)


def format_to_plan(
    form: Format,
    schema: pa.Schema,
    store: FormatStore,
    request: Request | None,
    *,
    mode: Literal["FAILFAST", "PERMISSIVE", "DROPMALFORMED"] = "FAILFAST",
) -> ReadPlan:
    """The plan that reads events of a format as the columns of a schema, the last of which may be PLACE.

    Raises what `compile_converter` raises.
    """
    place = PLACE.name if PLACE.name in schema.names else None
    selection = Selection(schema, metadata_column=place, request=request, units=request.units if request else NO_UNITS)
    return plan_read(selection, (form,), coming=[form], store=store, errors=ErrorPolicy(mode))


def split_place(batch: pa.RecordBatch) -> tuple[pa.RecordBatch, Int64s]:
    """The columns of a batch without PLACE, and the ordinals in PLACE."""
    ordinals = batch.column(batch.num_columns - 1).field(0).to_numpy(zero_copy_only=False)
    return batch.select(batch.schema.names[:-1]), ordinals
