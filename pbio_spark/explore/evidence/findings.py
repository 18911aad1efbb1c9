"""The profiles of two versions -> renames, jumps in scale and markers for null, each with its evidence."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import product
from statistics import median_low

import numpy as np

from morph.evolution.changes import ChangeKind, is_alike
from morph.evolution.moves import guess_moves
from morph.evolution.names import ABBREVIATED, Words, compare_names, find_prefixes, split_name
from morph.planning.columns import fold
from morph.units import Path
from pbio_spark.explore.evidence.profiles import VARIED, Profile, Profiles
from pbio_spark.explore.evidence.scales import (
    UNMISTAKABLE,
    Rescaling,
    compose_scales,
    find_scale,
    is_convincing,
    is_retyped,
    is_unmistakable,
    measure_misfit,
    measure_shift,
    states_one_unit,
    states_two_units,
    units_to_rescaling,
)

CLOSE, APART = 0.25, 1.0
"""The distances of values that agree, and of those that disagree."""
FAR = math.log(5)
"""The shift from which values are of another magnitude."""
MOST_PAIRS = 40_000
"""Of removed and added fields; beyond that, no rename is sought."""


class FindingKind(StrEnum):
    RENAMED = "renamed"
    SPLIT = "split"
    SCALED = "other scale"
    MARKER = "null marker"
    JUMP = "still jumps"


@dataclass(frozen=True, slots=True)
class Finding:
    """About the field at `path` in the old version. A doubtful one is shown without a suggestion."""

    kind: FindingKind
    path: Path
    old: Profile
    new: Profile
    evidence: str
    scale: Rescaling | None = None
    is_doubtful: bool = False
    moved_to: Path = ()

    @property
    def label(self) -> str:
        """Its kind for people. A declared change of unit has the label that it has among the changes."""
        is_of_unit = self.kind is FindingKind.SCALED and _declares_units(self.old, self.new)
        return str(ChangeKind.UNIT if is_of_unit else self.kind)

    @property
    def new_path(self) -> Path:
        return self.moved_to or (*self.path[:-1], self.new.field.name)


def find_undeclared(old: Profiles, new: Profiles) -> list[Finding]:
    """Between two versions that no transform links."""
    pairs = {path: (old[path], new[path]) for path in old if path in new}
    renames = list(_doubt_by_values(list(_find_renames(old, new)), old, new))
    moves = list(_find_moves(renames, old, new))
    places = {move.path: move.moved_to for move in moves}
    renames = [*_tell_splits([rename for rename in renames if rename.path not in places], old, new), *moves]
    pairs |= {rename.path: (rename.old, rename.new) for rename in renames if not rename.is_doubtful}
    markers = (
        replace(marker, moved_to=places.get(path, ()))
        for path, pair in pairs.items()
        for marker in _find_marker(path, *pair)
    )
    return [*renames, *_find_jumps(old, new, FindingKind.SCALED), *markers]


def _find_marker(path: Path, old: Profile, new: Profile) -> Iterator[Finding]:
    if old.marker is not None or new.marker is not None:
        is_alone = any(side.marker is None and not side.nulls for side in (old, new))  # it may be a value, or a bound
        are_bounds = old.field == new.field and (old.marker or 0) * (new.marker or 0) < 0
        yield Finding(FindingKind.MARKER, path, old, new, _describe_markers(old, new), None, is_alone or are_bounds)


def brackets_to_finding(path: Path, old: Profile, new: Profile, units: tuple[str, str], comments: str) -> Finding:
    """Return the finding for a member whose comments give two units. It is doubtful if the values contradict them."""
    scale, evidence = units_to_rescaling(*units), f"its comments say {comments}"
    is_measured = old.is_measurement and new.is_measurement
    if scale and is_measured and old.measure_distance(new) < CLOSE and measure_misfit(scale, old, new) > APART:
        return Finding(FindingKind.SCALED, path, old, new, f"{evidence}; but the values agree as they are", None, True)
    return Finding(FindingKind.SCALED, path, old, new, evidence, scale, scale is None)


def is_borne_out(finding: Finding) -> bool:
    """Return True if the values of a finding fit its scale much better than they fit each other as they are."""
    old, new = finding.old, finding.new
    if finding.scale is None or not (old.is_measurement and new.is_measurement):
        return False
    return old.measure_distance(new) > max(2 * CLOSE, 3 * measure_misfit(finding.scale, old, new))


def doubt_unsteady(steps: Sequence[tuple[Profiles, Profiles, Sequence[Finding]]]) -> Iterator[tuple[Finding, ...]]:
    """The findings of each step of a family. A scale is doubtful if its field also jumps where none explains that."""
    shifts = defaultdict[Path, float](float)
    for old, new, findings in steps:
        explained = {finding.path for finding in findings if finding.scale and not finding.is_doubtful}
        for path in (old.keys() & new.keys()) - explained:
            shifts[path] = max(shifts[path], measure_shift(old[path], new[path]))
    unsteady = {
        jump.path
        for _, _, findings in steps
        for jump in findings
        if jump.kind is FindingKind.SCALED and jump.scale and not _declares_units(jump.old, jump.new)
        if UNMISTAKABLE * shifts[jump.path] > math.log(jump.scale.factor)
    }
    for _, _, findings in steps:
        yield tuple(
            replace(f, is_doubtful=True) if f.kind is FindingKind.SCALED and f.path in unsteady else f for f in findings
        )


def compose_findings(old: Profiles, new: Profiles, between: Sequence[Finding]) -> Iterator[Finding]:
    """Those of several steps as one step. A field that is absent on the way continues where its name returns."""
    for path, before in old.items():
        last, scales = path, []
        for finding in between:
            if finding.path == last and not finding.is_doubtful:
                last = finding.new_path
                scales += [finding.scale] if finding.scale else []
        if last in new:
            moved_to = () if last[:-1] == path[:-1] else last
            if (scale := compose_scales(scales)) or last != path:
                kind = FindingKind.SCALED if last == path else FindingKind.RENAMED
                yield Finding(kind, path, before, new[last], "", scale, moved_to=moved_to)
            yield from (replace(marker, moved_to=moved_to) for marker in _find_marker(path, before, new[last]))


def find_remaining_jumps(old: Profiles, transformed: Profiles) -> Iterator[Finding]:
    """Between a version and what its readers get of a later one."""
    return _find_jumps(old, transformed, FindingKind.JUMP)


def _find_jumps(old: Profiles, new: Profiles, kind: FindingKind) -> Iterator[Finding]:
    """Of fields that keep their name. If others shift too, the circumstances have changed and not the unit."""
    drifts = _measure_drifts(old, new)
    usual, most = median_low(drifts[len(drifts) // 2 :] or [math.inf]), max(drifts, default=0)
    for path, before, after in ((path, old[path], new[path]) for path in old if path in new):
        if scale := find_declared_scale(before, after):
            yield Finding(kind, path, before, after, _describe_units(before, after), scale)
        elif not _declares_units(before, after):
            scale, shift = find_scale(before, after), measure_shift(before, after)
            is_changed = is_retyped(before, after) or before.field.notes.units != after.field.notes.units
            judge = is_convincing if is_changed else is_unmistakable
            is_sure = scale and (is_changed or shift > 2 * most) and judge(scale, before, after)
            if is_sure or (is_changed and shift > 2 * FAR) or (scale and len(drifts) > 2 and shift > 16 * usual):
                yield Finding(kind, path, before, after, describe_jump(before, after, scale), scale, not is_sure)


def _measure_drifts(old: Profiles, new: Profiles) -> list[float]:
    """The shifts that no scale or type explains, ascending."""
    pairs = ((old[path], new[path]) for path in old if path in new)
    measured = [pair for pair in pairs if all(side.is_measurement and not side.is_counter for side in pair)]
    return sorted(measure_shift(*pair) for pair in measured if not (is_retyped(*pair) or find_scale(*pair)))


def find_declared_scale(old: Profile, new: Profile) -> Rescaling | None:
    return units_to_rescaling(old.field.notes.units, new.field.notes.units)


def _declares_units(old: Profile, new: Profile) -> bool:
    units = old.field.notes.units, new.field.notes.units
    return all(units) and units[0] != units[1]


def _find_renames(old: Profiles, new: Profiles) -> Iterator[Finding]:
    """Each of the two fields must have better evidence for the other than for any third, or the rename is doubtful."""
    removed, added = [path for path in old if path not in new], [path for path in new if path not in old]
    candidates, taken = defaultdict[int, list[Finding]](list), set[Path]()
    prefixes = find_prefixes([path[-1] for path in removed], [path[-1] for path in added])
    for before, after in product(removed, added) if len(removed) * len(added) <= MOST_PAIRS else ():
        is_possible = before[:-1] == after[:-1] and is_alike(old[before].field, new[after].field)
        if is_possible and (candidate := _weigh_rename(before, after, old, new, prefixes)):
            candidates[candidate[0]].append(candidate[1])
    for weight in sorted(candidates, reverse=True):
        free = [rename for rename in candidates[weight] if taken.isdisjoint((rename.path, rename.new_path))]
        claims = Counter(path for rename in free for path in (rename.path, rename.new_path))
        for rename in (rename for rename in free if taken.isdisjoint((rename.path, rename.new_path))):
            if claims[rename.path] == claims[rename.new_path] == 1:
                yield rename
            elif compare_names(rename.path[-1], rename.new_path[-1], prefixes):
                yield replace(rename, evidence=f"{rename.evidence}; another field fits as well", is_doubtful=True)
            taken |= {rename.path, rename.new_path}
        taken |= claims.keys()


def _doubt_by_values(renames: Sequence[Finding], old: Profiles, new: Profiles) -> Iterator[Finding]:
    """A rename is doubtful if a new field that no rename explains has the old one's values, and fits much better."""
    explained = {rename.new_path for rename in renames if not rename.is_doubtful}
    free = [path for path in new if path not in old and path not in explained and new[path].is_evidence]
    for rename in renames:
        before, is_respelled = rename.old, rename.path[-1].lower() == rename.new_path[-1].lower()
        if not (rename.is_doubtful or is_respelled) and before.is_evidence and len(before.frequencies) >= VARIED:
            most = min(before.measure_distance(rename.new), CLOSE) / 2
            rivals = (path for path in free if not _declares_units(before, new[path]))
            if rival := next((path for path in rivals if before.measure_distance(new[path]) < most), None):
                evidence = f"{rename.evidence}; but {'.'.join(rival)} has the old values"
                rename = replace(rename, evidence=evidence, is_doubtful=True)
        yield rename


