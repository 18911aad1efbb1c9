"""`KnownVersions`: formats as one history. They are those of a folder, of a store, or of a channel's lineage.

It says which version a format is, whether a field has changed its meaning between two versions, and how a new format
inherits the steps of its version:

>>> from pbio_spark.formats.evolve import evolve
>>> v1, v2 = {"load": {"n": "int32"}}, {"load": {"m": "int32"}}
>>> evolved, bare = evolve(v1, v2, changes={"n": "m"}), Format.of(v2, "sparc")
>>> KnownVersions([evolved]).inherit(bare, evolved).history == evolved.history
True
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from ecode.support.caching import cached_property
from ecode.types import Record
from morph import MorphError, compile_transform
from morph.effects import Computed, programs_to_effects
from morph.history import History
from morph.meanings.table import Certainty, Equivalence
from morph.planning.binding import Binder
from morph.planning.reader import ReaderSpec
from morph.transforms import Route, record_to_meaning
from morph.units import Path, record_to_leaves, units_differ
from morph.versions import Version
from pbio_spark.base.errors import PbioError
from pbio_spark.formats.format import Format
from pbio_spark.formats.formats_to_graph import carries_transforms, formats_to_history
from pbio_spark.formats.history import base_id, prior_ids, with_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import with_name
from pbio_spark.versioning.implied import carries_implied_step
from pbio_spark.versioning.schema_names import are_aliases, is_event


class KnownVersions:
    """Some formats with their histories. Where those of one version carry different programs, the last one counts."""

    def __init__(self, formats: Iterable[Format]) -> None:
        self.by_id = {form.id: form for newest in formats for form in (newest, *newest.history)}
        self.formats = tuple(self.by_id.values())
        self._routes: dict[Version, dict[Version, Route]] = {}

    @cached_property
    def history(self) -> History:
        return formats_to_history(self.formats)

    @cached_property
    def has_steps(self) -> bool:
        return any(map(carries_transforms, self.formats))

    @cached_property
    def _has_links(self) -> bool:
        return any(map(prior_ids, self.formats))

    def version_of(self, form: Format) -> Version | None:
        """The version of a known format, or else the earliest one of its type."""
        is_known = form.id in self.by_id
        return self.history.version_of(form.id.hex()) if is_known else self.history.find_version(form.record)

    def locate(self, form: Format) -> Version:
        """The version of a known format."""
        return self.history.version_of(form.id.hex())

    def label(self, form: Format) -> str:
        """The version of a known format as `name@N`. An extension has the number of the version that it extends."""
        return self.history.label(self.locate(form).stem)

    def name(self, form: Format) -> str:
        """What an option can call a known format by: `name@N` if declared steps fix that number, or else its ID."""
        relatives = self.select_relatives([form]).formats
        may_move = any(carries_implied_step(other) or is_event(other) for other in relatives)
        return form.id.hex() if may_move or self.locate(form) not in self.history.fixed_numbers else self.label(form)

    def title(self, form: Format) -> str:
        """What people see of a format: `name@N` if options can call it so, or else its name and its ID."""
        name = self.name(form) if form.id in self.by_id else form.id.hex()
        return f"{form.name} {name}" if name == form.id.hex() else name

    def select_relatives(self, formats: Iterable[Format]) -> KnownVersions:
        """Some known formats, and those that steps link to them."""
        formats = tuple(formats)
        family = set(self.history.find_family(map(self.locate, formats))) if formats else set()
        return KnownVersions(replace(form, history=()) for form in self.formats if self.locate(form) in family)

    def formats_of(self, version: Version) -> list[Format]:
        return [self.by_id[bytes.fromhex(key)] for key in version.keys]

    def find_carriers(self, form: Format) -> list[Format]:
        """The formats of a format's version that carry its steps, beginning with the format itself."""
        version = self.version_of(form) if self._has_links else None
        others = () if version is None else reversed(self.formats_of(version))
        return list(filter(prior_ids, dict.fromkeys((form, *others))))

    def with_ancestors(self, form: Format) -> Format:
        """The format with its whole history. Where that ends in a bare type, a carrier of its version continues it."""
        formats, met, by_id = [form], {form.id}, self.by_id | {older.id: older for older in form.history}
        for newer in formats:  # grows during the loop
            for older_id in prior_ids(newer) or [carrier.id for carrier in self.find_carriers(newer)[:1]]:
                if older_id in by_id and older_id not in met:
                    met.add(older_id)
                    formats.append(by_id[older_id])
        return replace(form, history=tuple(formats[1:]))

    def with_stored_ancestors(self, form: Format) -> Format:
        """The format with those that its own steps lead to, which are all that a store keeps with it."""
        return with_history(form, self.by_id.get)

    def inherit(self, bare: Format, model: Format) -> Format:
        """A format without transforms as the version of another, which has the same type but for machine and nulls."""
        from pbio_spark.formats.evolve import evolve, with_base, with_transforms

        carriers, meaning = self.find_carriers(model), record_to_meaning(bare.record)
        fitting = [carrier for carrier in carriers if record_to_meaning(carrier.record) == meaning]
        if carriers and (base := self.by_id.get(base_id((fitting or carriers)[0]) or b"")):
            stepped = with_transforms(bare, fitting[0].transforms, ()) if fitting else bare
            return self.with_ancestors(with_base(stepped, base))
        if not fitting and (not carriers or self._is_told_by(bare.record, self.version_of(model))):
            return self.with_ancestors(bare)
        if fitting := fitting or [carrier for carrier in carriers if self._keeps_nulls(carrier, bare.record)]:
            return with_transforms(bare, fitting[0].transforms, self.with_ancestors(fitting[0]).history)
        # Neither its type nor its programs can say which version it is, so an idle step says it.
        return evolve(self.with_ancestors(carriers[0]), bare, changes={})

    def find_joined(self, key: str) -> Version:
        """The version as which readers take a format: an unlinked type joins the nearest one, if that is clear."""
        return Binder(self.history, ReaderSpec()).find_joined(key)

    def list_redefined(
        self,
        first: Format,
        second: Format,
        paths: Iterable[Path],
        certainty: Certainty = Certainty.POSSIBLE,
        *,
        counts_gaps: bool = False,
    ) -> list[Path]:
        """Those of some fields that have one name and two meanings in two formats, by their units or by a step.

        Args:
            certainty: the least that counts. A doubt is new unless it has an established change.
            counts_gaps: whether a field that was dropped and added again has another meaning, too.
        """
        return self._list_redefined(self.locate(first), self.locate(second), paths, certainty, counts_gaps=counts_gaps)

    def find_redefined(
        self, version: Version, other: Version, paths: Iterable[Path], certainty: Certainty = Certainty.POSSIBLE
    ) -> Path | None:
        """The first field that `list_redefined` gives for two versions."""
        return next(iter(self._list_redefined(version, other, paths, certainty, counts_gaps=False)), None)

    def _list_redefined(
        self, version: Version, other: Version, paths: Iterable[Path], certainty: Certainty, *, counts_gaps: bool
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
            path
            for path in shared
            if changes.get(path, 0) >= certainty or units_differ(ours[path].notes.units, theirs[path].notes.units)
        ]

    def rename(self, name: str, root: Version | None = None) -> dict[bytes, Format]:
        """By their IDs, the formats as the same history of records with another name; none if that cannot be.

        Args:
            root: the version at which the new history begins. Only it and its descendants are kept.
        """
        renamed: dict[bytes, Format] = {}
        try:
            for form in (self.by_id[bytes.fromhex(key)] for key in self.history.labels):  # ancestors come first
                version = self.locate(form)
                if version is root:
                    renamed[form.id] = record_to_format(with_name(form.record, name))
                elif (alias := self._find_alias(form, is_implied=root is None)) and alias.id in renamed:
                    renamed[form.id] = renamed[alias.id]
                elif root is None or root in version.ancestors:
                    renamed[form.id] = _rename_format(form, name, renamed, may_skip_steps=root is not None)
        except (PbioError, MorphError, KeyError):
            return {}
        return renamed if all(form.name == name for form in renamed.values()) else {}

    def _find_alias(self, form: Format, *, is_implied: bool) -> Format | None:
        """The parent of a format, if their step only leads from one name of a schema to the other.

        Args:
            is_implied: whether a stored step does not count. Copies of a whole history have given it a number.
        """
        parent = self.by_id.get(form.transforms[0].prior) if len(form.transforms) == 1 else None
        if parent is None or not are_aliases(form, parent):
            return None
        if is_implied and not carries_implied_step(form):
            return None
        route = self.history.find_routes(form.id.hex()).get(self.locate(parent), ())
        return parent if self.history.meanings.seems_same(route) else None

    def _is_told_by(self, record: Record, version: Version | None) -> bool:
        """Whether a bare type means a version, in whichever order readers meet the files."""
        if version is None or self.history.find_version(record) is not version:
            return False
        return all(other is version or version in other.ancestors for other in self.history.equals_of(version))

    def _keeps_nulls(self, carrier: Format, twin: Record) -> bool:
        """Whether a twin can carry the programs of a format: one that computes would take its nulls for zeros."""
        if not self.by_id.keys() >= {*prior_ids(carrier)}:
            return False
        try:
            programs = [compile_transform(t.ecode, twin, self.by_id[t.prior].record) for t in carrier.transforms]
            effects = [effect for program in programs for effect in programs_to_effects([program]).values()]
        except MorphError:
            return False
        return not any(isinstance(effect, Computed) and effect.sources for effect in effects)


def _rename_format(form: Format, name: str, renamed: Mapping[bytes, Format], *, may_skip_steps: bool) -> Format:
    """Its steps lead to the renamed formats. Raises KeyError if one is missing, and what a program raises."""
    from pbio_spark.formats.evolve import with_base, with_transforms

    record = with_name(form.record, name)
    steps = []
    for step in form.transforms:
        if step.prior in renamed or not may_skip_steps:
            prior = renamed[step.prior]
            if form.name in step.ecode:
                compile_transform(step.ecode, record, prior.record)
            steps.append(replace(step, prior=prior.id))
    copy = with_transforms(record_to_format(record), steps, tuple(renamed.values()))
    if base := base_id(form):
        copy = with_base(copy, renamed[base])
    return replace(copy, history=())
