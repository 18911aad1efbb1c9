"""The doubts that the option `acceptDoubts` can accept, since only the user knows what the bytes mean."""

from __future__ import annotations

from dataclasses import replace
from typing import Literal, TypeAlias

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.tables.options.options import Options

DoubtName: TypeAlias = Literal["repeats", "vanished", "zeros", "lengths"]


def report_unless_accepted(
    doubt: Doubt,
    name: DoubtName,
    condition: str,
    options: Options,
    place: str,
    reported: set[Doubt] | None = None,
    *,
    has_warned: bool = False,
) -> None:
    """Report a doubt whose hint ends with the way to accept it.

    Args:
        condition: when accepting it is right, as in "if the zeros are records".
        reported: as for `report_doubt`.
        has_warned: whether the run has warned of this matter, perhaps with other places.
    """
    if name in options.accept_doubts:
        return
    remedy = Remedy("{}, give {acceptDoubts}={}", condition, ",".join((*options.accept_doubts, name)))
    doubt = replace(doubt, hint=Remedies(doubt.hint, remedy, by="; or, "))
    report_doubt(doubt, options.strict, place=place, reported={doubt} if has_warned else reported)
