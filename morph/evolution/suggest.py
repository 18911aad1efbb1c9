"""`suggest_changes`: the short form of a transform between two record types, for a person to check and complete.

>>> from ecode.types import FLOAT64, INT32, Field, Notes, record
>>> old = record("reading", [Field("temp", FLOAT64, Notes(units="C")), Field("id", INT32), Field("x", INT32)])
>>> new = record("reading", [Field("temp_k", FLOAT64, Notes(units="K")), Field("id", INT32)])
>>> suggest_changes(old, new)
{'temp': 'temp_k', 'x': None}
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from ecode.types import Record
from morph.evolution.changes import NO_RENAMES, ChangeKind, field_changes
from morph.evolution.moves import Moves, guess_moves
from morph.evolution.renames import Renames
from morph.shortform.writer import ProgramDraft, Take
from morph.units import record_to_fields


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
