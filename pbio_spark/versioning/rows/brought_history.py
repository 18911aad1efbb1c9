"""Decides whether rows may bring the history of their version into a target, such as a folder, that has other rows.

A version's *history* is its older versions, with the programs that convert to them. It is stored with the rows, and
readers apply it to the whole target. So it can *disturb* the stored rows: change their meaning or their version number,
or make them lose or narrow a column. The rule is:

    the history              and                                                  the rows
    disturbs nothing                                                              bring it
    disturbs stored rows     all columns were read as that version, and the       bring it, with a doubt
                             options, the target or the format store know it
    disturbs stored rows     otherwise                                            go without it, with a doubt

A *doubt* is a warning that the option `strict` can make an error. A read notes the version of a column in its metadata,
the *tag*. The answer is the rows' `Placement`, whose `model` is a format of the version. It is None if they go without.

For example, a folder has rows of `node` with a field `load`, and no history. In the history of the new rows, `load` has
gone from a fraction to a percentage. With that history, nobody could tell which of the two the stored rows have:

>>> import pyarrow as pa
>>> from pbio_spark.formats import Format
>>> from pbio_spark.formats.arrow.tags import with_tags
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteMode, WriteTarget
>>> fraction = Format.of({"node": {"load": "float64"}})
>>> percent = evolve(fraction, fraction, changes={"load": "load / 100"})
>>> def bring(stored, option_formats=()):
...     schema = with_tags(pa.schema({"load": pa.float64()}), {"load": percent})
...     folder = WriteTarget(WriteMode.APPEND, described=stored, stored=stored)
...     request = WriteRequest(schema, folder, lambda form, schema: None, name="node", option_formats=option_formats)
...     chosen = Placement(schema, "node", model=percent, relatives=(fraction, percent))
...     placement, doubt = bring_history(request, chosen)
...     print(placement is not None, doubt and doubt.reason)
>>> bring(stored=())
True None
>>> bring(stored=(fraction,), option_formats=(percent,))
True the rows bring their history, with which the stored rows of node@1 would fit two meanings
>>> bring(stored=(fraction,))
False the rows are written without their history, with which the stored rows of node@1 would fit two meanings
"""

from __future__ import annotations

from ecode.support.remedies import Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.formats.arrow.tags import find_common_tag
from pbio_spark.versioning.rows.disturbance import find_disturbance, suggest_step
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest


def bring_history(request: WriteRequest, placement: Placement) -> tuple[Placement | None, Doubt | None]:
    """Return the placement, or None if the rows must go without its history, and the doubt if there is one.

    A field may be narrower than its column, as a uint8 under an int16. The placement that is returned may then be
    widened to the columns' own type.
    """
    target = request.target
    tag_id = find_common_tag(request.schema)
    is_given = tag_id is not None and request.given_versions.by_id.get(tag_id) == placement.model
    keeps_history = is_given and request.brought_versions.has_steps
    # Most writers begin in the version's type, and change their format when a value does not fit. One that cannot do
    # so (`takes_twins` is False) begins in the columns' type, unless it must keep the history. The option
    # `nulls=pointer` always needs the columns' type.
    if request.nulls == "pointer" or not (target.takes_twins or keeps_history):
        placement = placement.widen()
    change = find_disturbance(request.to_format(placement), target)
    if not change:
        return placement, None
    remedy = suggest_step(placement.name, target)
    if keeps_history:
        reason = f"the rows bring their history, with which {change}"
        return placement, Doubt(DoubtKind.HISTORY_DISTURBS_TARGET, reason, Remedy("if that is wrong, {}", remedy))
    reason = f"the rows are written without their history, with which {change}"
    return None, Doubt(DoubtKind.HISTORY_DISTURBS_TARGET, reason, remedy)
