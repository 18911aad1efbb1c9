"""`place_rows` gives the whole answer for a write to a folder, a file or a store: its version, and at most one doubt.

A *tag* is the metadata by which a read notes the version of a column. A *doubt* is a warning that the values may not
mean what readers will take them for; `strict=true` makes some kinds of doubts errors, and `strict=all` makes more. This
module has no rule of its own on versions. It decides in which order they are asked, which of several doubts the user
gets, and whether that one stops the write. The first doubt wins:

1. The version is chosen: the one that the writer names, or else one that the tags or the fields fit, or else a new type
   of just these columns. That choice may have a doubt, as when the columns fit two meanings.
2. A job may have read its rows with a corrected conversion, from the option `transforms`. If the write would store the
   faulty conversion with them, that is a doubt.
3. Rows that are stored without conversions get an *origin*: a note on the version that each column was read as, by
   which a later write can tell whether it means the same. A column whose meaning is in doubt by now gets no such note.
4. Last come the five lesser doubts of `_find_lesser_doubt`, which therefore never affect the origin.

For example, `load` is a fraction in `node@1` and a percentage in `node@2`, and a folder has both. An untagged column
fits both in stage 1. That is a doubt, an error under `strict`, and no problem if the writer names the version:

>>> import pyarrow as pa
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
>>> node = {"node": {"load": "float64"}}
>>> percent = evolve(node, node, changes={"load": "load / 100"})
>>> folder = WriteTarget(WriteMode.APPEND, described=(*percent.history, percent), stored=(percent,))
>>> request = WriteRequest(pa.schema({"load": pa.float64()}), folder, check_encodable=lambda form, schema: None)
>>> place_rows(replace(request, strict=False)).doubt.code
'PBIO_AMBIGUOUS_VERSION'
>>> try:
...     place_rows(replace(request, strict=True))
... except Exception as error:
...     print(error.code)
PBIO_AMBIGUOUS_VERSION
>>> print(place_rows(replace(request, strict=True, label="node@2")).doubt)
None
"""

from __future__ import annotations

from dataclasses import replace

from pbio_spark.base.doubts import Doubt, resolve_strict
from pbio_spark.versioning.rows.copies import find_origin
from pbio_spark.versioning.rows.heeded_tags import place_named_rows, place_unnamed_rows
from pbio_spark.versioning.rows.losses import find_lost_unit
from pbio_spark.versioning.rows.number_checks import find_number_doubt
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.tag_checks import doubt_conversion, doubt_suspected_conflict, find_lost_correction


def place_rows(request: WriteRequest) -> Placement:
    """Return the placement of a write. Its doubt is not reported yet, since the write may still fail.

    Raises PBIO_TAG_CONFLICT if rows cannot be converted; a doubt that `strict` makes an error; and what `apply_rules`
    raises.
    """
    placement = place_named_rows(request) if request.is_named else place_unnamed_rows(request)
    placement = replace(placement, doubt=placement.doubt or find_lost_correction(request, placement))
    placement = replace(placement, origin=find_origin(request, placement))
    placement = replace(placement, doubt=placement.doubt or _find_lesser_doubt(request, placement))
    if placement.doubt is not None and resolve_strict(request.strict):
        raise placement.doubt.to_error(request.target.path)
    return placement


def _find_lesser_doubt(request: WriteRequest, placement: Placement) -> Doubt | None:
    """Return the first of these doubts, which affect neither the version nor the origin.

    1. Readers will convert the rows by their tags, but the job may have converted them already.
    2. A number such as `trip@2` may come to mean another version.
    3. The columns may fit two meanings, though that is not established. This is `minor_doubt`.
    4. A tag may contradict the version, though that is not established.
    5. A computed column has lost the unit that it was read with.

    A writer who names a version or a step gets neither 1 nor 5.
    """
    form = request.to_format(placement)
    return (
        (None if request.is_named else doubt_conversion(request, form))
        or find_number_doubt(request, placement, form)
        or placement.minor_doubt
        or doubt_suspected_conflict(request, placement)
        or (None if request.is_named else find_lost_unit(request.schema, form.record, request.target))
    )
