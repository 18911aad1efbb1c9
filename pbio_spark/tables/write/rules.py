"""`place_rows`: the version of a write to a folder, a file or a store. Every entry asks here.

`precedence` gives a placement, from the options, the target and those tags that decide how a copy is stored. This
module then holds it against all version tags, including those of a channel that was read without a number or ID:

1. If the folder notes the origin of its plain records, and the rows mean something else, `copies` joins the two.
2. If the folder has a history, and the placement means something else than a tag, rows whose values cannot have been
   touched are stored as the version of their tags. For other rows that is a doubt.
3. A placement without a history notes its origin, for later writes.
4. If tags alone have given the rows another meaning than the stored ones, and a job may have converted their values
   already, that is a doubt.

For example, a `scan` of a channel in percentages, `node@2`, is appended to a folder that has `node@1` and `node@2`. By
their names the columns fit both, so `precedence` finds an ambiguity. The tags settle it, and the rows are `node@2`.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.tags import Trust, were_corrected, without_plain_tags
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.tables.options.options import Options, machine_of, nulls_of
from pbio_spark.tables.write.candidates import Candidates
from pbio_spark.tables.write.copies import (
    find_unknown_origin,
    join_origin,
    suggest_origin,
    tags_to_origin,
)
from pbio_spark.tables.write.doubts import check_stored_variants, suggest_version
from pbio_spark.tables.write.losses import find_lost_unit
from pbio_spark.tables.write.numbers import find_number_doubt
from pbio_spark.tables.write.placement import Placement
from pbio_spark.tables.write.precedence import apply_rules
from pbio_spark.tables.write.target import WriteTarget
from pbio_spark.tables.write.write_format import find_label
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.origins import CopyOrigin
from pbio_spark.versioning.rows.tags import LOST_CORRECTION, NAME_ONE_VERSION, ColumnTags, TagConflict


def place_rows(
    options: Options, schema: pa.Schema, target: WriteTarget, gaps: Mapping[str, pa.Array] = NOTHING
) -> Placement:
    """
    Args:
        gaps: the values of the columns that may be floats only because pandas has no other type with nulls.

    Raises PBIO_TAG_CONFLICT if rows cannot be converted; under `strict`, any doubt; and what `apply_rules` raises.
    """
    write = _TaggedWrite(options, schema, target, gaps)
    is_named = options.write_format is not None or bool(options.transforms)
    placement = write.place_as_named() if is_named else write.place_by_columns()
    placement = replace(placement, doubt=placement.doubt or write.find_lost_correction(placement))
    placement = replace(placement, origin=write.find_origin(placement))
    placement = replace(placement, doubt=placement.doubt or write.find_new_doubt(placement, is_named=is_named))
    if placement.doubt is not None and placement.doubt.is_error(options.strict):
        raise placement.doubt.to_error(target.path)
    return placement


class _TaggedWrite:
    def __init__(self, options: Options, schema: pa.Schema, target: WriteTarget, gaps: Mapping[str, pa.Array]) -> None:
        self._options = options
        self._schema = schema
        self._target = target
        self._gaps = gaps
        self._tags = ColumnTags(schema, (*options.format_bodies, *target.described))
        self._deciding = without_plain_tags(schema)
        self._has_plain_tags = not self._deciding.equals(schema, check_metadata=True)

    def _apply_rules(self, schema: pa.Schema) -> Placement:
        return apply_rules(self._options, schema, self._target, self._gaps)

    def _to_format(self, placement: Placement) -> Format:
        return placement.to_format(nulls_of(self._options), machine_of(self._options))

    def place_as_named(self) -> Placement:
        """The writer's word outranks the tags, whose history may still be needed to understand it."""
        try:
            placement = self._apply_rules(self._deciding)
        except PbioError as error:
            if error.code != "PBIO_UNKNOWN_FORMAT" or not self._has_plain_tags:
                raise
            return self._apply_rules(self._schema)
        if self._options.transforms or placement.doubt or not self._tags.are_believed:
            return placement
        conflict = self._find_conflict(placement)
        if conflict is None or not conflict.is_certain:
            return placement
        return replace(placement, doubt=conflict.to_doubt(NAME_ONE_VERSION))

    def place_by_columns(self) -> Placement:
        tags, target = self._tags, self._target
        is_held = not self._has_plain_tags and all(form in target.described for form in tags.formats.values())
        if tags.formats and target.origin is not None and (placement := self._follow_origin(target.origin, is_held)):
            return placement
        placement = self._apply_rules(self._deciding)
        if tags.formats and any(map(carries_transforms, target.remaining)):
            return self._heed_history(placement)
        if not (self._has_plain_tags and target.remaining):
            return placement
        return replace(
            placement, doubt=placement.doubt or find_unknown_origin(tags, self._to_format(placement), target)
        )

    def _follow_origin(self, origin: CopyOrigin, is_held: bool) -> Placement | None:
        """None if the origin has nothing to say.

        Args:
            is_held: whether the folder has the very formats that the tags name, so that the rules can place the rows.
        """
        options, target = self._options, self._target
        if options.format_name and options.format_name[0] != origin.name:
            return None
        has_steps = any(map(carries_transforms, target.remaining))
        conflict = self._tags.find_conflict_with(origin.columns, origin.history)
        if (is_held and has_steps) or (conflict is None and not has_steps):
            return None
        if conflict is not None and not self._is_binding(conflict):
            return _with_conflict(self._apply_rules(self._deciding), conflict, suggest_origin(conflict, origin))
        joined = join_origin(self._schema, self._tags, target, machine_of(options), conflict)
        if joined is None and conflict is not None:
            raise conflict.to_doubt(suggest_origin(conflict, origin)).to_error(target.path)
        return joined.widen() if joined and options.nulls == "pointer" else joined

    def _is_binding(self, conflict: TagConflict) -> bool:
        """Whether the tags are true, and the rows will certainly lie beside the stored ones."""
        return conflict.is_certain and conflict.trust is not Trust.MAY_BE_OUTDATED and bool(self._target.remaining)

    def _heed_history(self, placement: Placement) -> Placement:
        """In a folder with steps, readers must take the rows in the meaning of their tags."""
        conflict, doubt = self._find_conflict(placement), placement.doubt
        if doubt is not None and doubt.code == "PBIO_HISTORY_CHANGED":
            check_stored_variants(self._to_format(placement), self._target)
        if conflict is None:
            is_ambiguous = self._has_plain_tags and doubt is not None and doubt.code == "PBIO_AMBIGUOUS_VERSION"
            is_settled = is_ambiguous and doubt is not None and self._settles(doubt.column, placement)
            return replace(placement, doubt=None) if is_settled else placement
        if not (self._has_plain_tags or conflict.is_certain):
            return placement  # the rules have judged the computed columns
        hint = Remedies(
            Remedy("give {writeFormat}={} if the values are as they were read", self._tags.known.name(conflict.tag)),
            Remedy("read them with {readerFormat}={}", conflict.stored_as),
            by=", or ",
        )
        if not conflict.trust.is_believed or not conflict.is_certain:
            doubted = _with_conflict(placement, conflict, hint)
            return replace(doubted, doubt=doubt) if doubt and not self._has_plain_tags else doubted
        # The records keep their own name, so that their history continues the folder's.
        options = replace(self._options, format_name=self._options.format_name or (conflict.tag.name,))
        tagged = apply_rules(options, self._schema, self._target, self._gaps)
        if tagged.doubt is not None or self._find_conflict(tagged) is not None:
            raise conflict.to_doubt(hint).to_error(self._target.path)
        return tagged

    def _settles(self, column: str, placement: Placement) -> bool:
        is_tagged = (column.partition(".")[0],) in self._tags.formats
        return is_tagged and self._tags.is_related(*self._find_stored_version(placement))

    def _find_conflict(self, placement: Placement) -> TagConflict | None:
        return self._tags.find_conflict(*self._find_stored_version(placement)) if self._tags.formats else None

    def _find_stored_version(self, placement: Placement) -> tuple[Format, tuple[Format, ...]]:
        """A format of the version as which readers will take the rows, and all formats that these readers know."""
        form = self._to_format(placement)
        known = KnownVersions((*self._target.remaining, form))
        joined = known.formats_of(known.find_joined(form.id.hex()))[0]
        return (*known.find_carriers(joined), joined)[0], known.formats  # only its steps tie a format to its version

    def find_new_doubt(self, placement: Placement, *, is_named: bool) -> Doubt | None:
        """A doubt that has no say in the placement or its origin."""
        format_ = self._to_format(placement)
        conversion = None if is_named else self._doubt_conversion(format_)
        doubt = conversion or find_number_doubt(self._options, self._schema, placement, format_, self._target)
        doubt = doubt or placement.new_doubt or self._doubt_tags(placement, is_named=is_named)
        return doubt if doubt or is_named else find_lost_unit(self._schema, format_.record, self._target)

    def _doubt_tags(self, placement: Placement, *, is_named: bool) -> Doubt | None:
        """The rows may have another meaning where they are stored, by a change that the rules have let pass."""
        if self._options.transforms or (is_named and not self._tags.are_believed):
            return None
        conflict = self._find_conflict(placement)
        if conflict is None or conflict.change is Certainty.ESTABLISHED or conflict.path[:1] not in self._tags.formats:
            return None
        return conflict.to_doubt(NAME_ONE_VERSION)

    def _doubt_conversion(self, format_: Format) -> Doubt | None:
        """Readers of the stored rows will convert the new ones, only because of their tags."""
        tags, target = self._tags, self._target
        if not (tags.formats and target.remaining) or tags.are_untouched:
            return None
        known = KnownVersions((*target.described, format_))
        family = known.history.find_family([known.locate(format_)])
        stored = [other for other in target.stored if known.find_joined(other.id.hex()) in family]
        origin = target.origin
        if stored and origin is not None:
            conflict = tags.find_conflict_with(origin.columns, origin.history)
            if conflict is not None and conflict.is_certain:
                root = min(stored, key=lambda other: len(known.locate(other).ancestors))
                return conflict.doubt_conversion(
                    suggest_origin(conflict, origin), Remedy("{writeFormat}={}", root.id.hex())
                )
        conflicts = {other: tags.find_conflict(other, known.formats) for other in stored}
        if not (self._has_plain_tags or all(conflicts.values())):
            return None  # the job has read a version of which the folder holds rows
        for other, conflict in conflicts.items():
            if conflict is not None and conflict.path[:1] in tags.formats:
                as_read = suggest_version(known.locate(format_), Candidates(self._schema, format_.name, known, {}))
                return conflict.doubt_conversion(Remedy("give {}", as_read), Remedy("{writeFormat}={}", other.id.hex()))
        return None

    def find_lost_correction(self, placement: Placement) -> Doubt | None:
        """The reader has replaced a program, and the rows would bring the replaced one to a target that lacks it."""
        if not were_corrected(self._schema) or placement.exact is not None:
            return None
        history = self._to_format(placement).history
        brought = (form for form in self._tags.known.formats if carries_transforms(form))
        if not history or all(form in self._target.remaining for form in brought):
            return None
        return LOST_CORRECTION

    def find_origin(self, placement: Placement) -> CopyOrigin | None:
        """What the new files note: the origin of the stored rows, and that of the new columns if it is certain."""
        stored = self._target.origin if self._target.remaining else None
        if stored is not None and stored.name != placement.name:
            stored = None
        new = self._find_new_origin(placement)
        return new if stored is None else stored.adding(new)

    def _find_new_origin(self, placement: Placement) -> CopyOrigin | None:
        label = find_label(self._options)
        is_numbered = label is not None and not is_end(label)
        if not (self._tags.formats or is_numbered) or placement.exact is not None:
            return None
        form = self._to_format(placement)
        if any(map(carries_transforms, (form, *form.history))):
            return None
        if placement.doubt is not None and placement.doubt.code != "PBIO_HISTORY_LOST":
            stored = {field.name for other in self._target.remaining for field in other.record.fields}
            return tags_to_origin(self._tags, placement.name, without=stored)  # whose meaning is in doubt
        conflict = self._find_conflict(placement) if is_numbered else None
        if is_numbered and (not self._tags.formats or (conflict is not None and conflict.is_certain)):
            return CopyOrigin(placement.name, dict.fromkeys(placement.schema.names, form))
        return tags_to_origin(self._tags, placement.name)


def _with_conflict(placement: Placement, conflict: TagConflict, hint: str) -> Placement:
    is_outdated = conflict.is_certain and conflict.trust is Trust.MAY_BE_OUTDATED
    doubt = conflict.to_doubt(hint)
    return replace(placement, doubt=doubt, unless_restarted=doubt if is_outdated else None)
