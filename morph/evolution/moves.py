"""Fields that move into another structure, or out of one. `field_changes` pairs fields only within a structure.

Reads never guess a move. `guess_moves` suggests one to people:

>>> from ecode.types import FLOAT64, Ref, Struct, record
>>> old = record("frame", [Field("lat", FLOAT64)])
>>> new = Record((Struct("frame", (Field("gps", Ref("fix")),)), Struct("fix", (Field("lat", FLOAT64),))))
>>> guess_moves(record_to_fields(old), record_to_fields(new))
{('lat',): ('gps', 'lat')}
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from ecode.types import Field, Record, references
from morph.analysis.slots import list_prefixes
from morph.comparison.convertible import shape
from morph.evolution.changes import ChangeKind, FieldChange, is_alike, value_changes
from morph.units import Path, record_to_fields

Moves = Mapping[Path, Path]
"""For some fields of an old record type, their paths in the new one."""


def guess_moves(old: Mapping[Path, Field], new: Mapping[Path, Field], renamed: Collection[Path] = ()) -> Moves:
    """Pair each value that only one type has with the other's only such value of the same name, if their types fit.

    Args:
        old, new: the fields of two record types.
        renamed: the fields of both that a rename explains, with all their parts.
    """
    gone = _list_lone_values(old, new, renamed)
    come = _list_lone_values(new, old, renamed)
    pairs = ((gone[name], come[name]) for name in gone if name in come)
    unique = ((paths[0], others[0]) for paths, others in pairs if len(paths) == len(others) == 1)
    return {path: other for path, other in unique if is_alike(old[path], new[other])}


def _list_lone_values(
    fields: Mapping[Path, Field], others: Mapping[Path, Field], renamed: Collection[Path]
) -> dict[str, list[Path]]:
    """By their names, list the values that only `fields` has. Those inside arrays of structures cannot move."""
    lone: dict[str, list[Path]] = {}
    for path, field in fields.items():
        if path in others or any(references(field.type)) or any(prefix in renamed for prefix in list_prefixes(path)):
            continue
        if not any(shape(fields[holder].type).dims for holder in list_prefixes(path[:-1])):
            lone.setdefault(path[-1], []).append(path)
    return lone


def with_moves(changes: tuple[FieldChange, ...], origins: Moves, old: Record, new: Record) -> Iterator[FieldChange]:
    """The changes with the renames that types cannot show: into another structure, or to the name of another field."""
    paired, olds, news = find_successors(changes, old, new), record_to_fields(old), record_to_fields(new)
    moved = {path: origin for path, origin in origins.items() if paired.get(path) != origin}
    taken = set(moved.values())
    displaced = [path for path, later in paired.items() if later in taken and path not in moved]
    freed = [paired[path] for path in moved if path in paired and paired[path] not in taken]
    mistaken = {*moved, *displaced}
    yield from (change for change in changes if change.path not in (mistaken if change.old else taken))
    for path, origin in moved.items():
        yield FieldChange(ChangeKind.RENAMED, path, olds[path], news[origin], moved_to=origin)
        yield from value_changes(path, olds[path], news[origin])
    yield from (FieldChange(ChangeKind.REMOVED, path, olds[path], None) for path in displaced)
    yield from (FieldChange(ChangeKind.ADDED, path, None, news[path]) for path in freed)


def find_successors(changes: Iterable[FieldChange], old: Record, new: Record) -> dict[Path, Path]:
    """For each field of the old type that the new one still has, its path there. Raises MORPH_TOO_COMPLEX."""
    moves = {change.path: change for change in changes if change.kind in (ChangeKind.RENAMED, ChangeKind.REMOVED)}
    news, successors = record_to_fields(new), dict[Path, Path]()
    for path, field in record_to_fields(old).items():
        later, around = moves[path].new if path in moves else field, successors.get(path[:-1], ())
        if path in moves and moves[path].moved_to:
            successors[path] = moves[path].moved_to
        elif later is not None and len(around) == len(path) - 1 and (*around, later.name) in news:
            successors[path] = (*around, later.name)
    return successors