def _find_moves(renames: Sequence[Finding], old: Profiles, new: Profiles) -> Iterator[Finding]:
    """A field that keeps its name in another structure, as `lat` in `gps.lat`, is weighed like any rename."""
    renamed = {path for rename in renames if not rename.is_doubtful for path in (rename.path, rename.new_path)}
    old_fields, new_fields = ({path: profile.field for path, profile in side.items()} for side in (old, new))
    for path, new_path in guess_moves(old_fields, new_fields, renamed).items():
        if weighed := _weigh_rename(path, new_path, old, new, set()):
            _, move = weighed
            yield replace(move, evidence=f"moved to {'.'.join(new_path)}; {move.evidence}", moved_to=new_path)


def _tell_splits(renames: Sequence[Finding], old: Profiles, new: Profiles) -> Iterator[Finding]:
    """`bytes` is not renamed to `bytes_in` if `bytes_out` is new too, and neither is clearly the old field."""
    explained = {rename.new_path for rename in renames if not rename.is_doubtful}
    added = [path for path in new if path not in old]
    for rename in renames:
        parts = [
            path
            for path in added
            if path[:-1] == rename.path[:-1] and (path == rename.new_path or path not in explained)
            if _extends_name(path[-1], rename.path[-1]) and is_alike(rename.old.field, new[path].field)
        ]
        is_part = len(parts) > 1 and rename.new_path in parts
        if is_part and (rename.is_doubtful or _fits_sum_better(rename, [new[path] for path in parts])):
            evidence = f"{' and '.join(map('.'.join, parts))} may each be a part of it"
            yield replace(rename, kind=FindingKind.SPLIT, evidence=evidence, scale=None, is_doubtful=True)
        else:
            yield rename


