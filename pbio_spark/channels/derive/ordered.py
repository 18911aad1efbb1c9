"""The events of channels that must be derived in order, by the committer.

Only the committer sees all events of a batch, and each producer's events in order. For each producer in a commit, with
the producer's state from the log:

1. `filter` and `transform` see each event of the parent, in order;
2. `period` runs, if it is due;
3. `dequeue` sees the events from both, in order, as they are committed to the log.

The resulting state is committed with the events. Channels derived from these follow. On a live channel, the
third step is `dequeue_in_order`, when the subscribers have room.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from copy import deepcopy
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import numpy as np

import ecode
from ecode.support.remedies import Remedy
from morph.chains.checks import add_checks
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.commit import Change, Held
from pbio_spark.channels.commits.derivation import Derivation, ParameterBlock, block_to_inputs
from pbio_spark.channels.commits.groups import NO_NUMBER
from pbio_spark.channels.datafiles.prepared import Prepared, channels_of, items_to_prepared
from pbio_spark.channels.derive.check import EMITTED, period_params, shared_params
from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.deriver import Deriver, came_to_events, run_step
from pbio_spark.channels.derive.plain import explaining_refusals
from pbio_spark.channels.derive.step import EventSlice, NativeStep, Stage, StageStep, Statics, Tally
from pbio_spark.channels.derive.step_doubts import find_block_doubt, stored_to_doubt
from pbio_spark.channels.derive.timer import Period
from pbio_spark.channels.derive.writes import FIELD, as_run, written
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.engine.reading.request import PARAMETERS, STATE
from pbio_spark.formats import Format
from pbio_spark.wire.encode import encode
from pbio_spark.wire.writer import record_to_item

ENQUEUE, DEQUEUE, PERIOD = "enqueue", "dequeue", "period"
_DOUBT = "doubt"

MOST_EMITTED = 1000
"""The most events that one run may make."""


def due(ran: int, every: int, now: int) -> tuple[bool, int]:
    """Whether `period` is due at a time, after it ran at another (0: it never did); and what to record as its last run.

    The first event only starts the clock. A clock that jumps ahead causes one run; a clock that goes back by more than
    a period starts again.

    >>> due(0, 60, 1000), due(1000, 60, 1059), due(1000, 60, 1060), due(1000, 60, 9999), due(1000, 60, 900)
    ((False, 1000), (False, 1000), (True, 1060), (True, 9999), (False, 900))
    """
    if ran == 0 or now < ran - every:
        return False, now
    return (True, now) if now - ran >= every else (False, ran)


def run_period(program: ecode.Program, values: Mapping[str, Any], statics: Statics) -> list[dict[str, Any]]:
    """The events that one run makes, as plain values; `statics` is updated.

    Raises ecode.Trap, with `statics` as it was, for a program that traps or makes events without end.
    """
    given = {PARAMETERS: block_to_inputs(values)} if values else {}
    before = deepcopy(statics)
    made: list[dict[str, Any]] = []
    try:
        while True:
            outcome = program.run({EMITTED: len(made), **given}, statics)
            if outcome.returned:
                made.append(outcome.outputs["output"])
            if outcome.returned != 2:
                return made
            if len(made) == MOST_EMITTED:
                raise ecode.CostError(
                    f"period has made {MOST_EMITTED} events in one run", "return 1 for the last event of a run"
                )
    except BaseException:
        statics.clear()
        statics.update(before)
        raise


@dataclass(frozen=True, slots=True)
class Arrived:
    """Events of a commit, in order.

    Attributes:
        events: of one format.
        task: the number of the task that wrote them, among concurrent tasks; None if there was only one.
    """

    events: Prepared
    task: int | None = None


def derive_in_order(
    deriver: Deriver,
    arrived: Sequence[Arrived],
    state: State,
    now: int,
    quiet: Collection[Period] = (),
    doubted: Iterable[tuple[int, Doubt]] = (),
) -> Derivatives:
    """The events of all channels that must be derived in order from some, and of those derived from them.

    Args:
        arrived: all events of a commit, including those derived without order.
        now: in microseconds since 1970 UTC.
        quiet: periods that run, if they are due, although their producers have no events.
        doubted: the channels whose events have been derived with a doubt.
    """
    made = Derivatives(doubted=dict(doubted))
    timed = (state.channels[channel].derivation for channel, _ in quiet if channel in state.channels)
    of_channels: dict[int, list[Arrived]] = {how.parent: [] for how in timed if how and how.period}

    def arrive(some: Iterable[Arrived]) -> None:
        for one in some:
            for channel in channels_of([one.events]):
                of_channels.setdefault(channel, []).append(replace(one, events=one.events.of_channels([channel])))

    arrive(arrived)
    while of_channels:
        # A channel's ID is higher than its parent's, so all events of this channel are already present.
        parent = state.channels[min(of_channels)]
        events = of_channels.pop(parent.id)
        for child in deriver.children(parent.id, state):
            idle = [producer for channel, producer in quiet if channel == child.id]
            if not (child.is_ordered and (events or idle)):
                continue
            waits = child.is_live and child.derivation is not None and child.derivation.dequeue is not None
            found: list[Prepared] = []
            with _refusing(child, made, [one.events for one in events]):
                found = _Ordered(deriver, state, now, child, ENQUEUE if waits else None).run(events, idle, made)
            if waits:
                made.waiting[child.id] = found
                continue
            further = deriver.derive(found, state)
            made.events += found
            made.add(further)
            arrive(map(Arrived, [*found, *further.events]))
    return made


def dequeue_in_order(
    deriver: Deriver, child: ChannelInfo, events: Iterable[Prepared], state: State, now: int
) -> Derivatives:
    """What `dequeue` leaves of the `waiting` events of a live channel."""
    made = Derivatives()
    with _refusing(child, made, events):
        made.events = _Ordered(deriver, state, now, child, DEQUEUE).run([Arrived(one) for one in events], (), made)
    return made


@contextmanager
def _refusing(child: ChannelInfo, made: Derivatives, events: Iterable[Prepared]) -> Iterator[None]:
    """A subscriber's code never fails the publisher."""
    try:
        yield
    except Exception as error:
        made.refuse(child, error, events)


