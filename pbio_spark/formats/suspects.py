"""Makes doubts of what `morph.suspects` finds in a user's code."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt

if TYPE_CHECKING:
    from morph.suspects.find import Suspect

_KINDS = {
    "code": DoubtKind.SUSPECT_CODE,
    "scales": DoubtKind.DOUBTFUL_SCALE,
    "units": DoubtKind.SUSPECT_UNIT,
}


def suspects_to_doubts(suspects: Iterable[Suspect], context: str = "") -> list[Doubt]:
    """`context` goes before each reason."""
    return [Doubt(_KINDS[suspect.topic], context + suspect.reason, suspect.hint) for suspect in suspects]
