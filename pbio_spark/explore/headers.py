"""`HeaderVersions` tells which headers of `cHeader` a version has, and which units their comments give.

Equal structs are one version, although their comments may give different units. Such a version is *mixed*: its steps
start and end at single headers, and further steps lead from each of its headers to the next.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace
from itertools import pairwise
from typing import TYPE_CHECKING

from morph.evolution.lineages import Relative
from morph.transforms import record_to_meaning
from pbio_spark.explore.steps import VersionStep
from pbio_spark.formats.type_names import TypeNames
from pbio_spark.tables.options.unit_changes import LabelledStruct, UnitChange, label_structs

if TYPE_CHECKING:
    from pbio_spark.tables.options.raw_files import RawFiles


class HeaderVersions:
    """Relates the versions of a survey to the headers that declare them. Without `cHeader` it finds nothing."""

    def __init__(self, raw: RawFiles | None, versions: Iterable[Relative]) -> None:
        declared = () if raw is None else raw.versions
        self._structs = label_structs(declared)
        self._changes = () if raw is None else raw.unit_changes
        self._single = {one.pattern for one in declared if one.layout and len(one.layout.structs) == 1}
        self._versions = {key: version for version in versions for key in (version.key, *version.others)}
        self._mixed = {step.old for change, step in self.list_pairs() if step.old == step.new and not change.is_settled}

    def find_label(self, version: Relative) -> str:
        """Return a label by which `transforms` can name a version, or else an empty text."""
        return next((label for label in self._list_labels(version) if label in self._single), "")

    def with_headers(self, step: VersionStep) -> VersionStep:
        """Let a step lead from the first header of a mixed version, or to the last one that comes before."""
        if self._mixed.isdisjoint((step.old, step.new)):
            return step
        order = [one.label for one in self._structs]
        olds, news = self._list_labels(step.old) or [""], self._list_labels(step.new) or [""]
        earlier = [label for label in olds if label and news[0] and order.index(label) < order.index(news[0])]
        old = earlier[-1] if earlier else olds[0]
        return replace(
            step, headers=(old if step.old in self._mixed else "", news[0] if step.new in self._mixed else "")
        )

    def list_inner_steps(self, version: Relative) -> Iterator[VersionStep]:
        """Yield a step to each header of a mixed version but its first, from the last equal struct before it.

        That struct is of another version if an entry of `transforms` has already given it another meaning.
        """
        if version not in self._mixed or version.record is None:
            return
        meaning = record_to_meaning(version.record)
        equals = [one for one in self._structs if record_to_meaning(one.struct.format.record) == meaning]
        later = self._list_labels(version)[1:]
        for old, new in pairwise(equals):
            if new.label in later and (before := self._find_version(old)) is not None:
                yield replace(_make_step(before, version), headers=(old.label, new.label))

    def list_unit_changes(self, step: VersionStep) -> Iterator[tuple[UnitChange, tuple[str, str]]]:
        """Yield the changes between the two ends of a step, each with the unit of the old end and that of the new."""

        def is_end(struct: LabelledStruct, version: Relative, label: str) -> bool:
            return self._find_version(struct) == version and label in ("", struct.label)

        old, new = zip((step.old, step.new), step.headers, strict=True)
        for change in self._changes:
            if is_end(change.old, *old) and is_end(change.new, *new):
                yield change, change.units
            elif is_end(change.new, *old) and is_end(change.old, *new):
                yield change, (change.units[1], change.units[0])

    def list_pairs(self) -> Iterator[tuple[UnitChange, VersionStep]]:
        """Yield all changes, each with a step between its two versions, or between two headers of one version."""
        for change in self._changes:
            old, new = self._find_version(change.old), self._find_version(change.new)
            if old is not None and new is not None:
                headers = (change.old.label, change.new.label) if old == new else ("", "")
                yield change, replace(_make_step(old, new), headers=headers)

    def _find_version(self, one: LabelledStruct) -> Relative | None:
        return self._versions.get(one.struct.format.id.hex())

    def _list_labels(self, version: Relative) -> list[str]:
        return [one.label for one in self._structs if self._find_version(one) == version]


def _make_step(old: Relative, new: Relative) -> VersionStep:
    assert old.record is not None
    assert new.record is not None
    return VersionStep(old, new, (), TypeNames(old.record, new.record), (old.record, new.record), None)
