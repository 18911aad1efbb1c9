"""Encoded events are read as the type of their channel, as its subscribers will: what fails is not published."""

from __future__ import annotations

import io
from collections import deque
from collections.abc import Iterable, Mapping, MutableMapping, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain

import pyarrow as pa
from cachetools import LRUCache

from ecode.types import Field, Record, references
from morph import Rejection, field_fits
from morph.evolution.edits import Insert, Move, Update, edit_script
from morph.explain import FIELDS_SHOWN
from morph.type_names import name_type
from morph.units import field_at
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.publish.grouping import column_of
from pbio_spark.channels.rejections import reject_events
from pbio_spark.channels.types import channel_format
from pbio_spark.channels.versions import check_known_programs
from pbio_spark.engine.columns import Encoded
from pbio_spark.engine.reading.parts import read_batches
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest, Selection
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.formats_to_graph import formats_to_history
from pbio_spark.formats.history import oldest_first, with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.lineage import WHOLE, ChannelVersions, load_versions
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.schema_names import find_alias

_FOREIGN_PLANS = 64
_LINK = "give their format a transform to its version: pbio_spark.evolve(version, format, changes={})"


class Admission:
    """Checks events and stores their formats; caches what it compiled, and pickles with it.

    Attributes:
        formats: the store of the space.
    """

    def __init__(self, formats: FormatStore, *, is_foreign: bool = False, checks_programs: bool = False) -> None:
        """
        Args:
            is_foreign: whether others encoded the events, so that their IDs and further fields are checked too.
                Threads must not share such a one.
            checks_programs: whether a program that the channel never had is refused. That is for publishers; an
                archive takes what shipped senders send, as a folder does.
        """
        self.formats = formats
        self._is_foreign = is_foreign
        self._checks_programs = checks_programs
        self._plans: MutableMapping[tuple[tuple[str, ...], frozenset[Format]], list[ReadPlan]]
        self._plans = LRUCache(_FOREIGN_PLANS) if is_foreign else {}
        self._stored: set[Format] = set()

    def admit(
        self, info: ChannelInfo, forms: Sequence[Format], encoded: Encoded, columns: Sequence[str] = ()
    ) -> list[pa.RecordBatch]:
        """Check events of some formats for a channel, and store the formats; returns some columns of the events.

        Raises what `plans`, `read_batches` and the format store raise, and PBIO_UNKNOWN_COLUMN.
        """
        found: list[pa.RecordBatch] = []
        if self._is_foreign or not all(self.is_safe(info, form) for form in forms):
            plans = self.plans(info, forms)
            for converter in plans[0].converters.values() if columns else ():
                if isinstance(converter, Rejection):
                    raise reject_events(converter)
            # A part never begins at offset 0, where a file has its magic.
            data = b"".join((b"\0", encoded.buffer))
            part = FilePart("the events", 1, len(data))
            if self._is_foreign:
                part = FilePart("", 1, len(data), 0, records=len(encoded.offsets) - 1)

            try:
                for batch in read_batches(plans[0], part, io.BytesIO(data)):
                    if columns:
                        found.append(pa.record_batch({name: column_of(batch, name) for name in columns}))
            except PbioError as error:
                if error.code == "PBIO_VALUE_BEYOND_TYPE":
                    error.hint = "correct the value, or evolve the channel to a type that holds it"
                raise
            for whole in plans[1:]:
                deque(read_batches(whole, part, io.BytesIO(data)), maxlen=0)
        for form in forms:
            self.store(form)  # the channel's own too, which a copy of the space may have lost
        return found

    def admit_evolved(self, events: Iterable[Prepared], channels: Mapping[int, ChannelInfo]) -> None:
        """Check those of some events that go to channels whose types have evolved. Raises what `admit` raises."""
        for one in events:
            for channel in set(one.groups.rows["channel"].tolist()):
                info = channels.get(channel)
                if info is not None and info.earlier and not self.is_safe(info, one.format):
                    self.admit(info, [one.format], one.encoded.take(one.of_channels([channel]).groups.ordinals))

    def is_safe(self, info: ChannelInfo, form: Format) -> bool:
        """Whether events need no check: none can fail as the channel's type, or a live one has them as a version."""
        own = channel_format(info, self.formats)
        if form.id.hex() not in info.earlier:
            return form == own
        return info.is_live or load_versions(info.lineage, self.formats).only_adds(form, own)

    def store(self, form: Format) -> None:
        """Store a format and its history for readers, before its first event."""
        if form not in self._stored or not self._stored.issuperset(form.history):
            self.formats.put(form)
            self._stored.update((form, *form.history))

    def plans(self, info: ChannelInfo, forms: Sequence[Format]) -> list[ReadPlan]:
        """The plan that reads events of some formats as the channel's type, then those that read them as a whole.

        Raises PBIO_REJECTED if a format does not reach that type; PBIO_BAD_ID, PBIO_FORMAT_CONFLICT,
        PBIO_TWO_PROGRAMS.
        """
        foreign = forms if self._is_foreign else ()
        for form in chain.from_iterable(map(oldest_first, foreign)):
            self._check_id(form)
        key = (info.format, *info.lineage), frozenset(forms)
        if key in self._plans:
            return self._plans[key]
        own = channel_format(info, self.formats)
        versions = load_versions(info.lineage, self.formats)
        for form in forms:
            if form not in versions.formats:
                self._check_format(info.name, versions, form)
                if self._checks_programs:
                    check_known_programs(form, info, self.formats)
        plans = [plan_as(own, versions, forms, self.formats)]
        for form in foreign:
            if form.record != own.record:
                with suppress(PbioError):  # it has no columns, so no reader reads it as a whole
                    whole = ReadRequest(Selection(record_to_arrow(form.record), ids=(form.id,)))
                    plans.append(ReadPlanner.among(whole, forms, self.formats).plan(InputSummary([form])))
        self._plans[key] = plans
        return plans

    def _check_format(self, channel: str, versions: ChannelVersions, form: Format) -> None:
        """Raise PBIO_REJECTED unless events fill one version, from which steps lead to the others."""
        if (version := versions.find_relative(form)) is None:
            filled = versions.find_filled(versions.find_root(form)) or versions.find_filled(form)
            version, *others = filled or versions.formats[-1:]
            for other in others:
                if paths := versions.list_redefined(version, other):
                    raise ambiguity_to_error(channel, versions, Ambiguity(tuple(paths), version, other), _LINK)
        known = [form, version, *versions.describe([form])]
        wanted = find_alias(version, with_history(form, self.formats.get))
        route = ReadPlanner.among(ReadRequest.of_type(wanted, policy=WHOLE), known, self.formats).resolve(form)
        if isinstance(route, Rejection):
            raise _rejected(route, form, version, channel)
        if not versions.reaches_all(form):
            reason = f"no transform leads from the events to the other versions of the channel {channel!r}"
            raise PbioError("PBIO_REJECTED", reason, format=f"{form.name} ({form.id.hex()})", hint=_LINK)

    def _check_id(self, form: Format) -> None:
        """Raise PBIO_BAD_ID or PBIO_FORMAT_CONFLICT for a format that has another format's ID."""
        if form in self._stored:
            return
        form.verify_id()
        known = self.formats.get(form.id)
        if known is not None and known != form:
            reason = "the space has another body with this ID"
            raise PbioError(
                "PBIO_FORMAT_CONFLICT",
                reason,
                format=f"{form.name} ({form.id.hex()})",
                hint="have the sender register its format again, so that the ID is the hash of the body",
            )


