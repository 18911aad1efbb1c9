"""What a channel does with columns that were read as a version.

Say that `load` was read as `node@2`, a percentage, and the writer's handle counts fractions, as `node@1` does:

* The events of an unchanged `scan` are published as `node@2`, and each reader converts them.
* Any other columns are refused. A schema can outlive its values, so the job may have divided them by 100 already.
* A version that the writer names counts, and the tags must not contradict it.
"""

from __future__ import annotations

from collections.abc import Sequence

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.units import record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.base.refusal import refusal
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.tags import has_moving_tag, were_corrected
from pbio_spark.versioning.lineage import ChannelVersions
from pbio_spark.versioning.rows.tags import ColumnTags, TagConflict


def find_tagged_version(
    columns: pa.Schema, chosen: Format, expected: Sequence[Format], versions: ChannelVersions
) -> Format | None:
    """The version in which tagged columns must be published; None if it is the one that the channel has chosen.

    Args:
        expected: the versions that the writer may have in mind. If the columns have all fields of some, apart from
            added ones, the tags must agree with one of these.

    Raises PBIO_TAG_CONFLICT; PBIO_TWO_PROGRAMS if readers would convert a scan by a step that its read has replaced.
    """
    tags = ColumnTags(columns)
    if not tags.formats:
        return None
    before_additions = (
        form for form in versions.formats if any(_has_only_added(form, one, versions) for one in expected)
    )
    fitting = [
        version for version in dict.fromkeys((*expected, *before_additions)) if not list_missing(version, columns)
    ]
    if fitting and not tags.are_untouched:
        _check_tagged_columns(tags, fitting, versions)
    if set(tags.formats.values()) == {chosen}:
        return None
    conflict = tags.find_conflict(chosen, versions.known.formats)
    if conflict is None:
        # A step may have renamed a field, which the columns then lack.
        return _find_source(tags, columns, chosen, versions) if list_missing(chosen, columns) else None
    source = _find_source(tags, columns, chosen, versions) if tags.are_untouched else None
    if source is None or not _is_converted(source, chosen, conflict, versions):
        raise _refuse_conflict(conflict, chosen)
    if were_corrected(columns):
        reason = "the rows were read with transforms, but subscribers would convert them by the stored programs"
        hint = "make the version again with evolve and the right changes, and give the result as format="
        raise refusal("PBIO_TWO_PROGRAMS", reason, hint)
    return source


def _has_only_added(earlier: Format, later: Format, versions: ChannelVersions) -> bool:
    """Whether a version has all fields of an earlier one, in the same meanings."""
    has_all = record_to_leaves(earlier.record).keys() <= record_to_leaves(later.record).keys()
    return has_all and later in versions.formats and not versions.list_redefined(earlier, later)


def check_named(columns: pa.Schema, named: Format, versions: ChannelVersions, *, is_from_spark: bool) -> None:
    """Raise PBIO_TAG_CONFLICT if the tags contradict the writer's version. A moving tag may be wrong."""
    tags = ColumnTags(columns)
    if tags.formats and (is_from_spark or not any(map(has_moving_tag, columns))):
        _check_tagged_columns(tags, [named], versions)


def _check_tagged_columns(tags: ColumnTags, expected: Sequence[Format], versions: ChannelVersions) -> None:
    """Raise PBIO_TAG_CONFLICT unless the columns that still have their tags agree with one of some versions."""
    conflicts = [tags.find_conflict(version, versions.known.formats) for version in expected]
    certain = [conflict for conflict in conflicts if conflict is not None and conflict.is_certain]
    if len(certain) == len(expected):
        raise _refuse_conflict(certain[0], expected[0])


def list_missing(version: Format, columns: pa.Schema) -> list[str]:
    """The outermost fields of a version that have no column. Counts follow from their arrays."""
    present = {*columns.names, *version.record.structs[0].controls}
    return [name for name in record_to_arrow(version.record).names if name not in present]


def _find_source(tags: ColumnTags, columns: pa.Schema, chosen: Format, versions: ChannelVersions) -> Format | None:
    """The version of the tags, if all columns can be published in it, and its steps lead to the channel."""
    if tags.version is None:
        return None
    source = tags.known.with_stored_ancestors(tags.version)
    if list_missing(source, columns) and list_missing(chosen, columns):
        return None
    known = versions.as_readers_know(source)
    if known.locate(chosen) not in known.history.find_family([known.locate(source)]):
        return None
    leaves = record_to_leaves(source.record)
    computed = [path for path in leaves if path[0] in columns.names and path[:1] not in tags.formats]
    return None if known.list_redefined(source, chosen, computed) else source


def _is_converted(source: Format, chosen: Format, conflict: TagConflict, versions: ChannelVersions) -> bool:
    """Whether readers see the change of meaning too. They lack the implied steps of another channel."""
    return bool(versions.as_readers_know(source).list_redefined(source, chosen, [conflict.path]))


def _refuse_conflict(conflict: TagConflict, target: Format) -> PbioError:
    read_id, target_id = conflict.tag.id.hex(), target.id.hex()
    hint = Remedies(
        Remedy("if the values are as they were read, give format='{}', in Spark {writeFormat}={}", read_id, read_id),
        Remedy(
            "if the job has converted them, drop the metadata of such columns and give format='{}', in Spark {} and "
            "{writeFormat}={}",
            target_id,
            conflict.spell_untagging(),
            target_id,
        ),
        by="; or, ",
    )
    return conflict.to_error(hint)
