"""Finds the known format that a record type means, if a user has spelled the type out as JSON or as a class.

Only formats have conversions to other versions, so the format is worth finding even if the type says less than it:

    `record_to_known`  allows that a *note* of a field, such as its unit, is missing; a different unit does not fit
    `list_alike`       needs the same units, but allows another storage of nulls: in pointers, or in a mask of bits
    `settle_name`      finds the record name for a type that has none of its own

Here the user leaves out the unit, and exactly one known type fits:

>>> metres = Format.of({"trip": {"length": {"type": "float64", "units": "m"}}})
>>> spelled = Format.of({"trip": {"length": "float64"}}).record
>>> record_to_known(spelled, [metres]) == metres
True
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from ecode.types import NO_NOTES, Field, Notes, Record, Struct
from morph.transforms import record_to_meaning, record_to_version
from morph.twins import without_nulls
from morph.units import record_to_fields
from pbio_spark.formats import Format
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import ANY_NAME, DEFAULT_NAME, OF_CLASS, with_name
from pbio_spark.versioning.catalogue import link_formats


def record_to_known(record: Record, known: Sequence[Format]) -> Format:
    """Return the format that a record type means.

    That is a format of the earliest version with the same type. Failing that, it is the only known type that differs
    just in its notes, and contradicts none. Otherwise it is a new format, whose layout is the same on every machine
    that runs this, so that its ID is too.
    """
    meaning = record_to_meaning(record)  # This drops the order of fields, and notes such as defaults.
    if same := [form for form in known if record_to_meaning(form.record) == meaning]:
        history = link_formats(known)
        return min(same, key=lambda form: len(history.version_of(form.id.hex()).ancestors))
    bare = _strip_notes(record)
    fitting = (form for form in reversed(known) if _strip_notes(form.record) == bare and _agree(record, form.record))
    by_type = {record_to_meaning(form.record): form for form in fitting}
    return next(iter(by_type.values())) if len(by_type) == 1 else record_to_format(record, "x86-64")


def list_alike(record: Record, known: Sequence[Format]) -> list[Format]:
    """List a format of each known type that differs from a record type only in its nulls, defaults or comments."""
    seen = as_programs_see(record)
    alike = (form for form in known if as_programs_see(form.record) == seen and _agree(record, form.record))
    by_type = {record_to_meaning(form.record): form for form in alike}
    return [record_to_known(form.record, known) for form in by_type.values()]


def has_open_name(record: Record) -> bool:
    """Return True if the name of a type ends in `?`, which says that it also fits records of another name."""
    return record.name.endswith(ANY_NAME)


def settle_name(record: Record, known: Sequence[Format], read: Iterable[Format]) -> Record:
    """Give a type whose name is open, such as the `Load?` of a Python class, the name of the records that it means.

    The first of these that exists is taken:

    1. for a schema, which has no name at all, that of records which are read and have the same fields;
    2. its own name, if a known format has that;
    3. the name of a known format with the same fields;
    4. the name of the records that are read, if they all have one;
    5. its own name.

    Args:
        known: all formats that the job knows.
        read: the formats whose records are read.
    """
    # The name of a class that has defaults ends in `??`.
    own_name = record.name.removesuffix(OF_CLASS if record.name.endswith(OF_CLASS) else ANY_NAME)
    read_names = list({form.name for form in read})
    renamed = {name: _as_version(with_name(record, name)) for name in {form.name for form in known}}
    with_same_fields = [form.name for form in known if renamed[form.name] == _as_version(form.record)]
    is_nameless = own_name == DEFAULT_NAME and own_name not in read_names
    best_first = [
        *(name for name in with_same_fields if is_nameless and name in read_names),
        *(name for name in (record.name, own_name) if name in renamed),
        *with_same_fields,
        *(read_names if len(read_names) == 1 else ()),
        own_name or DEFAULT_NAME,
    ]
    return with_name(record, best_first[0])


def as_programs_see(record: Record) -> Record:
    """Return a type as a conversion sees it: without its storage of nulls, and with only the notes that affect
    values."""

    def keep_meaning(field: Field) -> Field:
        return replace(field, notes=replace(NO_NOTES, logical=field.notes.logical, units=field.notes.units))

    structs = record_to_meaning(without_nulls(record)).structs
    return Record(tuple(Struct(struct.name, tuple(map(keep_meaning, struct.fields))) for struct in structs))


def _as_version(record: Record) -> Record:
    """Return a type as programs see it, also without the names of its inner structures."""
    return as_programs_see(record_to_version(record))


def _strip_notes(record: Record) -> Record:
    """Return a type without any note, and without the order of its fields."""

    def strip(struct: Struct) -> Struct:
        return Struct(struct.name, tuple(replace(field, notes=NO_NOTES) for field in struct.fields))

    return Record(tuple(map(strip, record_to_meaning(record).structs)))


def _agree(record: Record, other: Record) -> bool:
    """Return True if no field of one type has a note that the same field of the other type contradicts."""
    ours = record_to_fields(record)
    theirs = record_to_fields(other)
    return not any(_contradict(field.notes, theirs[path].notes) for path, field in ours.items() if path in theirs)


def _contradict(ours: Notes, theirs: Notes) -> bool:
    """Return True if both notes state a unit, a logical type or names of values, and these differ."""
    pairs = ((ours.units, theirs.units), (ours.logical, theirs.logical), ({*ours.symbols}, {*theirs.symbols}))
    return any(own and other and own != other for own, other in pairs)
