"""`Evolution`: a channel gets a later version of its type, one that it has skipped, or another `keep`, in one commit.

The kept events are read without the lock of the log, unless no value of their format can fail (`value_checks`). Those
that come meanwhile are read in the step that commits, and later ones are checked by their publishers (`Draft`).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cache, cached_property

from ecode.support.remedies import Remedy
from morph import PAPER, Policy, Rejection
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import Keep
from pbio_spark.channels.commits.commit import Evolve
from pbio_spark.channels.derive.check import check_derivation
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import ChannelInfo, State
from pbio_spark.channels.position import Position
from pbio_spark.channels.publish.admission import plan_as, some
from pbio_spark.channels.rejections import reject_events
from pbio_spark.channels.subscribe.data_files import DataFiles
from pbio_spark.channels.subscribe.follower import LogFollower
from pbio_spark.channels.subscribe.offset import LogOffset
from pbio_spark.channels.subscribe.reading import EventRange, FileRange
from pbio_spark.channels.types import AnyType, channel_format, successor_format
from pbio_spark.channels.upkeep.value_checks import may_refuse_values
from pbio_spark.channels.versions import check_last_program, find_version, has_earlier_program
from pbio_spark.engine.columns import RecordRoute
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import ReadPlanner
from pbio_spark.engine.reading.planning.column_paths import is_below
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.store import FormatStore, MemoryStore, stored_format
from pbio_spark.versioning.lineage import WHOLE, ChannelVersions, load_versions
from pbio_spark.versioning.names.spaces import check_evolution
from pbio_spark.versioning.schema_names import find_alias

_OF_VALUES = (
    "PBIO_REJECTED",
    "PBIO_TRAP",
    "PBIO_VALUE_BEYOND_TYPE",
    "PBIO_UNEXPECTED_NULL",
    "PBIO_INCOMPATIBLE_TYPE",
    "PBIO_DOUBTFUL_CODE",
)
"""The errors of events that are due to the new type, rather than to the space."""


class Evolution:
    """One request to evolve a channel.

    Attributes:
        version: after `commit`, the ID under which the channel has the given type.
    """

    def __init__(
        self,
        folder: Folder,
        history: CommitHistory,
        formats: FormatStore,
        info: ChannelInfo,
        type_: AnyType | None,
    ) -> None:
        """`type_` is None if only `keep` changes."""
        self._type, form = type_, None if type_ is None else successor_format(type_, info.types, formats)
        self._folder, self._history, self._formats, self._info, self._form = folder, history, formats, info, form
        self.version: str | None = None
        self._checked: tuple[tuple[str, ...], int] = (), 0
        """The versions that were checked, and the first commit whose events were not."""

    @cached_property
    def _trial(self) -> MemoryStore:
        """A type that is refused must not be stored: it would be the `latest` version for readers."""
        assert self._form is not None
        return MemoryStore([*self._formats, *self._form.history, self._form])

    def commit(self, keep: Keep | None) -> int | None:
        """Check everything and commit; returns the version, or None if nothing changes. Raises PBIO_CANNOT_EVOLVE."""
        if keep is not None and self._info.is_live:
            raise PbioError("PBIO_BAD_OPTION", "a live channel keeps no events", hint="leave keep= out")

        def change(state: State) -> Evolve | None:
            info = state.named(self._info, self._folder.root)
            types = self._list_types(info, state)
            if self._form is not None and types[-1] != info.format:
                self._formats.put(self._form)
            earlier = types[:-1] if types[-1] == info.format and types != info.types else None
            made = Evolve(info.id, types[-1], info.keep if keep is None else keep, earlier)
            return None if (types, made.keep) == (info.types, info.keep) else made

        state = self._history.snapshot()
        self._list_types(state.named(self._info, self._folder.root), state)
        return self._history.commit(change)

    def _list_types(self, info: ChannelInfo, state: State) -> tuple[str, ...]:
        """The versions of the channel, with the given one in its place."""
        if self._type is None or self._form is None:
            return info.types
        known = _find_known(self._type, self._form, info, self._formats)
        self.version = (known or self._form).id.hex()
        if self.version in info.types:
            check_last_program(self._form, known or self._form, info, self._formats)
            return info.types
        if info.derivation is not None:
            hint = "evolve the channel that it is derived from; replace_channel gives it other code and another type"
            raise self._refusal("it is derived, so its code decides its type", hint)
        if known is None:
            self._check(info, state, self._form)
            return *info.types, self.version
        place = load_versions(info.types, self._formats).ancestors[known]
        return *info.types[:place], self.version, *info.types[place:]

    def _check(self, info: ChannelInfo, state: State, form: Format) -> None:
        """Raise PBIO_CANNOT_EVOLVE unless the channel can have a new type."""
        for format_id in info.types:  # another program may have added one
            self._trial.put(stored_format(format_id, self._formats))
        evolved = replace(info, format=form.id.hex(), earlier=info.types)
        earlier = [stored_format(format_id, self._trial) for format_id in info.types]
        versions = ChannelVersions([*earlier, form], self._trial)
        if self._checked[0] != evolved.types:
            self._check_step(versions, earlier[-1], form, has_events=info.last >= info.first)
            self._checked = evolved.types, 0
        self._check_derivations(info, state, versions)
        if not info.is_live:
            self._check_events(versions, Position(max(info.first, self._checked[1])), Position(state.version + 1))
        self._checked = evolved.types, state.version + 1
        check_evolution(load_versions(info.types, self._formats), versions, self._formats, f"channel {info.name}")

    def _resolve(
        self, source: Format, target: Format, known: Iterable[Format], policy: Policy = PAPER
    ) -> RecordRoute | Rejection:
        planner = ReadPlanner.among(ReadRequest.of_type(target, policy=policy), known, self._trial)
        return planner.resolve(source, target)

    def _check_step(self, versions: ChannelVersions, old: Format, new: Format, *, has_events: bool) -> None:
        """Publishers and subscribers of the present version may still be running; the others go through it."""
        if versions.only_adds(old, new):
            return
        name = f"version {versions.label(old)}"
        link = Remedy("evolve(channel.format, new, changes=...)", shell="""--transform '{"changes": {...}}'""")
        # Without the implied step, which must convert nothing that a match by name would refuse.
        down = self._resolve(new, find_alias(old, new), versions.formats, WHOLE)
        up = self._resolve(old, new, versions.describe())
        if isinstance(down, Rejection):
            reason = f"subscribers of {name} could not read the new events\n{replace(down, hint='').explain()}"
            raise self._refusal(reason, Remedy("say what changes: {}", link))
        if isinstance(up, Rejection) or not has_events:  # an event of which nothing arrives is an error for its reader
            return
        waived = {name for step in new.transforms for name, text in step.upgrade if text is None}
        effects = [source.effect for source in down.plan.sources.values()] if down.plan else []
        sources, empty = ({".".join(path) for path in effect.sources} for effect in effects), _list_empty(up) - waived
        unfilled = (paths for paths in sources if all(is_below(path, empty) for path in paths))
        if lost := sorted(set[str]().union(*unfilled)):
            reason = f"events of {name} would lose values: their fields are made from {some(lost)}, and not the reverse"
            upgrade = Remedy("evolve(..., upgrade={{field: expression}})", shell='"upgrade" in --transform')
            hint = Remedy("say how old events fill the new fields: {}, or None for null", upgrade)
            raise self._refusal(reason, hint)

    def _check_derivations(self, info: ChannelInfo, state: State, versions: ChannelVersions) -> None:
        """Code goes on seeing the version that it was written for; the new events must fill what it reads."""
        for parent, child in _with_same_events(info, state):
            assert child.derivation is not None
            seen = channel_format(parent.as_of(child.input), self._formats)
            route = self._resolve(versions.formats[-1], seen, versions.describe())
            if isinstance(route, Rejection):
                reason = f"the derived channel {child.name!r} could not read the new events"
                raise self._refusal(reason, "replace its code, or drop it")
            if not (unfilled := _list_empty(route)):
                continue
            programs = check_derivation(seen, channel_format(child, self._formats), child.derivation).programs
            if child.derivation.transform is not None:
                programs = {what: program for what, program in programs.items() if what != "dequeue"}
            read = {path for program in programs.values() for path in program.analysis.reads.get("input", ())}
            if lost := sorted(path for path in read if is_below(path, unfilled)):
                reason = f"the derived channel {child.name!r} reads {some(lost)}, which the new events leave empty"
                raise self._refusal(reason, "fill it in the transform; or first replace that code, or drop the channel")

    def _check_events(self, versions: ChannelVersions, start: Position, end: Position) -> None:
        """Read the kept events whose values may not suit the new type. Those that `vacuum` removes do not matter."""
        follower = LogFollower(self._folder, self._history, [self._info], fail_on_loss=False, strict="silent")
        files = DataFiles(self._folder, self._history, fail_on_loss=False)

        @cache
        def trial_of(format_id: str) -> ReadPlan | None:
            """The result is None if the events of the format need not be read."""
            self._trial.put(form := stored_format(format_id, self._formats))
            if versions.only_adds(*versions.formats[-2:]) and form in versions.formats:
                return None
            if not versions.reaches_all(form):
                raise PbioError("PBIO_REJECTED", "no transform leads there", hint="link the formats")
            plan = plan_as(versions.formats[-1], versions, [form], self._trial)
            answer = plan.converters[form.id]
            if isinstance(answer, Rejection) and not any(
                pair.comparison.mismatch_ratio == 1 for pair in answer.considered[:1]
            ):
                raise reject_events(answer)  # it is not due to a step without a way back
            return plan if may_refuse_values(answer) else None

        for piece in follower.pieces(LogOffset(start), end):
            follower.forget(piece.version)
            try:
                if (plan := trial_of(piece.group.format)) is not None:
                    events = FileRange.of([piece], {self._info.id: self._info.name})
                    deque(files.read(plan, events), maxlen=0)
            except PbioError as error:
                if error.code not in _OF_VALUES:
                    raise
                raise self._unserved(piece, error) from error

    def _unserved(self, piece: EventRange, error: PbioError) -> PbioError:
        first = Position(piece.version, piece.group.file, piece.first)
        field = f" ({error.field})" if error.field else ""
        reason = (
            f"not all kept events from {first} on, of the format {piece.group.format}, can be read as the new type: "
        )
        hint = "give the new type a transform to that format, or an `upgrade` that suits its events; or let them expire"
        return self._refusal(f"{reason}{error.reason}{field}", hint)

    def _refusal(self, reason: str, hint: str) -> PbioError:
        reason = f"the channel {self._info.name!r} cannot evolve: {reason}"
        return PbioError("PBIO_CANNOT_EVOLVE", reason, file=self._folder.root, hint=hint)


def _list_empty(route: RecordRoute) -> set[str]:
    """The fields that are null in all events of a route."""
    return {".".join(path) for path, default in (route.plan.unwritten if route.plan else {}).items() if default is None}


def _find_known(type_: AnyType, form: Format, info: ChannelInfo, store: FormatStore) -> Format | None:
    """`find_version`, but other notes make a new version, and so does a correction of the current one's programs."""
    known = find_version(type_, info.types, store)
    if known is None or known == form or known.id.hex() not in info.types:
        return known
    is_correction = known.id.hex() == info.format and carries_transforms(form)
    if is_correction and has_earlier_program(form, info, store):  # An old sender takes no correction back.
        check_last_program(form, known, info, store)
    return None if is_correction or known.record != form.record else known


def _with_same_events(info: ChannelInfo, state: State) -> Iterator[tuple[ChannelInfo, ChannelInfo]]:
    """The derived channels whose code sees the events of a channel, at most filtered; each after its parent."""
    for child in state.children(info.id):
        yield info, child
        if child.derivation is not None and child.derivation.transform is None:
            yield from _with_same_events(child, state)
