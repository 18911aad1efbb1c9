"""An annotation without its other names and qualifiers: `type` aliases, `NewType`, `Final` and `Annotated`.

>>> type Maybe[T] = T | None
>>> type Series[T = float] = list[Maybe[T]]
>>> expand_aliases(Final[Series[int]]), expand_aliases(Maybe[Series] | None)
(list[int | None], list[float | None] | None)
"""

from __future__ import annotations

from collections.abc import Mapping
from types import GenericAlias
from typing import Annotated, Any, Final, Literal, NewType, TypeAliasType, TypeVar, Union, get_args, get_origin


def expand_aliases(annotation: Any) -> Any:
    """Return the type that an annotation stands for, at any depth, but not inside the classes that it names.

    An alias stays where it contains itself, or has the wrong number of arguments. Raises NameError for an alias that
    names something unknown.
    """
    return _expand(annotation, {}, ())


def _expand(annotation: Any, bound: Mapping[TypeVar, Any], within: tuple[TypeAliasType, ...]) -> Any:
    if isinstance(annotation, TypeVar):
        return bound.get(annotation, annotation)
    if isinstance(annotation, NewType):
        return _expand(annotation.__supertype__, bound, within)
    origin, parts = get_origin(annotation), get_args(annotation)
    if origin is Final or origin is Annotated:
        return _expand(parts[0], bound, within)
    if origin is Literal:
        return annotation
    parts = tuple(_expand(part, bound, within) for part in parts)
    alias = annotation if origin is None else origin
    if isinstance(alias, TypeAliasType):
        own = None if alias in within else _bind(alias, parts, (*within, alias))
        return annotation if own is None else _expand(alias.__value__, own, (*within, alias))
    if not parts:
        return annotation
    return Union[parts] if origin is Union else GenericAlias(origin, parts)  # noqa: UP007 - of any length


def _bind(alias: TypeAliasType, given: tuple[Any, ...], within: tuple[TypeAliasType, ...]) -> dict[TypeVar, Any] | None:
    """Return the types that the parameters of an alias stand for; None if the arguments do not fit them."""
    bound: dict[TypeVar, Any] = {}
    for number, parameter in enumerate(alias.__type_params__):
        if not isinstance(parameter, TypeVar) or (number >= len(given) and not parameter.has_default()):
            return None
        bound[parameter] = given[number] if number < len(given) else _expand(parameter.__default__, bound, within)
    return bound if len(given) <= len(bound) else None
