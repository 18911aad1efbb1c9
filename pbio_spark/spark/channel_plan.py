"""Plans a write to channels: finds the versions that its options name, and compiles what its tasks need.

A plan depends only on the space, the options, the columns, and the note of its job (`job_notes`). The caches here save
time, and keep no meaning.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import product

import pyarrow as pa
from cachetools import LRUCache

from ecode.support.remedies import Remedy
from ecode.types import Record
from morph import MorphError
from pbio_spark.base.doubts import HeldDoubt, hold_doubts
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.channels import (
    ChannelInfo,
    ChannelSpace,
    Columns,
    Deriver,
    Preparer,
    Source,
    State,
    Submission,
    TaskWriter,
    check_on_channel,
    find_labelled,
    stored_format,
)
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_key
from pbio_spark.formats.arrow.tags import list_carried
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.history import with_history
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.storage.locations import arguments_of
from pbio_spark.storage.reconnect import reconnect
from pbio_spark.tables.options.options import Options, machine_of, nulls_of, options_to_key
from pbio_spark.tables.query.request import options_to_catalogue, store_of
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.lookup import find_format
from pbio_spark.versioning.rows.parents import find_parent
from pbio_spark.versioning.rows.taken_steps import find_taken


@dataclass(frozen=True, slots=True)
class NamedVersions:
    """The versions that the options of a write name.

    Attributes:
        version: that of `writeFormat`.
        transforms: each entry of the option `transforms`, with the format that it leads to.
    """

    version: Format | None = None
    transforms: tuple[tuple[Format, TransformText], ...] = ()

    def list_ids(self) -> tuple[bytes, ...]:
        """Return the IDs of the formats and of their histories. With the options, they tell two of these apart."""
        formats = [self.version] if self.version else [parent for parent, _ in self.transforms]
        return tuple(part.id for form in formats for part in (form, *form.history))


@dataclass(frozen=True, slots=True)
class ChannelPlan:
    """What the tasks of a write need. Its doubts are not reported yet, since the job may know them already."""

    tasks: TaskWriter
    named: NamedVersions
    doubts: tuple[HeldDoubt, ...]


_KEPT = 16
"""How many of each a process caches: Spark makes a new writer for every micro-batch, and another for its commit."""
_spaces: LRUCache[tuple[str, str], ChannelSpace] = LRUCache(_KEPT)
_named: LRUCache[Hashable, NamedVersions] = LRUCache(_KEPT)
_task_writers: LRUCache[Hashable, tuple[TaskWriter, list[HeldDoubt]]] = LRUCache(_KEPT)
_derivers: LRUCache[Hashable, Deriver] = LRUCache(_KEPT)


def open_space(root: str) -> ChannelSpace:
    """Return a channel space, which this process may already have open. Raises what `ChannelSpace.open` raises."""
    key = root, repr(arguments_of(root))
    space = _spaces.get(key)
    if space is not None:
        reconnect(space.folder)
        reconnect(space.formats)
    if space is None or not space.is_there or space.history.is_replaced():
        space = _spaces[key] = ChannelSpace.open(root)
    return space


class ChannelPlanner:
    """Plans the write of some columns to the channels of a space, as they are in one state."""

    def __init__(
        self, space: ChannelSpace, options: Options, schema: pa.Schema, state: State, channel: int | None
    ) -> None:
        """`channel` is the ID of the channel of all rows, or None if each row names its own."""
        self._space = space
        self._options = options
        self._schema = schema
        self._state = state
        self._infos = _list_channels(state) if channel is None else [state.channels[channel]]
        self._key = space, schema_key(schema), write_options_to_key(options)
        self._columns = Columns(
            options.channel_column, options.producer_column, options.sequence_column, options.event_time_column
        )

    def names_now(self, named: NamedVersions) -> bool:
        """Return True if the options would still name these versions in a new job."""
        try:
            return self._find_named().list_ids() == named.list_ids()
        except PbioError, MorphError:
            return False

    def plan(self, named: NamedVersions | None, meant: Mapping[int, str]) -> ChannelPlan:
        """Plan for a job. Its tasks are shared with later plans, so write only with a pickled copy.

        Args:
            named: what the job's options named at its start; None to look that up now.
            meant: by the ID of a channel that has evolved, the version that the job used before.

        Raises:
            PbioError: PBIO_REJECTED, and what else `Preparer.prepare` raises that can be known without rows;
                PBIO_BAD_OPTION for contradictory options; PBIO_UNKNOWN_FORMAT and what `evolve` raises for transforms.
        """
        known = None
        if named is None:
            known = self._known
            named = self._find_named()
        key = self._key, known, named.list_ids(), frozenset(meant.items())
        tasks, earlier_doubts = _task_writers.get(key) or (self._make_task_writer(named), [])
        tasks.reuse(meant, had_doubts=bool(earlier_doubts))
        with hold_doubts() as doubts:
            _task_writers[key] = tasks, doubts
            tasks.warm(self._state, self._infos)
        return ChannelPlan(tasks, named, tuple(doubts))

    @cached_property
    def _known(self) -> Hashable:
        """Return all that the names in the options depend on: the stored formats, and the channels' histories."""
        if not (self._options.write_format or self._options.transforms):
            return None
        formats = frozenset((*self._space.formats, *(store_of(self._options) or ())))
        return formats, frozenset(info.lineage for info in self._infos)

    def _find_named(self) -> NamedVersions:
        key = self._key, self._known
        if key not in _named:
            transforms = self._find_parents() if self._options.transforms else ()
            named = NamedVersions(self._find_version(), transforms)
            self._check_names(named)
            _named[key] = named
        return _named[key]

    def _find_version(self) -> Format | None:
        """Return the version that `writeFormat` names. Raises PBIO_BAD_OPTION, and what `find_labelled` raises."""
        if (label := self._options.write_format) is None:
            return None
        if not is_label(label) or self._options.transforms:
            reason = "on a channel, option 'writeFormat' names a version by its number or ID, and excludes 'transforms'"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="give writeFormat=name@N, or else transforms")
        return find_labelled(label, self._infos, self._space.formats, list_carried(self._schema))

    def _find_parents(self) -> tuple[tuple[Format, TransformText], ...]:
        """Return the formats that the transforms lead to. A plain name is first that of a channel's own type."""
        store, options = self._space.formats, self._options
        own = [with_history(stored_format(info.format, store), store.get) for info in self._infos]
        beside = {*self._columns.names} - {field.name for form in own[:1] for field in form.record.fields}
        fields = pa.schema([field for field in self._schema if field.name not in beside])

        def find(text: TransformText) -> Format:
            if not own or any(text.target in (form.name, form.id.hex()) for form in own):
                parent = find_format(text.target, options_to_catalogue(options, own or store), own)
                if text.target == parent.name:
                    _check_not_taken(text, columns_to_record(fields, parent.name), parent)
                return parent
            known = options_to_catalogue(options, store).all_versions()
            return find_parent(text, columns_to_record(fields, own[0].name), known, own)

        return tuple((find(text), text) for text in options.transforms)

    def _check_names(self, named: NamedVersions) -> None:
        """Raise PBIO_UNSTABLE_NUMBER for a name that may mean another version than the job was written for."""
        names = [(text.target, parent) for parent, text in named.transforms]
        if named.version is not None:
            names = [(str(self._options.write_format), named.version)]
        check_on_channel.cache_clear()  # the space may have new formats
        for (name, chosen), info in product(names, self._infos):
            check_on_channel(name, chosen, info.lineage, self._space.formats)

    def _make_task_writer(self, named: NamedVersions) -> TaskWriter:
        options = self._options
        preparer = Preparer(
            self._space.formats,
            machine=machine_of(options),
            transforms=named.transforms,
            nulls=None if options.nulls is None else nulls_of(options),
            null_value=options.null_value,
            version=named.version,
            strict=options.strict,
        )
        deriver = Deriver(self._space.formats, Source(services=options.services))
        publisher = replace(self._space.publisher, deriver=deriver, has_timer=False)  # workers outlive their queries
        no_rows = pa.Table.from_batches([], self._schema)  # `empty_table` would import pandas
        submission = Submission(options.channel, no_rows, producer=options.producer, columns=self._columns)
        return TaskWriter(publisher, preparer, submission)


