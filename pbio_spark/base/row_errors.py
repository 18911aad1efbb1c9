"""An error about one row of several says so at the start of its reason. A caller may know that row by another name.

>>> error = at_row(PbioError("PBIO_BAD_VALUE", "too long"), 0)
>>> error.reason
'row 0: too long'
>>> at_row(error, 7, "line 8").reason
'line 8: too long'
"""

from __future__ import annotations

from pbio_spark.base.errors import BadRow, PbioError


def at_row(error: PbioError, number: int, name: str = "", *, is_subject: bool = False) -> PbioError:
    """Begin the reason of an error with its row, in place of any row that it names already.

    Args:
        name: the words for the row, if they are not `row` and its number.
        is_subject: as in `BadRow`.
    """
    known = error._row or BadRow(number, error.reason, is_subject)
    error._row = known._replace(number=number)
    name = name or f"row {number}"
    error.reason = f"{name} {known.problem}" if known.is_subject else f"{name}: {known.problem}"
    return error
