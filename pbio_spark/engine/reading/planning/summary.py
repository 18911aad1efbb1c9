"""`InputSummary`: what planning knows of the records to read."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from morph.units import Path, Units
from pbio_spark.formats import Format
from pbio_spark.versioning.names.stability import NO_FILES, FileHistories


@dataclass(frozen=True, slots=True)
class InputSummary:
    """What is known of the records to read.

    Attributes:
        formats: those whose records are read.
        described: further formats that the input describes, which transforms and names may lead to.
        size: of all records together, in bytes, against which compiling is weighed.
        units: those that the columns had before, as a stream's offset records them; by default the planner's own.
        earlier: the formats that a stream has read, as its offset records them; the first ones give columns their form.
        kept: what `find_references` gave for a stream before these records.
        channel: the type of the channel that the records come from.
        awaits_events: whether events of the channel's type are still to come, so that its fields count as filled.
        files: the histories of the single files, if the records are those of a batch of files.
        may_sweep: False if no record can be swept, so that the sweep's loop need not be compiled.
        lineages: for each channel that the records come from, the IDs of the types that it has had, the oldest first.
    """

    formats: Sequence[Format] = ()
    described: Iterable[Format] = ()
    size: int = 0
    units: Units | None = None
    earlier: Sequence[Format] = ()
    channel: Format | None = None
    awaits_events: bool = False
    kept: tuple[tuple[Path, str], ...] = ()
    files: FileHistories = NO_FILES
    may_sweep: bool = True
    lineages: Collection[Sequence[str]] = ()
