"""`complete_transform`: the whole program for the `changes` between two record types.

>>> from ecode.types import FLOAT64, INT64, Field, Notes, record
>>> old = record("s", [Field("id", INT64), Field("rh", FLOAT64), Field("t", FLOAT64, Notes(units="degF"))])
>>> new = record("s", [Field("id", INT64), Field("humidity", FLOAT64), Field("t", FLOAT64, Notes(units="degC"))])
>>> print(complete_transform(old, new, {"rh": "humidity"}).ecode)
{
    old.id = new.id;
    old.rh = new.humidity;
    old.t = new.t * 1.8 + 32.0;
}
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import NamedTuple

from ecode import EcodeError, Program
from ecode.limits import Limits
from ecode.passes.written_fields import written_fields
from ecode.support.remedies import recall_hint
from ecode.syntax.lexer import Lexer
from ecode.types import Record
from morph.errors import MorphError
from morph.shortform.exact import Exact, ScaleDoubt
from morph.shortform.fills import Changes, check_gaps, explain_expression, parse_fills, rewrite_exactly
from morph.shortform.inverse import compile_upgrade, draft_upgrade, find_field
from morph.shortform.upgrades import imply_upgrade
from morph.shortform.writer import NO_SOURCE, ProgramDraft, Take
from morph.suspects.find import Concern
from morph.transforms import Upgrade, compile_transform
from morph.units import Path


class StepWarning(NamedTuple):
    """A likely mistake in an expression."""

    reason: str
    hint: str
    concern: Concern

    def __str__(self) -> str:
        return f"{self.reason}; {self.hint}"


class CompleteTransform(NamedTuple):
    """What a `Transform` or a format carries."""

    ecode: str
    upgrade: Upgrade


def complete_transform(
    old: Record,
    new: Record,
    changes: Changes | None,
    ecode: str | None = None,
    upgrade: Changes | None = None,
    warn: Callable[[StepWarning], object] = str,
    doubt: Callable[[Path, ScaleDoubt], object] | None = None,
) -> CompleteTransform:
    """E-code that fills every field of `old` from `new`: as `changes` says, by `ecode`, or from the field of its name.
    Without `changes`, `ecode` is the whole program.

    The upgrade is the given one, and the inverses that the analysis of the program would not find.

    Args:
        warn: gets each likely mistake in an expression.
        doubt: if given, gets those that may give wrong values in its place, each with the field that is filled.

    Raises MORPH_BAD_CHANGES, MORPH_BAD_TRANSFORM, MORPH_TOO_COMPLEX.
    """
    implied: dict[Path, Exact | None] = {}
    if changes is not None:
        exact = _rewrite(changes, "changes", new, old, warn, doubt)
        with _blame_expression(changes, exact, "changes", new, old):
            program, draft = write_program(old, new, _to_texts(exact), ecode)
        rewritten = {path: made for path, made in exact.items() if made and made.text != changes[".".join(path)]}
        ecode = program.source
        _warn_of_new_names(draft, old, new, warn)
        implied = rewrite_exactly(imply_upgrade(program, draft, rewritten, old, new), "upgrade", old, new)
    assert ecode is not None
    if upgrade is not None:
        given = _rewrite(upgrade, "upgrade", old, new, warn, doubt)
        draft, source = draft_upgrade(old, new, parse_fills(_to_texts(given), "upgrade", old, new))
        check_gaps({path: gap for path, gap in draft.gaps.items() if gap is not NO_SOURCE}, "upgrade", new)
        with _blame_expression(upgrade, given, "upgrade", old, new):
            compile_upgrade(draft, source, new)
        implied = {path: implied[path] for path in implied if all(path[: len(own)] != own for own in given)} | given
    return CompleteTransform(ecode, tuple(_to_texts(implied).items()))


def _rewrite(
    changes: Changes,
    argument: str,
    source: Record,
    target: Record,
    warn: Callable[[StepWarning], object],
    doubt: Callable[[Path, ScaleDoubt], object] | None,
) -> dict[Path, Exact | None]:
    entries = rewrite_exactly(changes, argument, source, target)
    for path, exact in entries.items():
        place = f"{argument}[{'.'.join(path)!r}]"
        concern = Concern(path, argument == "upgrade")
        for reason, hint in exact.doubts if exact else ():
            if doubt is None:
                warn(StepWarning(f"{place}: {reason}", hint, concern))
            else:
                doubt(path, ScaleDoubt(f"{place}: {reason}", hint))
        for reason, hint in exact.warnings if exact else ():
            warn(StepWarning(f"{place}: {reason}", hint, concern))
    return entries


@contextmanager
def _blame_expression(
    changes: Changes, exact: Mapping[Path, Exact | None], argument: str, source: Record, target: Record
) -> Iterator[None]:
    """If generated code does not compile, find the expression that fails by itself, and show the user's text of it."""
    try:
        yield
    except MorphError as error:
        if error.code != "MORPH_BAD_TRANSFORM":
            raise
        fills = parse_fills(_to_texts(exact), argument, source, target)
        copies = {path: fill if isinstance(fill, Take) else None for path, fill in fills.items()}
        for path in (path for path in fills if fills[path] != copies[path]):
            try:
                compile_transform(ProgramDraft(source, target, {**copies, path: fills[path]}).render(), source, target)
            except MorphError as alone:
                name, cause = ".".join(path), alone.__cause__
                assert isinstance(cause, EcodeError)
                text = changes[name] or ""
                reason = f"the expression {text[:200]!r} does not compile: {cause.message} ({cause.code})"
                hint = explain_expression(text, source, recall_hint(cause)) or "write it as in C: a > 0 && !b ? x : y"
                raise MorphError(error.code, reason, f"{argument}[{name!r}]", hint) from None
        raise


