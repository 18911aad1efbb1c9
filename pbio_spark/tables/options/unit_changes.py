"""Finds the members whose comments give another unit in a later header of `cHeader`, such as `[%]` and `[0.1 %]`.

No format states such a unit, so a read would put both kinds of numbers into one column. That is a doubt until it is
*settled*: the entries of `transforms` must lead from one struct to the other, and one on that way must name the member.
All pairs of structs are compared, since an entry for one header also applies to any other with an equal struct.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, NamedTuple

from ecode.support.remedies import Remedy
from morph.transforms import record_to_meaning
from morph.units import field_at
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.c.bracket_units import find_conflict
from pbio_spark.formats.c.header import CStruct
from pbio_spark.formats.transform_text import TransformText

if TYPE_CHECKING:
    from pbio_spark.tables.options.raw_files import RawVersion


class LabelledStruct(NamedTuple):
    """A struct, with the label that its header has in `cHeader`."""

    label: str
    struct: CStruct


class UnitChange(NamedTuple):
    """The member at `path` has the first of the `units` in the struct `old`, and the second in `new`."""

    path: str
    old: LabelledStruct
    new: LabelledStruct
    units: tuple[str, str]
    is_settled: bool

    def describe(self) -> str:
        """Say which header gives which unit."""
        are_apart = self.old.label != self.new.label
        old, new = (side.label if are_apart else side.struct.name for side in (self.old, self.new))
        return f"[{self.units[0]}] for {old} and [{self.units[1]}] for {new}"


_Step = tuple[LabelledStruct | Format, LabelledStruct | Format, TransformText]
"""An entry of `transforms`, after the two ends that it names."""


def label_structs(versions: Sequence[RawVersion]) -> list[LabelledStruct]:
    """List the structs of all headers. Namesakes in one header, such as `v1::Stat`, are labelled by their names."""
    labelled = []
    for version in versions:
        structs = version.layout.structs if version.layout else ()
        counts = Counter(struct.name for struct in structs)
        labelled += [LabelledStruct(version.pattern if counts[s.name] == 1 else s.names[-1], s) for s in structs]
    return labelled


def find_unit_changes(
    versions: Sequence[RawVersion], transforms: Sequence[TransformText], names: Sequence[str]
) -> tuple[UnitChange, ...]:
    """Compare the structs that have one name, or that `formatName` makes one table. Neighbours come first."""
    structs = label_structs(versions)
    if not any(struct.brackets for _, struct in structs):
        return ()
    pairs = (pair for gap in range(1, len(structs)) for pair in zip(structs, structs[gap:], strict=False))
    conflicts = [
        (path, old, new, units)
        for old, new in pairs
        if _are_one_table(old.struct.format, new.struct.format, names)
        for path, units in list_conflicts(old.struct, new.struct)
    ]
    steps = list(_list_steps(transforms, structs, names)) if conflicts else []
    return tuple(
        UnitChange(path, old, new, units, _is_settled(path, old, new, steps)) for path, old, new, units in conflicts
    )


def unit_changes_to_doubts(changes: Sequence[UnitChange], names: Sequence[str]) -> Iterator[Doubt]:
    """Yield one doubt for each member of the structs that are read, if no entry settles its change."""
    doubted: set[str] = set()
    for change in changes:
        is_read = not names or change.old.struct.format.is_called(names)
        if is_read and not change.is_settled and change.path not in doubted:
            doubted.add(change.path)
            reason = f"the comments of {change.path} say {change.describe()}, and no transform converts its values"
            hint = Remedy(
                "link the versions by entries of {transforms}, of which one names {} in its `changes`; "
                "`pbio.describe` and `pbio report` suggest them",
                change.path,
            )
            yield Doubt(DoubtKind.UNIT_IN_BRACKETS, reason, hint, change.path, (change.old.label, change.new.label))


def _are_one_table(old: Format, new: Format, names: Sequence[str]) -> bool:
    return old.name == new.name or (old.is_called(names) and new.is_called(names))


def list_conflicts(old: CStruct, new: CStruct) -> Iterator[tuple[str, tuple[str, str]]]:
    """Yield the members whose units conflict. A stated unit outranks brackets, and a read itself compares two."""
    brackets = dict(old.brackets), dict(new.brackets)
    for path in brackets[0] | brackets[1]:
        fields = [field_at(struct.format.record, tuple(path.split("."))) for struct in (old, new)]
        stated = [field.notes.units for field in fields if field is not None]
        if len(stated) == 2 and not all(stated):
            texts = [(unit,) if unit else own.get(path, ()) for unit, own in zip(stated, brackets, strict=True)]
            if units := find_conflict(*texts):
                yield path, units


def _list_steps(
    transforms: Sequence[TransformText], structs: Sequence[LabelledStruct], names: Sequence[str]
) -> Iterator[_Step]:
    from pbio_spark.versioning.names.lookup import find_among

    formats = [struct.format for _, struct in structs]

    def find_end(name: str) -> LabelledStruct | Format:
        called = [one for one in structs if name == one.label or name in one.struct.names]
        called = [one for one in called if one.struct.format.is_called(names)] or called
        return called[0] if len(called) == 1 else find_among(name, formats)

    for text in transforms:
        if text.source and text.target and text.format_name in ("", *(form.name for form in formats)):
            with suppress(PbioError):  # The entry is for FFS files, or else the read reports it.
                yield find_end(text.source), find_end(text.target), text


def _is_settled(path: str, old: LabelledStruct, new: LabelledStruct, steps: Sequence[_Step]) -> bool:
    if _identify(old) == _identify(new):  # A read takes them for one version, which only `"a": "a"` can confirm.
        return any(
            (source, target) in ((old, new), (new, old)) and _names_member(text, path) for source, target, text in steps
        )
    is_named = {_identify(new): False}
    """For each version that the entries reach, whether one on the way names the member."""
    reached = list(is_named)
    for version in reached:  # The list grows while it is walked.
        for source, target, text in steps:
            ends = {_identify(source), _identify(target)}
            for other in ends - is_named.keys() if version in ends else ():
                is_named[other] = is_named[version] or _names_member(text, path)
                reached.append(other)
    return is_named.get(_identify(old), False)


def _identify(end: LabelledStruct | Format) -> Hashable:
    """Return a value that is equal for the formats of one version. Equal structs differ only by their parents."""
    form = end if isinstance(end, Format) else end.struct.format
    return form.id if form.transforms else record_to_meaning(form.record)


def _names_member(text: TransformText, path: str) -> bool:
    """Return True if an entry says how the member, or a struct around it, is filled."""
    keys = (*(text.changes or ()), *(text.upgrade or ()))
    if any(f"{path}.".startswith(f"{key}.") for key in keys):
        return True
    return re.search(rf"\b{re.escape(path.rpartition('.')[2])}\b", text.ecode or "") is not None
