"""`FieldTrack`: where one field is in each version of a record type."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from ecode.support.remedies import Remedy
from ecode.support.suggest import did_you_mean
from morph.evolution.changes import OF_MEANING, ChangeKind
from morph.evolution.lineages import Relative
from morph.units import Path, record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.explore.steps import VersionStep
from pbio_spark.explore.survey import FormatSurvey


class FieldTrack(NamedTuple):
    """
    Attributes:
        path: what the field is called by.
        family: all versions of its record type.
        paths: its path in the versions that store it, through declared and suspected renames.
    """

    path: Path
    family: list[Relative]
    paths: Mapping[Relative, Path]


def find_track(survey: FormatSurvey, field: str, among: Sequence[list[Relative]]) -> FieldTrack:
    """The field that a read of some families shows under a name: the oldest, or in a channel the newest.

    Raises PBIO_UNKNOWN_COLUMN, PBIO_SEVERAL_FORMATS.
    """
    names = {version: _name_fields(survey, version) for family in among for version in family}
    having = [family for family in among if any(field in names[version] for version in family)]
    families = [family for family in having if any(map(survey.count_records, family))] or having
    if not families:
        known = dict.fromkeys(name for own in names.values() for name in own)
        hint = did_you_mean(field, known) or "name a field with values, and a part of a structure as `a.b`"
        raise PbioError("PBIO_UNKNOWN_COLUMN", "no version has such a field", field=field, hint=hint)
    if len(families) > 1:
        reason = f"several record types have the field: {', '.join(family[-1].name for family in families)}"
        raise PbioError(
            "PBIO_SEVERAL_FORMATS", reason, field=field, hint=Remedy("choose one with the option {formatName}")
        )
    (family,) = families
    versions = [version for version in family if field in names[version]]
    start = versions[-1 if survey.inventory.places["channel"] else 0]
    return _follow(survey, family, _link_fields(survey.find_steps(family)), start, names[start][field])


def list_changed(survey: FormatSurvey) -> Iterator[tuple[FieldTrack, list[VersionStep]]]:
    """The fields that change their meaning or have a finding, each with the steps at which they do."""
    doubted: dict[tuple[str, str], list[Path]] = {}
    for step, finding, _ in survey.findings:
        doubted.setdefault((step.old.key, step.new.key), []).append(finding.path)
    for family in survey.families:
        steps = [step for step in survey.steps if step.new in family]
        links, tracks = _link_fields(steps), list[tuple[FieldTrack, list[VersionStep]]]()
        for step in steps:
            changes = (
                one for one in step.changes if one.kind in OF_MEANING or (one.kind is ChangeKind.UNIT and one.loss)
            )
            for path in dict.fromkeys([*(one.path for one in changes), *doubted.get((step.old.key, step.new.key), ())]):
                if known := next((at for track, at in tracks if track.paths.get(step.old) == path), None):
                    known.append(step)
                elif path in record_to_leaves(step.records[0]):
                    tracks.append((_follow(survey, family, links, step.old, path), [step]))
        yield from tracks


def _name_fields(survey: FormatSurvey, version: Relative) -> dict[str, Path]:
    return {".".join(path): path for path in record_to_leaves(survey.graph.known(version.key))}


_FieldLinks = Mapping[Relative, Sequence[tuple[Relative, Mapping[Path, Path]]]]
"""For each version its neighbours, with the paths that its fields have in them."""


def _link_fields(steps: Sequence[VersionStep]) -> _FieldLinks:
    links: dict[Relative, list[tuple[Relative, Mapping[Path, Path]]]] = {}
    for step in steps:
        successors = step.find_successors()
        links.setdefault(step.old, []).append((step.new, successors))
        links.setdefault(step.new, []).append((step.old, {new: old for old, new in successors.items()}))
    return links


def _follow(
    survey: FormatSurvey, family: list[Relative], links: _FieldLinks, start: Relative, path: Path
) -> FieldTrack:
    """Beyond a version that lacks the field, it continues where its name returns."""
    paths: dict[Relative, Path] = {}
    for first in (start, *family):
        if first not in paths and path in record_to_leaves(survey.graph.known(first.key)):
            paths[first], reached = path, [first]
            for version in reached:  # grows while it is walked
                for other, moves in links.get(version, ()):
                    if other not in paths and paths[version] in moves:
                        paths[other] = moves[paths[version]]
                        reached.append(other)
    return FieldTrack(path, family, {version: paths[version] for version in family if version in paths})
