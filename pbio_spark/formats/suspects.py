"""Makes doubts of what `morph.suspects` finds in a user's code."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from pbio_spark.base.doubts import Doubt

if TYPE_CHECKING:
    from morph.suspects.find import Suspect


def suspects_to_doubts(suspects: Iterable[Suspect], context: str = "") -> list[Doubt]:
    """`context` goes before each reason."""
    return [Doubt(_choose_code(suspect), context + suspect.reason, suspect.hint) for suspect in suspects]


def _choose_code(suspect: Suspect) -> str:
    if suspect.is_about_scales:
        return "PBIO_DOUBTFUL_SCALE"
    return "PBIO_UNIT_CONFLICT" if suspect.is_about_units else "PBIO_DOUBTFUL_CODE"
