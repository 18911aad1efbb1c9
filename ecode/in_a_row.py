"""Programs that run in a row on each event, such as a filter and a transform: their names, and the state they share."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple, TypeAlias

from ecode.defaults import Stored
from ecode.environment import Mode, Param
from ecode.errors import ParameterError
from ecode.types import Basic, Record

EACH = "\0"
"""In a path, the step from an array to its elements."""


class InputField(NamedTuple):
    """A field in the input of a program, which has this number in its row.

    It counts as null if it is absent although what is around it is present; in arrays, if that holds for any element.
    """

    program: int
    path: tuple[str, ...]


Inputs: TypeAlias = frozenset[InputField]

Absences: TypeAlias = Mapping[tuple[str, ...], Inputs | Stored]
"""Fields in a transform's output, in all elements of the arrays around them, whose values the next program lacks.
It finds them absent where one of some inputs is null, or with None always; or it always finds a default."""


def check_shared(params: Iterable[Param]) -> None:
    """Checks that the parameters of some programs agree on the type of each one of mode `state`.

    Raises:
        ParameterError: two of them have a state of the same name with different types.
    """
    known: dict[str, Record | Basic] = {}
    for param in params:
        if param.mode is Mode.STATE and known.setdefault(param.name, param.type) != param.type:
            raise ParameterError(
                f"two programs have a state {param.name!r} of different types", hint="give one of them another name"
            )


def row_names(count: int) -> tuple[str, ...]:
    """Default names of programs in a row: their numbers; "" for a single program."""
    return tuple(map(str, range(count))) if count > 1 else ("",)
