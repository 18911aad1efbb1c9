"""`KnownVersions` is a fixed set of formats, seen as the versions of a history.

A *format* is a record type with its layout in bytes. It may carry *steps*: programs that convert its records to an
older format. Formats that differ only in their machine or in how they store nulls are one *version*. A format that has
the steps of its version is a *carrier*; a *bare* format has the same type without them.

The class says which version a format is, what it is called, and whether a field has changed its meaning between two
versions. Here a step gives old readers `load / 100`, which shows that a fraction has turned into a percentage:

>>> from pbio_spark.formats.evolve import evolve
>>> node = {"node": {"id": "int32", "load": "float64"}}
>>> percent = evolve(node, node, changes={"load": "load / 100"})
>>> known = KnownVersions.of_format(percent)
>>> known.label(percent), known.list_redefined(percent, percent.history[0], [("id",), ("load",)])
('node@2', [('load',)])

What `node@2` means depends on which formats are in the set. So prefer the sets that the class methods and a job's
`Catalogue` give, and derive others with `adding`. Steps *fix* a number, which then does not depend on the order of
formats. Two types without steps are numbered only by their order, so a version has three spellings:

    method   for                    a fixed number   any other
    `label`  reasons in messages    node@2           node@2
    `name`   values of options      node@2           the format's ID
    `title`  tables and pictures    node@2           node, and the ID
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import cached_property
from typing import TYPE_CHECKING

from morph.history import History
from morph.meanings.table import Equivalence
from morph.planning.binding import Binder
from morph.planning.reader import ReaderSpec
from morph.transforms import Route
from morph.units import Path, record_to_leaves, units_differ
from morph.versions import Version
from pbio_spark.formats.arrow.tags import list_carried
from pbio_spark.formats.format import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import prior_ids, with_history
from pbio_spark.formats.store import FormatStore
from pbio_spark.versioning.implied import carries_implied_step, link_aliases
from pbio_spark.versioning.schema_names import is_event

if TYPE_CHECKING:
    import pyarrow as pa


class KnownVersions:
    """Some formats with their histories. If two carriers of a version disagree, the later one in `formats` counts.

    Attributes:
        formats: each given format and the older ones that it brings along, once for each ID. A set that is built
            from them anew may have another order, so use `adding`.
        by_id: the same formats by their IDs.
    """

    def __init__(self, formats: Iterable[Format] = ()) -> None:
        self._given = tuple(formats)
        self.by_id = {form.id: form for newest in self._given for form in (newest, *newest.history)}
        self.formats = tuple(self.by_id.values())
        self._routes: dict[Version, dict[Version, Route]] = {}

    # The sets that have names

    @classmethod
    def of_format(cls, form: Format) -> KnownVersions:
        """Return the versions of one format's own history, whatever a folder or a store has beside it."""
        return cls([form])

    @classmethod
    def in_store(cls, store: FormatStore) -> KnownVersions:
        """Return the versions in a store of formats."""
        return cls(store)

    @classmethod
    def carried_by(cls, schema: pa.Schema) -> KnownVersions:
        """Return the versions that a read has noted in the metadata of some columns."""
        return cls(list_carried(schema))

    @classmethod
    def across_sources(cls, formats: Sequence[Format]) -> KnownVersions:
        """Return the versions of formats that may have one Arrow schema under two names, `event` and `record`."""
        return cls(link_aliases(formats))

    def adding(self, *formats: Format) -> KnownVersions:
        """Return these versions, and after them those of some more formats."""
        return KnownVersions((*self._given, *formats))

    def select_relatives(self, formats: Iterable[Format]) -> KnownVersions:
        """Return the versions of some known formats, and of those that steps link to them."""
        formats = tuple(formats)
        family = set(self.history.find_family(map(self.locate, formats))) if formats else set()
        return KnownVersions(replace(form, history=()) for form in self.formats if self.locate(form) in family)

    # Formats and their versions

    @cached_property
    def history(self) -> History:
        """The versions with their numbers and steps. It is built only when a question needs it."""
        return formats_to_history(self.formats)

    @cached_property
    def has_steps(self) -> bool:
        """True if any format carries a step."""
        return any(map(carries_transforms, self.formats))

    @cached_property
    def _has_links(self) -> bool:
        """True if any format names an older one, by a step or as the type that it extends."""
        return any(map(prior_ids, self.formats))

    def locate(self, form: Format) -> Version:
        """Return the version of a known format."""
        return self.history.version_of(form.id.hex())

    def version_of(self, form: Format) -> Version | None:
        """Return the version of any format. For an unknown format that is the earliest version with its type."""
        return self.locate(form) if form.id in self.by_id else self.history.find_version(form.record)

    def find_joined(self, key: str) -> Version:
        """Return the version as which readers take the format with a hexadecimal ID.

        That is the format's own version, unless no step links it to the others. Readers then join it to the nearest
        linked version, if that choice is clear.
        """
        return Binder(self.history, ReaderSpec()).find_joined(key)

    def fits_two_meanings(self, key: str) -> bool:
        """Return True if readers refuse an unlinked format, since it is equally near to versions of two meanings."""
        binder = Binder(self.history, ReaderSpec())
        binder.find_joined(key)
        return key in binder.conflicts

    def formats_of(self, version: Version) -> list[Format]:
        """List the formats of a version."""
        return [self.by_id[bytes.fromhex(key)] for key in version.keys]

    def find_carriers(self, form: Format) -> list[Format]:
        """List the formats that carry the steps of a format's version: itself if it does, then the newest first.

        A format that only names the type which it extends by some fields counts as a carrier, too.
        """
        version = self.version_of(form) if self._has_links else None
        others = () if version is None else reversed(self.formats_of(version))
        return list(filter(prior_ids, dict.fromkeys((form, *others))))

    def with_ancestors(self, form: Format) -> Format:
        """Return a format with its whole history. Where that ends in a bare format, a carrier continues it."""
        by_id = self.by_id | {older.id: older for older in form.history}
        formats = [form]
        met = {form.id}
        for newer in formats:  # The list grows during the loop.
            next_ids = prior_ids(newer) or [carrier.id for carrier in self.find_carriers(newer)[:1]]
            for older_id in next_ids:
                if older_id in by_id and older_id not in met:
                    met.add(older_id)
                    formats.append(by_id[older_id])
        return replace(form, history=tuple(formats[1:]))

    def with_stored_ancestors(self, form: Format) -> Format:
        """Return a format with those that its own steps lead to, which are all that a store keeps with it."""
        return with_history(form, self.by_id.get)

    # What versions are called

    def label(self, form: Format) -> str:
        """Return `name@N` for a known format.

        An *extension*, which a write has made by adding fields without a step, has the number of the extended version.
        """
        return self.history.label(self.locate(form).stem)

    def name(self, form: Format) -> str:
        """Return what an option can call a known format: `name@N` if stored steps alone fix that, or else its ID."""
        relatives = self.select_relatives([form]).formats
        # A channel links its types in memory, by implied steps, and calls a schema `event`. A reader of the stored
        # formats alone may count such a history differently.
        may_move = any(carries_implied_step(other) or is_event(other) for other in relatives)
        is_fixed = not may_move and self.locate(form) in self.history.fixed_numbers
        return self.label(form) if is_fixed else form.id.hex()

    def title(self, form: Format) -> str:
        """Return what people see of any format: `name@N` if options can call it so, or else its name and its ID."""
        name = self.name(form) if form.id in self.by_id else form.id.hex()
        return f"{form.name} {name}" if name == form.id.hex() else name

    # What fields mean

    def list_redefined(
        self, first: Format, second: Format, paths: Iterable[Path], *, counts_gaps: bool = False
    ) -> list[Path]:
        """List those of some fields that have one name and two meanings in two known formats.

        Two different units show a change of meaning, and so does a step that computes the field, or that cannot be
        analysed. Between versions that no steps link, only the units are compared.

        Args:
            counts_gaps: whether a field that was dropped and added again has another meaning, too.
        """
        return self._list_redefined(self.locate(first), self.locate(second), paths, counts_gaps=counts_gaps)

    def find_redefined(self, version: Version, other: Version, paths: Iterable[Path]) -> Path | None:
        """Return the first of some fields that has one name and two meanings in two versions."""
        return next(iter(self._list_redefined(version, other, paths, counts_gaps=False)), None)

    def _list_redefined(
        self, version: Version, other: Version, paths: Iterable[Path], *, counts_gaps: bool
    ) -> list[Path]:
        ours = record_to_leaves(version.shape)
        theirs = record_to_leaves(other.shape)
        shared = [path for path in paths if path in ours and path in theirs]
        if version is other or not shared:
            return []
        if version not in self._routes:
            self._routes[version] = self.history.find_routes(version.key)
        unchanged = (Equivalence.SAME,) if counts_gaps else (Equivalence.SAME, Equivalence.INTERRUPTED)
        changes = self.history.meanings.find_changes(self._routes[version].get(other, ()), shared, unchanged)
        return [
            path for path in shared if path in changes or units_differ(ours[path].notes.units, theirs[path].notes.units)
        ]
