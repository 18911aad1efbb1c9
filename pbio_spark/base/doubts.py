"""A doubt is a place where the product cannot tell what the values of a column mean, or whether it may leave records
out. `report_doubt` reports each one.

By default a doubt is one warning for each query. `strict=all` makes it an error, unless its kind never is one.
`strict=true` makes errors only of the kinds that `doubt_kinds` marks so, a set to which no later release adds.

>>> kind = DoubtKind.ROWS_FIT_TWO_VERSIONS
>>> doubt = Doubt(kind, "'load' fits two meanings", "give writeFormat=node@1", "load")
>>> try:
...     report_doubt(doubt, strict="all")
... except PbioError as error:
...     print(error)
[PBIO_AMBIGUOUS_VERSION] 'load' fits two meanings
  at: field $.load
  hint: give writeFormat=node@1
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
from pbio_spark.base.doubt_kinds import DoubtKind, ErrorFrom
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.base.option_values import parse_option, strictness
from pbio_spark.base.remedies import spell_hint

STRICT_VARIABLE = "PBIO_STRICT"
_LEVELS: tuple[Strict, ...] = (False, True, "all")

Strict: TypeAlias = bool | Literal["all"]

_log = logging.getLogger("pbio_spark.source")
_collected: ContextVar[dict[Strict, PbioError] | None] = ContextVar("collected", default=None)
_noted: ContextVar[set[tuple[Doubt, str | None]] | None] = ContextVar("noted", default=None)
_held: ContextVar[list[HeldDoubt] | None] = ContextVar("held", default=None)


@dataclass(frozen=True, slots=True, eq=False)
class Doubt:
    """One case of a kind of doubt, in the words that a user gets.

    Two doubts are equal if a user could not tell them apart, even if their kinds differ. So a query warns only once.

    Attributes:
        kind: its row in the table of doubts, which has the code and the levels.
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
        return self.code, self.error_from, self.level, self.reason, self.hint, self.column, self.versions, self.outcome

    @property
    def code(self) -> str:
        """The code of the warning and of the error."""
        return self.kind.value.code

    @property
    def error_from(self) -> ErrorFrom:
        """The lowest level of `strict` at which the doubt is an error."""
        return self.kind.value.error_from

    @property
    def level(self) -> int:
        """The level of the log's record."""
        return self.kind.value.level

    def is_error(self, strict: Strict | None) -> bool:
        """Whether the doubt stops a job that has this value for `strict`."""
        level = resolve_strict(strict)
        return bool(level) and self.error_from in ("true", level)

    def to_error(self, place: str | None = None) -> PbioError:
        field = path_to_text(self.column.split(".")) if self.column else None
        versions = " or ".join(self.versions) or None
        return PbioError(self.code, self.reason, file=place, format=versions, field=field, hint=self.hint)


class HeldDoubt(NamedTuple):
    """A doubt whose warning is left to the process that knows whether it is due."""

    doubt: Doubt
    place: str | None
    log: logging.Logger

    def warn(self) -> None:
        report_doubt(self.doubt, strict=False, place=self.place, log=self.log)


def resolve_strict(strict: Strict | None) -> Strict:
    """Which doubts are errors. An option or argument decides if it is given, and otherwise the environment does.

    Raises PBIO_BAD_OPTION if the variable has an unknown value.
    """
    if strict is not None:
        return strict
    text = os.environ.get(STRICT_VARIABLE, "").strip()
    return parse_option(STRICT_VARIABLE, text, strictness) if text else False


def report_doubt(
    doubt: Doubt,
    strict: Strict | None,
    *,
    place: str | None = None,
    reported: set[Doubt] | None = None,
    log: logging.Logger = _log,
) -> None:
    """Warn of a doubt, or in a strict job raise it. Call this before a row is stored or delivered.

    Args:
        strict: the option or argument of that name; None if it is not given.
        place: the folder or channel concerned.
        reported: the doubts of which this query has warned; the new one is added.
    """
    if doubt.is_error(strict):
        raise doubt.to_error(place)
    held = _held.get()
    if held is None and (errors := _collected.get()) is not None:
        for level in filter(doubt.is_error, _LEVELS):
            errors.setdefault(level, doubt.to_error(place))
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
    log.log(
        doubt.level,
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
def collect_doubts() -> Iterator[dict[Strict, PbioError]]:
    """For each value of `strict`, the error that a job would have raised in place of the warnings of a block."""
    errors: dict[Strict, PbioError] = {}
    token = _collected.set(errors)
    try:
        yield errors
    finally:
        _collected.reset(token)
