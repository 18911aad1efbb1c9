"""The rules by which this code may differ from the release.

1. With default settings, a job gives the release's values or an error.
2. Following the hint of a new error reaches the values that are stored.
3. A right job that passes `strict=all` in the release gives the same, with no warning.
4. What `strict=all` refused never becomes a wrong value in silence.
5. IDs stay, and with them the text of steps; so do the numbers that steps fix.
"""

from dataclasses import dataclass

from tests.releases.against.outcomes import CRASH, Outcome


@dataclass(frozen=True)
class Trial:
    """What one job came to in the release, by `default` and under `strict=all`, and what it comes to `now`."""

    default: Outcome
    strict: Outcome
    now: Outcome

    @property
    def is_new_error(self):
        return bool(self.now.code and not self.default.code)


def find_breach(trial):
    """Return the rule that a trial breaks, or None. Rule 2 is left to the caller, who can run the job again."""
    default, strict, now = trial.default, trial.strict, trial.now
    was_right = strict.is_right and not strict.code
    if now.code == CRASH:
        return "1: an exception without a code"
    if now.code:
        return "3: a right job now fails" if was_right else None
    if not default.code and now.values != default.values:
        return "1: other values"
    if strict.code and not (now.is_right or now.is_noticed):
        return "4: a wrong value in silence"
    if was_right and now.ids != strict.ids:
        return "5: other IDs"
    if was_right and now.warnings:
        return "3: a right job warns"
    return None
