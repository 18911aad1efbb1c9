"""Explains to the user why a program trapped on a record."""

from __future__ import annotations

import ecode
from ecode import TrapKind
from ecode.library.text import BAD_TEXT
from ecode.support.remedies import Remedies, Remedy
from morph.refusals import (
    ASSIGNED_MISFIT,
    DECIMAL_MISFIT,
    NOT_NULLABLE,
    NULL_IN,
    RETURN_MISFIT,
    TEST_FOR_NULL,
    WRAPS,
    find_refusal,
)
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.explain import LEAVE_OUT, READ_AS_SENT
from pbio_spark.formats import Format


def trap_to_error(trap: ecode.Trap, name: str, source: str, format_: Format, *, is_step: bool) -> PbioError | None:
    """Return the error for a trap in the named program, or None for a damaged record, which `explain` describes."""
    format_name = f"{format_.name} ({format_.id.hex()})"
    if trap.reason == BAD_TEXT:
        return PbioError(
            "PBIO_BAD_STRING",
            f"the {name} cannot read the record: {BAD_TEXT}\n{trap.excerpt}",
            format=format_name,
            hint=Remedy("name the encoding of strings with the option {encoding}"),
        )
    # A generated transform refuses a value by dividing by zero, and a remark in its source has the reason.
    remark = find_refusal(source, trap.line, trap.column) if trap.kind is TrapKind.DIVISION_BY_ZERO else ""
    if remark.startswith(NULL_IN):
        hints = Remedies(*[READ_AS_SENT] * is_step, TEST_FOR_NULL, LEAVE_OUT)
        return PbioError("PBIO_TRAP", f"the {name} ended: {remark}", format=format_name, hint=hints)
    if reason := remark or trap.reason:
        hint: str = Remedy("name a type that has the value with {readerFormat}, or a wider column")
        if remark:
            hint = _hint_at_refusal(remark, is_step=is_step)
        if remark.endswith(NOT_NULLABLE):
            hint = 'let the field be null in the type that the transform leads to, as in "*float64", or its '
            hint += 'elements, as in "(*float64)[3]"; or let its expression give a value, '
            hint += 'as in "present(x) ? x : 0"'
        return PbioError(
            "PBIO_VALUE_BEYOND_TYPE",
            f"the {name} cannot read the record: {reason}",
            format=format_name,
            hint=hint,
        )
    if trap.kind is TrapKind.BAD_RECORD:
        return None
    count_hint = "set the count of an array before its elements, or " if trap.length == 0 else ""
    return PbioError(
        "PBIO_TRAP",
        f"the {name} ended: {trap.message}\n{trap.excerpt}",
        format=format_name,
        hint=Remedies(*[READ_AS_SENT] * is_step, f"{count_hint}let the program check for it", LEAVE_OUT),
    )


def _hint_at_refusal(remark: str, *, is_step: bool) -> str:
    """A step between versions is the sender's, and the reader can only avoid or replace it."""
    remedies: list[str] = [READ_AS_SENT] * is_step
    if remark.endswith(DECIMAL_MISFIT):
        remedies.append(Remedy("give such floats a value with the option {defaults}, or in a list by an `upgrade`"))
    elif f"{ASSIGNED_MISFIT} in line" in remark:
        remedies.append("let the program limit the value, or cast it to that type if it may wrap")
    elif f"{WRAPS} in line" in remark:
        remedies.append("let the program cast an operand to `long` or `double`, or the result if it may wrap")
    elif f"{RETURN_MISFIT} in line" in remark:
        remedies.append("return a comparison, as in `return x != 0;`")
    elif not is_step:
        remedies.append("give the field a wider type, or let the program cast the value")
    return Remedies(*remedies, LEAVE_OUT)