def _warn_of_new_names(draft: ProgramDraft, old: Record, new: Record, warn: Callable[[StepWarning], object]) -> None:
    for target, source in draft.copies.items():
        before, after = find_field(old, target).notes, find_field(new, source).notes
        names = [name for name, _ in after.symbols if name not in dict(before.symbols)]
        if names and before.symbols and before.default is None:
            name, example = (
                ".".join(target),
                f"{'.'.join(source)} == {names[0]} ? {before.symbols[0][0]} : {'.'.join(source)}",
            )
            reason = f"the old field {name!r} lacks the value {names[0]!r}, which makes a bad record"
            hint = f"give it a default, or an expression such as {example!r}"
            warn(StepWarning(reason, hint, Concern(target, is_inherited=False)))


def _to_texts(entries: Mapping[Path, Exact | None]) -> Changes:
    return {".".join(path): None if exact is None else exact.text for path, exact in entries.items()}


def write_program(
    old: Record, new: Record, changes: Changes, ecode: str | None, *, may_use_twins: bool = True
) -> tuple[Program, ProgramDraft]:
    """The program in which expressions stand as they are given. Raises what `complete_transform` raises."""
    fills = parse_fills(changes, "changes", new, old)
    block, includes, handwritten = "", tuple[str, ...](), frozenset[Path]()
    if ecode is not None:
        program = compile_transform(ecode, new, old)
        lexer = Lexer(program.source, (), Limits().nesting)
        block = program.source[next(iter(lexer)).at :].rstrip()
        includes, handwritten = lexer.includes, written_fields(program.typed, "old")
    if () in handwritten:
        handwritten = frozenset((field.name,) for field in old.fields)
    write = partial(ProgramDraft, new, old, fills, None if may_use_twins and ecode is None else handwritten)
    draft = write()
    check_gaps(draft.gaps, "changes", old)
    program = compile_transform(draft.render(block, includes), new, old)
    if strict := draft.find_lost_nulls(program):
        draft = write(strict=strict)
        program = compile_transform(draft.render(block, includes), new, old)
    return program, draft
