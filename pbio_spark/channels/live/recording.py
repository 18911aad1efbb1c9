"""`Recording`: the events of a live channel -> a durable channel, byte for byte."""

from __future__ import annotations

import threading
from collections.abc import Sequence
from itertools import combinations, groupby
from typing import TYPE_CHECKING, Self

import numpy as np

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.halving import try_in_halves
from pbio_spark.base.quantities import Duration, Size
from pbio_spark.channels import lifetime
from pbio_spark.channels.batcher import Batcher
from pbio_spark.channels.datafiles.prepared import Prepared, items_to_prepared
from pbio_spark.channels.live.deliveries import MALFORMED
from pbio_spark.channels.live.gaps import Gap
from pbio_spark.channels.live.inlet import Receipt
from pbio_spark.channels.live.messages import OVERHEAD, Events
from pbio_spark.channels.live.queue import Arrival
from pbio_spark.channels.live.subscription import LiveSubscription
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.named import AnyChannel
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.publisher import Publisher
from pbio_spark.channels.subscribe.options import seconds_of
from pbio_spark.formats import Format
from pbio_spark.formats.history import with_history
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.versioning.lineage import load_versions

if TYPE_CHECKING:
    from pbio_spark.channels.channel import Channel

LINGER = 0.5
"""For how many seconds events are collected for one commit, unless a source waits for them."""
_CAPACITY = 16 << 20
_IDLE = 0.1
_OF_VALUES = frozenset(
    f"PBIO_{word}"
    for word in ("BAD_STRING", "RECORD_EXPANDS", "RECORD_TOO_LARGE", "TRAP", "UNEXPECTED_NULL", "VALUE_BEYOND_TYPE")
)
"""The errors that concern one event, and not its format or the space."""


