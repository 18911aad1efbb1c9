"""`Draft`: the data files of one commit, made again if the log moves on so that they no longer suit it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import times
from pbio_spark.channels.commits.commit import Data, EventFile, Transaction
from pbio_spark.channels.commits.contents import Contents
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared, without
from pbio_spark.channels.datafiles.writer import read_back, write_events
from pbio_spark.channels.derive.derivatives import Derivatives
from pbio_spark.channels.derive.deriver import Deriver
from pbio_spark.channels.derive.ordered import Arrived, derive_in_order
from pbio_spark.channels.derive.services import ServiceCalls
from pbio_spark.channels.derive.timer import Period, PeriodTimer
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import State
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.deduplicate import known_of
from pbio_spark.channels.publish.packed import Packed, pack, remove_files
from pbio_spark.channels.publish.replays import contents_as_published


class _Part:
    """The events for one data file: in memory, or in the file that a task wrote.

    Attributes:
        groups: of all of them, known ones included.
        known: those that `packed` leaves out, as `known_of` says it.
        control: as in `Packed`.
    """

    def __init__(self, events: Sequence[Prepared] | Packed) -> None:
        self.packed = events if isinstance(events, Packed) else None
        self.events = () if isinstance(events, Packed) else events
        self.groups = events.own if isinstance(events, Packed) else Groups.concat(one.groups for one in events)
        self.known: Mapping[int, int] = {}
        self.calls = events.calls if isinstance(events, Packed) else ServiceCalls()
        self.control = events.control if isinstance(events, Packed) else -1


class Draft:
    """Everything that one commit will publish. Use it with the lock of the history.

    Attributes:
        events: how many were submitted, known ones included.
    """

    def __init__(
        self,
        folder: Folder,
        history: CommitHistory,
        admission: Admission,
        deriver: Deriver,
        events: Iterable[Sequence[Prepared] | Packed],
        timer: PeriodTimer | None = None,
        quiet: Sequence[Period] = (),
    ) -> None:
        """
        Args:
            timer: is told when the periods of these events are due.
            quiet: as for `derive_in_order`.
        """
        self._timer, self._quiet, self._calls = timer, quiet, ServiceCalls()
        self._folder, self._history, self._admission, self._deriver = folder, history, admission, deriver
        self._formats = admission.formats
        self._parts = [_Part(one) for one in events]
        self.events = sum(part.groups.events for part in self._parts)
        self._ordered = Derivatives()
        """What was derived in order."""
        self._ordered_files: list[EventFile] = []
        self._data: Data | None = None
        self._cuts: tuple[int, int] | None = None

    def pack(self, state: State) -> int:
        """Have the events that the log lacks in data files; returns how many they are.

        Raises as `known_of` and `Admission.admit` do.
        """
        # A writer that has slept through a cut may have lost its files to the vacuum.
        cuts = state.cut, self._history.cut
        has_slept, self._cuts = self._cuts not in (None, cuts), cuts
        known = known_of([part.groups for part in self._parts], state, state.sequences)
        for part, own in zip(self._parts, known, strict=True):
            if part.control != state.control:
                self._admit(part, state)
            if part.packed is not None:
                is_lost = has_slept and any(self._folder.size(file.path) is None for file in part.packed.files)
                if part.known == own and part.packed.is_current(state) and not is_lost:
                    continue
                part.events = self._load(part)
                remove_files(self._folder, part.packed.files)
                part.packed = self._data = None
            if new := without(part.events, own):
                part.packed = pack(self._folder.add, self._deriver, new, state, calls=part.calls)
                part.known, self._data = own, None
        return sum(one.own.events for one in self._packed)

    def _admit(self, part: _Part, state: State) -> None:
        """Check events again if their channel has evolved: it may have done so since they were prepared."""
        if any(state.channels[channel].earlier for channel in set(part.groups.rows["channel"].tolist())):
            events = self._load(part)
            try:
                self._admission.admit_evolved(events, state.channels)
            except PbioError:
                self.discard()
                raise
        part.control = state.control

    def append(self, state: State, transaction: Transaction | None, holder: str) -> int | None:
        """Commit what `pack` made; returns the version, or None if another writer was faster or has its turn.

        If quiet periods have made nothing, there is no commit, and the version is the last one.
        """
        if self._data is None or not self._ordered.is_current(state, times.now()):
            self._data = self._history.with_directory(self._to_data(state))
        data = replace(self._data, control=state.control, transaction=transaction)
        is_void = self._quiet and not (self._ordered.events or self._ordered.states or self._ordered.writes)
        version = state.version if is_void else self._history.append(data, holder)
        if version is not None and self._timer is not None:
            self._timer.set(self._ordered.due)
        return version

    def count_new(self) -> int:
        """How many events are not known by their sequence numbers; all, if they could not be published."""
        state = self._history.state
        try:
            known = known_of([part.groups for part in self._parts], state, state.sequences)
        except PbioError:
            return self.events
        return self.events - sum(sum(counts.values()) for counts in known)

    def recount(self, published: Groups) -> Contents:
        """The contents of all submitted events, with the format IDs of published groups. Raises as `read_back` does."""
        submitted = (events for part in self._parts for events in self._load(part))
        return sum((contents_as_published(events, published, self._formats) for events in submitted), Contents())

    def _load(self, part: _Part) -> Sequence[Prepared]:
        if part.events or part.packed is None:
            return part.events
        return read_back(self._folder, self._formats, part.packed.files, part.groups)

    def discard(self) -> None:
        """Remove the data files, to which nothing refers."""
        remove_files(self._folder, [*(file for packed in self._packed for file in packed.files), *self._ordered_files])

    @property
    def _packed(self) -> list[Packed]:
        return [part.packed for part in self._parts if part.packed is not None]

    def _to_data(self, state: State) -> Data:
        """The commit of the data files, and of one more with the events that are derived from them in order."""
        packed, reports = self._packed, Derivatives()
        files: list[EventFile] = []
        parts: list[Groups] = []
        for batch in packed:
            parts += [groups.moved(len(files), 0, 0) for groups in (batch.own, batch.derived)]
            files += batch.files
        remove_files(self._folder, self._ordered_files)
        self._ordered, self._ordered_files = self._derive_in_order(state), []
        if self._ordered.events:
            written, _, groups = write_events(self._folder.add, (), self._ordered.events, state)
            self._ordered_files += written
            parts.append(groups.moved(len(files), 0, 0))
        for derived in (*(one.reports for one in packed), self._ordered):
            reports.add(derived)
        # Also if all derived channels are suspended, so that this source derived nothing.
        has_derived = self._quiet or any(one.descendants for one in packed)
        data = reports.to_data(state, self._deriver.source.name if has_derived else "")
        return replace(data, files=(*files, *self._ordered_files), groups=Groups.concat(parts).in_order())

    def _derive_in_order(self, state: State) -> Derivatives:
        children = (state.channels[child] for one in self._packed for child, _ in one.descendants)
        parents = sorted({how.parent for child in children if (how := child.derivation) and how.is_ordered})
        if not (parents or self._quiet):
            return Derivatives()
        arrived = [
            Arrived(events, one.task)
            for one in (self._packed if parents else ())
            for events in one.events_of(parents, self._folder, self._formats)
        ]
        doubted = [pair for one in self._packed for pair in one.reports.doubted.items()]
        with self._calls.attempt():
            return derive_in_order(self._deriver, arrived, state, times.now(), self._quiet, doubted)