def _extends_name(longer: str, name: str) -> bool:
    return set(split_name(name)[0]) < set(split_name(longer)[0])


def _fits_sum_better(rename: Finding, parts: Sequence[Profile]) -> bool:
    """Whether the sums of the parts of each record are much closer to the old values than the renamed field is."""
    if not (rename.old.is_measurement and all(0 < len(part.measured) == parts[0].count for part in parts)):
        return False
    sums = Profile(rename.new.field, [np.sum([part.measured for part in parts], axis=0).tolist()])
    return 2 * rename.old.measure_distance(sums) < rename.old.measure_distance(rename.new)


def _weigh_rename(
    path: Path, new_path: Path, old: Profiles, new: Profiles, prefixes: set[Words]
) -> tuple[int, Finding] | None:
    before, after = old[path], new[new_path]
    likeness, unit = compare_names(path[-1], new_path[-1], prefixes), before.field.notes.units
    if scale := find_declared_scale(before, after):
        return _weigh_conversion(path, before, after, scale, likeness)
    shares_unit, is_comparable = bool(unit) and unit == after.field.notes.units, not _declares_units(before, after)
    reasons = ["similar names"] * bool(likeness) + [f"both in {unit}"] * shares_unit
    has_values = before.is_evidence and after.is_evidence and is_comparable
    distance = before.measure_distance(after) if has_values else APART
    is_varied, is_sure = min(len(before.frequencies), len(after.frequencies)) >= VARIED, True
    if scale := find_scale(before, after) if likeness and is_comparable else None:
        reasons.append(describe_jump(before, after, scale))
        is_sure = not shares_unit and (not _keeps_unit(before, after) or is_unmistakable(scale, before, after))
    elif reasons and distance < APART and is_varied:
        reasons.append("similar values")
        is_sure = shares_unit or distance < CLOSE or (likeness >= ABBREVIATED and _keeps_unit(before, after))
    elif distance < CLOSE and is_varied and _is_unique(before, after, old, new):
        reasons.append("similar values, which no other field has")
        is_sure = distance < CLOSE / 2
    elif not likeness and (has_values or not shares_unit):
        return None
    elif likeness < ABBREVIATED and (has_values or not shares_unit):
        reasons, is_sure = [*reasons, "but the values do not confirm it"], False
    elif not (shares_unit or states_one_unit(before, after)):
        is_sure = _keeps_unit(before, after) and not (has_values and is_varied) and measure_shift(before, after) < FAR
        reasons += [f"but {'other' if has_values else 'too few'} values, so check the unit"] * (not is_sure)
    if is_sure and not (scale or shares_unit) and states_two_units(before, after):
        reasons, is_sure = [*reasons, "but the names state different units"], False
    if fold(path) == fold(new_path) and not is_sure:  # readers take them for one name anyway
        scale, is_sure = None, True
    finding = Finding(FindingKind.RENAMED, path, before, after, "; ".join(reasons), scale, not is_sure)
    return 2 * likeness + shares_unit + 3 * (bool(scale) or (is_varied and distance < CLOSE)), finding