class Recording:
    """Stores the events of a live channel, from its creation until `close`. `ChannelSpace.record` creates it.

    Events keep their format, producer and event time. A `submit` with `delivery="sync"` returns when they are stored.
    If it is still open when the program ends, it is closed then.

    Attributes:
        events: how many it has stored.
        subscription: of the live channel; its `gaps` and `lost` say what is missing.
    """

    def __init__(
        self,
        subscription: LiveSubscription,
        publisher: Publisher,
        durable: ChannelInfo,
        admission: Admission,
        fail_on_loss: bool = True,
    ) -> None:
        self._fail_on_loss = fail_on_loss
        self.events, self.subscription = 0, subscription
        self._publisher, self._durable, self._admission = publisher, durable, admission
        self._batcher: Batcher[Arrival] = Batcher(self._commit, linger=LINGER, capacity=_CAPACITY)
        self._is_ending, self._met = False, set[Format]()
        self._unsigned: set[Receipt] = set()
        self._failure: Exception | None = None
        self._thread = threading.Thread(target=self._run, name="pbio recording", daemon=True)
        lifetime.close_at_exit(self.close, lifetime.ExitOrder.RECORDING)
        self._thread.start()

    def wait(self, timeout: Duration | None = None) -> None:
        """Wait until the recording has ended, or for some time. Raises what has ended it: the errors of `submit`, or
        PBIO_UNKNOWN_CHANNEL if a channel is dropped."""
        if lifetime.wait_for_thread(self._thread, seconds_of(timeout)):
            lifetime.forget(self.close)
        if self._failure is not None:
            raise self._failure

    def close(self) -> None:
        """Store all that has been submitted until now, or count it as lost, and end.

        Raises as `wait` does; PBIO_EVENTS_GONE if the recording has gaps, unless `fail_on_loss` is false.
        """
        self._is_ending = True
        self.wait()
        if self._fail_on_loss and (gaps := self.subscription.gaps):
            reason = f"the recording has gaps; the last, of process {gaps[-1].source[:40]!r}: {gaps[-1].reason}"
            hint = Remedies("all other events are stored", Remedy("with {fail_on_loss}=False it is no error"))
            raise PbioError("PBIO_EVENTS_GONE", reason, file=self._publisher.folder.root, hint=hint)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        self._fail_on_loss &= kind is None  # gaps do not take the place of an exception that is under way
        self.close()

    def _run(self) -> None:
        try:
            try:
                while not self._is_ending:
                    for arrival in self.subscription.arrivals(_IDLE):
                        self._add(arrival)
                        if self._is_ending:
                            break
                    self._batcher.check()
                for arrival in self.subscription.last_arrivals():
                    self._add(arrival)
            finally:
                self._batcher.close()
            self._batcher.check()
        except Exception as error:
            self._failure = error
        for receipt in self._unsigned:
            receipt.sign(False)
        self.subscription.abandon()

    def _add(self, arrival: Arrival) -> None:
        assert arrival.events is not None
        if arrival.receipt is not None:
            self._unsigned.add(arrival.receipt)
        self._batcher.put(arrival, len(arrival.events.items) + OVERHEAD)
        if arrival.receipt is not None:
            self._batcher.flush()

    def _commit(self, arrivals: list[Arrival]) -> None:
        sound: list[Arrival] = []
        events: list[Prepared] = []
        for _, together in groupby(arrivals, _kind):
            run, bad = list(together), dict[int, PbioError]()
            try:
                events += self._keep_good([one.events for one in run if one.events is not None], bad)
                sound += (one for one in run if not (bad and self._report_bad(one, bad)))
            except PbioError as error:
                if error.code not in MALFORMED:
                    raise
                for one in run:
                    self.subscription.expel(one, error)
        self.events += self._publisher.publish([events]).events
        for receipt in filter(None, (one.receipt for one in sound)):
            self._unsigned.discard(receipt)
            receipt.sign()

    def _keep_good(self, run: list[Events], bad: dict[int, PbioError]) -> list[Prepared]:
        """The events that the durable channel takes; `bad` gets the errors of the others, by their numbers."""
        try:
            return [self._prepared(run)]
        except PbioError as error:
            if error.code not in _OF_VALUES:
                raise
        good = []
        singles = [single for events in run for single in events.to_singles()]
        for part, outcome in try_in_halves(singles, self._prepared, _OF_VALUES):
            if isinstance(outcome, PbioError):
                bad[part[0].number] = outcome
            else:
                good.append(outcome)
        return good

    def _report_bad(self, arrival: Arrival, bad: dict[int, PbioError]) -> bool:
        """Report a gap for each bad event of a message; returns whether it has any."""
        assert arrival.events is not None
        numbers = range(arrival.events.number, arrival.events.number + arrival.events.count)
        errors = [bad[number] for number in numbers if number in bad]
        for error in errors:
            self.subscription.report(Gap(arrival.source, 1, error.reason))
        if errors and arrival.receipt is not None:
            self._unsigned.discard(arrival.receipt)
            arrival.receipt.sign(False)
        return bool(errors)

    def _follow_versions(self, form: Format) -> None:
        """Evolve the durable channel like the live one, if only their history says what events of a format mean."""
        space = self.subscription._space
        live, durable = space.history.channel(self.subscription.channel.id), space.channel(self._durable).info
        if live is not None and durable.format in live.lineage and (later := live.as_of(durable.format).later):
            versions = load_versions((durable.format, *later), space.formats)
            is_linked = load_versions(durable.types, space.formats).find_relative(form)
            is_known = is_linked or versions.only_adds(versions.formats[0], versions.formats[-1])
            if not is_known or _has_correction(versions.formats, space.formats):
                for version in versions.formats[1:]:
                    durable = space.evolve_channel(durable, version).info
        is_skipped = live is not None and form.id.hex() in live.skipped and durable.derivation is None
        if is_skipped and form in load_versions(durable.types, space.formats).ancestors:
            durable = space.evolve_channel(durable, form).info
            space.preparer.meant.pop(durable.id, None)  # The source has used that version, and not this program.
        self._durable = durable
        self._met.add(form)

    def _prepared(self, run: Sequence[Events]) -> Prepared:
        """Sequence numbers are left out: a source that starts again at 0 would have its events taken for known ones."""
        form = stored_format(run[0].format_id(), self._publisher.formats)
        if form not in self._met:
            self._follow_versions(form)
        sizes = [size for events in run for size in np.diff(events.offsets()).tolist()]
        times = [group.event_times_of(np.arange(group.count) + group.ordinal) for group in map(Events.group, run)]
        made = items_to_prepared(
            form,
            b"".join(events.items for events in run),
            np.cumsum([0, *sizes]),
            self._durable.id,
            run[0].producer,
            times=None if times[0] is None else np.concatenate([one for one in times if one is not None]),
        )
        self._admission.admit(self._durable, [form], made.encoded)
        return made


def record(live: Channel, durable: AnyChannel, capacity: Size, fail_on_loss: bool) -> Recording:
    """`ChannelSpace.record`."""
    space = live.space
    if not live.is_live:
        reason = f"the channel {live.name!r} is not live"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="its events are stored, and Spark reads it as it is")
    if isinstance(durable, str) and durable not in {info.name for info in space.channels()}:
        first, *later = (stored_format(version, space.formats) for version in live.info.types)
        space.create_channel(durable, first, exist_ok=True)
        for version in later:  # sources may still send each of them
            space.evolve_channel(durable, version)
    info = space.channel(durable).info.check_durable()
    admission = Admission(space.formats, is_foreign=True)
    admission.plans(info, [live.format])  # compiled before events wait
    subscription = live.subscribe(capacity=capacity, fail_on_loss=False)
    assert isinstance(subscription, LiveSubscription)
    return Recording(subscription, space.publisher, info, admission, fail_on_loss)


def _has_correction(versions: Sequence[Format], store: FormatStore) -> bool:
    """Whether a version replaces the step of an earlier one: it has the same type, and does not build on it."""
    return any(
        earlier.record == later.record and earlier not in with_history(later, store.get).history
        for earlier, later in combinations(versions, 2)
    )


def _kind(arrival: Arrival) -> tuple[object, ...]:
    events = arrival.events
    assert events is not None
    return arrival.source, events.format, events.producer, events.event_time is None
