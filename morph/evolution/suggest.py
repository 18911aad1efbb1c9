"""Suggests entries of `transforms`, for a person to check. `missing_steps` says which versions they should link.

Types cannot show whether a field was renamed or replaced. So `suggest_entry` gives an entry for either case, and
`entries_to_hint` offers both. `suggest_changes` has only the renames for which there is evidence.

>>> from ecode.types import FLOAT64, INT32, Field, Notes, record
>>> old = record("reading", [Field("temp", FLOAT64, Notes(units="C")), Field("id", INT32), Field("x", INT32)])
>>> new = record("reading", [Field("temp_k", FLOAT64, Notes(units="K")), Field("id", INT32)])
>>> suggest_changes(old, new)
{'temp': 'temp_k', 'x': None}
>>> suggest_entry(MissingStep("v2", "v1"), old, new).unrelated
{'temp': None, 'x': None}
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple, TypeAlias

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Record
from morph.analysis.slots import list_prefixes
from morph.errors import MorphError
from morph.evolution.changes import NO_RENAMES, ChangeKind, field_changes
from morph.evolution.complete import complete_transform
from morph.evolution.missing_steps import MissingStep
from morph.evolution.moves import Moves, guess_moves
from morph.evolution.renames import Renames
from morph.shortform.writer import ProgramDraft, Take
from morph.units import Path, record_to_fields

_Changes: TypeAlias = Mapping[str, str | None]

MAX_PAIRS = 400
"""Fields with unlike names are paired only if there are at most so many ways, since each trial compiles a program."""


class SuggestedEntry(NamedTuple):
    """The `changes` of a step if its new fields continue the lost ones, and if they do not."""

    step: MissingStep
    linked: _Changes
    unrelated: _Changes


def suggest_entry(
    step: MissingStep, old: Record, new: Record, known: _Changes = NO_RENAMES, lost: Iterable[Path] = ()
) -> SuggestedEntry:
    """Suggest how the type `new` of a step's source fills the type `old` of its target.

    Args:
        known: the changes that hold in either case.
        lost: the old fields that get no value today. If one keeps its name and changes, it may be unrelated too.

    Raises MORPH_TOO_COMPLEX.
    """
    old_fields = record_to_fields(old)
    new_fields = record_to_fields(new)
    gaps = ProgramDraft(new, old, {}).gaps
    changed = (path for path in lost if old_fields.get(path) != new_fields.get(path))
    outside_gaps = (path for path in changed if gaps.keys().isdisjoint(list_prefixes(path)))
    unrelated = dict.fromkeys(map(".".join, (*gaps, *outside_gaps)))
    return SuggestedEntry(step, _pair_fields(old, new, known), {**unrelated, **known})


def _pair_fields(old: Record, new: Record, known: _Changes) -> _Changes:
    """The `changes` that pair fields by similar names, then by equal types, and then in their order."""
    old_types = {".".join(path): field.type for path, field in record_to_fields(old).items()}
    new_types = {".".join(path): field.type for path, field in record_to_fields(new).items()}
    changes = {**suggest_changes(old, new), **known}

    def is_free(name: str) -> bool:
        """Whether no expression reads a field, a part of it, or the structure around it."""
        reads = (read for text in changes.values() for read in re.findall(r"[\w.]+", text or ""))
        return not any(f"{name}.".startswith(f"{read}.") or read.startswith(f"{name}.") for read in reads)

    lost = [name for name, text in changes.items() if text is None and name not in known and name not in new_types]
    gained = new_types.keys() - old_types.keys() - set(changes.values())
    if len(lost) * len(gained) > MAX_PAIRS:
        return changes
    pairs = [(name, other) for name in lost for other in new_types if other in gained]
    for name, other in sorted(pairs, key=lambda pair: old_types[pair[0]] != new_types[pair[1]]):
        if changes[name] is None and is_free(other) and is_valid(old, new, changes | {name: other}):
            changes[name] = other
    return changes


def is_valid(old: Record, new: Record, changes: _Changes, upgrade: _Changes | None = None) -> bool:
    """Whether an entry compiles."""
    try:
        complete_transform(old, new, changes, None, upgrade)
    except MorphError:
        return False
    return True


def entries_to_hint(entries: Sequence[SuggestedEntry], purpose: str, *, has_entries: bool) -> str:
    """Word the remedies that some entries make. `has_entries` says that the query has others already."""
    linked = spell_entries({entry.step: entry.linked for entry in entries})
    unrelated = spell_entries({entry.step: entry.unrelated for entry in entries})
    parts = [Remedy("to {}, give {}", purpose, linked)]
    if linked != unrelated:
        parts.append(Remedy("or, if the changed fields are unrelated, give {}", unrelated))
    if any(None in entry.linked.values() for entry in entries):
        parts.append(
            Remedy("a null in the option {transforms} leaves its field empty, unless you replace it by an expression")
        )
    return Remedy("{}{}", Remedies(*parts), "; keep the entries that the query has" if has_entries else "")


def spell_entries(steps: Mapping[MissingStep, _Changes]) -> str:
    entries = ({"from": step.source, "to": step.target, "changes": changes} for step, changes in steps.items())
    return Remedy("{transforms}={}", f"[{', '.join(map(changes_to_json, entries))}]")


def suggest_changes(
    old: Record, new: Record, renames: Renames = NO_RENAMES, moves: Moves | None = None
) -> dict[str, str | None]:
    """The renames that transforms show or that names and units suggest, and None for each old field that
    nothing else fills.

    Args:
        moves: the fields that are in another structure now; by default they are guessed from their names.

    Raises MORPH_TOO_COMPLEX.
    """
    names = {
        change.path: change.new.name
        for change in field_changes(old, new, renames)
        if change.kind is ChangeKind.RENAMED and change.new is not None
    }
    sources = {path: tuple(names.get(path[: depth + 1], name) for depth, name in enumerate(path)) for path in names}
    if moves is None:
        moves = guess_moves(record_to_fields(old), record_to_fields(new), {*sources, *sources.values()})
    sources |= moves
    draft = ProgramDraft(new, old, {path: Take(source) for path, source in sources.items()})
    return {".".join(path): None if path in draft.gaps else ".".join(sources[path]) for path in (*sources, *draft.gaps)}


def changes_to_json(changes: Mapping[str, object]) -> str:
    """JSON in which every character can be seen."""
    text = json.dumps(changes, ensure_ascii=False)
    return text if text.isprintable() else json.dumps(changes)