def plan_as(version: Format, versions: ChannelVersions, forms: Sequence[Format], store: FormatStore) -> ReadPlan:
    """How the subscribers of a version read events of some formats, without those of which no value arrives."""
    described = versions.describe(forms)
    sent = (older for form in forms for older in oldest_first(with_history(form, store.get)))
    planner = ReadPlanner.among(ReadRequest.of_type(version, (*described, *sent), on_reject="drop"), (), store)
    return planner.plan(InputSummary(forms, described, channel=version))


def ambiguity_to_error(channel: str, versions: ChannelVersions, ambiguity: Ambiguity, hint: str) -> PbioError:
    first, second = map(versions.label, sorted((ambiguity.first, ambiguity.second), key=versions.number))
    fields = some([".".join(path) for path in ambiguity.paths])
    reason = f"the events fit the versions {first} and {second} of the type of the channel {channel!r}, in which "
    return PbioError("PBIO_REJECTED", f"{reason}{fields} has different meanings", hint=hint)


def some(paths: list[str]) -> str:
    """A few names, and how many more there are.

    >>> some(["a", "b"])
    'a, b'
    """
    more = f" and {len(paths) - FIELDS_SHOWN} more" if len(paths) > FIELDS_SHOWN else ""
    return f"{', '.join(paths[:FIELDS_SHOWN])}{more}"


