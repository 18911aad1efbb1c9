"""What a job came to, in a form that another release can read."""

import json
from dataclasses import dataclass, field

from ecode import EcodeError
from morph import MorphError
from pbio_spark import PbioError
from tests.evolution.places import collect_warnings

ERRORS = (PbioError, MorphError, EcodeError)


@dataclass(frozen=True)
class Outcome:
    """Either values or an error.

    Attributes:
        is_right: whether a model accepts the values.
        ids: those of the formats that the job has stored.
        code, message: of the error.
    """

    values: object = None
    is_right: bool = False
    ids: list = field(default_factory=list)
    warnings: list = field(default_factory=list)
    code: str = ""
    message: str = ""

    def __str__(self):
        return self.message or self.code or " ".join(map(str, (self.values, *self.ids, *self.warnings)))


def observe(job):
    """Run a function that returns its values, whether they are right, and perhaps IDs."""
    with collect_warnings() as warnings:
        try:
            values, is_right, *ids = job()
        except ERRORS as error:
            return Outcome(code=error.code, message=str(error))
    return Outcome(json.loads(json.dumps(values, default=str)), is_right, ids, warnings)