def _keeps_unit(old: Profile, new: Profile) -> bool:
    """Whether neither names, types nor notes hint at another unit."""
    has_other_suffix = split_name(old.field.name)[1] != split_name(new.field.name)[1]
    return not (has_other_suffix or is_retyped(old, new) or _declares_units(old, new))


def _weigh_conversion(
    path: Path, old: Profile, new: Profile, scale: Rescaling, likeness: int
) -> tuple[int, Finding] | None:
    """A rename of a field whose declared unit changes too."""
    is_close = old.is_measurement and new.is_measurement and measure_misfit(scale, old, new) < CLOSE
    reasons = ["similar names"] * bool(likeness) + ["similar values"] * is_close + [_describe_units(old, new)]
    is_sure = is_close or likeness >= ABBREVIATED
    finding = Finding(FindingKind.RENAMED, path, old, new, "; ".join(reasons), scale, not is_sure)
    return (2 * likeness + 1 + 3 * is_close, finding) if is_close or likeness else None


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


def describe_jump(old: Profile, new: Profile, scale: Rescaling | None) -> str:
    """Say where most numbers of two profiles lie, and which scale is between them."""
    before, after = (f"{side.quantiles[0]:.4g} to {side.quantiles[-1]:.4g}" for side in (old, new))
    return f"most values were {before}, and are {after}: {scale or 'by no known factor'}"


def _describe_markers(old: Profile, new: Profile) -> str:
    def describe(side: Profile) -> str:
        count = side.nulls if side.marker is None else len(side.numbers) - len(side.measured)
        return f"{count / max(side.count, 1):.0%} {{}} {'null' if side.marker is None else f'{side.marker:.10g}'}"

    return f"{describe(old).format('were')}, and {describe(new).format('are')}"