class _Ordered:
    """One channel in one commit. Computes once what all producers share."""

    def __init__(self, deriver: Deriver, state: State, now: int, child: ChannelInfo, only: str | None) -> None:
        """`only` is ENQUEUE for all steps but the last, DEQUEUE for that, and None for all."""
        assert child.derivation is not None
        self.deriver, self.state, self.now, self.only = deriver, state, now, only
        parent = state.channels[child.derivation.parent]
        self.how = as_run(child.derivation)
        self.child = replace(child, derivation=self.how)
        self.master = state.derived.blocks.get(child.derivation.shared) if child.derivation.writes else None
        """The block that its programs assign to."""
        self.values: ParameterBlock | None = None
        if child.derivation.writes and self.master is None:
            raise PbioError("PBIO_BAD_PROGRAM", "the source cannot write to the shared block")
        self.doubt: Doubt | None = None
        """About a stored step by which events have reached its code."""
        self.own, self.holder = deriver.format_of(child), deriver.source.holder
        self.enqueue, self.dequeue = deriver.enqueue(parent, child), None if only == ENQUEUE else deriver.dequeue(child)

    @cached_property
    def period(self) -> ecode.Program:
        """The program that makes events of its own."""
        assert self.how.period is not None
        params = [*period_params(self.own.record), *shared_params(self.how)]
        functions, limits = self.deriver.source.granted(self.how.services), ecode.Limits(budget=self.how.max_cost)
        return add_checks(ecode.compile(self.how.period, params, functions=functions, limits=limits), may_drop=True)

    def run(self, arrived: Sequence[Arrived], idle: Iterable[str], whole: Derivatives) -> list[Prepared]:
        """The channel's events, also for `idle` producers without any; its states and its report go to `whole`."""
        made: list[Prepared] = []
        states: list[tuple[int, str, Held]] = []
        known = self.state.derived
        tally = Tally()
        of_producers: dict[str, list[Prepared]] = {producer: [] for producer in idle}
        of_producers |= {producer or self.holder: events for producer, events in _by_producer(arrived, self.child)}
        before = {producer: self._held(producer) for producer in of_producers}
        # A refusal depends on these, too.
        whole.basis += [(self.child.id, producer, known.held(self.child.id, producer)) for producer in before]
        if (master := self.master) is not None:
            whole.blocks[master.id] = master.version
            self.values = whole.writes.get(master.id, master).parameters
        self.doubt = self.deriver.pass_on(find_block_doubt(self.values or self.how.parameters), self.child)
        steps = self._steps_apart(arrived)
        if steps is not None:
            made, afterwards = self._apart(arrived, steps, before, tally)
        else:
            afterwards = {}
            for producer, events in of_producers.items():
                found, afterwards[producer] = self._of_producer(events, producer, before[producer], tally)
                made += found
        new_doubt = self.doubt = self.doubt or whole.find_doubt(self.how.parent, self.state)
        for producer, held in before.items():
            after = afterwards[producer]
            if _DOUBT in held.text:
                self.doubt = self.doubt or Kept(self.how, held.text).doubt
            # Events that leave the state as it was might have changed it with their right values.
            if new_doubt is not None and after.text and (of_producers[producer] or after.text != held.text):
                after = Held(Kept(self.how, after.text).spell_with(new_doubt), after.ran)
            if self.how.period is not None:
                whole.due[self.child.id, producer] = after.ran + self.how.every
            # A period that has had nothing to do is worth no commit.
            if after != known.held(self.child.id, producer) and (arrived or made or after.text != held.text):
                self._check_size(after)
                states.append((self.child.id, producer, after))
        self._check_sizes(states)
        whole.states += states
        if master is not None and self.values is not None:
            block = replace(self.values, doubt=self.doubt.code if self.doubt else self.values.doubt)
            whole.writes[master.id] = Change(master.id, block, master.write_delay or 0)
            if block == master.parameters and block.doubt == master.parameters.doubt:
                del whole.writes[master.id]
        if self.only != ENQUEUE or tally.trapped or not made:  # `dequeue` may yet trap on them
            whole.report(self.child, [one.events for one in arrived], made, tally, self.doubt)
        if tally.trapped:
            whole.lost[self.child.id] += self.deriver.count_lost(self.enqueue, (one.events for one in arrived), tally)
        return made

    def _held(self, producer: str) -> Held:
        """The state of a producer. Up to release 0.9.0, named sources shared that of events without a producer."""
        known, channel = self.state.derived, self.child.id
        if producer == self.holder and producer not in known.states.get(channel, ()):
            report = known.reports.get(channel, {}).get(self.deriver.source.name)
            producer = "" if report is not None and report.seen else producer
        return known.held(channel, producer)

    def _step(self, stage: Stage, form: Format) -> StageStep:
        step, doubt = self.deriver.step_of(self.child, stage, form)
        self.doubt = self.doubt or doubt
        return step

    def _steps_apart(self, arrived: Sequence[Arrived]) -> list[NativeStep] | None:
        """The steps, if all programs can process the events of all producers in one call."""
        if self.how.period is not None or self.dequeue is not None or self.master is not None:
            return None
        steps = [self._step(self.enqueue, one.events.format) for one in arrived]
        count = sum(one.events.groups.events for one in arrived)
        apart = [step for step in steps if isinstance(step, NativeStep) and step.is_apart(count)]
        return apart if len(apart) == len(steps) else None

    def _apart(
        self, arrived: Sequence[Arrived], steps: Sequence[NativeStep], before: Mapping[str, Held], tally: Tally
    ) -> tuple[list[Prepared], dict[str, Held]]:
        """The results for all producers, and their states afterwards."""
        kept = {producer: Kept(self.how, held.text) for producer, held in before.items()}
        made: list[Prepared] = []
        for one, step in zip(arrived, steps, strict=True):
            groups = one.events.groups
            numbers = groups.rows["producer"]
            sorted_ = groups.take(np.argsort(numbers, kind="stable"))  # each producer's events stay in their order
            who, firsts = np.unique(sorted_.rows["producer"], return_index=True)
            stops = np.cumsum(sorted_.rows["count"])[np.append(firsts[1:], len(groups)) - 1]
            producers = [self.holder if number == NO_NUMBER else groups.producers[number] for number in who.tolist()]
            located, initial = EventSlice(one.events.encoded, sorted_.ordinals), step.statics
            with ExitStack() as all_:
                states = [all_.enter_context(kept[producer].of(ENQUEUE, initial)) for producer in producers]
                came = step.run_apart(located, stops, self.how.parameters.values, states, tally)
            made += came_to_events([came], one.events, self.child, self.own, located)
        return made, {producer: Held(kept[producer].text, held.ran) for producer, held in before.items()}

    def _of_producer(
        self, events: Sequence[Prepared], producer: str, held: Held, tally: Tally
    ) -> tuple[list[Prepared], Held]:
        """The results for one producer, and its state afterwards."""
        how, kept = self.how, Kept(self.how, held.text)
        if self.values is not None:
            kept.lend(self.values)
        queue = list(events) if self.only == DEQUEUE else self._through(self.enqueue, ENQUEUE, events, kept, tally)
        ran = held.ran
        if how.period is not None and self.only != DEQUEUE:
            is_due, ran = due(held.ran, how.every, self.now)
            if is_due:
                queue += self._period(kept, producer, tally)
        if self.dequeue is not None:
            queue = self._through(self.dequeue, DEQUEUE, queue, kept, tally)
        if self.values is not None:
            self.values = kept.take_back(self.values)
        return queue, Held(kept.text, ran)

    def _through(
        self, stage: Stage, place: str, events: Sequence[Prepared], kept: Kept, tally: Tally
    ) -> list[Prepared]:
        """The results of a stage, in the order of events."""
        made: list[Prepared] = []
        for one in events:
            step = self._step(stage, one.format)
            with kept.of(place, step.statics) as statics:
                made += run_step(step, one, self.child, statics, tally, self.own)
        return made

    def _period(self, kept: Kept, producer: str, tally: Tally) -> list[Prepared]:
        """The events that `period` makes of its own."""
        program, own = self.period, self.own
        with kept.of(PERIOD, program.statics) as statics:
            try:
                with explaining_refusals([program]):
                    events = run_period(program, self.how.parameters.values, statics)
            except Exception as error:  # a service may return anything
                tally.add(1, f"period: {error}")
                tally.runs += 1
                return []
        tally.emitted += len(events)
        if not events:
            return []
        items = [record_to_item(encode(own, values)) for values in events]
        offsets = np.cumsum([0, *map(len, items)])
        who = None if producer == self.holder else producer or None
        made = items_to_prepared(own, b"".join(items), offsets, self.child.id, who)
        made.groups.rows["derivation"] = self.child.version
        return [made]

    def _check_size(self, held: Held) -> None:
        most = self.deriver.source.max_state
        if len(held.text) > most and len(Kept(self.how, held.text).spell_with(None)) > most:
            raise PbioError(
                "PBIO_BAD_PROGRAM",
                f"the state takes {len(held.text)} characters, and the source allows {most} for a producer",
                hint="keep less, or open the space with source=Source(max_state=...)",
            )

    def _check_sizes(self, states: Sequence[tuple[int, str, Held]]) -> None:
        known, most = self.state.derived, self.deriver.source.max_states
        before = sum(len(known.held(channel, producer).text) for channel, producer, _ in states)
        size = known.sizes.get(self.child.id, 0) - before + sum(len(held.text) for _, _, held in states)
        if size > most:
            raise PbioError(
                "PBIO_BAD_PROGRAM",
                f"the states of all producers take {size} characters, and the source allows {most}",
                hint="keep less, or open the space with source=Source(max_states=...)",
            )


