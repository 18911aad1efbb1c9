"""Decides which version the rows of a write to a folder, a file or a store are.

`apply_rules` runs the rules of the manual's table "Which version a write stores". The first that applies decides:

    if                                              the rows are
    1. `writeFormat` names a version                that version
    2. `transforms` declares a step                 its result
    3. the columns have version tags                that version
    4. the fields fit versions of one meaning       that version, in an append
    5. the fields fit two meanings                  the plain type of their columns, with a doubt
    6. nothing fits                                 the plain type of their columns

A version *fits* if the columns have all its fields, and no unit or tag contradicts it. Rules 3 and 4 are one choice:
both need all fitting versions to agree in meaning, and the nearest version that either allows wins. Before them, a
restarted stream whose tags name a new meaning stays in the version that it has written so far.

A *step* is a program that converts a version to an older one. A *tag* is the metadata by which a read notes the version
of a column. A *plain type* has only the names, types and units of the columns, and no step. The answer is a
*placement*: the version, the types to which the columns are cast, and the *doubt* of which the user is warned.

For example, `load` is a fraction in `node@1` and a percentage in `node@2`, and a folder has both. An untagged column
`load` fits two meanings, so rule 5 applies, unless the writer names the version. The entry of `changes` computes the
old value from the new one:

>>> import pyarrow as pa
>>> from dataclasses import replace
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
>>> node = {"node": {"load": "float64"}}
>>> percent = evolve(node, node, changes={"load": "load / 100"})
>>> folder = WriteTarget(WriteMode.APPEND, described=(*percent.history, percent), stored=(percent,))
>>> request = WriteRequest(pa.schema({"load": pa.float64()}), folder, check_encodable=lambda form, schema: None)
>>> apply_rules(request).doubt.code
'PBIO_AMBIGUOUS_VERSION'
>>> apply_rules(replace(request, label="node@2")).model == percent
True
"""

from __future__ import annotations

from pbio_spark.versioning.rows.brought_history import bring_history
from pbio_spark.versioning.rows.checks import check_stored_schema
from pbio_spark.versioning.rows.fitting import FittingVersions
from pbio_spark.versioning.rows.named import place_by_label, place_by_steps, place_exactly
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.placement_doubts import PlacementDoubts
from pbio_spark.versioning.rows.plain_type import place_as_plain_type
from pbio_spark.versioning.rows.request import WriteRequest


def apply_rules(request: WriteRequest) -> Placement:
    """Return the placement of some rows, with its doubt. No rule chooses between two meanings of a column.

    Raises:
        PbioError: PBIO_CANNOT_MERGE if a column would change its meaning; PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS and
            PBIO_NO_SCHEMA for a version that is not found; PBIO_BAD_OPTION; what `place_by_steps` and
            `Placement.to_format` raise.
    """
    # 1. `writeFormat` names a version.
    if request.label is not None:
        return place_by_label(request, request.label)
    if request.exact is not None:
        return place_exactly(request, request.exact.format)

    # 2. `transforms` declares a step.
    if request.steps:
        return place_by_steps(request)

    fitting = FittingVersions(request)
    # The columns of a stream need not show its version: they may mix several, or be inferred anew after a restart.
    check_stored_schema(fitting.columns, request.target)
    if request.target.continues_stream and (continued := fitting.continue_stream()):
        return continued

    doubts = PlacementDoubts(request, fitting.columns)
    doubt = None
    if fitting.have_one_meaning:
        # 3. The columns have version tags.
        by_tags = fitting.list_tagged()
        # 4. The fields fit versions of the target that agree in meaning.
        by_fields = fitting.list_appendable()
        # All these mean the same, so the one that is nearest to the columns is taken.
        if nearest := fitting.place_in_nearest({*by_tags, *by_fields}):
            placement, doubt = bring_history(request, nearest)
            if placement is not None:
                return doubts.check_version(placement, doubt)
    else:
        # 5. The fields fit two meanings.
        doubt = fitting.doubt_meanings()

    # 6. Nothing fits. The rows of 5 are stored in the same way, and so are those that cannot bring their history.
    return doubts.check_plain_type(place_as_plain_type(request), doubt)
