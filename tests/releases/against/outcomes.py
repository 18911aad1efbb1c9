"""What a job came to, in a form that another release can read."""

import json
import traceback
from dataclasses import dataclass, field, replace

from ecode import EcodeError
from morph import MorphError
from pbio_spark import PbioError
from tests.evolution.places import collect_warnings

ERRORS = (PbioError, MorphError, EcodeError)
CRASH = "crash"
"""The code of an exception that has none."""


@dataclass(frozen=True)
class Outcome:
    """Either values or an error.

    Attributes:
        is_right: whether a model accepts the values.
        is_noticed: whether a read with default settings refuses the rows that the job has stored.
        ids: those of the formats that the job has stored.
        code, message: of the error.
    """

    values: object = None
    is_right: bool = False
    is_noticed: bool = False
    ids: list = field(default_factory=list)
    warnings: list = field(default_factory=list)
    code: str = ""
    message: str = ""

    def __str__(self):
        return self.message or self.code or " ".join(map(str, (self.values, *self.ids, *self.warnings)))


def observe(job):
    """Run a function that returns an `Outcome`, and add its warnings; or return its error."""
    with collect_warnings() as warnings:
        try:
            outcome = job()
        except ERRORS as error:
            return Outcome(code=error.code, message=str(error))
        except Exception:
            return Outcome(code=CRASH, message=traceback.format_exc(-2))
    return replace(outcome, values=json.loads(json.dumps(outcome.values, default=str)), warnings=warnings)
