"""What a channel does with columns that were read as a version.

Say that `load` was read as `node@2`, a percentage, and the channel counts fractions, as `node@1` does:

* If the values cannot have been touched, the events are published as `node@2`, and each reader converts them.
* So are the columns of Spark, but with a doubt, since a function can return other values in the schema of its input.
* An Arrow schema can outlive its values, so the program may have divided them by 100 already. They are stored as they
  are, and that is a doubt.
* If the writer names a version, that counts.
"""

from __future__ import annotations

from typing import NamedTuple

import pyarrow as pa

from ecode.support.remedies import Remedy
from morph.units import record_to_leaves
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.tags import Trust, were_corrected
from pbio_spark.versioning.known import Certainty
from pbio_spark.versioning.lineage import ChannelVersions
from pbio_spark.versioning.rows.tags import LOST_CORRECTION, NAME_ONE_VERSION, ColumnTags, TagConflict


class TagVerdict(NamedTuple):
    """
    Attributes:
        version: the one in which the columns must be published; None if it is the one that the channel has chosen.
        conflict: one that remains, with its `doubt`.
    """

    version: Format | None = None
    conflict: TagConflict | None = None
    doubt: Doubt | None = None


def heed_tags(columns: pa.Schema, chosen: Format, versions: ChannelVersions) -> TagVerdict:
    """For columns that a channel would take as one of its versions. Raises PBIO_TAG_CONFLICT."""
    tags = ColumnTags(columns)
    if not tags.formats or set(tags.formats.values()) == {chosen}:
        return TagVerdict()
    conflict = tags.find_conflict(chosen, versions.known.formats)
    if conflict is None or conflict.change is Certainty.POSSIBLE:
        # A step may have renamed a field, which the columns then lack.
        is_renamed = tags.are_believed and bool(list_missing(chosen, columns))
        source = _find_source(tags, columns, chosen, versions) if is_renamed else None
        if conflict is None or source is not None:
            return TagVerdict(source)
    hint = _suggest(tags, conflict, chosen, versions)
    if not conflict.trust.is_believed or not conflict.is_certain:
        return TagVerdict(None, conflict, conflict.to_doubt(hint))
    source = _find_source(tags, columns, chosen, versions)
    if source is None or not _is_converted(source, chosen, conflict, versions):
        raise conflict.to_doubt(hint).to_error()
    if were_corrected(columns):
        raise LOST_CORRECTION.to_error()
    return TagVerdict(source)


def doubt_conversion(columns: pa.Schema, expected: Format, versions: ChannelVersions) -> Doubt | None:
    """For columns that are published as their tags say, by a writer whose handle or channel has `expected`."""
    tags = ColumnTags(columns)
    conflict = None if tags.are_untouched else tags.find_conflict(expected, versions.known.formats)
    if conflict is None or not conflict.is_certain:
        return None
    option = "format=" if conflict.trust is Trust.MAY_BE_CHANGED else "writeFormat="
    return conflict.doubt_conversion(f"give {option}{conflict.tag.id.hex()}", f"{option}{expected.id.hex()}")


def judge_named(columns: pa.Schema, named: Format, versions: ChannelVersions) -> TagVerdict:
    """For columns whose version the writer has named. That is a doubt only if their values cannot have changed."""
    tags = ColumnTags(columns)
    conflict = tags.find_conflict(named, versions.known.formats) if tags.formats and tags.are_believed else None
    if conflict is None or not (conflict.is_certain or conflict.change is Certainty.POSSIBLE):
        return TagVerdict()
    return TagVerdict(None, conflict, conflict.to_doubt(NAME_ONE_VERSION))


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
    return None if known.list_redefined(source, chosen, computed, Certainty.ESTABLISHED) else source


def _is_converted(source: Format, chosen: Format, conflict: TagConflict, versions: ChannelVersions) -> bool:
    """Whether readers see the change of meaning too. They lack the implied steps of another channel."""
    return bool(versions.as_readers_know(source).list_redefined(source, chosen, [conflict.path]))


def _suggest(tags: ColumnTags, conflict: TagConflict, chosen: Format, versions: ChannelVersions) -> str:
    return Remedy(
        "name the version of the values with format=, in Spark with {writeFormat}: {} if they are as they "
        "were read, or {} to store them unconverted",
        tags.known.name(conflict.tag),
        versions.name(chosen),
    )
