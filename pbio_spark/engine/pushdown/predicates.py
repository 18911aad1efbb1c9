"""Predicates: conditions on columns, joined by AND and OR.

NOT is no node: `negated` moves it into the conditions. A condition that is null in SQL can then count as false.

    >>> small = Condition(("n",), "<", (3,))
    >>> negated(all_of([small, Condition(("host",), "is null")]))
    AnyOf(parts=(Condition(path=('n',), op='>=', values=(3,)), Condition(path=('host',), op='is not null', values=())))
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Any, TypeAlias

Path: TypeAlias = tuple[str, ...]

_PAIRS = {"<": ">=", "<=": ">", "in": "not in", "is null": "is not null", "starts with": "does not start with"}
OPPOSITE = {**_PAIRS, **{other: one for one, other in _PAIRS.items()}}
"""Each operator, and the one that holds for all other values. As in Spark, NaN is the greatest number."""


@dataclass(frozen=True, slots=True)
class Condition:
    """A test of one column.

    Attributes:
        path: the names that lead to the column through structures.
        op: one of `OPPOSITE`. Equality is `in` with one value.
        values: the constants. Once bound, dates, timestamps and decimals are the integers that Arrow stores.
    """

    path: Path
    op: str
    values: tuple[Any, ...] = ()


@dataclass(frozen=True, slots=True)
class AllOf:
    parts: tuple[Predicate, ...]


@dataclass(frozen=True, slots=True)
class AnyOf:
    parts: tuple[Predicate, ...]


Predicate: TypeAlias = Condition | AllOf | AnyOf

TRUE, FALSE = AllOf(()), AnyOf(())


def all_of(parts: Iterable[Predicate]) -> Predicate:
    """Predicates joined by AND, simplified."""
    return _joined(AllOf, parts, FALSE)


def any_of(parts: Iterable[Predicate]) -> Predicate:
    """Predicates joined by OR, simplified."""
    return _joined(AnyOf, parts, TRUE)


def _joined(kind: type[AllOf | AnyOf], parts: Iterable[Predicate], deciding: Predicate) -> Predicate:
    flat = tuple(one for part in parts for one in (part.parts if isinstance(part, kind) else (part,)))
    return deciding if deciding in flat else flat[0] if len(flat) == 1 else kind(flat)


def negated(predicate: Predicate) -> Predicate:
    """NOT of a predicate that is not bound yet: binding takes null for false."""
    if isinstance(predicate, Condition):
        return replace(predicate, op=OPPOSITE[predicate.op])
    return (any_of if isinstance(predicate, AllOf) else all_of)(map(negated, predicate.parts))


def compared(path: Path, op: str, value: object) -> Predicate:
    """A comparison of SQL between a column and a constant; None is NULL."""
    if op == "<=>":
        is_null, equal = Condition(path, "is null"), compared(path, "=", value)
        return is_null if value is None else all_of([negated(is_null), equal])
    return Condition(path, {"=": "in", "==": "in", "<>": "not in", "!=": "not in"}.get(op, op), (value,))


def rewritten(predicate: Predicate, rewrite: Callable[[Condition], Predicate]) -> Predicate:
    """A predicate with each condition replaced, simplified."""
    if isinstance(predicate, Condition):
        return rewrite(predicate)
    return (all_of if isinstance(predicate, AllOf) else any_of)(rewritten(part, rewrite) for part in predicate.parts)


def conditions(predicate: Predicate) -> Iterator[Condition]:
    """All conditions of a predicate."""
    if isinstance(predicate, Condition):
        yield predicate
    else:
        for part in predicate.parts:
            yield from conditions(part)


def required(predicate: Predicate) -> list[Condition]:
    """The conditions that every row of the result meets."""
    parts = predicate.parts if isinstance(predicate, AllOf) else (predicate,)
    return [part for part in parts if isinstance(part, Condition)]