def _rejected(route: Rejection, form: Format, own: Format, channel: str) -> PbioError:
    """PBIO_REJECTED, for events of a format that do not reach the channel's type."""
    if unfilled := _unfilled_by_upgrade(form, own):
        reason = f"the events have an older version of the type of the channel {channel!r}, which takes only events "
        reason += f"that fill all its fields; nothing fills {some(unfilled)}"
        hint = "write the channel's version; or create the channel with the older one, which takes newer events too, "
        hint += "or with a format whose `upgrade` fills these fields"
    else:
        reason, remedy = _lacking(form, own, channel)
        reason += f"\n{replace(route, hint='').explain()}"
        hint = f"{remedy}, or add a transform to the channel's format (pbio_spark.formats.evolve)"
    return PbioError("PBIO_REJECTED", reason, format=f"{form.name} ({form.id.hex()})", hint=hint)


def _unfilled_by_upgrade(form: Format, own: Format) -> list[str]:
    """The fields of a channel's type that events of one of its older versions leave empty; none for other events."""
    history = formats_to_history((form, own, *own.history))
    if history.version_of(form.id.hex()) not in history.version_of(own.id.hex()).ancestors:
        return []
    route = ReadPlanner(ReadRequest.of_type(own)).resolve(form, own)
    return [] if isinstance(route, Rejection) or route.plan is None else list(map(".".join, route.plan.unwritten))


def _lacking(form: Format, own: Format, channel: str) -> tuple[str, str]:
    """Why events of a format do not reach a channel, in one sentence, and a remedy."""
    hidden = {field.name for struct in own.record.structs for field in struct.fields if field.notes.hidden}
    edits = edit_script(form.record, own.record).edits
    absent = [
        (edit.path if isinstance(edit, Insert) else edit.to, edit.declared)
        for edit in edits
        if isinstance(edit, Insert | Move)
    ]
    said = [f"{path} {type_}" for path, type_ in absent if path.rpartition(".")[2] not in hidden]
    lacking = f"lack {some(said)}, which the channel {channel!r} has"
    updates = [edit for edit in edits if isinstance(edit, Update)]
    others = [text for edit in updates if (text := _misfit(edit, form.record, own.record))]
    differing = f"have fields of other types than the channel {channel!r}" + (f": {some(others)}" if others else "")
    if said and others:
        return (
            f"the events {lacking}, and {differing}",
            "add the missing fields and give the others the channel's types",
        )
    if said:
        return f"the events {lacking}", "add the missing fields"
    return f"the events {differing}", "give the fields the channel's types"


def _misfit(edit: Update, mine: Record, theirs: Record) -> str:
    """A field whose values do not fit the channel's, with both types; empty if they do."""
    has = _find_field(mine, edit.path) or Field(edit.path, edit.old)
    wants = _find_field(theirs, edit.path) or Field(edit.path, edit.new)
    structures = [any(True for _ in references(field.type)) for field in (has, wants)]
    if all(structures) or (not any(structures) and field_fits(has, wants)):
        return ""
    return f"{edit.path} is {_type_text(has)} instead of {_type_text(wants)}"


def _find_field(record: Record, path: str) -> Field | None:
    return record.structs[0].find(path) or field_at(record, tuple(path.split(".")))


def _type_text(field: Field) -> str:
    name = name_type(field.type, field.notes, field.name)
    return f"{name} ({field.notes.units})" if field.notes.units else name
