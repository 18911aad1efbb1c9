"""Errors of BP5 folders: each names the file, and as far as they are known the step, the writer and the variable."""

from __future__ import annotations

import logging
from functools import lru_cache

from pbio_spark.base.errors import LimitError, PbioError
from pbio_spark.base.row_errors import at_row

log = logging.getLogger("pbio_spark.source")

VERIFY = "`pbio bp5 verify` says what else is corrupt; fromStep and toStep read the steps around it"
CONVERT = 'convert it with `adios2_reorganize IN OUT BPFile "" BP5 ""`; ignoreCorruptFiles=true skips it'

DAMAGE = frozenset(
    {"PBIO_BAD_BP5", "PBIO_TRUNCATED", "PBIO_PATH_NOT_FOUND", "PBIO_UNKNOWN_FORMAT", "PBIO_FORMAT_CONFLICT"}
    | {"PBIO_BAD_ID", "PBIO_BAD_BODY", "PBIO_BAD_LAYOUT", "PBIO_BAD_RECORD", "PBIO_BAD_POINTER"}
)
"""The codes of errors that a corrupt folder causes, whatever the query is."""


def is_damage(error: PbioError) -> bool:
    """Whether `ignoreCorruptFiles` may leave out what has this error."""
    return error.code in DAMAGE and not isinstance(error, LimitError)


def bad(
    reason: str,
    *,
    file: str,
    offset: int | None = None,
    step: int | None = None,
    writer: int | None = None,
    variable: str | None = None,
    code: str = "PBIO_BAD_BP5",
) -> PbioError:
    """The error of damage.

    >>> print(bad("the block is cut off", file="run.bp/data.0", step=5, writer=2, variable="p"))
    [PBIO_BAD_BP5] step 5, writer 2: the block is cut off
      at: run.bp/data.0, field p
      hint: `pbio bp5 verify` says what else is corrupt; fromStep and toStep read the steps around it
    """
    hint = VERIFY if code in ("PBIO_BAD_BP5", "PBIO_TRUNCATED") else None
    return at_step(PbioError(code, reason, file=file, offset=offset, field=variable, hint=hint), step, writer)


def too_large(reason: str) -> LimitError:
    """The error of a compressed block that may be valid."""
    return LimitError("PBIO_ARRAY_TOO_LARGE", reason, hint="write the array in smaller blocks")


@lru_cache(4096)
def warn_once(text: str, code: str | None = None) -> None:
    """Log what a stream meets again at each poll. Names in the text must be printable."""
    log.warning(text, extra={"code": code})


def at_step(error: PbioError, step: int | None, writer: int | None = None) -> PbioError:
    """Begin the reason of an error with its step and writer, unless it has them already."""
    place = [f"{name} {number}" for name, number in (("step", step), ("writer", writer)) if number is not None]
    return at_row(error, step or 0, ", ".join(place)) if place and error._row is None else error
