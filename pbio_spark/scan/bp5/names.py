"""The names of the columns that the source adds. One that a dataset uses itself gets `_` before it."""

from __future__ import annotations

from collections.abc import Collection, Container


def free_name(name: str, taken: Container[str], asked: Collection[str] = ()) -> str:
    """The name of an added column.

    Args:
        taken: other names, in lower case.
        asked: the columns of a schema, in lower case. It may have been found when other names were taken.

    >>> free_name("Seed", {"seed", "_seed"}), free_name("step", set(), {"_step"})
    ('__Seed', '_step')
    """
    while name.lower() in taken or (f"_{name}".lower() in asked and f"_{name}".lower() not in taken):
        name = f"_{name}"
    return name