def _check_not_taken(step: TransformText, record: Record, parent: Format) -> None:
    """Raise PBIO_UNSTABLE_NUMBER if a step leads to a channel's type by name, and has led to an earlier version of it.

    The channel has then evolved to the result of the step, which would apply twice.
    """
    known = KnownVersions.of_format(parent)
    for earlier in find_taken(step, record, known):
        labels = known.label(earlier), known.label(parent)
        reason = f"the step has led to {labels[0]}, and {step.target!r} now means {labels[1]}"
        hint = Remedy('in the option {transforms}, let "to" be "{}", which is {}', earlier.id.hex(), labels[0])
        raise refusal("PBIO_UNSTABLE_NUMBER", reason, hint, versions=labels)


def find_deriver(space: ChannelSpace, options: Options) -> Deriver:
    """Return a deriver for a commit that has no plan. It keeps the programs that it has compiled."""
    key = space, options.services
    if key not in _derivers:
        _derivers[key] = Deriver(space.formats, Source(services=options.services))
    return _derivers[key]


def write_options_to_key(options: Options) -> Hashable:
    """Return the options that all writes of a job have in common."""
    return options_to_key(replace(options, txn_version=None))


def _list_channels(state: State) -> list[ChannelInfo]:
    """Return one channel of each type, and channels with derived ones, the most recently used first."""
    latest = sorted(state.channels.values(), key=lambda info: info.last)
    of_type, parents = {info.format: info for info in latest}, state.parents
    return [info for info in reversed(latest) if info.id in parents or of_type[info.format] is info]
