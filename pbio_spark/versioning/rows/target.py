"""`WriteTarget` says what a folder, a file or a store holds before a write, and what of that will remain.

A file *describes* more formats than it has records of, since their steps lead to older ones. Three sets
differ on purpose:

    `stored`       the formats that have records
    `described`    these, and the older formats to which their steps lead
    `remaining`    the described formats that readers still meet after the write: none if it replaces all files

For example, a folder has only records of `trip@2`, and a job overwrites it:

>>> from pbio_spark.formats.evolve import evolve
>>> second = evolve({"trip": {"km": "float64"}}, {"trip": {"m": "float64"}}, changes={"km": "m / 1000"})
>>> target = WriteTarget(WriteMode.REPLACE_ALL, described=(*second.history, second), stored=(second,))
>>> target.described_versions.label(second), target.remaining
('trip@2', ())
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, fields
from enum import Enum, auto
from functools import cached_property
from typing import TYPE_CHECKING, NamedTuple

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import visible_fields
from pbio_spark.formats.arrow.schema import shown
from pbio_spark.formats.arrow.tags import list_tags
from pbio_spark.formats.history import are_one_history
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.stability import NO_FILES, FileHistories
from pbio_spark.versioning.origins import CopyOrigin

if TYPE_CHECKING:
    import pyarrow as pa

NO_VERSIONS = KnownVersions()
"""The versions of an empty target."""


class WriteMode(Enum):
    """What a write does to the records that are there."""

    APPEND = auto()
    REPLACE_SOME = auto()
    REPLACE_ALL = auto()
    STORE = auto()
    """The format is added to others that need not be one table, as in a store of formats."""


class _NameRank(NamedTuple):
    """How well a stored format suits new rows. The greatest gives them its record name."""

    is_filled: bool
    is_filled_and_tagged: bool
    ancestor_count: int


@dataclass(frozen=True)
class WriteTarget:
    """The place of a write, as far as the choice of a version depends on it.

    Attributes:
        path: the folder, for messages.
        described: all formats of the target, the oldest first.
        stored: those that have records.
        takes_twins: whether the writer can go on in another format of the version, for example at the first null.
        keeps_formats: whether readers get the new format from the target. They do not from `to_pbio` without a store.
        may_stay: whether Spark's dynamic partition overwrite may yet limit an overwrite of all files to some
            partitions.
        origin: the versions from which the stored rows were copied, if the files note that and the write needs it.
        files: the formats of each file.
        list_all_described: set if only a sample of the files was read. It lists the formats of all files, which is
            slow, so only a write that brings a new step calls it.
    """

    mode: WriteMode
    path: str | None = None
    described: tuple[Format, ...] = ()
    stored: tuple[Format, ...] = ()
    takes_twins: bool = True
    keeps_formats: bool = True
    may_stay: bool = False
    origin: CopyOrigin | None = None
    files: FileHistories = NO_FILES
    list_all_described: Callable[[], Sequence[Format]] | None = None

    def __getstate__(self) -> dict[str, object]:
        """Return the fields alone, so that a pickle has no cached history."""
        return {field.name: getattr(self, field.name) for field in fields(self)}

    @property
    def remaining(self) -> tuple[Format, ...]:
        """The formats that readers may meet beside the new one."""
        return () if self.mode is WriteMode.REPLACE_ALL else self.described

    @cached_property
    def described_versions(self) -> KnownVersions:
        """The versions that the target has before the write."""
        return KnownVersions(self.described)

    @property
    def remaining_versions(self) -> KnownVersions:
        """The versions that readers may meet beside the new one."""
        return self.described_versions if self.remaining else NO_VERSIONS

    def find_joined(self, form: Format) -> tuple[Format, tuple[Format, ...]]:
        """Return a format of the version as which readers will take new rows of `form`, and all that they know."""
        known = self.remaining_versions.adding(form)
        joined = known.formats_of(known.find_joined(form.id.hex()))[0]
        # Only its steps tie a format to its version, so one that carries them is preferred.
        carriers = known.find_carriers(joined)
        return carriers[0] if carriers else joined, known.formats

    def find_name(self, schema: pa.Schema, steps: Sequence[TransformText]) -> str | None:
        """Return the record name that new rows take from the stored ones, if the writer gives none.

        An overwrite of all files takes none, unless the stored rows have a single name, and a step continues their
        history. A step whose `to` is spelled out as a type in JSON needs nothing of the target, so it does not count.

        Raises PBIO_SEVERAL_FORMATS if the rows would join records of several names that no history links.
        """
        names = sorted({form.name for form in self.stored})
        if self.mode is WriteMode.REPLACE_ALL:
            is_continued = not all(step.is_spelled_out for step in steps)
            return names[0] if len(names) == 1 and is_continued else None
        if len(names) <= 1:
            return names[0] if names else None
        if not are_one_history(names, self.described):
            raise several_there(self.path, names)

        # A step has renamed the records. The version whose fields the columns have decides, or else the latest.
        tags = {key for _, key in list_tags(schema)}

        def rank(form: Format) -> _NameRank:
            field_names = {field.name for field in visible_fields(form.record.structs[0])}
            is_filled = not steps and field_names <= {*schema.names}
            ancestors = self.described_versions.locate(form).ancestors
            return _NameRank(is_filled, is_filled and form.id.hex() in tags, len(ancestors))

        return max(self.stored, key=rank).name


def several_there(path: str | None, names: Collection[str]) -> PbioError:
    """Return the error for a write after which a folder would hold records of several names."""
    choices = Remedies(*(Remedy("{formatName}={}", shown(name)) for name in names), by=" or ")
    return PbioError(
        "PBIO_SEVERAL_FORMATS",
        f"the folder would hold records of several types: {', '.join(map(shown, names))}",
        file=path,
        hint=Remedy("say which of them the new records are, with the option {}", choices),
    )