class Kept:
    """The state of a derivation's programs for one producer: the shared `state`, and their own static variables.

    As JSON text: `state`, and the static variables of each of `enqueue`, `dequeue` and `period`; those of `enqueue` are
    prefixed with the name of their program, so that they survive a replacement of code. `doubt` has the code of
    a doubt about a step by which events have reached the code.
    """

    def __init__(self, how: Derivation, text: str) -> None:
        self._made: dict[str, Any] = json.loads(text) if text else {}
        only = "filter." if how.transform is None else "transform." if how.filter is None else ""
        self._prefixes = {ENQUEUE: only}
        if how.state and STATE not in self._made:
            self._made[STATE] = how.state.values

    @property
    def text(self) -> str:
        """All current state as text; `""` if there is none."""
        return json.dumps(self._made) if self._made else ""

    @property
    def doubt(self) -> Doubt | None:
        """The doubt of all events that are made with this state."""
        return stored_to_doubt(self._made[_DOUBT], "they have reached its state") if _DOUBT in self._made else None

    def spell_with(self, doubt: Doubt | None) -> str:
        """`text`, with another doubt or none."""
        own = {key: value for key, value in self._made.items() if key != _DOUBT}
        return json.dumps(own if doubt is None else own | {_DOUBT: doubt.code})

    def lend(self, block: ParameterBlock) -> None:
        """Let the programs work on the values of a shared block."""
        self._made[STATE][FIELD] = block_to_inputs(block.values)

    def take_back(self, block: ParameterBlock) -> ParameterBlock:
        """The block that was lent, as it is now. Raises ValueError."""
        field = self._made[STATE].pop(FIELD)
        if not self._made[STATE]:
            del self._made[STATE]
        return written(block, field)

    @contextmanager
    def of(self, place: str, initial: Statics) -> Iterator[Statics]:
        """The state of the programs of one place, in a context that stores the new state."""
        made, prefix = self._made, self._prefixes.get(place, "")
        own = made.get(place, {})
        statics = {
            name: _from_json(made[STATE] if name == STATE else own.get(prefix + name, value))
            for name, value in initial.items()
        }
        yield statics
        if STATE in statics:
            made[STATE] = _to_json(statics[STATE])
        if own := {prefix + name: _to_json(value) for name, value in statics.items() if name != STATE}:
            made[place] = own


