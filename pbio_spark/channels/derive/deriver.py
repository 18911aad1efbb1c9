"""The events of derived channels, made as those of their parents are published, in any order.

The committer derives channels that need the order of their producers: see `ordered`.
"""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, TypeAlias

import numpy as np
from cachetools import LRUCache

import ecode
from ecode.columns import loop_kernels
from ecode.native import Kernel, adopt
from ecode.support.remedies import recall_hint
from pbio_spark.base.doubts import Doubt, Strict, report_doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.base.forks import fork_safe
from pbio_spark.channels.commits.derivation import NO_BLOCK, Derivation
from pbio_spark.channels.commits.groups import NO_NUMBER, Groups, Int64s
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.derive.check import Checked, alters, check_derivation, normal_form, with_copy
from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.losses import count_unreadable
from pbio_spark.channels.derive.services import as_first_derived, has_effect
from pbio_spark.channels.derive.source import Source, declared
from pbio_spark.channels.derive.step import (
    EventSlice,
    NativeStep,
    Stage,
    StageStep,
    Statics,
    StepResult,
    Tally,
    compiled,
    select,
)
from pbio_spark.channels.derive.step_doubts import find_block_doubt, list_step_doubts
from pbio_spark.channels.derive.writes import as_run
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.types import channel_format
from pbio_spark.engine.columns import Encoded
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore

_LEAST_KEPT = 256
_FORMATS_KEPT = 4
"""How many formats of its parent's events each derived channel keeps compiled steps for."""
_CACHING = fork_safe(threading.Lock())
"""Held while a cache of steps is used; a lock of its own would keep a deriver from being pickled."""


