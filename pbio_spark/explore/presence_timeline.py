"""`presence_timeline`: when the fields of a record type appear, change and disappear."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import count, islice
from typing import TYPE_CHECKING, Any, NamedTuple

from ecode.types import Field, Record, references
from morph import Lineage, MorphError
from morph.evolution.changes import OF_MEANING
from pbio_spark.explore.axes import (
    MANY,
    MONO,
    SMALL,
    ColumnHeads,
    Legend,
    axes_of,
    height_of,
    split_name,
    swatch,
    width_of,
    with_plain_text,
    wrap,
)
from pbio_spark.explore.given import Formats, given_to_lineage, given_to_versions
from pbio_spark.explore.palette import AMBER, BLUE, GREEN, INK, PAPER, RED, VIOLET, mix
from pbio_spark.explore.steps import VersionStep, steps_of
from pbio_spark.formats.type_names import TypeNames

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_FIELDS = 200
"""The most fields that are drawn."""
PRESENT, ADDED, CHANGED, REMOVED = "present", "added", "another type or unit", "removed"
RENAMED, REDEFINED = "renamed", "other values"
COLOURS = {
    PRESENT: mix(BLUE, 0.16),
    ADDED: mix(GREEN, 0.4),
    RENAMED: mix(BLUE, 0.45),
    CHANGED: mix(AMBER, 0.45),
    REDEFINED: mix(VIOLET, 0.4),
    REMOVED: mix(RED, 0.4),
}


class _TimelineCell(NamedTuple):
    column: int
    row: int
    path: str
    state: str
    lines: tuple[str, ...]


def presence_timeline(versions: Mapping[str, Record] | Formats, ax: Axes | None = None, **options: Any) -> Axes:
    """A row for each field, a column for each version, oldest first. A cell has the field's type, and its colour says
    what changed since the version before. A field keeps its row through the renames that transforms declare, and a
    formula gives the earlier field from the later ones.

    Args:
        versions: record types by their labels, oldest first; or formats, a graph of them, or paths of files.
        options: for paths, those of `pbio.describe`, such as `cHeader` and `transforms`.

    Raises PBIO_MISSING_EXTRA, PBIO_BAD_VALUE for anything else, and what `pbio.describe` raises.
    """
    if isinstance(versions, Mapping):
        lineage, united = Lineage(), tuple[str, ...]()
        versions = given_to_versions(versions, options)
    else:
        lineage, united = given_to_lineage(versions, options, "a dict of record types")
        versions = given_to_versions(lineage)
    steps: dict[str, VersionStep] = {}
    with suppress(MorphError):  # of types that are too large to compare, the first fields are still drawn
        steps = {step.new.label: step for step in steps_of(lineage, only_declared=True, united=united)}
    types = {key: dict(islice(field_types(record), MAX_FIELDS + 1)) for key, record in versions.items()}
    found, names = list(_compare(types, steps)), dict[int, dict[str, None]]()
    for cell in found:
        names.setdefault(cell.row, {})[cell.path] = None
    rows = [" → ".join(paths) for paths in islice(names.values(), MAX_FIELDS)]
    is_narrow = len(versions) > MANY
    cells = [
        (x, y, state, "\n".join(wrap(line, 30) for line in lines)) for x, y, _, state, lines in found if y < len(rows)
    ]
    texts = [] if is_narrow else [text for *_, text in cells]
    name, labels = split_name(versions)
    title = f"{name} (the first {MAX_FIELDS} fields)".strip() if len(names) > MAX_FIELDS else name
    heads, fields = ColumnHeads(title, labels.values(), is_narrow=is_narrow), [wrap(path) for path in rows]
    column = max(heads.width, 0 if is_narrow else 1.1, 0.1 + width_of(texts, SMALL, family=MONO))
    states = {state for _, _, state, _ in cells}
    marks = [(state, swatch(colour)) for state, colour in COLOURS.items() if state in states]
    legend = Legend(marks, max(column * len(versions), width_of([title], 10, weight="bold")))
    row = height_of([*fields, *texts]) + (0 if is_narrow else 0.11)
    height = 0.15 + heads.height + row * max(len(rows), 1) + legend.height
    ax = axes_of(ax, 0.15 + width_of(fields, family=MONO) + legend.width, height)
    for x, y, state, text in cells:
        ax.barh(y, 1, left=x - 0.5, height=1, color=COLOURS[state], edgecolor=PAPER, linewidth=1 if is_narrow else 2.5)
        if text and not is_narrow:
            ax.text(x, y, text, ha="center", va="center", size=SMALL, family=MONO, color=INK)
    ax.set_yticks(range(len(rows)), fields, family=MONO)
    heads.draw(ax)
    ax.set(xlim=(-0.5, max(len(versions), 1) - 0.5), ylim=(max(len(rows), 1) - 0.5, -0.5))
    legend.draw(ax)
    return with_plain_text(ax)


def _compare(types: Mapping[str, Mapping[str, str]], steps: Mapping[str, VersionStep]) -> Iterator[_TimelineCell]:
    """A version follows the one that its transform fills, or else the last one of its name."""
    latest, by_name, rows, numbers = dict[str, str](), dict[str, int](), dict[str, dict[str, int]](), count()
    for x, (key, now) in enumerate(types.items()):
        name, step = key.rpartition("@")[0], steps.get(key)
        if step is not None and step.old.label in rows:
            earlier = step.old.label
            origins = {".".join(new): ".".join(old) for old, new in step.find_successors().items()}
            formulas = {".".join(one.path): (one.formula,) for one in step.changes if one.kind in OF_MEANING}
        else:
            earlier = latest.get(name, key)
            origins, formulas = {path: path for path in types[earlier]}, {}
        before, latest[name] = types[earlier], key
        origins = {path: origin for path, origin in origins.items() if path in now and origin in before}
        own = {path: rows[earlier][origin] for path, origin in origins.items() if earlier != key}
        for path, text in now.items():
            if path not in own:
                is_free = path in by_name and by_name[path] not in (*own.values(), *rows.get(earlier, {}).values())
                own[path] = by_name[path] if is_free else next(numbers)
            if (origin := origins.get(path)) is None:
                yield _TimelineCell(x, own[path], path, ADDED, (text,))
                continue
            is_renamed = origin.rpartition(".")[2] != path.rpartition(".")[2] or origin.count(".") != path.count(".")
            state = CHANGED if before[origin] != text else RENAMED if is_renamed else PRESENT
            lines = (*[path] * (is_renamed and origin not in formulas), text, *formulas.get(origin, ()))
            yield _TimelineCell(x, own[path], path, REDEFINED if origin in formulas else state, lines)
        rows[key] = own
        by_name |= own
        for path in (path for path in before if path not in origins.values()):
            yield _TimelineCell(x, rows[earlier][path], path, REMOVED, formulas.get(path, ()))


def field_types(record: Record) -> Iterator[tuple[str, str]]:
    """The path of every field that readers see, and its type with its unit; the fields of a structure follow it. A
    structure inside itself is not entered again."""
    structs = {struct.name: struct for struct in record.structs}
    type_names = TypeNames(record)
    stack: list[tuple[Field, str, tuple[str, ...]]] = [(f, f.name, (record.name,)) for f in reversed(record.fields)]
    while stack:
        f, path, around = stack.pop()
        if f.notes.hidden:
            continue
        yield path, type_names.spell_with_unit(f)
        for name in references(f.type):
            if name not in around:
                stack += [(g, f"{path}.{g.name}", (*around, name)) for g in reversed(structs[name].fields)]