def _to_json(value: Any) -> Any:
    match value:
        case bytes():
            return value.decode("utf-8", "surrogateescape")
        case list() | tuple():
            return [_to_json(one) for one in value]
        case dict():
            return {name: _to_json(one) for name, one in value.items()}
    return value


def _from_json(value: Any) -> Any:
    match value:
        case str():
            return value.encode("utf-8", "surrogateescape")
        case list():
            return [_from_json(one) for one in value]
        case dict():
            return {name: _from_json(one) for name, one in value.items()}
    return value


def _by_producer(arrived: Sequence[Arrived], child: ChannelInfo) -> Iterator[tuple[str, list[Prepared]]]:
    """The events of each producer, in their order. Raises PBIO_BAD_PROGRAM if they have none."""
    found: dict[str, list[Prepared]] = {}
    tasks: dict[str, set[int]] = {}
    for one in arrived:
        groups = one.events.groups
        for i, row in enumerate(groups.rows):
            producer = "" if row["producer"] == NO_NUMBER else groups.producers[row["producer"]]
            found.setdefault(producer, []).append(replace(one.events, groups=groups.take(np.array([i]))))
            if one.task is not None and row["sequence"] == NO_NUMBER:
                tasks.setdefault(producer, set()).add(one.task)
    for producer, several in tasks.items():
        if len(several) > 1:
            whose = f"of producer {producer[:80]!r}" if producer else "without a producer"
            raise PbioError(
                "PBIO_BAD_PROGRAM",
                f"{child.name!r} keeps state, and {len(several)} tasks write events {whose} that have no order",
                hint=Remedy(
                    "name the columns of producers and numbers ({producerColumn}, {sequenceColumn}), or write in "
                    "one task (df.coalesce(1))"
                ),
            )
    yield from found.items()
