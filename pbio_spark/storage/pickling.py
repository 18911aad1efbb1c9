"""Faster pickles for the descriptions of files, of which a plan may hold tens of thousands."""

from __future__ import annotations

from dataclasses import fields
from operator import attrgetter
from typing import Any


def pickled_as_call[C: type[Any]](cls: C) -> C:
    """Let a dataclass pickle as a call of its constructor; with slots it would look up its fields for each instance."""
    values = attrgetter(*(field.name for field in fields(cls)))

    def reduce(self: Any, protocol: int) -> Any:
        return (cls, values(self)) if type(self) is cls else object.__reduce_ex__(self, protocol)  # a subclass

    cls.__reduce_ex__ = reduce  # type: ignore[assignment]
    return cls
