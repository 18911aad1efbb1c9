"""The steps of a lineage: which version follows which, and what changed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from operator import itemgetter
from typing import TYPE_CHECKING

from ecode.types import Field, Record
from morph import Lineage, MorphError, Transform, TransformGraph
from morph.evolution.changes import OF_MEANING, ChangeKind, FieldChange, field_changes
from morph.evolution.declared import declared_changes
from morph.evolution.lineages import Relative
from morph.evolution.missing_steps import measure_nearness
from morph.evolution.moves import find_successors
from morph.evolution.renames import known_renames
from morph.graphs import list_components
from morph.history import History
from morph.transforms import BY_NAME, WAYPOINT, ComposedTransform
from morph.units import Path
from pbio_spark.explore.route_changes import list_route_changes
from pbio_spark.formats.type_names import TypeNames

if TYPE_CHECKING:
    from pbio_spark.explore.evidence.findings import Finding


@dataclass(frozen=True, slots=True)
class VersionStep:
    """From a version to a later one; `transform` fills the old one from the new one.

    Attributes:
        headers: for the old and the new version, the label of one of its C headers if the step concerns only that one.
    """

    old: Relative
    new: Relative
    changes: tuple[FieldChange, ...]
    type_names: TypeNames
    records: tuple[Record, Record]
    transform: Transform | None
    findings: tuple[Finding, ...] = ()
    headers: tuple[str, str] = ("", "")

    @property
    def is_own(self) -> bool:
        """Whether the option `transforms` bridges the step."""
        return self.transform is not None and self.transform.is_own

    @property
    def is_linked(self) -> bool:
        """Whether a transform bridges the step, even if its program is not known."""
        return self.transform is not None or self.old.key in self.new.older

    def list_shown(self) -> list[FieldChange]:
        """The changes for people: a change of unit takes the formula that converts it, and that is not listed again."""
        formulas = {change.path: change.formula for change in self.changes if change.kind in OF_MEANING}
        converted = {change.path for change in self.changes if change.kind is ChangeKind.UNIT and change.loss}
        shown = []
        for change in self.changes:
            if change.path in converted and change.kind is ChangeKind.UNIT:
                shown.append(replace(change, formula=formulas.get(change.path, "")))
            elif change.path not in converted or change.kind not in OF_MEANING:
                shown.append(change)
        return shown

    def detail(self, change: FieldChange) -> str:
        """What follows the name of a changed field: `int32`, `→ new_name`, `float32 → float64`, `= busy / 100`."""
        if change.kind in OF_MEANING:
            return change.formula.removeprefix(f"{'.'.join(change.path)} ")
        if change.kind is ChangeKind.UNWRITTEN:
            return "gets no value from the transform"
        before, after = before_and_after(change, self.type_names)
        if change.kind is ChangeKind.UNIT and change.formula:
            return f"{before} → {after}, {change.formula}"
        details = {ChangeKind.ADDED: after, ChangeKind.REMOVED: before, ChangeKind.RENAMED: f"→ {after}"}
        return details.get(change.kind) or f"{before or 'none'} → {after or 'none'}"

    def find_successors(self) -> dict[Path, Path]:
        """For each field of the old version that the new one still has, its path there."""
        return find_successors(self.changes, *self.records)


def steps_of(lineage: Lineage, *, only_declared: bool = False, united: Sequence[str] = ()) -> Iterator[VersionStep]:
    """Each version follows those that its transforms lead to; without any, the nearest earlier one of its name.

    Args:
        united: names that count as one.
    """
    by_key = {one.key: one for one in lineage.types}
    earlier: dict[str, list[Relative]] = {}
    graph = lineage.graph
    history = History(graph) if graph is not None and any(hop.is_own for hop in graph.transforms) else None
    for new in lineage.types:
        olds = [by_key[key] for key in new.older if key != new.key and by_key[key].name]
        name = united[0] if new.name in united else new.name
        for old in olds or _find_nearest(new, earlier.get(name, [])):
            if old.record is None or new.record is None:
                continue
            records = old.record, new.record
            transform = None if graph is None else _find_transform(graph, old, new)
            if transform is None and history is not None and (own := find_own_step(history, old, new)):
                yield own
            elif transform or not only_declared:
                changes = _list_changes(graph, (old.key, new.key), records, transform)
                yield VersionStep(old, new, changes, TypeNames(*records), records, transform)
        earlier.setdefault(name, []).append(new)


def _find_nearest(new: Relative, earlier: Sequence[Relative]) -> list[Relative]:
    """The nearest of some versions, and of several the latest; none if no type is described."""
    nearness = [(measure_nearness(new.record, old.record), old) for old in earlier if new.record and old.record]
    return [old for _, old in sorted(nearness, key=itemgetter(0))[-1:]]


def _find_transform(graph: TransformGraph, old: Relative, new: Relative) -> Transform | None:
    carried = (hop for key in (new.key, *new.others) for hop in graph.transforms_of(key))
    hops = (hop for hop in carried if hop.target in (old.key, *old.others) and not isinstance(hop, ComposedTransform))
    return max(hops, key=lambda hop: hop.is_own, default=None)


def find_own_step(history: History, old: Relative, new: Relative) -> VersionStep | None:
    """Return as one step the route by which the option `transforms` connects two versions, if it does."""
    route = history.find_routes(new.key).get(history.version_of(old.key), ())
    links = sum(not hop.source.startswith(WAYPOINT) and hop.target.startswith(WAYPOINT) for hop in route)
    # In place of two links, a read takes a direct one. The lineage lacks that, since it changes nothing.
    if links > 1 or not any(hop.is_own for hop in route) or old.record is None or new.record is None:
        return None
    records = old.record, new.record
    changes = field_changes(*records)
    with suppress(MorphError):  # The route cannot be taken in this direction.
        changes = list_route_changes(history.graph, route, *records)
    programs = "\n".join(hop.ecode for hop in route if hop.ecode != BY_NAME)
    transform = Transform(new.key, old.key, programs, is_own=True)
    return VersionStep(old, new, changes, TypeNames(*records), records, transform)


def _list_changes(
    graph: TransformGraph | None, keys: tuple[str, str], records: tuple[Record, Record], transform: Transform | None
) -> tuple[FieldChange, ...]:
    if graph is not None and transform is not None:
        with suppress(MorphError):  # reads do not use such a transform either
            return declared_changes(graph, transform)
    return field_changes(*records, {} if graph is None else known_renames(graph, *keys))


def families_of(lineage: Lineage, united: Sequence[str] = ()) -> list[list[Relative]]:
    """The record types that share a name, have one of the `united` names, or are linked by transforms, oldest first."""
    groups: list[list[object]] = [[("name", name) for name in united]]
    groups += [[one.key, *one.older, *([("name", one.name)] if one.name else [])] for one in lineage.types]
    rings: dict[object, list[object]] = {}
    for group in groups:
        for position, member in enumerate(group):
            rings.setdefault(member, []).append(group[position - 1])
    numbers = {member: number for number, members in enumerate(list_components(rings)) for member in members}
    families: dict[int, list[Relative]] = {}
    for one in lineage.types:
        families.setdefault(numbers[one.key], []).append(one)
    return list(families.values())


def before_and_after(change: FieldChange, type_names: TypeNames) -> tuple[str | None, str | None]:
    """The name, the unit or the type that a change is about, in the old and in the new version."""

    def describe(field: Field | None) -> str | None:
        if field is None:
            return None
        if change.kind is ChangeKind.UNIT:
            return field.notes.units
        return field.name if change.kind is ChangeKind.RENAMED else type_names.spell(field)

    if change.moved_to:
        return ".".join(change.path), ".".join(change.moved_to)
    return describe(change.old), describe(change.new)
