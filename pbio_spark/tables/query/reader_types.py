"""`ReaderTypes`: a stream fixes the names in `readerFormat`, such as `latest`, at its first start."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from ecode.support.remedies import Remedies, Remedy
from ecode.types import Record
from morph.shapes import record_to_shape
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.planner import ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.formats import Format
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.names.lookup import find_format


@dataclass(frozen=True, slots=True)
class ReaderTypes:
    """The value of `readerFormat`.

    Attributes:
        inferred: what each name meant when the columns of this run were inferred; empty if the user named them.
        transforms: the reader's own, which count for `latest` and `oldest`.
    """

    types: Sequence[Record | str]
    inferred: Mapping[str, Format] = field(default_factory=dict)
    transforms: tuple[TransformText, ...] = ()

    @property
    def names(self) -> list[str]:
        return [type_ for type_ in self.types if isinstance(type_, str)]

    def look_up(self, catalogue: Catalogue, read: Sequence[Format]) -> dict[str, Format]:
        """What the names mean now. Raises what `find_format` raises."""
        request = ReadRequest(reader_types=(*self.names,), transforms=self.transforms)
        types = ReadPlanner(request, catalogue).find_types(read)
        return {name: type_.format for name, type_ in zip(self.names, types, strict=True) if type_.format}

    def fix(
        self, stored: Mapping[str, str], catalogue: Catalogue, look_up: Callable[[], Mapping[str, Format]]
    ) -> dict[str, Format]:
        """What the names mean in a stream: what its offset says, or else what they mean now.

        Args:
            stored: the IDs in the offset, by name.

        Raises PBIO_BAD_OPTION if the columns of this run are those of another version.
        """
        fixed = {name: find_format(stored[name], catalogue) for name in self.names if name in stored}
        for name, form in fixed.items():
            if record_to_shape(self.inferred.get(name, form).record) != record_to_shape(form.record):
                raise PbioError(
                    "PBIO_BAD_OPTION",
                    f"readerFormat={name} meant another version when this stream first started, and a restart must not "
                    "change its columns",
                    format=f"{form.name} ({form.id.hex()})",
                    hint=Remedies(
                        Remedies(
                            Remedy(
                                "keep the version with {readerFormat}={} or by giving its columns with {schema}",
                                form.id.hex(),
                            ),
                            Remedy(
                                "keep its meanings and add the new fields, with {pbio.schemaLocation} in place of "
                                "{readerFormat}"
                            ),
                            by="; or ",
                        ),
                        Remedy(
                            "{readerFormat}={} changes to the new version, if its columns keep their meanings",
                            self.inferred[name].id.hex(),
                        ),
                        by=". ",
                    ),
                )
        return fixed if fixed.keys() >= {*self.names} else {**(self.inferred or look_up()), **fixed}

    def with_fixed(self, fixed: Mapping[str, Format]) -> tuple[Record | Format | str, ...]:
        """The types, with formats in place of the names that are fixed."""
        return tuple(fixed.get(type_, type_) if isinstance(type_, str) else type_ for type_ in self.types)
