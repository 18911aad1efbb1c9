"""`place_rows` chooses the version of a write to a folder, a file or a store, and then checks it.

For example, `load` is a fraction in `node@1` and a percentage in `node@2`, and a folder has both. An untagged column
fits both, so the writer must name its version:

>>> import pyarrow as pa
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
>>> node = {"node": {"load": "float64"}}
>>> percent = evolve(node, node, changes={"load": "load / 100"})
>>> folder = WriteTarget(WriteMode.APPEND, described=(*percent.history, percent), stored=(percent,))
>>> request = WriteRequest(pa.schema({"load": pa.float64()}), folder, check_encodable=lambda form, schema: None)
>>> try:
...     place_rows(request)
... except Exception as error:
...     print(error.code)
PBIO_AMBIGUOUS_VERSION
>>> place_rows(replace(request, label="node@2")).model == percent
True
"""

from __future__ import annotations

from dataclasses import replace

from pbio_spark.formats import Format
from pbio_spark.versioning.rows import copies, history_checks, meaning_checks
from pbio_spark.versioning.rows.named import place_named
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.unnamed import FittingVersions


def place_rows(request: WriteRequest) -> Placement:
    """Return the placement of a write.

    Raises:
        PbioError: PBIO_AMBIGUOUS_VERSION, PBIO_TAG_CONFLICT and PBIO_CANNOT_MERGE if the meaning of a column is unclear
            or would change; PBIO_HISTORY_LOST, PBIO_HISTORY_CHANGED and PBIO_UNSTABLE_NUMBER if a history or a number
            would; PBIO_TWO_PROGRAMS; and what `place_named` and `Placement.to_format` raise.
    """
    if request.is_named:
        placement = place_named(request)
        form = request.to_format(placement)
        _check_named(request, placement, form)
    else:
        fitting = FittingVersions(request)
        placement = fitting.place()
        form = request.to_format(placement)
        _check_unnamed(request, fitting, placement, form)
    meaning_checks.check_correction(request, placement, form)
    history_checks.check_branches(request, form)
    return replace(placement, origin=copies.find_origin(request, placement, form))


def _check_named(request: WriteRequest, placement: Placement, form: Format) -> None:
    meaning_checks.check_named_tags(request, form)
    history_checks.check_numbers(request, placement, form)


def _check_unnamed(request: WriteRequest, fitting: FittingVersions, placement: Placement, form: Format) -> None:
    """Where several checks would fail, the one with the most useful hint comes first."""
    columns = fitting.columns
    target = request.target
    is_plain = placement.is_plain(form)

    meaning_checks.check_stored_schema(columns, target)
    meaning_checks.check_moving_tags(request)
    copies.check_origin(request, form)
    copies.check_computed(request, form)
    meaning_checks.check_one_meaning(fitting.ambiguity, columns, target)
    if is_plain or not fitting.was_read_as(placement):
        meaning_checks.check_read_back(columns, form, target)
    if is_plain:
        meaning_checks.check_plain_type(request, form)
        history_checks.check_overwrite(columns, target)
    meaning_checks.check_tags(request, form)
    if is_plain or request.has_plain_tags:
        copies.check_unknown_origin(request, form)
    if not is_plain:
        history_checks.check_brought_history(request, form)
        history_checks.check_integers(form, target)
    meaning_checks.check_conversion(request, form)
