"""Prepared events -> data files and one commit.

The steps of a commit; it is safe to die between any two:

1. Catch up with the log, and leave out events that it already has.
2. Write the data files durably; nothing refers to them yet. On a cluster, tasks have already done this.
   Derive what must be derived in order, and write it to one more file.
3. Append the commit at the next version. From then on all of it is published.

A writer that loses the race for a version starts again. It keeps its data files if the events to publish, and those
derived from them, have not changed.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import TypeAlias, TypeVar

from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.commit import LONGEST_TURN, Transaction, Turn
from pbio_spark.channels.commits.contents import Contents
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.timer import Period, PeriodTimer
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory, pause
from pbio_spark.channels.log.state import State
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.deduplicate import next_transaction
from pbio_spark.channels.publish.draft import Draft
from pbio_spark.channels.publish.packed import Packed, contents_of_all
from pbio_spark.formats.store import FormatStore

T = TypeVar("T")

_LOST, _PATIENCE = 3, 5.0
"""How many attempts a writer loses, and how many seconds it keeps trying, before it takes a turn."""


@dataclass(frozen=True, slots=True)
class Published:
    """The result of a publication.

    Attributes:
        version: of the commit; None if there was nothing new to publish, and for a live channel.
        events: how many events it published.
        known: how many had already been published, and were left out.
    """

    version: int | None
    events: int
    known: int


Unless: TypeAlias = "Callable[[State], Published | None]"
"""Tells, by the state of the log, whether a batch need not be published, and its result."""


@dataclass(frozen=True)
class Publisher:
    """Publishes events in one space.

    Attributes:
        folder, history, formats: of the space.
        deriver: makes the events of derived channels.
        has_timer: whether it runs `period` for producers that have fallen quiet, as long as it exists.
        on_write: is called after a commit in which code has written to a shared block.
        strict: that of the space.
    """

    folder: Folder
    history: CommitHistory
    formats: FormatStore
    deriver: Deriver
    has_timer: bool = True
    on_write: Callable[[], object] | None = None
    strict: Strict | None = None

    def publish(
        self,
        events: Sequence[Sequence[Prepared] | Packed],
        transaction: tuple[str, int] | None = None,
        *,
        fail_on_loss: bool = True,
        is_gapless: bool = False,
        after: int | None = None,
        unless: Unless | None = None,
    ) -> Published:
        """Publish the new events among some, and those derived from them: all or nothing.

        Args:
            events: the events for one data file each, or data files that tasks have written.
            fail_on_loss: whether it is an error if other events were published as the batch of that number; otherwise
                the batch counts as published.
            is_gapless: whether it is an error if the batch was not published but batches of higher numbers were;
                otherwise the number was skipped, and the batch is dropped with a doubt.
            after: the number that the previous batch must have; -1 if there must be none. Such a batch is committed
                even without events, so that the next one can follow it.
            unless: asked before each attempt whether the events are already published, and with which result.

        Raises:
            PbioError: PBIO_UNKNOWN_CHANNEL if a channel has been dropped meanwhile; PBIO_OUT_OF_ORDER if a producer's
                events arrive out of the order of their numbers; PBIO_OTHER_BATCH, also if the previous batch is not
                `after`; PBIO_FILE_SYSTEM and the like. PBIO_OUTCOME_UNKNOWN, if the file system failed and events may
                have been published: publishing them again with the same numbers or transaction is safe.
        """
        draft, numbered = self.draft(events), None
        if transaction is not None:
            contents = (one.contents if isinstance(one, Packed) else contents_of_all(one) for one in events)
            numbered = Transaction(*transaction, contents=sum(contents, Contents()))

        def attempt(state: State, holder: str) -> Published | None:
            found = None if unless is None else unless(state)
            due = None
            if numbered is not None and found is None:
                try:
                    due = next_transaction(
                        self.history,
                        numbered,
                        draft,
                        fail_on_loss=fail_on_loss,
                        is_gapless=is_gapless,
                        after=after,
                        strict=self.strict,
                    )
                except PbioError as error:
                    if error.code == "PBIO_OTHER_BATCH":
                        draft.discard()
                    raise
            is_known = found is not None or (numbered is not None and due is None)
            new = 0 if is_known else draft.pack(state)
            if is_known or (not new and after is None):
                draft.discard()
                return found or Published(None, 0, draft.events)
            version = draft.append(state, due, holder)
            return None if version is None else Published(version, new, draft.events - new)

        return self.commit(attempt)

    def draft(self, events: Iterable[Sequence[Prepared] | Packed]) -> Draft:
        """The draft of a commit of events, given as for `publish`."""
        return Draft(self.folder, self.history, self._admission, self.deriver, events, self._timer)

    @cached_property
    def _admission(self) -> Admission:
        return Admission(self.formats)

    @cached_property
    def _timer(self) -> PeriodTimer | None:
        return PeriodTimer(self._run_periods) if self.has_timer else None

    def _run_periods(self, due: list[Period]) -> None:
        draft = Draft(self.folder, self.history, self._admission, self.deriver, (), self._timer, due)
        self.commit(lambda state, holder: draft.append(state, None, holder))

    def commit(self, attempt: Callable[[State, str], T | None]) -> T:
        """Repeat an attempt to commit until it has a result; it takes the current state and this writer's name."""
        holder, first, lost, longest = uuid.uuid4().hex, time.monotonic(), 0, 0.0

        def take_turn(_: State) -> Turn:
            return Turn(holder, min(max(1000, int(4000 * longest)), LONGEST_TURN))

        while True:
            begun = time.monotonic()
            with self.history.lock:
                before = self.history.catch_up().version
                published = attempt(self.history.state, holder)
                has_written = self.history.state.control > before
            if has_written and self.on_write is not None:
                with suppress(PbioError):  # the commit stands
                    self.on_write()
            if published is not None:
                return published
            took = time.monotonic() - begun
            longest = max(longest, took)
            if lost >= _LOST and time.monotonic() - first > _PATIENCE:
                # Other writers or changed derivations were always faster. A writer must not starve.
                self.history.commit(take_turn)
            else:
                pause(lost, took)
            lost += 1
