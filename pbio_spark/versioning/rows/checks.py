"""Checks whether readers may take the rows of a write for a version that the job does not mean.

The checks get the `columns` of the write, and the format `form` in which they will be stored. They return a *doubt*, a
warning that the option `strict` can make an error. A *step* is a program that converts a version to an older one, and a
*tag* is the metadata by which a read notes the version of a column.

    `check_read_back`           a column would not come back as it was written
    `find_stray`                the rows resemble a version but have no step to it, or turn its integers into floats
    `doubt_possible_ambiguity`  the columns have the fields of two versions, in which one column has two meanings
    `check_stored_schema`       that is so for a stream that has a stored schema, which is an error

`check_read_back` plans a read of the new rows: of a tagged column in the version of its tag, and of a column without
tag or unit as a read without `readerFormat` would. The plan must copy the column, and not convert it. Here `node@2` has
turned `load` into a percentage and added `host`. A read without `readerFormat` gives the fractions of `node@1` beside
`host`. Written back, these columns have the names of `node@2`, so readers would divide them by 100 once more:

>>> import pyarrow as pa
>>> from pbio_spark.formats.evolve import evolve
>>> v1 = Format.of({"node": {"load": "float64"}})
>>> v2 = evolve(v1, {"node": {"load": "float64", "host": "string"}}, changes={"load": "load / 100"})
>>> folder = WriteTarget(WriteMode.APPEND, described=(v1, v2), stored=(v1, v2))
>>> def compare(**types):
...     return Candidates(pa.schema(types), "node", folder.described_versions, lambda form, schema: None)
>>> check_read_back(compare(load=pa.float64(), host=pa.string()), v2, folder).reason
"the column 'load' is written as node@2, but has another meaning in a read without readerFormat"
>>> print(check_read_back(compare(load=pa.float64()), v1, folder))
None
>>> find_stray(compare(host=pa.string()), Format.of({"node": {"host": "string"}}), folder).reason
'the rows are not node@2 but a type of their own, which later versions may leave behind'

`Candidates` compares the columns with versions. They may have all fields of one (`has_fields`), exactly these
(`has_names`), or most in common (`is_related`). An *extension* is a version to which a write has added or widened
fields without a step. Its `base` is the version that it extends, and its `stem` is the numbered one at which that
began.

Of the `target`, `stored` are the formats that have rows, and `described` adds their ancestors. `remaining` is the same
as `described`, but empty if the write replaces all files.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ecode.support.remedies import Remedies, Remedy
from morph.effects import Copy
from morph.meanings.table import Certainty
from morph.planning.columns import field_to_kind
from morph.planning.reader import ReaderSpec
from morph.units import Path, record_to_fields
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.tags import are_stored, list_tags
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.choice import Ambiguity
from pbio_spark.versioning.rows.target import WriteMode, WriteTarget

_READ_AS_ONE = Remedy("read the rows, or create the table, as one version, such as with {readerFormat}=latest")


def ambiguity_to_doubt(ambiguity: Ambiguity | None, columns: Candidates, *, is_about_tag: bool = False) -> Doubt | None:
    """Put an ambiguity into words, with an option for each of its two versions.

    Args:
        is_about_tag: whether the first version is that of a tag, and not merely one that the columns fit.
    """
    if ambiguity is None:
        return None
    column = ".".join(ambiguity.paths[0])
    formats = (ambiguity.first, ambiguity.second)
    first, second = map(columns.known.label, formats)
    reason = (
        f"the column {column!r} has one meaning in {first} and another in {second}, and readers may fail or take the "
        "wrong one"
    )
    remedies = Remedies(*(suggest_version(columns.known.locate(form), columns) for form in formats), by=" or ")
    kind = DoubtKind.TAG_CONFLICT if is_about_tag else DoubtKind.ROWS_FIT_TWO_VERSIONS
    return Doubt(kind, reason, Remedy("say which the rows have, with {}", remedies), column, (first, second))


def doubt_possible_ambiguity(columns: Candidates, versions: Iterable[Version]) -> Doubt | None:
    """Return the doubt if a column may have two meanings in some versions, even if that is not established."""
    return ambiguity_to_doubt(columns.find_ambiguity(versions, Certainty.POSSIBLE), columns)


def suggest_version(version: Version, columns: Candidates) -> str:
    """Spell the option that makes the columns a version or, if they have other names, links them to it by a step."""
    label = columns.known.history.label(version.stem)
    if columns.has_names(version.stem):
        return Remedy("{writeFormat}={}", label)
    changes = "{}" if columns.has_fields(version.stem) else "{...}"
    return Remedy('{transforms}=[{{"to": "{}", "changes": {}}}]', label, changes)


def check_read_back(columns: Candidates, form: Format, target: WriteTarget) -> Doubt | None:
    """Return the doubt if a column that is stored in `form` would come back from a read with other values.

    If a tag proves that, an append or an overwrite of some partitions raises PBIO_CANNOT_MERGE. An overwrite of all
    files removes the history that would mislead readers, so it only gets the doubt, as does a write to a format store.
    """
    known = target.described_versions.adding(form)
    if not known.has_steps:
        return None
    # The count of an array follows from the array, so it has no meaning of its own.
    counts = {name for struct in form.record.structs for name in struct.controls}
    fields = {path: field for path, field in record_to_fields(columns.record).items() if path[-1] not in counts}

    # A tagged column must come back as it is to a reader who asks for the version of its tag. That reader wants the
    # fields of `form` as its `columns`, and `kept` holds each tagged one to the meaning that it has in its tag.
    tags = {path: key for path, key in list_tags(columns.schema) if bytes.fromhex(key) in known.by_id}
    tagged = [path for path in fields if path[:1] in tags]
    if path := _find_changed(tagged, form, known, ReaderSpec(columns=form.record, kept=tuple(tags.items()))):
        column = ".".join(path)
        reason = (
            f"the column {column!r} has its meaning in {known.history.labels[tags[path[:1]]]}, but together "
            "the columns are a version that gives it another"
        )
        if target.mode in (WriteMode.APPEND, WriteMode.REPLACE_SOME):
            raise PbioError("PBIO_CANNOT_MERGE", reason, format=form.name, field=f"$.{column}", hint=_READ_AS_ONE)
        reason += ", which it takes if files of that version come again"
        return Doubt(DoubtKind.MIXED_TAGS, reason, _READ_AS_ONE, column)

    # A column with neither a tag nor a unit may come from a read of the target that named no version. For such a
    # reader, `read` lists the stored formats, whose fields give the columns their meanings. `is_inferring` limits the
    # plan to the columns on which `form` bears.
    unstated = [path for path, field in fields.items() if path[:1] not in columns.tags and not field.notes.units]
    plain_reader = ReaderSpec(read=tuple(stored.id.hex() for stored in target.stored), is_inferring=True)
    if path := _find_changed(unstated, form, known, plain_reader):
        version = known.find_joined(form.id.hex())
        remedy = suggest_version(version, columns.among(known, form.name))
        column = ".".join(path)
        label = known.history.label(version.stem)
        reason = f"the column {column!r} is written as {label}, but has another meaning in a read without readerFormat"
        hint = Remedies(
            Remedy("if its values come from such a read, {}", _READ_AS_ONE),
            Remedy("otherwise confirm the version with {}", remedy),
        )
        return Doubt(DoubtKind.READ_BACK_DIFFERS, reason, hint, column, (label,))
    return None


def _find_changed(paths: Sequence[Path], form: Format, known: KnownVersions, reader: ReaderSpec) -> Path | None:
    """Return the first of some columns that a reader does not simply copy from the records of `form`."""
    if not paths:
        return None
    from morph.planning.planner import FormatPlanner  # A write without steps does not need to load it.

    # `foreign` has the columns that get something else than the stored field of their name, such as `load / 100`.
    sources = FormatPlanner(known.history, reader).plan(form.id.hex()).plan.foreign
    return next((path for path in paths if path in sources and sources[path].effect != Copy(path)), None)


def check_stored_schema(columns: Candidates, target: WriteTarget) -> None:
    """Raise PBIO_CANNOT_MERGE if a column that comes from `pbio.schemaLocation` has two meanings in the target.

    That option stores the schema of a stream, and `are_stored` recognises its columns. They mix the versions that the
    stream has met, so their names do not tell one. An overwrite of all files is not checked.
    """
    if not (target.remaining and are_stored(columns.schema)):
        return
    if doubt := ambiguity_to_doubt(columns.find_ambiguity(columns.versions), columns):
        hint = Remedies(doubt.hint, Remedy("give a stream with {pbio.schemaLocation} a folder of its own"), by="; or ")
        raise PbioError("PBIO_CANNOT_MERGE", doubt.reason, file=target.path, hint=hint)


def find_stray(columns: Candidates, form: Format, target: WriteTarget) -> Doubt | None:
    """Return the doubt if `form` is a new type that the readers of the target's versions may not be able to follow.

    Beside stored rows of `load` and `host`, rows of `load` alone are a type that no step links. Floats in a column of
    stored integers make an extension, but a reader of the integers cannot hold 1.5.
    """
    before = target.described_versions
    after = before.adding(form)
    version = after.locate(form)
    if any(other.id in before.by_id for other in after.formats_of(version)):
        return None  # The target has this version already.
    if version.base is not None:
        return _doubt_floats(form, version.base, after.history.label(version.stem))
    return None if version in after.history.linked else _doubt_unlinked(columns, form, target)


def _doubt_floats(form: Format, base: Version, label: str) -> Doubt | None:
    """Return the doubt if a format extends a version by turning one of its integers into a float."""
    fields = record_to_fields(form.record)
    for path, base_field in record_to_fields(base.shape).items():
        if path in fields and field_to_kind(base_field)[0] == "whole" and field_to_kind(fields[path])[0] == "float":
            column = ".".join(path)
            reason = (
                f"the column {column!r} has floats where the stored rows have integers, so a read fails if its "
                "type cannot hold a value"
            )
            hint = Remedy("to cast it, give {writeFormat}={}", label)
            return Doubt(DoubtKind.FLOATS_FOR_INTEGERS, reason, hint, column, (label,))
    return None


def _doubt_unlinked(columns: Candidates, form: Format, target: WriteTarget) -> Doubt | None:
    """Return the doubt if a type without steps shares most of its fields with a stored version, the newest first."""
    history = columns.known.history
    for version in map(columns.known.version_of, reversed(target.stored)):
        if version is None or not columns.is_related(version):
            continue
        if version.name != form.name and target.remaining:
            continue  # These records stay beside the new ones, as another table.
        if version.name == DEFAULT_NAME and version not in history.linked:
            continue  # These were DataFrames without a name or a history, whose columns may vary as in Parquet.
        label = history.label(version.stem)
        reason = f"the rows are not {label} but a type of their own, which later versions may leave behind"
        remedy = Remedy("give {}", suggest_version(version, columns))
        if len(columns.tagged_stems) > 1:
            remedy = Remedy("read them as one version, with {readerFormat}={}, and {}", label, remedy)
        return Doubt(DoubtKind.STRAY_TYPE, reason, Remedy("to link them, {}", remedy), versions=(label,))
    return None
