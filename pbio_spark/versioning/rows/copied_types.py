"""Decides which columns of a write are stored with the type that their field had in the previous version.

Arrow lacks some types of fields. So a read shows an enumeration as a string, a `uint64` as a `DECIMAL(20,0)`, and a
`char` as a `SMALLINT`. A job may write such rows as a new version, with a *step*: a program that converts the new
records to the previous version, their *parent*. No step can convert a string back to an enumeration, so that write
would fail, although the job has not touched the column. Writes therefore ask here first.

A column takes the type of the parent's field if all of these hold:

- The step asks for a mere copy of the column to that field, under the same name or another.
- No program can make that copy, because of their types.
- The column still has the kind of values that a read gives for the field, and no other unit.

All other columns keep their own types. The ID of a format is a hash that covers its types, so a needless change would
give the job's format another ID.

Here a job has read a `uint64` called `id`, renamed it to `key`, and writes it with the step `{"id": "key"}`:

>>> import pyarrow as pa
>>> from pbio_spark.formats.arrow.written import columns_to_record
>>> parent = Format.of({"job": {"id": "uint64"}})
>>> columns = columns_to_record(pa.schema({"key": pa.decimal128(20, 0)}), "job")
>>> print(keep_copied_types(columns, [(parent, TransformText(changes={"id": "key"}))]))
job {
  key: uint64
}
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
    """Return the record type in which some columns are stored. It is `record` itself if no column changes its type.

    Args:
        record: The record type that is made of the columns alone.
        steps: The steps of the new version, each as its parent and the writer's text.
        nulls: The way in which the write stores nulls.
    """
    for parent, text in steps:
        donors = dict(_find_donors(record, parent.record, text))
        if not donors:
            continue
        grafted = graft(record, donors)
        record = Record(tuple(map(_tidy_hidden, grafted.structs)))
        if nulls != "none":
            # A null is stored as a null pointer, or as a bit in a mask. A field that is a pointer cannot list the names
            # of an enumeration's values, so these fields use masks even with `nulls=pointer`.
            record = with_null_elements(with_null_values(record, donors))
    return record


def _find_donors(record: Record, parent: Record, text: TransformText) -> Iterator[tuple[Path, Donor]]:
    """Yield the path of each column that must change its type, with its *donor*: the parent's field of that type."""
    from morph.shortform.fills import parse_fills

    if text.changes is None:  # a step that is all handwritten E-code copies nothing by itself
        return
    parent_as_read = read_as(parent)
    if parent_as_read is None:
        return
    try:
        fills = parse_fills(text.changes, "changes", record, parent)
        # `gaps` has the parent's fields that no program can fill from these columns: the second condition of the rule.
        unfilled_paths = ProgramDraft(record, parent, fills).gaps
        handwritten = programs_to_effects([compile_transform(text.ecode, record, parent)]) if text.ecode else {}
    except MorphError:  # `evolve` will report it
        return
    for path in unfilled_paths:
        source = _find_source(path, fills)
        column = record_to_fields(record).get(source)
        field_as_read = record_to_fields(parent_as_read).get(path)
        if column is None or field_as_read is None:
            continue
        is_left_to_changes = isinstance(handwritten.get(path, Unwritten()), Unwritten)
        is_at_same_depth = len(source) == len(path)  # `graft` cannot move a field into or out of a structure
        if is_left_to_changes and is_at_same_depth and _is_alike(column, field_as_read):
            yield source, Donor(parent, path)


def _find_source(path: Path, fills: Mapping[Path, Fill]) -> Path:
    """Return the path of the column that a step copies to the parent's field `path`, or () if it does anything else.

    The innermost entry of `changes` for the field, or for a structure around it, decides. Without any, the field is
    copied from the column of its own name.
    """
    for depth in range(len(path), 0, -1):
        if path[:depth] in fills:
            fill = fills[path[:depth]]
            return (*fill.path, *path[depth:]) if isinstance(fill, Take) else ()
    return path


def _is_alike(column: Field, field_as_read: Field) -> bool:
    """Return True if a column has the kind of values that a read gives for a field, and no other unit.

    Widths may differ, since a DataFrame may have widened its integers. The encoder checks that each value fits.
    """
    is_same_kind = field_to_kind(column) == field_to_kind(field_as_read)
    is_same_logical_type = column.notes.logical == field_as_read.notes.logical
    return is_same_kind and is_same_logical_type and not units_differ(column.notes.units, field_as_read.notes.units)


def _tidy_hidden(struct: Struct) -> Struct:
    """Return a structure without the hidden counts and null marks that served only the replaced fields.

    A *count* holds the length of an array, and a *null mark* says which values are null. Reads hide both. `graft`,
    which has put the parent's types in, leaves the old ones, and names new counts with a space, which FFS cannot parse.
    These become `count0`, `count1` and so on. Here the column `keys` has taken the type `uint64[n]`:

        before    n, keys_count, "n of keys", keys: uint64[n of keys]
        after     n, count0, keys: uint64[count0]
    """
    null_marks = {field.notes.null_items for field in struct.fields}

    def holds_values_or_nulls(field: Field) -> bool:
        return not field.notes.hidden or field.name in null_marks or field is struct.null_bits

    kept = tuple(filter(holds_values_or_nulls, struct.fields))
    counts = Struct("", kept).controls
    fields = [field for field in struct.fields if field in kept or field.name in counts]
    taken_names = {field.name for field in fields}
    new_counts = [field.name for field in fields if field.notes.hidden and field.name in counts and " " in field.name]
    new_names = {name: unused_name(f"count{number}", taken_names) for number, name in enumerate(new_counts)}
    return Struct(struct.name, tuple(renamed(field, new_names) for field in fields))
