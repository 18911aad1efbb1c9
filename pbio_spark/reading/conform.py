"""The programs that give a record the columns of its table, from the sources of these columns.

The last program copies the record's own fields, and copies or scales those that other versions have. If a column must
be computed, the transforms that do so run before it, and carry the record's own fields along. Since the programs only
copy these fields, they are decoded as directly as without any.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache

import ecode
from ecode.limits import Limits
from ecode.syntax.lexer import Lexer
from ecode.types import Kind, Record
from morph import MorphError, Route, TransformGraph, compile_transform
from morph.comparison.convertible import shape
from morph.effects import Computed, Copy, Linear, parameter_type
from morph.grafts import graft
from morph.shortform.expressions import Formula, Mention
from morph.shortform.factors import SAME
from morph.shortform.numbers import type_to_c
from morph.shortform.writer import Fill, ProgramDraft, Take
from morph.units import Path, field_at
from pbio_spark.reading.column_sources import ColumnSource, graft_sources


def conform(
    record: Record, sources: Mapping[Path, ColumnSource], graph: TransformGraph
) -> list[tuple[str, ecode.Program]]:
    """The programs in a row, each with a name for error messages.

    Raises MORPH_BAD_TRANSFORM if E-code cannot express them, and MORPH_TOO_COMPLEX.
    """
    computing = [source.route for source in sources.values() if isinstance(source.effect, Computed)]
    route: Route = max(computing, key=len, default=())
    if any(other != route for other in computing):
        hint = "name the version to read with readerFormat"
        raise MorphError("MORPH_BAD_TRANSFORM", "columns are computed for different versions", record.name, hint)
    programs = [
        (f"transform {hop}", _carry(graph.program(hop), record, is_first=not number))
        for number, hop in enumerate(route)
    ]
    prefix = "carried " if route else ""
    table = graft_sources(record, sources)
    source = parameter_type(programs[-1][1], ecode.Mode.OUT) if route else record
    fills: dict[Path, Fill] = {(name,): Take((prefix + name,), SAME) for name in _visible_names(record)}
    fills |= {path: _to_fill(path, column, prefix) for path, column in sources.items()}
    _add_structures(fills, record, source, table)
    return [*programs, ("transform to the table's columns", _write(source, table, tuple(fills.items())))]


def _visible_names(record: Record) -> list[str]:
    return [field.name for field in record.fields if not field.notes.hidden]


def _to_fill(path: Path, source: ColumnSource, prefix: str) -> Fill:
    effect = source.effect
    if not isinstance(effect, Copy | Linear):
        return Take(path, SAME)
    origin = (prefix + effect.source[0], *effect.source[1:])
    if isinstance(effect, Copy) and not effect.may_lose:
        return Take(origin, SAME)
    # The same operations in the same types, so that the result is that of the transforms to the last bit.
    before, after = "", ""
    for operation in effect.operations[1:]:
        cast = f"({type_to_c(operation.type)})"
        number = f"({float(operation.constant)!r})" if operation.type.kind is Kind.FLOAT else f"({operation.constant})"
        if operation.op == "as":
            before, after = f"{cast}({before}", f"{after})"
        elif operation.op == "from":
            before, after = f"({cast}{number} - {before}", f"{after})"
        else:
            before, after = f"({before}", f"{after} {operation.op} {cast}{number})"
    return Formula((before, Mention(origin), after))


def _add_structures(fills: dict[Path, Fill], record: Record, source: Record, table: Record) -> None:
    """A structure that records lack, and whose parts come from one of theirs, has its nulls and its elements."""
    above = {path[:depth] for path in fills for depth in range(1, len(path))} - fills.keys()
    for path in sorted((path for path in above if field_at(record, path) is None), key=len, reverse=True):
        origins = {_origin(fill)[:-1] for part, fill in fills.items() if part[:-1] == path}
        have, want = field_at(source, min(origins, default=())), field_at(table, path)
        if len(origins) == 1 and have and want and len(shape(have.type).dims) == len(shape(want.type).dims):
            fills[path] = Take(origins.pop(), SAME)


def _origin(fill: Fill) -> Path:
    return () if fill is None else fill.path if isinstance(fill, Take) else fill.mentions[0].path


@lru_cache(maxsize=256)
def _write(source: Record, target: Record, fills: Sequence[tuple[Path, Fill]]) -> ecode.Program:
    draft = ProgramDraft(source, target, dict(fills))
    _check_gaps(draft, target)
    return compile_transform(draft.render(), source, target)


@lru_cache(maxsize=256)
def _carry(program: ecode.Program, record: Record, *, is_first: bool) -> ecode.Program:
    """A transform that also passes on the fields of the stored record."""
    carried: dict[Path, Path] = {(f"carried {name}",): (name,) for name in _visible_names(record)}
    source, target = (parameter_type(program, mode) for mode in (ecode.Mode.IN, ecode.Mode.OUT))
    source, target = source if is_first else graft(source, record, carried), graft(target, record, carried)
    fills = {path: Take(origin if is_first else path, SAME) for path, origin in carried.items()}
    names = program.params[0].name, program.params[1].name
    draft = ProgramDraft(source, target, fills, by_name=False, names=names)
    _check_gaps(draft, target, fills)
    lexer = Lexer(program.source, (), Limits().nesting)
    block = program.source[next(iter(lexer)).at :].rstrip()
    return compile_transform(draft.render(f"{block}\n", lexer.includes), source, target, is_own=True)


def _check_gaps(draft: ProgramDraft, target: Record, among: Mapping[Path, object] | None = None) -> None:
    for path, gap in draft.gaps.items():
        if among is None or path[:1] in among:
            reason = f"{'.'.join(path)} cannot be copied: {gap.reason}"
            raise MorphError("MORPH_BAD_TRANSFORM", reason, target.name, "name the version to read with readerFormat")
