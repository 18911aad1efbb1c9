"""The differences from the release that are intended. Each function tells whether a trial shows one."""

from tests.releases.against.channels import ChannelUse
from tests.releases.against.writes import Write


def keeps_version_of_handle(job, trial):
    """A handle, and a subscriber that names no version, keep the handle's version when the channel evolves."""
    return isinstance(job, ChannelUse) and job.naming == "nothing" and bool(job.coming) and trial.now.is_right


def fills_fields_beside_unannounced_unit(_job, trial):
    """The fields that a change of unit without `evolve` left alone were null."""
    return not trial.default.code and trial.now.is_right and _only_fills(trial.default.values, trial.now.values)


def refuses_step_to_latest(job, trial):
    """A write may not lead its step to `latest`."""
    return isinstance(job, Write) and job.is_step and job.naming == "latest" and bool(trial.now.code)


def _only_fills(before, now):
    if isinstance(before, dict) and isinstance(now, dict):
        return before.keys() == now.keys() and all(_only_fills(before[key], now[key]) for key in before)
    if isinstance(before, list) and isinstance(now, list):
        return len(before) == len(now) and all(map(_only_fills, before, now))
    return before is None or before == now


INTENDED = (keeps_version_of_handle, refuses_step_to_latest)
