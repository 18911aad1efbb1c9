"""The differences from the release that are intended. Each function tells whether a trial shows one.

Three more need no exception, since they break no rule. `strict=all` already refused a conversion by tags, and an unnamed
read of two meanings. A change of unit without `evolve` is judged only where the release rejects its records.
"""

from tests.releases.against.channels import ChannelUse
from tests.releases.against.steps import NULLS
from tests.releases.against.writes import Write


def keeps_version_of_handle(job, trial):
    """A handle, and a subscriber that names no version, keep the handle's version when the channel evolves."""
    return isinstance(job, ChannelUse) and job.naming == "nothing" and bool(job.coming) and trial.now.is_right


def refuses_step_to_latest(job, trial):
    """A write may not lead its step to `latest`."""
    is_such_step = isinstance(job, Write) and job.is_step and job.naming == "latest"
    return is_such_step and trial.now.code == "PBIO_UNSTABLE_NUMBER"


def refuses_lost_column(_job, trial):
    """A column whose values are lost on the way to the reader was null, with a warning."""
    return trial.now.code == "PBIO_UNFILLED" and NULLS in trial.default.warnings


INTENDED = (keeps_version_of_handle, refuses_step_to_latest, refuses_lost_column)
