"""The error for events that reach no wanted type, without the remedies that only a read of a table can follow."""

from __future__ import annotations

from ecode.support.remedies import recall_hint
from morph import Rejection
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import hints_for, spell_hint, without_options
from pbio_spark.engine.reading.plan import rejection_to_error

_WITHOUT_THRESHOLDS = without_options("diffThreshold", "mismatchThreshold", elsewhere="in a read of the channel")


def reject_events(rejection: Rejection) -> PbioError:
    """The error of a subscriber, a derivation, a publication or an evolution, none of which takes thresholds."""
    error = rejection_to_error(rejection)
    with hints_for(_WITHOUT_THRESHOLDS):
        hint = recall_hint(error)
        error.hint = hint and spell_hint(hint)
    return error