class Deriver:
    """Makes the events of derived channels. It caches compiled programs, and pickles with them.

    Attributes:
        source: the source that derives.
    """

    def __init__(self, formats: FormatStore, source: Source | None = None, strict: Strict | None = None) -> None:
        self.source = source or Source()
        self._formats = formats
        self._strict = strict
        self._steps: LRUCache[tuple[Stage, Format], tuple[StageStep, Doubt | None]] = LRUCache(_LEAST_KEPT)
        self._reported: set[Doubt] = set()
        self._loops: tuple[Kernel, ...] = ()

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)
        for kernel in self._loops:
            adopt(kernel)

    def derive(self, events: Sequence[Prepared], state: State) -> Derivatives:
        """The events of all channels that are derived from these, unless they must be made in order.

        An event on which a program traps is left out. Channels with the same events share their bytes. So does a
        channel with its parent, if it has all or none of each producer's events: positions keep their order.
        """
        made = Derivatives()
        copied: set[int] = set()
        parents = state.parents
        self._make_room(state)
        waiting = list(events)
        for one in waiting:  # grows while it is walked
            shared: _AllShared = {}
            for channel in sorted(parents.intersection(one.groups.rows["channel"].tolist())):
                parent = state.channels[channel]
                own = one.of_channels([channel])
                running = self.children(channel, state)
                suspended = {child.id for child in state.made_of(channel)} - {child.id for child in running}
                made.skipped.update(dict.fromkeys(suspended, own.groups.events))
                children = [child for child in running if not child.is_ordered]
                for child, alike in self._alike(own, parent, children, shared, made, copied):
                    made.report(child, [own], alike.made, alike.tally, alike.doubt)
                    if alike.tally.trapped:
                        made.lost[child.id] += self.count_lost(self.enqueue(parent, child), [own], alike.tally)
            found = [events for alike in shared.values() for events in alike.of_channels()]
            for alike in shared.values():
                if any(events.encoded is not one.encoded for events in alike.made):
                    copied |= {child.id for child in alike.channels}
            made.events += found
            waiting += found
        return made

    def _alike(
        self,
        events: Prepared,
        parent: ChannelInfo,
        children: Sequence[ChannelInfo],
        shared: _AllShared,
        made: Derivatives,
        copied: Collection[int],
    ) -> list[tuple[ChannelInfo, _Shared]]:
        """The events of some channels, derived from those of their parent; equal events are stored once.

        Args:
            shared: what was derived from these bytes, by source and code; it grows.
            made: is told of the channels whose events could not be derived.
            copied: channels with events after all of these in the file, so that no others may come before.
        """
        place = events.groups.rows[["start", "end"]].tobytes()
        new: list[tuple[_Shared, StageStep]] = []
        found: list[tuple[ChannelInfo, _Shared]] = []
        for child in children:
            key = place, _how(child), child.id not in copied
            try:
                if key not in shared:
                    step, doubt = self.step_of(child, self.enqueue(parent, child), events.format)
                    shared[key] = _Shared(may_refer=key[-1], doubt=doubt)
                    new.append((shared[key], step))
            except (PbioError, ecode.EcodeError) as error:
                made.refuse(child, error, [events])
                continue
            shared[key].channels.append(child)
            found.append((child, shared[key]))
        self._run(new, events)
        for child, one in found:
            if one.error is not None:
                made.refuse(child, one.error, [events])
        for key in [key for key, one in shared.items() if one.error is not None]:
            del shared[key]
        return [(child, one) for child, one in found if one.error is None]

    def _run(self, new: Sequence[tuple[_Shared, StageStep]], events: Prepared) -> None:
        """Derive the events of channels, once for all that are derived alike; filters run in one pass."""
        located = EventSlice(events.encoded, events.groups.ordinals)
        filters = [(one, step) for one, step in new if isinstance(step, NativeStep) and step.selects]
        alone = [(one, step) for one, step in new if not (isinstance(step, NativeStep) and step.selects)]
        try:
            selected = select([(step, one.values) for one, step in filters], located) if filters else []
        except Exception:  # the service of one of them has failed
            alone, filters, selected = list(new), [], []
        for (one, _), (came, tally) in zip(filters, selected, strict=True):
            one.tally = tally
            one.made = came_to_events([came], events, one.channels[0], events.format, located, one.may_refer)
        for one, step in alone:
            child = one.channels[0]
            try:
                one.made = run_step(step, events, child, None, one.tally, self.format_of(child), located)
            except Exception as error:  # a subscriber's code never fails the publisher
                one.error = error

    def children(self, channel: int, state: State) -> list[ChannelInfo]:
        """The channels that this source derives from one."""
        name = self.source.name
        found = (one for one in state.made_of(channel) if not state.derived.is_suspended(one.id, name, one.version))
        return [as_first_derived(child) if self._has_effects(child) else child for child in found]

    def _has_effects(self, child: ChannelInfo) -> bool:
        assert child.derivation is not None
        granted = (self.source.grants.get(declared(prototype).name) for prototype in child.derivation.services)
        return any(map(has_effect, filter(None, granted)))

    def warm(self, channel: int, form: Format, state: State) -> None:
        """Compile the derivations for events of a channel and a format. Those that fail are reported by `derive`."""
        self._make_room(state)
        self._loops = loop_kernels()
        waiting = [(state.channels[channel], form)]
        for parent, met in waiting:  # grows while it is walked
            for child in self.children(parent.id, state):
                with suppress(PbioError):
                    self._compile(stage := self.enqueue(parent, child), met)
                    waiting.append((child, stage.output or met))

    def check(self, parent: Format, own: Format, derivation: Derivation) -> Checked:
        """A checked derivation. Raises PBIO_BAD_PROGRAM, or whatever else prevents deriving a channel's events from the
        parent's own."""
        checked = check_derivation(parent, own, derivation)
        with suppress(_NotGrantedError):
            self._compile(self._enqueue(parent, own, checked.derivation), parent)
        return checked

    def enqueue(self, parent: ChannelInfo, child: ChannelInfo) -> Stage:
        """The stage that sees each event as it is published. Raises PBIO_BAD_PROGRAM for what the source does not
        grant."""
        assert child.derivation is not None
        parent = parent.as_of(child.input)
        parent_format, own = channel_format(parent, self._formats), channel_format(child, self._formats)
        stage = self._enqueue(parent_format, own, child.derivation)
        return replace(stage, lineage=parent.lineage) if parent.earlier or parent.later else stage

    def dequeue(self, child: ChannelInfo) -> Stage | None:
        """The stage that sees each event as it is committed to the log, if any."""
        how, own = child.derivation, channel_format(child, self._formats)
        assert how is not None
        if (how := as_run(how)).dequeue is None:
            return None
        if alters(how.dequeue):
            stage = self._stage(own, own, how, None, with_copy(how.dequeue))
        else:
            stage = self._stage(own, None, how, how.dequeue, None)
        return replace(stage, lineage=child.lineage) if child.earlier or child.later else stage

    def step_of(self, child: ChannelInfo, stage: Stage, form: Format) -> tuple[StageStep, Doubt | None]:
        """A stage, compiled for events of a format; and the doubt about their way to it, for the channel's readers.

        Raises what `compiled` and `pass_on` raise.
        """
        assert child.derivation is not None
        step, doubt = self._compile(stage, form)
        return step, self.pass_on(doubt or find_block_doubt(child.derivation.parameters), child)

    def pass_on(self, doubt: Doubt | None, child: ChannelInfo) -> Doubt | None:
        """Return the doubt for a channel's readers.

        A live channel has no commit that could carry it, so a strict source rejects the events with PBIO_REJECTED, and
        subscribers see a gap.
        """
        if doubt is None or not child.is_live:
            return doubt
        if resolve_strict(self._strict):
            raise PbioError("PBIO_REJECTED", doubt.reason, hint=f"{doubt.hint}, also where events are published")
        report_doubt(doubt, strict=False, reported=self._reported)
        return None

    def _compile(self, stage: Stage, form: Format) -> tuple[StageStep, Doubt | None]:
        with _CACHING:
            known = self._steps.get((stage, form))
        if known is None:
            step, code = compiled(stage, form, self._formats), f"{stage.filter or ''} {stage.transform or ''}"
            known = step, next(iter(list_step_doubts(code, stage.input, form, stage.lineage, self._formats)), None)
            with _CACHING:
                self._steps[stage, form] = known
        return known

    def count_lost(self, stage: Stage, events: Iterable[Prepared], tally: Tally) -> int:
        """How many of the traps are not the code's own."""
        return min(tally.trapped, count_unreadable(stage, events, self._formats))

    def format_of(self, channel: ChannelInfo) -> Format:
        """The format of a channel's type."""
        return channel_format(channel, self._formats)

    def _enqueue(self, parent: Format, own: Format, how: Derivation) -> Stage:
        how = as_run(how)
        return self._stage(parent, own if how.transform is not None else None, how, how.filter, how.transform)

    def _stage(
        self, input_: Format, output: Format | None, how: Derivation, filter_: str | None, transform: str | None
    ) -> Stage:
        try:
            functions = self.source.granted(how.services)
        except PbioError as error:
            raise _NotGrantedError(error.code, error.reason, hint=recall_hint(error)) from None
        most = self.source.max_cost
        # Only the types of the blocks matter: their values are arguments.
        parameters, state = (replace(block, text="") if block else NO_BLOCK for block in (how.parameters, how.state))
        return Stage(
            input_,
            output,
            filter_,
            transform,
            parameters,
            state,
            functions,
            how.max_cost if most is None else min(how.max_cost, most),
            how.is_ordered,
            is_tight=most is not None and most < how.max_cost,
            reads_zero=not how.keeps_nulls,
        )

    def _make_room(self, state: State) -> None:
        """Cache enough for all channels, with a few formats each; with a smaller cache, everything is recompiled."""
        most = _FORMATS_KEPT * sum(info.derivation is not None for info in state.channels.values())
        with _CACHING:
            if most > self._steps.maxsize:
                steps, self._steps = self._steps, LRUCache(2 * most)
                self._steps.update(steps)


