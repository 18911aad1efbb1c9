"""The differences from the release that are intended. Each function tells whether a trial shows one.

A conversion by tags and an unnamed read of two meanings are new errors too, but `strict=all` already refused them.
"""

import re
from decimal import Decimal

from tests.evolution.laws.runs import BAD, Run
from tests.releases.against.channels import ChannelUse
from tests.releases.against.jobs import Job
from tests.releases.against.restarts import Restart
from tests.releases.against.steps import NULLS, HardHistory, TypedChange
from tests.releases.against.writes import Write

_OF_INFERENCE = "a new format appeared", "the stream no longer has these columns"


def keeps_version_of_handle(job, trial):
    """A handle, and a subscriber that names no version, keep the handle's version when the channel evolves."""
    return isinstance(job, ChannelUse) and job.naming == "nothing" and bool(job.coming) and trial.now.is_right


def refuses_step_to_latest(job, trial):
    """A write may not lead its step to `latest`."""
    is_such_step = isinstance(job, Write) and job.is_step and job.naming == "latest"
    return is_such_step and trial.now.code == "PBIO_UNSTABLE_NUMBER"


def refuses_tag_against_named_version(job, trial):
    """The tags of an Arrow table must agree with the version that its write names."""
    is_named = isinstance(job, Write) and job.naming != "nothing"
    return is_named and job.rows.endswith("table") and trial.now.code == "PBIO_TAG_CONFLICT"


def refuses_lost_column(_job, trial):
    """A column whose values are lost on the way to the reader was null, with a warning."""
    return trial.now.code == "PBIO_UNFILLED" and NULLS in trial.default.warnings


def refuses_restart_by_unfixed_number(job, trial):
    """A number that a fork or an unlinked type has unsettled is an error, also if a checkpoint has its version."""
    return isinstance(job, Restart) and job.naming == "number" and trial.now.code == "PBIO_UNSTABLE_NUMBER"


def warns_of_columns_after_inference(job, trial):
    """A stream that has inferred its columns still warns of a new format, or of a column that it no longer has."""
    is_inferred = isinstance(job, Restart) and job.naming == "inference"
    is_only_that = all(warning.startswith(_OF_INFERENCE) for warning in trial.now.warnings)
    return is_inferred and is_only_that and trial.now.is_right and trial.now.values == trial.default.values


def refuses_float_that_no_decimal_holds(job, trial):
    """NaN, or a float that is too large for its decimal, was null."""
    is_such_change = isinstance(job, TypedChange) and re.match(r"float\d+ to decimal", Run.draw(job.seed).change)
    if not is_such_change or trial.now.code or trial.default.code:
        return bool(is_such_change) and trial.now.code == "PBIO_VALUE_BEYOND_TYPE"
    return all(old == "None" and new == BAD for _, old, new in _list_changes(trial.default.values, trial.now.values))


def refuses_float_that_overflows(job, trial):
    """A result that is too large for a `float64` was infinite. The stored infinities still pass."""
    if not isinstance(job, TypedChange) or trial.now.code or trial.default.code:
        return False
    changes = list(_list_changes(trial.default.values, trial.now.values))
    return "inf" in trial.now.values.values() and [(old, new) for _, old, new in changes] == [("inf", BAD)]


def invents_no_elements(job, trial):
    """An array to which a step gives only a length was that many zeros, or what later steps made of them.

    It is now null, or has the stored values if both versions have it.
    """
    changes = list(_list_changes(trial.default.values, trial.now.values)) if isinstance(job, HardHistory) else []
    return bool(changes) and all(
        key.startswith("volts") and (old in (0, [0, 0]) or (new is None and len({*old}) == 1))
        for key, old, new in changes
    )


def keeps_digits_of_renamed_decimal(job, trial):
    """A table of all versions rounded a decimal to its oldest scale, across two added scales and a rename."""
    changes = list(_list_changes(trial.default.values, trial.now.values)) if isinstance(job, HardHistory) else []
    return bool(changes) and all(
        key == "price" and None not in (old, new) and abs(Decimal(old) - Decimal(new)) < 0.01
        for key, old, new in changes
    )


def doubts_unit_of_stored_step(job, trial):
    """A read doubts a stored step as `evolve` does. The drawn steps take roots of lengths, and keep their unit."""
    return (
        isinstance(job, HardHistory) and trial.now.code == "PBIO_UNIT_CONFLICT" and "stored step" in trial.now.message
    )


def _list_changes(before, now, key=""):
    """Yield the innermost key, and both values, wherever two results differ."""
    if isinstance(before, dict) and isinstance(now, dict) and before.keys() == now.keys():
        for name in before:
            yield from _list_changes(before[name], now[name], name)
    elif isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        for old, new in zip(before, now, strict=True):
            yield from _list_changes(old, new, key)
    elif before != now:
        yield key, before, now


def fills_fields_beside_unannounced_unit(job, trial):
    """The fields that a change of unit without `evolve` left alone were null."""
    versions = job.versions if isinstance(job, Job) else ()
    has_such_change = any(not one.is_linked and one.unit != one.parent.unit for one in versions)
    before, now = trial.default.values, trial.now.values
    is_no_worse = trial.now.is_right or not (trial.now.code or trial.default.is_right)
    return has_such_change and is_no_worse and before is not None and before != now and _only_fills(before, now)


def _only_fills(before, now):
    if isinstance(before, dict) and isinstance(now, dict):
        return before.keys() == now.keys() and all(_only_fills(before[key], now[key]) for key in before)
    if isinstance(before, list) and isinstance(now, list):
        return len(before) == len(now) and all(map(_only_fills, before, now))
    return before is None or before == now


INTENDED = (
    keeps_version_of_handle,
    refuses_step_to_latest,
    refuses_tag_against_named_version,
    refuses_lost_column,
    refuses_restart_by_unfixed_number,
    warns_of_columns_after_inference,
    refuses_float_that_no_decimal_holds,
    refuses_float_that_overflows,
    invents_no_elements,
    keeps_digits_of_renamed_decimal,
    doubts_unit_of_stored_step,
    fills_fields_beside_unannounced_unit,
)
