"""`SingleStep`: the code of derived live channels for one event at a time, without columns.

It takes the events that need no report. All others it leaves to `Deriver` and `derive_in_order`, with nothing changed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Literal

import pyarrow as pa

from pbio_spark.channels import times
from pbio_spark.channels.commits.commit import Held
from pbio_spark.channels.commits.derivation import Derivation
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.ordered import ENQUEUE, Kept, due
from pbio_spark.channels.derive.source import Source
from pbio_spark.channels.derive.step import NativeStep
from pbio_spark.channels.log.derived import ACCEPTED, Derived
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.engine.columns import Encoder, Item, RowDecoder, SingleConverter, format_to_row_encoder, samples_of
from pbio_spark.formats import Format

_MOST_PRODUCERS = 1024
"""How many states of one channel stay in the memory of kernels."""
_WORDIEST = 8
"""The most characters of JSON for one byte of state."""


@dataclass(frozen=True, slots=True)
class _Loan:
    """A converter that works on the state of a producer.

    Attributes:
        test: its predicate, if it is only a filter.
        statics: the memory of that state.
        held: the state when it was lent.
        most: the characters that it may come to.
    """

    converter: SingleConverter
    test: Callable[[Item], bool | None] | None
    statics: memoryview
    held: Held
    most: int


class SingleStep:
    """For the events of one format. While it has a producer's state, that in `Derived` is out of date.

    Attributes:
        channels: those that are derived alike.
        format: of their events.
        rivals: the steps of these channels for all formats.
        test: a faster `run` for a filter without state, while that has no trouble. It gives None if `run` must decide.
    """

    def __init__(
        self, step: NativeStep, how: Derivation, source: Source, derived: Derived, rivals: list[SingleStep]
    ) -> None:
        self.channels: list[ChannelInfo] = []
        self.rivals = rivals
        self.test: Callable[[Item], bool | None] | None = None
        self.format = step.format if step.encoder is None else step.encoder.plan.format
        self.format_id = self.format.id.hex()
        self._step, self._how, self._source, self._derived = step, how, source, derived
        self._is_ordered, self._holder, self._is_sampled = (
            how.is_ordered,
            source.holder,
            bool(samples_of(step.converter)),
        )
        self._encode = None if step.encoder is None else _RowsAsEvents(step.encoder).encode
        self._loans: dict[str, _Loan] = {}
        self._timed: set[str] = set()
        self._before: tuple[Item, memoryview, bytes] | None = None
        rivals.append(self)

    def run(self, item: Item, producer: str | None) -> Item | Literal[False] | None:
        """The derived event; False if the code refuses the item; None if it is left to the batch path, after `undo`."""
        holder = producer or self._holder if self._is_ordered else ""
        row: Any
        try:
            if (loan := self._loans.get(holder) or self._borrow(holder)) is None:
                return None
            if self._is_ordered:
                if self._how.period is not None and due(ran := loan.held.ran, self._how.every, times.now()) != (
                    False,
                    ran,
                ):
                    return None
                self._before = item, loan.statics, loan.statics.tobytes()
            if self._is_sampled:
                loan.converter.sample(self._step.sample())
            if loan.test is None or (row := loan.test(item)) is None:
                row = loan.converter.convert(item)
            if row is False or row is True:
                return row and item
            if row is not None and self._encode is not None and (event := self._encode(row)) is not None:
                return event
        except Exception:
            pass
        return None

    def undo(self, item: Item) -> None:
        """Take back what `run` has last done to the state, if that was for an item."""
        if self._before is not None and self._before[0] is item:
            self._before[1][:] = self._before[2]

    def give_back(self, producers: Iterable[str | None] | None = None) -> None:
        """Before the batch path sees events of some producers, or of any."""
        for holder in list(self._loans) if producers is None else [name or self._holder for name in producers]:
            if self._is_ordered and (loan := self._loans.get(holder)) is not None:
                kept = Kept(self._how, loan.held.text)
                with kept.of(ENQUEUE, self._step.statics) as statics:
                    statics |= loan.converter.runs[0].read_statics()
                self._derived.hold(self.channels[0].id, holder, Held(kept.text, loan.held.ran))
                del self._loans[holder]

    def follow_reports(self) -> None:
        """After the batch path, which must go on while it counts traps in a row or refuses the code."""
        if self._is_troubled():
            self.give_back()
            self._loans.clear()
            self.test = None

    def _is_troubled(self) -> bool:
        reports = ((self._derived.reports.get(child.id, {}).get(self._source.name), child) for child in self.channels)
        return any(
            report and report.version >= child.version and (report.in_a_row or report.status != ACCEPTED)
            for report, child in reports
        )

    def _borrow(self, holder: str) -> _Loan | None:
        if self._is_troubled() or (self._how.period is not None and holder not in self._timed):
            self._timed.add(holder)  # the batch path sets the timer
            return None
        for rival in self.rivals:
            rival.give_back([holder])
        if len(self._loans) == _MOST_PRODUCERS:
            self.give_back([next(iter(self._loans))])
        channel, step = self.channels[0].id, self._step
        kept = Kept(self._how, (held := self._derived.held(channel, holder)).text)
        with kept.of(ENQUEUE, step.statics) as statics:
            converter = step.given(self._how.parameters.values, statics)
        single = SingleConverter(converter, only_selects=step.selects, has_views=True)
        memory = single.runs[0].memory
        most = len(kept.text) + _WORDIEST * (memory["statics"].nbytes + memory["strings_size"])
        others = self._derived.sizes.get(channel, 0) + sum(
            loan.most for rival in self.rivals for loan in rival._loans.values()
        )
        if self._is_ordered and (most > self._source.max_state or most + others > self._source.max_states):
            return None
        test = single.to_predicate() if step.selects else None
        self._loans[holder] = _Loan(single, test, memory["statics"].data.cast("B"), held, most)
        if not (self._is_ordered or self._is_sampled):
            self.test = test
        return self._loans[holder]


@dataclass(slots=True)
class Fork:
    """What becomes of a channel's single events of one format.

    Attributes:
        others: the children that always need the batch path.
        below: of the other children that have some themselves.
        sole: its step, if nothing else becomes of the events.
    """

    channel: int
    format: Format
    steps: list[SingleStep] = field(default_factory=list)
    others: list[ChannelInfo] = field(default_factory=list)
    below: dict[int, Fork] = field(default_factory=dict)
    sole: SingleStep | None = None


def plan_fork(deriver: Deriver, state: State, channel: int, form: Format, known: list[SingleStep]) -> Fork:
    """`known` has the steps for other formats, with which the new ones take turns at the states; it grows."""
    fork, alike = Fork(channel, form), dict[object, SingleStep]()
    rivals = {single.channels[0].id: single.rivals for single in known}
    for child in state.children(channel):
        how, single = child.derivation, None
        assert how is not None
        with suppress(Exception):  # the batch path takes the events, or reports why not
            step, _ = deriver.step_of(child, deriver.enqueue(state.channels[channel], child), form)
            if isinstance(step, NativeStep) and not (how.dequeue or how.writes or step.converter.programs is None):
                key = child.id if how.is_ordered else (id(step), how.parameters.text)
                single = alike.get(key) or SingleStep(
                    step, how, deriver.source, state.derived, rivals.get(child.id, [])
                )
                alike[key] = single
        (fork.others if single is None else single.channels).append(child)
        if single is not None and state.children(child.id):
            fork.below[child.id] = plan_fork(deriver, state, child.id, single.format, known)
    fork.steps += alike.values()
    known += fork.steps
    if len(fork.steps) == 1 and not (fork.others or fork.below):
        fork.sole = fork.steps[0]
    return fork


class _RowsAsEvents:
    """Encodes the rows of a transform as its encoder does."""

    def __init__(self, encoder: Encoder) -> None:
        """Raises NotImplementedError for a type that only columns can write."""
        if (rows := format_to_row_encoder(encoder.plan.format, encoder.plan.schema)) is None:
            raise NotImplementedError(encoder.plan.format.name)
        self._encoder, self._item = encoder, rows.item

    def encode(self, row: dict[str, Any]) -> bytearray | None:
        return self._item(row) or self._item(
            {name: self._blanks.get(name) if value is None else value for name, value in row.items()}
        )

    @cached_property
    def _blanks(self) -> dict[str, Any]:
        """What becomes of fields that are never written."""
        plan = self._encoder.plan
        return (
            RowDecoder(plan.format).row(
                bytes(self._encoder.encode(pa.RecordBatch.from_pylist([{}], plan.schema)).buffer)
            )
            or {}
        )