class _NotGrantedError(PbioError):
    """A source does not grant what a derivation needs: another one may."""


@dataclass(slots=True)
class _Shared:
    """Events of all channels that are derived alike.

    Attributes:
        may_refer: whether they may be where the parent's are.
        doubt: about a stored step that the parent's events have taken.
        error: why there are none.
    """

    may_refer: bool
    doubt: Doubt | None
    channels: list[ChannelInfo] = field(default_factory=list)
    made: list[Prepared] = field(default_factory=list)
    tally: Tally = field(default_factory=Tally)
    error: Exception | None = None

    @property
    def values(self) -> Mapping[str, Any]:
        """Of their parameters."""
        assert self.channels[0].derivation is not None
        return self.channels[0].derivation.parameters.values

    def of_channels(self) -> list[Prepared]:
        """The events, with groups for each channel."""
        made = []
        for one in self.made:
            groups = one.groups.shared([child.id for child in self.channels])
            versions = [child.version for child in self.channels]
            groups.rows["derivation"] = np.tile(np.array(versions, np.int64), len(one.groups))
            made.append(replace(one, groups=groups))
        return made


_AllShared: TypeAlias = "dict[tuple[bytes, str, bool], _Shared]"


def run_step(
    step: StageStep,
    events: Prepared,
    child: ChannelInfo,
    statics: Statics | None,
    tally: Tally,
    own: Format,
    located: EventSlice | None = None,
) -> list[Prepared]:
    """What a step makes of events, for a channel.

    Args:
        statics: what its programs keep, if they do.
        own: the format of what its transform makes.
        located: where the events are in memory, if known.
    """
    assert child.derivation is not None
    located = located or EventSlice(events.encoded, events.groups.ordinals)
    came = step.run(located, child.derivation.parameters.values, statics, tally)
    return came_to_events(came, events, child, own, located)


