"""Picks the doubt of a write whose writer has named no version, once its rows are placed.

A *doubt* is a warning that the option `strict` can make an error. The rows are placed either in a version or in their
*plain type*: the names, types and units of their columns, without a history of conversions. A *tag* is the metadata by
which a read notes the version of a column. The placement gets the first of these doubts that holds:

    the doubt                                                      is looked for in
    1. the one that the choice of the placement has given          both
    2. a column would not be read back as it was written           both, unless all tags name the written version
    3. without their tags, the columns fit two meanings            a plain type, since it stores no tags
    4. the rows lose a history or a unit                           a plain type
    5. the type has no clear place among those of the target       both

Other modules find each doubt. This one says only which are looked for, and in which order. Check 2 can also raise
PBIO_CANNOT_MERGE, even if there is an earlier doubt. Rows for which no version was chosen get the checks of a plain
type, also if readers will take that type for a version.

For example, a folder has `node@1` with `load` as a fraction, and `node@2` with `load` as a percentage. A column `load`
without a tag is stored as a plain type. In an append it fits both meanings, which is doubt 3. If it replaces all files,
no other meaning is left, but their history is lost, which is doubt 4:

>>> import pyarrow as pa
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
>>> fraction = Format.of({"node": {"load": "float64"}})
>>> percent = evolve(fraction, fraction, changes={"load": "load / 100"})
>>> def prepare(mode, schema):
...     folder = WriteTarget(mode, described=(fraction, percent), stored=(fraction, percent))
...     request = WriteRequest(schema, folder, check_encodable=lambda form, schema: None, name="node")
...     return PlacementDoubts(request, request.compare_tagged("node", folder.described_versions))
>>> untagged = pa.schema({"load": pa.float64()})
>>> prepare(WriteMode.APPEND, untagged).check_plain_type(Placement(untagged, "node"), None).doubt.code
'PBIO_AMBIGUOUS_VERSION'
>>> prepare(WriteMode.REPLACE_ALL, untagged).check_plain_type(Placement(untagged, "node"), None).doubt.code
'PBIO_HISTORY_LOST'

With the tag of `node@2`, and stored as that version, the column has no doubt:

>>> tagged = with_tags(untagged, {"load": percent})
>>> print(prepare(WriteMode.APPEND, tagged).check_version(Placement(tagged, "node", model=percent), None).doubt)
None

The `model` of a placement is a format of its version. An *extension* is a version with further or wider fields, and its
`stem` is the numbered version that it extends. Of the `target`, `described` are its formats with their ancestors, and
`remaining` are those that outlast the write.
"""

from __future__ import annotations

from dataclasses import replace

from pbio_spark.base.doubts import Doubt
from pbio_spark.formats import Format
from pbio_spark.formats.history import base_id
from pbio_spark.versioning.rows.candidates import Candidates
from pbio_spark.versioning.rows.checks import ambiguity_to_doubt, check_read_back, find_stray
from pbio_spark.versioning.rows.disturbance import find_lost_end
from pbio_spark.versioning.rows.losses import find_loss
from pbio_spark.versioning.rows.placement import Placement, is_same_type
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import NO_VERSIONS


class PlacementDoubts:
    """The checks of one write.

    Args:
        columns: the columns, compared with the versions of the target and with those in the histories of their tags.
    """

    def __init__(self, request: WriteRequest, columns: Candidates) -> None:
        self._request = request
        self._target = request.target
        self._columns = columns

    def check_version(self, placement: Placement, doubt: Doubt | None) -> Placement:
        """Return a placement in a version with its first doubt, which is `doubt` if that is given."""
        form = self._request.to_format(placement)
        has_model_type = placement.model is not None and is_same_type(placement.model.record, form.record)
        if not (base_id(form) or has_model_type):
            # The format has another type than the chosen version, `model`, and could not be made its extension. So
            # readers see a plain type.
            return self.check_plain_type(placement, doubt)
        if not self._was_read_as(placement):
            # A column must come back from a read of the target with the values that were written.
            read_back = check_read_back(self._columns, form, self._target)
            doubt = doubt or read_back
        return replace(placement, doubt=doubt or self._doubt_new_type(form))

    def check_plain_type(self, placement: Placement, doubt: Doubt | None) -> Placement:
        """Return a placement in a plain type with its first doubt, which is `doubt` if that is given."""
        form = self._request.to_format(placement)
        read_back = check_read_back(self._columns, form, self._target)  # It may raise, whatever doubt there is.
        doubt = doubt or read_back or self._doubt_without_tags(form.name) or self._doubt_loss()
        return replace(placement, doubt=doubt or self._doubt_new_type(form))

    def _was_read_as(self, placement: Placement) -> bool:
        """Return True if all tags name the version that is written, so that computed columns follow them."""
        version = self._columns.known.version_of(placement.model) if placement.model else None
        return version is not None and self._columns.tagged_stems == {version.stem}

    def _doubt_without_tags(self, name: str) -> Doubt | None:
        """Return the doubt if the columns fit two meanings without their tags, which a plain type does not store."""
        columns = self._request.compare_untagged(name, self._target.remaining_versions)
        rivals = columns.list_exact(columns.versions) or columns.versions
        return ambiguity_to_doubt(columns.find_ambiguity(rivals), columns)

    def _doubt_loss(self) -> Doubt | None:
        """Return the doubt if a plain type drops a history or a unit."""
        columns = self._columns
        brought_names = {form.name for form in self._request.brought_versions.formats}
        if self._request.record_name is None and len(brought_names) == 1 and not self._target.described:
            # Nothing names the records, so the doubt calls the versions what their reader has called them.
            columns = self._request.compare_tagged(brought_names.pop(), NO_VERSIONS)
        return find_loss(columns, self._target)

    def _doubt_new_type(self, form: Format) -> Doubt | None:
        """Return the doubt if a new type has no clear place among those of the target.

        Either `latest` or `oldest` no longer resolves beside it, or it strays: it resembles a stored version to which
        no step links it, or has floats for that version's integers.
        """
        return find_lost_end(form, self._target) or find_stray(self._columns, form, self._target)
