"""The doubts of a stream that the option `acceptDoubts` can accept, since only the user knows what the bytes mean."""

from __future__ import annotations

from dataclasses import replace
from typing import Literal, TypeAlias

from ecode.remedies import Remedies, Remedy
from pbio_spark.base.doubts import Doubt, report_doubt
from pbio_spark.tables.options.options import Options

DoubtName: TypeAlias = Literal["repeats", "vanished", "zeros", "lengths"]


def report_unless_accepted(
    doubt: Doubt, name: DoubtName, condition: str, options: Options, place: str, reported: set[Doubt] | None = None
) -> None:
    """Report a doubt whose hint ends with the way to accept it.

    Args:
        condition: when accepting it is right, as in "if the zeros are records".
        reported: as for `report_doubt`.
    """
    if name in options.accept_doubts:
        return
    remedy = Remedy("{}, give {acceptDoubts}={}", condition, ",".join((*options.accept_doubts, name)))
    hint = Remedies(doubt.hint, remedy, by="; or, ")
    report_doubt(replace(doubt, hint=hint), options.strict, place=place, reported=reported)
