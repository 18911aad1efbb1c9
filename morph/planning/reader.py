"""`ReaderSpec`: all that decides what the columns of a read mean."""

from __future__ import annotations

from dataclasses import dataclass

from ecode.types import Record
from morph.policy import PAPER, Policy
from morph.transforms import Key
from morph.units import NO_UNITS, Path, Units


@dataclass(frozen=True, slots=True)
class Pin:
    """A column without parts that is bound for good: to a field, as deep as itself, in the version of a format."""

    column: Path
    key: Key
    field: Path


@dataclass(frozen=True, slots=True)
class ReaderSpec:
    """What a reader has said, and what it has read.

    Attributes:
        types: the wanted record types by name. Without any, the reader wants a table.
        named: for each wanted type that has a history, a format of its version.
        chosen: the formats that the reader named itself. Their code wins if formats disagree about a step.
        columns: the columns that the user named. By default a table has the fields of the formats that are read.
        sees_all: whether a program of the reader sees these fields, too.
        units: the units that columns must have.
        read: the formats that have records.
        earlier: the formats that had records before these, in their order.
        kept: for some columns, a format of the version that they have meant so far in a stream, or their tag.
        channel: the type of the channel that the records come from.
        has_threshold: whether the mismatch threshold was given although it is the default, which spares relatives.
        is_inferring: whether plans need only the columns whose type the format bears on: its own fields, and all that
            may get its null elements.
        pins: all columns of a table, if they are bound already.
    """

    types: tuple[tuple[Key, Record], ...] = ()
    named: tuple[tuple[Key, Key], ...] = ()
    columns: Record | None = None
    sees_all: bool = False
    units: Units = NO_UNITS
    read: tuple[Key, ...] = ()
    earlier: tuple[Key, ...] = ()
    kept: tuple[tuple[Path, Key], ...] = ()
    channel: Key | None = None
    policy: Policy = PAPER
    has_threshold: bool = False
    chosen: tuple[Key, ...] = ()
    is_inferring: bool = False
    pins: tuple[Pin, ...] = ()
