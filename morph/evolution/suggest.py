"""Suggests entries of `transforms`, for a person to check. `missing_steps` says which versions they should link.

Types cannot show whether a field was renamed or replaced. So `suggest_entry` gives an entry for either case, and
`entries_to_hint` offers both, and says which pairs are guesses. No pair goes against the evidence that `objections`
finds. `suggest_changes` has only the renames for which there is evidence.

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
from itertools import chain
from typing import NamedTuple, TypeAlias

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Field, Record
from morph.analysis.slots import list_prefixes
from morph.errors import MorphError
from morph.evolution.changes import NO_RENAMES, ChangeKind, field_changes
from morph.evolution.complete import complete_transform
from morph.evolution.entry_ends import EntryEnds
from morph.evolution.missing_steps import MissingStep
from morph.evolution.moves import Moves, guess_moves
from morph.evolution.names import SAME, compare_names
from morph.evolution.objections import Objection, are_other_quantities, find_objection, find_unit
from morph.evolution.renames import Renames
from morph.shortform.writer import ProgramDraft, Take
from morph.units import Path, record_to_fields

_Changes: TypeAlias = Mapping[str, str | None]

MAX_PAIRS = 400
"""Fields with unlike names are paired only if there are at most so many ways, since each trial compiles a program."""


_NULL = Remedy("a null in the option {transforms} leaves its field empty, unless you replace it by an expression")
_DESCRIBE = Remedy(
    "pbio.describe suggests entries from the values",
    shell="`pbio report` suggests entries from the values",
)


class FieldPair(NamedTuple):
    """A field of a step's target, and one of its source that may have the same quantity."""

    target: str
    source: str

    def __str__(self) -> str:
        """Return the pair as it stands in `changes`."""
        return changes_to_json({self.target: self.source})[1:-1]


class _Evidence(NamedTuple):
    """How alike the names of a pair are, by `compare_names`; what is against it; and if both fields have a unit."""

    likeness: int
    objection: Objection | None
    have_units: bool


class SuggestedEntry(NamedTuple):
    """The `changes` of a step if its new fields continue the lost ones (`linked`), and if they do not (`unrelated`).

    Attributes:
        guessed: The pairs of `linked` that nothing declares.
        withheld: The pairs of similar names that `linked` leaves null, since their units may differ.
    """

    step: MissingStep
    linked: _Changes
    unrelated: _Changes
    guessed: tuple[FieldPair, ...] = ()
    withheld: tuple[FieldPair, ...] = ()

    def without_guesses(self) -> SuggestedEntry:
        """Return the entry that has the `unrelated` changes in either case."""
        return SuggestedEntry(self.step, self.unrelated, self.unrelated)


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
    linked, withheld = _pair_fields(old, new, known)
    guessed = tuple(FieldPair(name, text) for name, text in linked.items() if text is not None and name not in known)
    return SuggestedEntry(step, linked, {**unrelated, **known}, guessed, withheld)


def _pair_fields(old: Record, new: Record, known: _Changes) -> tuple[_Changes, tuple[FieldPair, ...]]:
    """Pair fields by similar names, then by equal types, and then in their order, unless there is an objection.

    Return the `changes`, and the pairs of similar names that they leave out because of their units.
    """
    old_fields = _name_fields(old)
    new_fields = _name_fields(new)
    changes = {**_suggest_unopposed(old, new), **known}

    def is_free(name: str) -> bool:
        """Return True if no expression reads a field, a part of it, or the structure around it."""
        reads = (read for text in changes.values() for read in re.findall(r"[\w.]+", text or ""))
        return not any(f"{name}.".startswith(f"{read}.") or read.startswith(f"{name}.") for read in reads)

    lost = [name for name, text in changes.items() if text is None and name not in known and name not in new_fields]
    gained = new_fields.keys() - old_fields.keys() - set(changes.values())
    if len(lost) * len(gained) > MAX_PAIRS:
        return changes, ()
    pairs = [FieldPair(name, other) for name in lost for other in new_fields if other in gained]
    pairs.sort(key=lambda pair: old_fields[pair.target].type != new_fields[pair.source].type)
    evidence = {pair: _weigh_pair(pair, old_fields, new_fields) for pair in pairs}
    # If `level` may have become the array `raw_level`, which no copy can fill it from, it has not become `share`.
    best = _find_best_likeness(evidence)
    pairs = [pair for pair in pairs if evidence[pair].likeness == best[pair.target] == best[pair.source]]

    def can_add(pair: FieldPair) -> bool:
        """Return True if neither field of a pair is in another, and the entry compiles with it."""
        is_open = changes[pair.target] is None and is_free(pair.source)
        return is_open and is_valid(old, new, changes | {pair.target: pair.source})

    # Fields whose units agree find each other first, wherever they stand.
    pairs.sort(key=lambda pair: not (evidence[pair].have_units and evidence[pair].objection is None))
    # If `ts_ms, load` have become `time, share`, the first pair is left out. That must not move `load` up to `time`.
    left_out: set[str] = set()
    for pair in pairs:
        likeness, objection, _ = evidence[pair]
        if objection is Objection.NAME or not left_out.isdisjoint(pair) or not can_add(pair):
            continue
        if objection is None:
            changes[pair.target] = pair.source
        elif not likeness:
            left_out.update(pair)
    similar = (pair for pair in pairs if evidence[pair].likeness)
    return changes, tuple(pair for pair in similar if evidence[pair].objection is Objection.UNIT and can_add(pair))


