"""Makes doubts of what `morph.suspects` finds in a user's code."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt

if TYPE_CHECKING:
    from morph.suspects.find import Suspect


def suspects_to_doubts(suspects: Iterable[Suspect], context: str = "") -> list[Doubt]:
    """`context` goes before each reason."""
    return [Doubt(_choose_kind(suspect), context + suspect.reason, suspect.hint) for suspect in suspects]


def _choose_kind(suspect: Suspect) -> DoubtKind:
    if suspect.is_about_scales:
        return DoubtKind.SUSPECT_SCALE
    return DoubtKind.SUSPECT_UNIT if suspect.is_about_units else DoubtKind.SUSPECT_CODE
