"""Gives the columns that a writer's step only copies the types of their fields, where no step could convert them back.

A read shows an enumeration as a string, a `uint64` as a `DECIMAL(20,0)` and a `char` as a `SMALLINT`. If these rows are
written with `{"id": "key"}`, the new version has an enumeration, a `uint64` and a `char` again. All columns that a
step can convert keep their own types, since the IDs of formats depend on them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from ecode.types import Field, Record, Struct
from morph import MorphError, compile_transform
from morph.effects import Unwritten, programs_to_effects
from morph.grafts import Donor, graft
from morph.planning.columns import field_to_kind
from morph.shortform.writer import Fill, ProgramDraft, Take
from morph.twins import with_null_elements, with_null_values
from morph.units import Path, record_to_fields, units_differ
from pbio_spark.formats import Format
from pbio_spark.formats.body.opt_info import Nulls, renamed
from pbio_spark.formats.layout import unused_name
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.rows.evidence import read_as


def keep_copied_types(record: Record, steps: Iterable[tuple[Format, TransformText]], nulls: Nulls = "none") -> Record:
    """Return the type in which columns are written with some steps, each of which is given with its parent."""
    for parent, text in steps:
        if donors := dict(_find_donors(record, parent.record, text)):
            record = Record(tuple(map(_tidy_hidden, graft(record, donors).structs)))
            if nulls != "none":  # a pointer cannot have symbols, so these fields always get masks
                record = with_null_elements(with_null_values(record, donors))
    return record


def _tidy_hidden(struct: Struct) -> Struct:
    """Drop the counts and marks of replaced arrays, and give the new counts names that FFS can parse."""
    marks = {field.notes.null_items for field in struct.fields}
    kept = [
        field for field in struct.fields if not field.notes.hidden or field.name in marks or field is struct.null_bits
    ]
    counts = Struct("", tuple(kept)).controls
    fields = [field for field in struct.fields if field in kept or field.name in counts]
    taken = {field.name for field in fields}
    grafted = [field.name for field in fields if field.notes.hidden and field.name in counts and " " in field.name]
    names = {name: unused_name(f"count{number}", taken) for number, name in enumerate(grafted)}
    return Struct(struct.name, tuple(renamed(field, names) for field in fields))


def _find_donors(record: Record, parent: Record, text: TransformText) -> Iterator[tuple[Path, Donor]]:
    from morph.shortform.fills import parse_fills

    if text.changes is None or (shown := read_as(parent)) is None:
        return
    try:
        fills = parse_fills(text.changes, "changes", record, parent)
        gaps = ProgramDraft(record, parent, fills).gaps
        written = programs_to_effects([compile_transform(text.ecode, record, parent)]) if text.ecode else {}
    except MorphError:  # `evolve` will report it
        return
    for path in gaps:
        source = _find_source(path, fills)
        column = record_to_fields(record).get(source)
        as_read = record_to_fields(shown).get(path)
        is_left_to_changes = isinstance(written.get(path, Unwritten()), Unwritten)
        if is_left_to_changes and column and as_read and len(source) == len(path) and _is_alike(column, as_read):
            yield source, Donor(parent, path)


def _find_source(path: Path, fills: Mapping[Path, Fill]) -> Path:
    """Return the path of the column that a field is copied from; () if the step says anything else about it."""
    for depth in range(len(path), 0, -1):
        if path[:depth] in fills:
            fill = fills[path[:depth]]
            return (*fill.path, *path[depth:]) if isinstance(fill, Take) else ()
    return path


def _is_alike(column: Field, as_read: Field) -> bool:
    """A frame may have widened the integers of a column; the encoder checks each of them."""
    is_same_sort = field_to_kind(column) == field_to_kind(as_read) and column.notes.logical == as_read.notes.logical
    return is_same_sort and not units_differ(column.notes.units, as_read.notes.units)