def _weigh_pair(pair: FieldPair, old_fields: Mapping[str, Field], new_fields: Mapping[str, Field]) -> _Evidence:
    """Return what names and units say about a pair. The names of the structures around its fields count too."""
    target = old_fields[pair.target]
    source = new_fields[pair.source]
    objection = Objection.NAME if are_other_quantities(*pair) else find_objection(target, source)
    likeness = 0 if objection is Objection.NAME else compare_names(target.name, source.name)
    return _Evidence(likeness, objection, bool(find_unit(target) and find_unit(source)))


def _find_best_likeness(evidence: Mapping[FieldPair, _Evidence]) -> dict[str, int]:
    """Return, for each field of some pairs, the highest likeness of a pair that it is in."""
    best: dict[str, int] = {}
    for pair, found in evidence.items():
        for name in pair:
            best[name] = max(found.likeness, best.get(name, 0))
    return best


def _suggest_unopposed(old: Record, new: Record) -> dict[str, str | None]:
    """Return what `suggest_changes` does, without the pairs that the evidence is against."""
    old_fields = _name_fields(old)
    new_fields = _name_fields(new)
    not_renamed: dict[Path, None] = {}
    while True:  # A new field that one round sets free may be paired with another old one in the next.
        changes = suggest_changes(old, new, not_renamed)
        opposed = dict.fromkeys(_list_opposed(changes, old_fields, new_fields))
        paths = [path for path in record_to_fields(old) if ".".join(path) in opposed and path not in not_renamed]
        if not paths:  # What is still opposed has moved to another structure, and is no rename.
            return changes | opposed
        not_renamed |= dict.fromkeys(paths)


def _list_opposed(changes: _Changes, old_fields: Mapping[str, Field], new_fields: Mapping[str, Field]) -> list[str]:
    """List the targets of the pairs that have an objection, or a field that is more like one without a partner."""
    lost = [name for name, text in changes.items() if text is None and name not in new_fields]
    gained = new_fields.keys() - old_fields.keys() - set(changes.values())
    opposed = []
    for target, source in changes.items():
        if source is None:
            continue
        likeness, objection, _ = _weigh_pair(FieldPair(target, source), old_fields, new_fields)
        rivals = chain((FieldPair(target, other) for other in gained), (FieldPair(other, source) for other in lost))
        rival_likenesses = (_weigh_pair(rival, old_fields, new_fields).likeness for rival in rivals)
        if objection or (likeness < SAME and any(other > likeness for other in rival_likenesses)):
            opposed.append(target)
    return opposed


def _name_fields(record: Record) -> dict[str, Field]:
    """Return the fields of a record type by their names in `changes`."""
    return {".".join(path): field for path, field in record_to_fields(record).items()}


def is_valid(old: Record, new: Record, changes: _Changes, upgrade: _Changes | None = None) -> bool:
    """Whether an entry compiles."""
    try:
        complete_transform(old, new, changes, None, upgrade)
    except MorphError:
        return False
    return True


def entries_to_hint(entries: Sequence[SuggestedEntry], purpose: str, ends: EntryEnds, *, has_entries: bool) -> str:
    """Word the remedies that some entries make. `has_entries` says that the query has others already."""
    linked = spell_entries({entry.step: entry.linked for entry in entries}, ends)
    unrelated = spell_entries({entry.step: entry.unrelated for entry in entries}, ends)
    guessed = ", ".join(dict.fromkeys(str(pair) for entry in entries for pair in entry.guessed))
    withheld = ", ".join(dict.fromkeys(str(pair) for entry in entries for pair in entry.withheld))
    has_null = any(None in entry.linked.values() for entry in entries)
    remarks = Remedies(
        f"it guesses {guessed}" if guessed else None,
        f"it has null in place of {withheld}, which may need a factor between two units" if withheld else None,
        _DESCRIBE,
        Remedy("or, if the changed fields are unrelated, give {}", unrelated) if linked != unrelated else None,
        _NULL if has_null else None,
        "keep the entries that the query has" if has_entries else None,
    )
    # This is one remedy, so that a command without the option leaves out the remarks too.
    return Remedy("to {}, give {}; {}", purpose, linked, remarks)


def spell_entries(steps: Mapping[MissingStep, _Changes], ends: EntryEnds) -> str:
    entries = (
        {"from": ends.spell(step.source), "to": ends.spell(step.target), "changes": changes}
        for step, changes in steps.items()
    )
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
