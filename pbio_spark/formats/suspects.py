"""Makes doubts of what `morph.suspects` finds in a user's code."""

from __future__ import annotations

from collections.abc import Iterable

from morph.suspects.find import Suspect, SuspectTopic
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt

_KINDS = {
    SuspectTopic.CODE: DoubtKind.SUSPECT_CODE,
    SuspectTopic.SCALES: DoubtKind.DOUBTFUL_SCALE,
    SuspectTopic.UNITS: DoubtKind.SUSPECT_UNIT,
}


def suspects_to_doubts(suspects: Iterable[Suspect], context: str = "") -> list[Doubt]:
    """`context` goes before each reason."""
    return [Doubt(_KINDS[suspect.topic], context + suspect.reason, suspect.hint) for suspect in suspects]
