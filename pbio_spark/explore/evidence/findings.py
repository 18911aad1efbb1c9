"""The profiles of two versions -> renames, jumps in scale and markers for null, each with its evidence."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum
from itertools import product
from statistics import median_low

from morph.evolution.changes import is_alike
from morph.evolution.names import ABBREVIATED, compare_names
from morph.units import Path
from pbio_spark.explore.evidence.profiles import VARIED, Profile, Profiles, compare_quantiles
from pbio_spark.explore.evidence.scales import Rescaling, compose_scales, find_scales, measure_shift, units_to_rescaling

CLOSE, APART = 0.25, 1.0
"""The distances of values that agree, and of those that disagree."""
MOST_PAIRS = 40_000
"""Of removed and added fields; beyond that, no rename is sought."""


class FindingKind(StrEnum):
    RENAMED = "renamed"
    SCALED = "other scale"
    MARKER = "null marker"
    JUMP = "still jumps"


@dataclass(frozen=True, slots=True)
class Finding:
    """About the field at `path` in the old version."""

    kind: FindingKind
    path: Path
    old: Profile
    new: Profile
    evidence: str
    scale: Rescaling | None = None

    @property
    def new_path(self) -> Path:
        return (*self.path[:-1], self.new.field.name)


def find_undeclared(old: Profiles, new: Profiles) -> list[Finding]:
    """Between two versions that no transform links."""
    pairs = {path: (old[path], new[path]) for path in old if path in new}
    drift = _measure_drift(old, new)
    renames = list(_find_renames(old, new, drift))
    pairs |= {rename.path: (rename.old, rename.new) for rename in renames}
    markers = (marker for path, pair in pairs.items() for marker in _find_marker(path, *pair))
    return [*renames, *_find_jumps(old, new, FindingKind.SCALED, drift), *markers]


def _find_marker(path: Path, old: Profile, new: Profile) -> Iterator[Finding]:
    if old.marker is not None or new.marker is not None:
        yield Finding(FindingKind.MARKER, path, old, new, _describe_markers(old, new))


def compose_findings(old: Profiles, new: Profiles, between: Sequence[Finding]) -> Iterator[Finding]:
    """Those of several steps as one step. A field that is absent on the way continues where its name returns."""
    for path, before in old.items():
        last, scales = path, []
        for finding in between:
            if finding.path == last:
                last = finding.new_path
                scales += [finding.scale] if finding.scale else []
        if last in new:
            if (scale := compose_scales(scales)) or last != path:
                yield Finding(
                    FindingKind.SCALED if last == path else FindingKind.RENAMED, path, before, new[last], "", scale
                )
            yield from _find_marker(path, before, new[last])


def find_remaining_jumps(old: Profiles, transformed: Profiles) -> Iterator[Finding]:
    """Between a version and what its readers get of a later one."""
    return _find_jumps(old, transformed, FindingKind.JUMP, _measure_drift(old, transformed))


def _find_jumps(old: Profiles, new: Profiles, kind: FindingKind, drift: float) -> Iterator[Finding]:
    """Of fields that keep their name."""
    for path, before, after in ((path, old[path], new[path]) for path in old if path in new):
        if scale := find_declared_scale(before, after):
            yield Finding(kind, path, before, after, _describe_units(before, after), scale)
        elif not _declares_units(before, after) and (scales := find_scales(before, after, drift)):
            yield Finding(kind, path, before, after, _describe_jump(before, after, scales), scales[0])


def _measure_drift(old: Profiles, new: Profiles) -> float:
    """The usual shift of the fields whose shift is no jump."""
    pairs = ((old[path], new[path]) for path in old if path in new)
    measured = [pair for pair in pairs if all(side.is_measurement and not side.is_counter for side in pair)]
    shifts = sorted(measure_shift(*pair) for pair in measured if not find_scales(*pair, 0))
    return median_low(shifts[len(shifts) // 2 :] or [0.0])


def find_declared_scale(old: Profile, new: Profile) -> Rescaling | None:
    return units_to_rescaling(old.field.notes.units, new.field.notes.units)


def _declares_units(old: Profile, new: Profile) -> bool:
    units = old.field.notes.units, new.field.notes.units
    return all(units) and units[0] != units[1]


def _find_renames(old: Profiles, new: Profiles, drift: float) -> Iterator[Finding]:
    """Each of the two fields must have better evidence for the other than for any third."""
    removed, added = [path for path in old if path not in new], [path for path in new if path not in old]
    candidates, taken = defaultdict[int, list[Finding]](list), set[Path]()
    for before, after in product(removed, added) if len(removed) * len(added) <= MOST_PAIRS else ():
        is_possible = before[:-1] == after[:-1] and is_alike(old[before].field, new[after].field)
        if is_possible and (candidate := _weigh_rename(before, after, old, new, drift)):
            candidates[candidate[0]].append(candidate[1])
    for weight in sorted(candidates, reverse=True):
        free = [rename for rename in candidates[weight] if taken.isdisjoint((rename.path, rename.new_path))]
        claims = Counter(path for rename in free for path in (rename.path, rename.new_path))
        taken |= claims.keys()
        yield from (rename for rename in free if claims[rename.path] == claims[rename.new_path] == 1)


def _weigh_rename(path: Path, new_path: Path, old: Profiles, new: Profiles, drift: float) -> tuple[int, Finding] | None:
    before, after = old[path], new[new_path]
    likeness, unit = compare_names(path[-1], new_path[-1]), before.field.notes.units
    if scale := find_declared_scale(before, after):
        return _weigh_conversion(path, before, after, scale)
    shares_unit = bool(unit) and unit == after.field.notes.units
    reasons = ["similar names"] * bool(likeness) + [f"both in {unit}"] * shares_unit
    has_values = before.is_evidence and after.is_evidence and not _declares_units(before, after)
    distance = before.measure_distance(after) if has_values else APART
    is_varied = min(len(before.frequencies), len(after.frequencies)) >= VARIED
    scales = find_scales(before, after, drift / 4) if likeness and not _declares_units(before, after) else []
    if scales:
        reasons.append(_describe_jump(before, after, scales))
    elif reasons and distance < APART and is_varied:
        reasons.append("similar values")
    elif distance < CLOSE and is_varied and _is_unique(before, after, old, new):
        reasons.append("similar values, which no other field has")
    elif likeness < ABBREVIATED and (has_values or not shares_unit):
        return None
    elif distance >= APART and not (shares_unit or _declares_units(before, after)):
        reasons.append(f"but {'other' if has_values else 'too few'} values, so check the unit")
    finding = Finding(FindingKind.RENAMED, path, before, after, "; ".join(reasons), next(iter(scales), None))
    return 2 * likeness + shares_unit + (bool(scales) or distance < CLOSE), finding


def _weigh_conversion(path: Path, old: Profile, new: Profile, scale: Rescaling) -> tuple[int, Finding] | None:
    """A rename of a field whose declared unit changes too."""
    likeness, (first, second) = (
        compare_names(old.field.name, new.field.name),
        (new, old) if scale.is_reversed else (old, new),
    )
    is_close = old.is_measurement and new.is_measurement
    is_close = is_close and compare_quantiles(first.quantiles * scale.factor + scale.offset, second.quantiles) < CLOSE
    reasons = ["similar names"] * bool(likeness) + ["similar values"] * is_close + [_describe_units(old, new)]
    finding = Finding(FindingKind.RENAMED, path, old, new, "; ".join(reasons), scale)
    return (2 * likeness + 1 + is_close, finding) if is_close or likeness >= ABBREVIATED else None


def _describe_units(old: Profile, new: Profile) -> str:
    return f"the unit was {old.field.notes.units}, and is {new.field.notes.units}"


def _is_unique(before: Profile, after: Profile, old: Profiles, new: Profiles) -> bool:
    least = max(2 * before.measure_distance(after), CLOSE / 2)
    sides = ((before, after, new), (after, before, old))
    return not any(
        own.measure_distance(other) < least
        for own, partner, others in sides
        for other in others.values()
        if other is not partner
    )


def _describe_jump(old: Profile, new: Profile, scales: Sequence[Rescaling]) -> str:
    before, after = (f"{side.quantiles[0]:.4g} to {side.quantiles[-1]:.4g}" for side in (old, new))
    return f"most values were {before}, and are {after}: {', or '.join(map(str, scales[:2]))}"


def _describe_markers(old: Profile, new: Profile) -> str:
    def describe(side: Profile) -> str:
        count = side.nulls if side.marker is None else len(side.numbers) - len(side.measured)
        return f"{count / max(side.count, 1):.0%} {{}} {'null' if side.marker is None else f'{side.marker:.10g}'}"

    return f"{describe(old).format('were')}, and {describe(new).format('are')}"
