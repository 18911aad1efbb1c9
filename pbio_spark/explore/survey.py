"""`FormatSurvey`: the versions of an inventory, their steps, readers and layouts, each made at first use."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import accumulate

from ecode.types import Basic, Kind, Ref
from morph import Lineage, MorphError, Transform
from morph.evolution.changes import OF_MEANING, field_changes
from morph.evolution.lineages import Relative, labels_of
from morph.evolution.missing_steps import MissingSteps
from morph.evolution.moves import with_moves
from morph.evolution.suggest import changes_to_json
from morph.history import History
from morph.twins import count_nullable
from morph.units import count_paths, field_at
from pbio_spark.base.errors import PbioError
from pbio_spark.explore.evidence.findings import (
    Finding,
    FindingKind,
    brackets_to_finding,
    doubt_unsteady,
    find_remaining_jumps,
    find_undeclared,
    is_borne_out,
)
from pbio_spark.explore.evidence.profiles import ENOUGH, Profiles
from pbio_spark.explore.evidence.repairs import check_repair, list_converted
from pbio_spark.explore.evidence.samples import Profiler
from pbio_spark.explore.evidence.suggestions import (
    StepEntries,
    Suggestion,
    findings_to_moves,
    findings_to_renames,
    steps_to_entries,
    suggest_entries,
)
from pbio_spark.explore.gaps import find_lender, list_spans
from pbio_spark.explore.headers import HeaderVersions
from pbio_spark.explore.inventory import Advance, Inventory
from pbio_spark.explore.own_steps import inventory_to_lineage
from pbio_spark.explore.readings import Reading, readings_by
from pbio_spark.explore.steps import VersionStep, families_of, steps_of
from pbio_spark.formats import Format
from pbio_spark.formats.body.slots import slot_content, slot_size
from pbio_spark.formats.merge import nulls_to_pointers
from pbio_spark.formats.record_json import record_to_json
from pbio_spark.formats.type_names import TypeNames
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.names.lookup import find_alike

MOST_COMPARED = 100
"""Of more versions of one record type, only so many of the newest are compared all with all."""

MOST_RUN = 12
"""How many of the newest transforms are compiled and run on a sample."""

MOST_FIELDS_COMPARED = 2_000_000
"""Fewer versions are compared if the cells of their matrix would together have more fields, nested ones included."""


@dataclass(frozen=True, slots=True)
class ByteSpan:
    """The bytes of a field in its structure; padding has neither name nor type."""

    field: str | None
    type: str | None
    offset: int
    size: int
    is_pointer: bool = False


class FormatSurvey:
    """
    Attributes:
        title: the place, for people.
        labels: the version of each format, `name@version`, by its ID in hexadecimal.
        families: the described versions that share a name or are linked by transforms, oldest first.
    """

    def __init__(self, title: str, inventory: Inventory, advance: Advance) -> None:
        self.title, self.inventory, self._advance = title, inventory, advance
        self._profiler = Profiler(inventory)
        self.graph = inventory.to_graph()
        self.history = History(self.graph)
        unlogged = {key.hex() for key in inventory.declared if not inventory.records[key]}
        lineage = inventory_to_lineage(inventory)
        versions = lineage.types  # these keep their numbers, which are those of readers
        logged = tuple(version for version in versions if not unlogged >= {version.key, *version.others})
        self.lineage = Lineage(logged or versions, graph=lineage.graph)
        self.labels = labels_of(self.lineage.types)
        self.families = [[one for one in family if one.name] for family in families_of(self.lineage, inventory.united)]
        self._headers = HeaderVersions(inventory.raw, self.lineage.types)

    def formats(self) -> Iterator[tuple[Relative, Format]]:
        """Each format after its version. One without records is left out if its variant with nulls has them."""
        records = self.inventory.records
        for version in (one for family in self.families for one in family):
            formats = self.formats_of(version)
            most_nullable = max((count_nullable(form.record) for form in formats if records[form.id]), default=0)
            for form in formats:
                if records[form.id] or count_nullable(form.record) >= most_nullable:
                    yield version, form

    @cached_property
    def steps(self) -> list[VersionStep]:
        return [step for family in self.families for step in self.find_steps(family)]

    def find_steps(self, family: list[Relative]) -> list[VersionStep]:
        """Those of one family, for which no other is sampled."""
        keys = {version.key for version in family}
        return list(self._weigh([step for step in self._unweighed_steps if step.new.key in keys]))

    @cached_property
    def _unweighed_steps(self) -> list[VersionStep]:
        return list(map(self._headers.with_headers, steps_of(self.lineage, united=self.inventory.united)))

    @cached_property
    def undeclared(self) -> list[StepEntries]:
        """For each family the steps without a transform, also those between the C headers of one version."""
        entries = []
        for family in self.families:
            steps: list[VersionStep] = []
            for version in family:
                steps += (step for step in self.steps if step.transform is None and step.new == version)
                steps += map(self._with_brackets, self._headers.list_inner_steps(version))
            entries.append(steps_to_entries(steps))
        return entries

    @cached_property
    def suggestions(self) -> list[Suggestion]:
        """The entries that the option `transforms` still lacks."""
        return [suggestion for family in self.undeclared for suggestion in suggest_entries(family, self)]

    def is_redefined(self, version: Relative) -> bool:
        """Return True if the option `transforms` gives a name another meaning in the family of a version."""
        family = next(family for family in self.families if version in family)
        steps = (step for step in self.steps if step.is_own and step.new in family)
        return any(
            one.kind in OF_MEANING and field_at(step.records[1], one.path) for step in steps for one in step.changes
        )

    def profile(self, version: Relative, header: str = "") -> Profiles:
        """Profile the stored fields of a version; with the label of a C header, only in the logs of that."""
        return self._profiler.profile(self.formats_of(version), self._find_widest(version), header)

    def profile_or_borrow(self, version: Relative, header: str = "") -> Profiles:
        """Do as `profile`, but give the fields of a C header without logs the values that its neighbours have."""
        profiles = self.profile(version, header)
        if self.inventory.raw is None or self._has_records(version):
            return profiles
        steps = self._unweighed_steps
        lenders = {path: find_lender(version, path, steps, self._headers, self._has_records) for path in profiles}
        return {
            path: self.profile(*lender).get(path, profiles[path]) if lender else profiles[path]
            for path, lender in lenders.items()
        }

    def _profile_ends(self, step: VersionStep) -> tuple[Profiles, Profiles]:
        # A repair is judged by records alone, since a borrowed jump may belong to another entry.
        profile = self.profile if step.is_own else self.profile_or_borrow
        return profile(step.old, step.headers[0]), profile(step.new, step.headers[1])

    def _has_records(self, version: Relative) -> bool:
        return self.count_records(version) > 0

    def _find_widest(self, version: Relative) -> Format:
        return max(self.formats_of(version), key=lambda form: count_nullable(form.record))

    def formats_of(self, version: Relative) -> list[Format]:
        return [self.inventory.formats[bytes.fromhex(key)] for key in (version.key, *version.others)]

    def count_records(self, version: Relative) -> int:
        return sum(self.inventory.records[form.id] for form in self.formats_of(version))

    def _weigh(self, family: list[VersionStep]) -> Iterator[VersionStep]:
        """The steps of a family, of which those without a stored transform get the findings of their stored values."""
        pairs = [self._profile_ends(step) for step in family if not step.transform or step.is_own]
        weighed = doubt_unsteady([(old, new, find_undeclared(old, new)) for old, new in pairs])
        for step in family:
            if step.is_own:
                yield self._with_brackets(replace(step, findings=next(weighed)))
            elif step.transform:
                yield step
            else:
                findings = next(weighed)
                changes = field_changes(*step.records, findings_to_renames(step.records[0], findings))
                changes = tuple(with_moves(changes, findings_to_moves(findings), *step.records))
                yield self._with_brackets(replace(step, findings=findings, changes=changes))

    def _with_brackets(self, step: VersionStep) -> VersionStep:
        """Add the findings of the units in brackets. They replace the scales that values alone suggest."""
        found = {}
        for change, units in self._headers.list_unit_changes(step):
            path = tuple(change.path.split("."))
            if not change.is_settled or step.is_own:
                old, new = self._profile_ends(step)
                finding = brackets_to_finding(path, old[path], new[path], units, change.describe())
                # An entry that settles a change by a plain copy says that the comments are wrong. Values may refute it.
                if not change.is_settled or path in list_converted(step) or is_borne_out(finding):
                    found[path] = finding
        others = (one for one in step.findings if one.kind is not FindingKind.SCALED or one.path not in found)
        return replace(step, findings=(*found.values(), *others))

    def name_briefly(self, version: Relative, header: str = "") -> str:
        """For `from` or `to`: the label of its C header, or else its ID."""
        return header or self._headers.find_label(version) or version.key

    def spell(self, version: Relative, header: str = "") -> object:
        """For `from` or `to`: the label of its C header; or its type, which also serves files without the version; or
        its ID if that is ambiguous."""
        if (label := self.name_briefly(version, header)) != version.key:
            return label
        formats = self.formats_of(version)
        namesakes = Catalogue(form for form in self.inventory.formats.values() if form.name == version.name)
        with suppress(PbioError):
            text = record_to_json(nulls_to_pointers(self.graph.known(version.key)))
            if {*find_alike(text, namesakes)} <= {*formats}:
                return json.loads(text)
        return version.key

    @cached_property
    def findings(self) -> list[tuple[VersionStep, Finding, str | None]]:
        """Each with its suggestion as JSON. Those that put wrong values into a table come first, then the newest."""
        findings: list[tuple[VersionStep, Finding, str | None]] = []
        declared = [step for step in self.steps if step.transform and not step.is_own]
        declared = [
            step for step in declared if min(self.count_records(step.old), self.count_records(step.new)) >= ENOUGH
        ]
        for done, step in enumerate(declared := declared[-MOST_RUN:]):
            self._advance("transforms", done, len(declared))
            transformed = self._profiler.profile(self.formats_of(step.new), self._find_widest(step.old))
            findings += ((step, jump, None) for jump in find_remaining_jumps(self.profile(step.old), transformed))
        repaired = [step for step in reversed(self.steps) if step.is_own]
        repaired += self._list_spans() if repaired else ()
        for done, step in enumerate(repaired):
            self._advance("transforms", done, len(repaired))
            findings += ((step, finding, None) for finding in self._check_repair(step))
        markers = set()
        entries = {finding: changes_to_json(one.brief) for one in self.suggestions for finding in one.findings}
        for step, _ in reversed([pair for family in self.undeclared for pair in family]):
            for finding in step.findings:
                entry = entries.get(finding)
                if finding.kind is FindingKind.MARKER:
                    markers.add((step.old.key, finding.path))
                    if finding.new.marker is not None and (step.new.key, finding.new_path) in markers and not entry:
                        continue  # the next step reports it
                findings.append((step, finding, entry))
        for step, finding in self._find_brackets_beside_steps():
            if not any(known.path == finding.path and at.new.name == step.new.name for at, known, _ in findings):
                findings.append((step, finding, None))
        return sorted(
            findings, key=lambda row: (row[1].is_doubtful, row[1].scale is None, row[1].kind is FindingKind.RENAMED)
        )

    def _find_brackets_beside_steps(self) -> Iterator[tuple[VersionStep, Finding]]:
        """Yield what the units in brackets show between any two headers, also those that no step connects."""
        for change, step in self._headers.list_pairs():
            if change.is_settled and step.old != step.new:
                continue
            path, (old, new) = tuple(change.path.split(".")), self._profile_ends(step)
            finding = brackets_to_finding(path, old[path], new[path], change.units, change.describe())
            if not change.is_settled:
                yield step, replace(finding, is_doubtful=True)
            elif is_borne_out(finding):  # An entry that only copies leaves two equal structs one version.
                evidence = f"{finding.evidence}; the transform does not convert it"
                yield step, replace(finding, kind=FindingKind.JUMP, evidence=evidence)

    def _list_spans(self) -> Iterator[VersionStep]:
        """Yield the steps of the option `transforms` across versions without records, with their findings."""
        for family in self.families:
            for span in list_spans(family, self.steps, self.history, self._has_records):
                yield from self._weigh([self._headers.with_headers(span)])

    def _check_repair(self, step: VersionStep) -> Iterator[Finding]:
        read = self._profiler.profile_repaired
        as_old = partial(read, self.formats_of(step.new), self._find_widest(step.old), step.headers[1])
        as_new = partial(read, self.formats_of(step.old), self._find_widest(step.new), step.headers[0])
        return check_repair(step, *self._profile_ends(step), as_old, as_new)

    def flaw_of(self, transform: Transform) -> str:
        """Why a transform cannot be used; empty if it can."""
        if transform.is_own:  # A flaw in it was an error when the option was bound.
            return ""
        try:
            self.graph.program(transform)
        except MorphError as error:
            return error.reason
        return ""

    def _compared(self, family: list[Relative]) -> list[Relative]:
        """The newest versions whose matrix is within the limits, and at least one."""
        sizes = accumulate(count_paths(self.graph.known(version.key)) for version in family[: -MOST_COMPARED - 1 : -1])
        count = sum(number * size <= MOST_FIELDS_COMPARED for number, size in enumerate(sizes, 1))
        return family[-max(count, 1) :]

    @cached_property
    def matrices(self) -> list[tuple[list[Relative], list[list[Reading]]]]:
        """For each family its versions, and for each of them as a writer what each reader gets."""
        families = [self._compared(family) for family in self.families]
        done, total = 0, sum(len(family) ** 2 for family in families)
        made = []
        for family in families:
            missing = MissingSteps(self.history, [version.key for version in family])
            columns = []
            for reader in family:
                columns.append(list(readings_by(reader, family, missing, self.labels)))
                self._advance("readers", done := done + len(family), total)
            made.append((family, [list(row) for row in zip(*columns, strict=True)]))
        return made

    @property
    def problems(self) -> list[str]:
        """What could not be read, and what is left out."""
        found = [f"{where}: {error.reason} [{error.code}]" for where, error in self.inventory.problems]
        found += [problem for problem in self._profiler.problems if problem not in found]
        found += [
            f"a transform leads to the format {one.key}, which is not here"
            for one in self.lineage.types
            if not one.name
        ]
        return found + [
            f"only the newest {compared} of the {len(family)} versions of {family[-1].name} are compared"
            for family in self.families
            if len(family) > (compared := len(self._compared(family)))
        ]


def spans_of(form: Format) -> dict[str, list[ByteSpan]]:
    """The bytes of each structure of a format, from the first to the last."""
    lengths = {layout.name: layout.record_length for layout in form.structs}
    type_names = TypeNames(form.record)
    found = {}
    for layout, struct in zip(form.structs, form.record.structs, strict=True):
        spans, end = list[ByteSpan](), 0
        for place, field in sorted(zip(layout.fields, struct.fields, strict=True), key=lambda pair: pair[0].offset):
            if place.offset > end:
                spans.append(ByteSpan(None, None, end, place.offset - end))
            _, content = slot_content(field.type)
            is_in_place = isinstance(content, Ref) or (isinstance(content, Basic) and content.kind is not Kind.STRING)
            size = slot_size(field.type, lengths, form.pointer_size)
            spans.append(ByteSpan(field.name, type_names.spell(field), place.offset, size, not is_in_place))
            end = max(end, place.offset + size)
        if layout.record_length > end:
            spans.append(ByteSpan(None, None, end, layout.record_length - end))
        found[layout.name] = spans
    return found
