"""The steps of a lineage: which version follows which, and what changed."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING

from ecode.types import Field, Record
from morph import Lineage
from morph.evolution.changes import ChangeKind, FieldChange, field_changes
from morph.evolution.lineages import Relative
from morph.evolution.renames import known_renames
from pbio_spark.explore.type_names import TypeNames

if TYPE_CHECKING:
    from pbio_spark.explore.evidence.findings import Finding


@dataclass(frozen=True, slots=True)
class VersionStep:
    """From a version to a later one."""

    old: Relative
    new: Relative
    changes: tuple[FieldChange, ...]
    type_names: TypeNames
    records: tuple[Record, Record]
    findings: tuple[Finding, ...] = ()

    def detail(self, change: FieldChange) -> str:
        """What stands beside the name of a changed field: `int32`, `→ new_name`, `float32 → float64`."""
        before, after = before_and_after(change, self.type_names)
        details = {ChangeKind.ADDED: after, ChangeKind.REMOVED: before, ChangeKind.RENAMED: f"→ {after}"}
        return details.get(change.kind) or f"{before or 'none'} → {after or 'none'}"


def steps_of(lineage: Lineage) -> Iterator[VersionStep]:
    """Each version follows those that its transforms lead to; without any, the one before it of its name."""
    by_key = {one.key: one for one in lineage.types}
    latest: dict[str, Relative] = {}
    for new in lineage.types:
        olds = [by_key[key] for key in new.older if key != new.key and by_key[key].name]
        for old in olds or ([latest[new.name]] if new.name in latest else []):
            if old.record is not None and new.record is not None:
                renames = {} if lineage.graph is None else known_renames(lineage.graph, old.key, new.key)
                changes = field_changes(old.record, new.record, renames)
                yield VersionStep(old, new, changes, TypeNames(old.record, new.record), (old.record, new.record))
        latest[new.name] = new


def families_of(lineage: Lineage) -> list[list[Relative]]:
    """The record types that share a name or are linked by transforms, oldest first."""
    from networkx.utils import UnionFind

    linked = UnionFind()
    for one in lineage.types:
        linked.union(one.key, *one.older, *([("name", one.name)] if one.name else []))
    families: dict[object, list[Relative]] = {}
    for one in lineage.types:
        families.setdefault(linked[one.key], []).append(one)
    return list(families.values())


def before_and_after(change: FieldChange, type_names: TypeNames) -> tuple[str | None, str | None]:
    """The name, the unit or the type that a change is about, in the old and in the new version."""

    def describe(field: Field | None) -> str | None:
        if field is None:
            return None
        if change.kind is ChangeKind.UNIT:
            return field.notes.units
        return field.name if change.kind is ChangeKind.RENAMED else type_names.spell(field)

    return describe(change.old), describe(change.new)
