"""The doubts of a write about numbers: those that its options use, and those that it would take or move.

They are found after the rows have been placed, and never change the placement.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

import pyarrow as pa

from ecode.support.remedies import Remedy
from morph.units import record_to_leaves
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_to_units
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.tables.files.indexing import index_heads, indexes_to_formats
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.request import store_of
from pbio_spark.tables.write.placement import Placement
from pbio_spark.tables.write.target import WriteTarget
from pbio_spark.tables.write.write_format import find_label
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.doubts import check_number
from pbio_spark.versioning.names.forks import doubt_fork
from pbio_spark.versioning.names.numbers import LATEST


def find_number_doubt(
    options: Options, columns: pa.Schema, placement: Placement, format_: Format, target: WriteTarget
) -> Doubt | None:
    """The first doubt about a placement of some columns, which are stored as `format_`."""
    doubt = next(filter(None, _check_names(options, columns, placement, format_, target)), None)
    added = {format_, *format_.history}.difference(target.described)
    if doubt or not any(map(carries_transforms, added)):
        return doubt
    return doubt_fork(_list_lasting(options, target), [format_]) or _doubt_added_columns(placement, format_, target)


def _check_names(
    options: Options, columns: pa.Schema, placement: Placement, format_: Format, target: WriteTarget
) -> Iterator[Doubt | None]:
    def check(name: str, chosen: Format) -> Doubt | None:
        catalogue = Catalogue(target.described, store_of(options))
        return check_number(name, chosen, catalogue, target.stored, target.files)

    if label := find_label(options):
        yield check(label, format_ if options.transforms else _find_model(placement, format_))
    parents = {text.target: parent for parent, text in placement.steps}
    for text in options.transforms:
        # A step without changes may have placed the rows in its parent itself.
        parent = parents.get(text.target) or _find_model(placement, format_)
        yield doubt_latest(parent, columns) if text.target.lower() == LATEST else check(text.target, parent)


def _find_model(placement: Placement, format_: Format) -> Format:
    return KnownVersions(placement.relatives).with_ancestors(placement.model or format_)


def doubt_latest(parent: Format, columns: pa.Schema) -> Doubt | None:
    """A step leads to `latest`, so columns that do not state their meaning take that of whichever version is last."""
    known = KnownVersions([parent])
    with_unit = dict(schema_to_units(columns).wanted)
    tagged = {path for path, key in list_tags(columns) if key in known.locate(parent).keys}
    fields = record_to_leaves(parent.record)
    unstated = [path for path in fields if path not in with_unit and path[:1] not in tagged]
    redefined = [path for older in parent.history for path in known.list_redefined(parent, older, unstated)]
    unitless = [path for path in unstated if fields[path].notes.units and path[0] in columns.names]
    if not (redefined or unitless):
        return None
    path = (redefined or unitless)[0]
    column = ".".join(path)
    label = known.label(parent)
    meaning = f"is in {unit}" if (unit := fields[path].notes.units) else "has another meaning than before"
    reason = f'"to": "latest" now means {label}, in which {column!r} {meaning}, and the rows do not state theirs'
    hint = Remedy(
        'in the option {transforms}, let "to" be the type or the ID of the version that the job was written for'
    )
    return Doubt(DoubtKind.STEP_TO_LATEST, reason, hint, column, (label,))


def _list_lasting(options: Options, target: WriteTarget) -> list[Format]:
    """The formats among which later jobs look numbers up. Any file may have a branch that the sample lacks."""
    formats = [*target.remaining, *(store_of(options) or ())]
    if target.remaining and target.sampled:
        with suppress(PbioError):  # readers report a damaged file
            formats += indexes_to_formats(index_heads(target.sampled, options))
    return formats


def _doubt_added_columns(placement: Placement, format_: Format, target: WriteTarget) -> Doubt | None:
    """A table adds columns to the records of a sender who writes elsewhere, and takes that sender's next number."""
    known = KnownVersions((*target.described, format_))
    version = known.locate(format_)
    with_records = {known.locate(stored).stem for stored in target.stored}
    if target.path is None or version.base is not None or version in with_records:
        return None
    for parent, text in placement.steps:
        fields = record_to_leaves(parent.record)
        adds_columns = text.is_idle and fields.keys() < record_to_leaves(format_.record).keys()
        if adds_columns and parent.name == format_.name and known.locate(parent).stem not in with_records:
            label = known.label(format_)
            reason = f"the added columns make the rows {label}, which is also the next version of their sender"
            hint = Remedy(
                "write them to a folder and under a name of their own, such as {formatName}={}_table", format_.name
            )
            return Doubt(DoubtKind.TABLE_TAKES_SENDERS_NUMBER, reason, hint, versions=(label,))
    return None