def came_to_events(
    several: Iterable[StepResult],
    events: Prepared,
    child: ChannelInfo,
    own: Format,
    located: EventSlice,
    may_refer: bool = False,
) -> list[Prepared]:
    """What came of events, for a channel; `own` is the format of what a transform makes.

    Args:
        may_refer: whether events that a filter keeps may stay where they are, if it keeps all of a group or none.
    """
    made = []
    for came in several:
        if may_refer and came.encoded is None and (whole := whole_groups(events.groups, came.ordinals, child)):
            made.append(replace(events, groups=whole))
            continue
        form = events.format if came.encoded is None else own
        encoded = located.take(came.ordinals) if came.encoded is None else came.encoded
        groups = groups_of(events.groups, came.ordinals, encoded, child, form)
        if len(groups):
            made.append(Prepared(form, encoded, groups))
    return made


def whole_groups(parent: Groups, ordinals: Int64s, child: ChannelInfo) -> Groups | None:
    """The parent's groups that a filter keeps; None if it keeps only a part of some group."""
    first = np.searchsorted(ordinals, parent.rows["ordinal"])
    counts = np.searchsorted(ordinals, parent.rows["ordinal"] + parent.rows["count"]) - first
    if not len(ordinals) or not ((counts == 0) | (counts == parent.rows["count"])).all():
        return None
    groups = parent.take(np.flatnonzero(counts))
    rows = groups.rows
    rows["channel"], rows["sequence"], rows["derivation"] = child.id, NO_NUMBER, child.version
    return replace(groups, sequences={})


def groups_of(parent: Groups, ordinals: Int64s, encoded: Encoded, child: ChannelInfo, form: Format) -> Groups:
    """The groups of derived events, with the producers of the events that they were derived from."""
    first = np.searchsorted(ordinals, parent.rows["ordinal"])
    end = np.searchsorted(ordinals, parent.rows["ordinal"] + parent.rows["count"])
    kept = np.flatnonzero(first < end)
    first, end = first[kept], end[kept]
    groups = parent.take(kept)
    times = {
        i: known[ordinals[first[i] : end[i]] - groups.rows["ordinal"][i]] for i, known in groups.event_times.items()
    }
    rows = groups.rows
    rows["channel"], rows["format"], rows["sequence"] = child.id, 0, NO_NUMBER
    rows["derivation"] = child.version
    rows["ordinal"], rows["count"] = first, end - first
    rows["start"], rows["end"] = encoded.offsets[first], encoded.offsets[end]
    for i, known in times.items():
        rows["event_time"][i] = known[0]
    return Groups(rows, (form.id.hex(),), groups.producers, {}, times)


def _how(child: ChannelInfo) -> str:
    """A key that channels of one parent share if they have the same events."""
    assert child.derivation is not None
    # As text, since 2 and 2.0 are equal but differ for a program.
    how = replace(
        child.derivation,
        filter=normal_form(child.derivation.filter),
        transform=normal_form(child.derivation.transform),
        parent=0,
        shared=0,
        when="always",
        is_temporary=False,
        max_traps=0,
    )
    return repr((child.format, child.input, how))
