"""`place_rows` gives the whole answer for a write to a folder, a file or a store: its version, and at most one doubt.

A *tag* is the metadata by which a read notes the version of a column. A *doubt* is a warning that the values may not
mean what readers will take them for; `strict=true` makes some kinds of doubts errors, and `strict=all` makes more. A
*history* is the versions that stored conversions link. The answer, a *placement*, is made in four stages, and keeps the
first doubt:

1. `place_named_rows` or `place_unnamed_rows` chooses a version by `apply_rules`. A tag that contradicts it corrects the
   choice, is a doubt, or refuses the write.
2. It is a doubt if the reader has replaced a conversion by the option `transforms`, and the rows store the old one.
3. Rows that are stored without a history get an *origin*: a note for later writes on the version that they came from.
4. If there is no doubt yet, `_find_lesser_doubt` seeks five more. They come last since they have no say in the origin.

For example, a folder is a copy of a read of `node@1`, with `load` as a fraction. It gets an Arrow table that was read
as `node@2`, in percent. Stage 1 stores the rows as the copy's next version, so that readers convert them. But the job
may have converted them already, since Arrow keeps a tag when the values change. Stage 4 finds that doubt, and
`strict=all` makes it an error.
"""

from __future__ import annotations

from dataclasses import replace

from pbio_spark.base.doubts import Doubt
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
    if placement.doubt is not None and placement.doubt.is_error(request.strict):
        raise placement.doubt.to_error(request.target.path)
    return placement


def _find_lesser_doubt(request: WriteRequest, placement: Placement) -> Doubt | None:
    """Return the first of these doubts, which have no say in the placement.

    1. Readers will convert the rows by their tags, but the job may have converted them already.
    2. A number such as `trip@2` may move.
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
