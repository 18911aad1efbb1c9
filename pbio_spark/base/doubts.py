"""A doubt is a place where the product cannot tell what the values of a column mean, or whether it may leave records
out. `report_doubt` reports each one.

A doubt is an error by default. With `strict=false` it is one warning for each query.

>>> doubt = Doubt(DoubtKind.SPLIT_COLUMN, "'fee' may be called 'fare' now", "give transforms", "fee")
>>> try:
...     report_doubt(doubt, strict=True)
... except PbioError as error:
...     print(error)
[PBIO_SPLIT_COLUMN] 'fee' may be called 'fare' now
  at: field $.fee
  hint: give transforms
"""

from __future__ import annotations

import logging
import os
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Literal, NamedTuple, TypeAlias

from ecode.support.escaping import printable
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import parse_option, strictness
from pbio_spark.base.refusal import refusal
from pbio_spark.base.remedies import spell_hint

STRICT_VARIABLE = "PBIO_STRICT"

Strict: TypeAlias = bool | Literal["all"]
"""The value of `strict`, of which "all" is another spelling of True."""
Strictness: TypeAlias = Strict | Literal["silent"] | None
"""The same for a reader: None if it is not given, and "silent" for a tool that only looks."""

_log = logging.getLogger("pbio_spark.source")
_collected: ContextVar[list[PbioError] | None] = ContextVar("collected", default=None)
_noted: ContextVar[set[tuple[Doubt, str | None]] | None] = ContextVar("noted", default=None)
_held: ContextVar[list[HeldDoubt] | None] = ContextVar("held", default=None)


@dataclass(frozen=True, slots=True, eq=False)
class Doubt:
    """One case of a kind of doubt, in the words that a user gets.

    Two doubts are equal if a user could not tell them apart, even if their kinds differ. So a query warns only once.

    Attributes:
        kind: its row in the table of doubts, which has the code.
        reason: a sentence that names the column and the versions.
        hint: what settles the doubt, spelled so that a user can copy it.
        column: the path of the column, with dots; empty if the doubt concerns all columns.
        versions: those that the column may mean, each as `name@N`.
        outcome: a sentence on what happens all the same. Only the warning has it.
    """

    kind: DoubtKind
    reason: str
    hint: str
    column: str = ""
    versions: tuple[str, ...] = ()
    outcome: str = ""

    def __eq__(self, other: object) -> bool:
        return self._facts() == other._facts() if isinstance(other, Doubt) else NotImplemented

    def __hash__(self) -> int:
        return hash(self._facts())

    def _facts(self) -> tuple[object, ...]:
        return self.code, self.reason, self.hint, self.column, self.versions, self.outcome

    @property
    def code(self) -> str:
        """The code of the warning and of the error."""
        return self.kind.value.code

    def to_error(self, place: str | None = None) -> PbioError:
        return refusal(self.code, self.reason, self.hint, self.column, self.versions, place=place)


class HeldDoubt(NamedTuple):
    """A doubt whose warning is left to the process that knows whether it is due."""

    doubt: Doubt
    place: str | None
    log: logging.Logger

    def warn(self) -> None:
        report_doubt(self.doubt, strict=False, place=self.place, log=self.log)


def resolve_strict(strict: Strict | None) -> bool:
    """Whether doubts are errors. An option or argument decides, then the environment; by default they are.

    Raises PBIO_BAD_OPTION if the variable has an unknown value.
    """
    if strict is not None:
        return bool(strict)
    text = os.environ.get(STRICT_VARIABLE, "").strip()
    return parse_option(STRICT_VARIABLE, text, strictness) if text else True


def report_doubt(
    doubt: Doubt,
    strict: Strictness,
    *,
    place: str | None = None,
    reported: set[Doubt] | None = None,
    log: logging.Logger = _log,
) -> None:
    """Raise a doubt, or with `strict=false` warn of it. Call this before a row is stored or delivered.

    Args:
        strict: the option or argument of that name; None if it is not given, and "silent" for a tool that only looks.
        place: the folder or channel concerned.
        reported: the doubts of which this query has warned; the new one is added.
    """
    if strict == "silent":
        return
    if resolve_strict(strict):
        raise doubt.to_error(place)
    held = _held.get()
    if held is None and (errors := _collected.get()) is not None:
        errors.append(doubt.to_error(place))
    if reported is not None:
        if doubt in reported:
            return
        reported.add(doubt)
    if held is not None:
        held.append(HeldDoubt(doubt, place, log))
        return
    if (noted := _noted.get()) is not None:
        noted.add((doubt, place))
    where = f"{place}: " if place else ""
    outcome = f". {doubt.outcome}" if doubt.outcome else ""
    log.warning(
        "[%s] %s",
        doubt.code,
        printable(f"{where}{doubt.reason}{outcome}; {spell_hint(doubt.hint)}"),
        extra={"code": doubt.code},
    )


@contextmanager
def hold_doubts() -> Iterator[list[HeldDoubt]]:
    """List the doubts of a block in place of their warnings. A doubt that is an error is still raised."""
    held: list[HeldDoubt] = []
    token = _held.set(held)
    try:
        yield held
    finally:
        _held.reset(token)


@contextmanager
def note_doubts(noted: set[tuple[Doubt, str | None]]) -> Iterator[None]:
    """Add the doubts of which a block warns to a set, each with its place."""
    token = _noted.set(noted)
    try:
        yield
    finally:
        _noted.reset(token)


@contextmanager
def collect_doubts() -> Iterator[list[PbioError]]:
    """List the errors that a strict job would have raised in place of the warnings of a block."""
    errors: list[PbioError] = []
    token = _collected.set(errors)
    try:
        yield errors
    finally:
        _collected.reset(token)
