"""`presence_timeline`: when the fields of a record type appear, change and disappear."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import TYPE_CHECKING

from ecode.types import Field, Record, references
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
from pbio_spark.explore.given import Formats, given_to_versions
from pbio_spark.explore.palette import AMBER, BLUE, GREEN, INK, PAPER, RED, mix
from pbio_spark.explore.type_names import TypeNames

if TYPE_CHECKING:
    from matplotlib.axes import Axes

MAX_FIELDS = 200
"""The most fields that are drawn."""
PRESENT, ADDED, CHANGED, REMOVED = "present", "added", "another type or unit", "removed"
COLOURS = {PRESENT: mix(BLUE, 0.16), ADDED: mix(GREEN, 0.4), CHANGED: mix(AMBER, 0.45), REMOVED: mix(RED, 0.4)}


def presence_timeline(versions: Mapping[str, Record] | Formats, ax: Axes | None = None) -> Axes:
    """A row for each field, a column for each version, oldest first. A cell has the field's type, and its colour says
    what changed since the version before.

    Args:
        versions: record types by their labels, oldest first; or formats, a graph of them, or paths of files.

    Raises PBIO_MISSING_EXTRA, PBIO_BAD_VALUE for anything else, and what `pbio.read_formats` raises.
    """
    versions = given_to_versions(versions)
    types = {key: dict(islice(field_types(record), MAX_FIELDS + 1)) for key, record in versions.items()}
    paths = list(dict.fromkeys(path for by_path in types.values() for path in by_path))
    rows = {path: y for y, path in enumerate(paths[:MAX_FIELDS])}
    is_narrow = len(versions) > MANY
    cells = [(x, rows[path], state, wrap(text, 30)) for x, path, state, text in _compare(types) if path in rows]
    texts = [] if is_narrow else [text for *_, text in cells]
    name, labels = split_name(versions)
    title = f"{name} (the first {MAX_FIELDS} fields)".strip() if len(paths) > MAX_FIELDS else name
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


def _compare(types: Mapping[str, Mapping[str, str]]) -> Iterator[tuple[int, str, str, str]]:
    """The column, the path, the state and the type of each cell. A version follows the last one of its name."""
    latest: dict[str, Mapping[str, str]] = {}
    for x, (key, now) in enumerate(types.items()):
        name = key.rpartition("@")[0]
        before, latest[name] = latest.get(name, now), now
        for path, text in now.items():
            yield x, path, ADDED if path not in before else PRESENT if before[path] == text else CHANGED, text
        yield from ((x, path, REMOVED, "") for path in before if path not in now)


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
        yield path, type_names.spell(f) + f" in {f.notes.units}" * bool(f.notes.units)
        for name in references(f.type):
            if name not in around:
                stack += [(g, f"{path}.{g.name}", (*around, name)) for g in reversed(structs[name].fields)]
