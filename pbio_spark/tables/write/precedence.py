"""`apply_rules`: which version the rows of a write to a folder are. The first that can say decides:

1. The writer names a version with `writeFormat`. The columns are cast to it.
2. The writer declares a step in `transforms`. The rows are its result.
3. The columns carry version tags. They are that version, and bring its history unless that disturbs the stored rows.
4. The target of an append has versions whose fields the columns all have. `choose_version` finds them.
5. Nobody says. The rows have the plain type of their columns.

No rule chooses between two meanings: the fifth applies instead, with a doubt.

For example, a folder has `trip@1` with `length` in km, and `trip@2` with `length` in metres. A table that was read as
`trip@2` is appended as that version, by rule 3. The same rows from pandas have neither tags nor units. They fit both
versions, so rule 4 finds an ambiguity, and rule 5 stores them with the doubt PBIO_AMBIGUOUS_VERSION.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

import pyarrow as pa

from ecode.support.caching import cached_property
from ecode.support.remedies import Remedies, Remedy
from morph.meanings.table import Certainty
from morph.units import NO_UNITS
from morph.versions import Version
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.tags import are_columns_of, find_common_tag, list_carried, list_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.history import are_one_history, base_id
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import DEFAULT_NAME, is_label
from pbio_spark.tables.options.options import Options, machine_of, name_of, nulls_of
from pbio_spark.tables.query.request import options_to_catalogue, store_of
from pbio_spark.tables.write.candidates import Candidates, close_gaps
from pbio_spark.tables.write.doubts import (
    ambiguity_to_doubt,
    check_read_back,
    check_stored,
    find_disturbance,
    find_lost_end,
    find_stray,
)
from pbio_spark.tables.write.losses import find_loss
from pbio_spark.tables.write.placement import Placement, is_same_type, with_masks
from pbio_spark.tables.write.target import WriteMode, WriteTarget, several_there
from pbio_spark.tables.write.write_format import find_exact_format, find_label
from pbio_spark.versioning.catalogue import Catalogue
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.names.ends import is_end
from pbio_spark.versioning.names.lookup import find_among, has_format
from pbio_spark.versioning.names.numbers import LATEST
from pbio_spark.versioning.names.write_labels import find_in_folder
from pbio_spark.versioning.renaming import rename_history
from pbio_spark.versioning.rows.tags import NAME_ONE_VERSION


def apply_rules(options: Options, schema: pa.Schema, target: WriteTarget, gaps: Mapping[str, pa.Array]) -> Placement:
    """`place_rows` has the arguments.

    Raises:
        PbioError: PBIO_CANNOT_MERGE if a column would change its meaning; PBIO_UNKNOWN_FORMAT, PBIO_SEVERAL_FORMATS and
            PBIO_NO_SCHEMA for a version that is not found; PBIO_BAD_OPTION; what `find_exact_format`, `place_steps` and
            `Placement.to_format` raise.
    """
    write = _Write(options, schema, target, gaps)
    if label := find_label(options):
        return write.place_by_label(label)
    if options.write_format is not None:
        return write.place_exactly()
    if options.transforms:
        return write.place_by_steps(target.find_name(options, schema) or write.find_parent_name())
    return write.place_by_columns()


class _Write:
    def __init__(self, options: Options, schema: pa.Schema, target: WriteTarget, gaps: Mapping[str, pa.Array]) -> None:
        self._options = options
        self._schema = schema
        self._target = target
        self._gaps = gaps

    @cached_property
    def _given(self) -> KnownVersions:
        """The formats of the target and of the options."""
        return options_to_catalogue(self._options, self._target.described).all_versions()

    @cached_property
    def _brought(self) -> KnownVersions:
        """The versions that the columns were read as, with their histories."""
        ids = dict.fromkeys(bytes.fromhex(key) for _, key in list_tags(self._schema))
        carried = list_carried(self._schema)
        known = KnownVersions((*self._given.formats, *carried) if ids else ())
        return KnownVersions((*(known.with_ancestors(known.by_id[id_]) for id_ in ids if id_ in known.by_id), *carried))

    def _meet(self, name: str, formats: Sequence[Format]) -> Candidates:
        """The columns among some formats and those that they bring, which take the name of the records."""
        brought = self._brought
        names = {form.name for form in brought.formats}
        is_named = name in names and (
            names <= {name, *(form.name for form in formats)} or brought.formats[0].name == name
        )
        by_tag = brought.by_id if is_named else rename_history(brought, name)
        return Candidates(self._schema, name, KnownVersions((*formats, *by_tag.values())), by_tag)

    def _to_format(self, placement: Placement) -> Format:
        return placement.to_format(nulls_of(self._options), machine_of(self._options))

    # The writer says

    def place_exactly(self) -> Placement:
        """In the format of a file, an ID or a type; with `nulls=mask`, in its variant that holds nulls."""
        options, target = self._options, self._target
        carried = KnownVersions(list_carried(self._schema))
        named = [
            carried.with_stored_ancestors(form) for form in carried.formats if form.id.hex() == options.write_format
        ]
        options = replace(options, format_bodies=(*named, *options.format_bodies))
        form = find_exact_format(options, target.path, target.described if target.mode is WriteMode.APPEND else ())
        schema = close_gaps(self._schema, self._gaps, [form.record])
        if options.nulls == "mask" and (nullable := with_masks(form.record)) != form.record:
            form = inherit_steps(
                record_to_format(nullable, form.machine or "native"), form, KnownVersions.of_format(form)
            )
        return Placement(schema, form.name, exact=form)

    def place_by_label(self, label: str) -> Placement:
        options, name = self._options, self._find_labelled_name(label)
        if options.transforms:
            return self._confirm_steps(label, name)
        lasting = KnownVersions((*self._target.described, *(store_of(options) or ())))
        columns = self._meet(name, lasting.formats)
        names = sorted({form.name for form in self._target.stored}) if self._target.remaining else []
        if names and not (
            options.format_name or name in names or are_one_history([*names, name], columns.known.formats)
        ):
            error = several_there(self._target.path, [*names, name])
            error.hint = Remedies(
                Remedy("name a version of {} in {writeFormat}", names[0]),
                Remedy("confirm the new name with {formatName}={}", name),
                by=", or ",
            )
            raise error
        form, doubt = find_in_folder(label, name, lasting, columns.known, self._target.stored)
        version = columns.known.history.version_of(form.id.hex())
        if (conflict := columns.find_tag_conflict(version)) and conflict.is_established:
            read_as = columns.known.label(conflict.first)
            reason = f"the column was read as {read_as}, and has another meaning in {label}"
            field = path_to_text(conflict.paths[0])
            raise PbioError("PBIO_CANNOT_MERGE", reason, field=field, hint=NAME_ONE_VERSION)
        for path in sorted(columns.paths - columns.list_paths(version))[:1]:
            step = Remedy('{transforms}=[{{"to": "{}", "changes": {{}}}}]', label)
            hint = Remedies(
                "drop it",
                Remedy("give {} in place of {writeFormat}, and let senders evolve from the new version", step),
                by="; or ",
            )
            raise PbioError("PBIO_UNKNOWN_COLUMN", f"{label} has no such field", field=path_to_text(path), hint=hint)
        placement = columns.place_as(version)
        if options.nulls == "pointer" and placement.widen() is not placement:
            raise PbioError(
                "PBIO_BAD_OPTION", f"{label} cannot be written with nulls=pointer", hint=Remedy("use {nulls}=mask")
            )
        if form.id not in lasting.by_id and (change := find_disturbance(self._to_format(placement), self._target)):
            reason = f"the target does not have {label}, and with its history {change}"
            raise PbioError("PBIO_CANNOT_MERGE", reason, file=self._target.path, hint=_suggest_step(name, self._target))
        if label.lower() != LATEST:
            return replace(placement, doubt=doubt)
        rivals = [*columns.list_fitting(), version]
        ambiguity = columns.find_ambiguity(rivals)
        return replace(
            placement, doubt=ambiguity_to_doubt(ambiguity, columns), new_doubt=_doubt_rivals(columns, rivals)
        )

    def _find_labelled_name(self, label: str) -> str:
        options = self._options
        if not is_end(label):
            name = label.rpartition("@")[0]
            if options.format_name and name != name_of(options):
                reason = f"option 'formatName' contradicts writeFormat={label}"
                raise PbioError("PBIO_BAD_OPTION", reason, hint="leave one of them out")
            return name
        formats = self._target.described or self._given.formats or self._brought.formats
        return name_of(options) if options.format_name else find_among(label, formats, self._target.stored).format.name

    def _confirm_steps(self, label: str, name: str) -> Placement:
        """With both options, the version must be the result of the steps."""
        placement = self.place_by_steps(name)
        form = self._to_format(placement)
        known = KnownVersions((*self._given.formats, form))
        version = known.history.version_of(form.id.hex())
        if version not in known.history.fixed_numbers or known.history.label(version) != label:
            reason = f"these columns and the option 'transforms' do not make the version {label} of writeFormat"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="leave one of them out")
        return placement

    def find_parent_name(self) -> str:
        """The name of records in a new folder: that of a parent which only the rows describe, or else the default."""
        labels = [text.target for text in self._options.transforms if is_label(text.target)]
        given = {form.name for form in self._given.formats}
        brought = (form.name for form in self._brought.formats if form.name not in given)
        named = {name for name in brought for label in labels if label.rpartition("@")[0] == name}
        return named.pop() if len(named) == 1 else DEFAULT_NAME

    def place_by_steps(self, name: str) -> Placement:
        options, known, schema = self._options, self._given, self._schema
        if not any(form.name == name for form in known.formats):
            known = KnownVersions((*known.formats, *self._meet(name, ()).known.formats))
        from pbio_spark.tables.write.steps import place_steps

        try:
            placement = place_steps(options, Candidates(schema, name, known, {}), self._target.described, self._gaps)
        except PbioError as error:
            if error.code != "PBIO_UNKNOWN_FORMAT" or not self._brought.formats:
                raise
            placement = self._place_by_brought_steps(name)
        form = self._to_format(replace(placement, strict=options.strict))
        return replace(placement, doubt=placement.doubt or find_lost_end(form, self._target))

    def _place_by_brought_steps(self, name: str) -> Placement:
        """The target lacks the parent, which the rows bring. Its history must not disturb the stored rows."""
        known = self._meet(name, self._given.formats).known
        parents = [text.target for text in self._options.transforms if is_label(text.target)]
        if not all(has_format(parent, Catalogue(known.formats)) for parent in parents):
            # A table with a record name of its own names its parent as the sender does.
            known = KnownVersions((*self._given.formats, *self._brought.formats))
        columns = Candidates(self._schema, name, known, {})
        from pbio_spark.tables.write.steps import place_steps

        placement = place_steps(self._options, columns, self._target.described, self._gaps)
        if change := find_disturbance(self._to_format(placement), self._target):
            reason = f"the target does not have the parent of the step, and with its history {change}"
            raise PbioError("PBIO_CANNOT_MERGE", reason, file=self._target.path, hint=_suggest_step(name, self._target))
        return placement

    # The rows or the target say, or nobody

    def place_by_columns(self) -> Placement:
        target = self._target
        name = target.find_name(self._options, self._schema)
        columns = self._meet(name or self._find_given_name() or DEFAULT_NAME, target.described)
        check_stored(columns, target)
        if target.continues_stream and (continued := self._continue_stream(columns)):
            return continued
        decided, doubt = self._decide(columns)
        placement = decided or self._place_by_type(name or DEFAULT_NAME)
        form = self._to_format(placement)
        is_plain = decided is None or not (base_id(form) or _is_model(decided, form))
        if is_plain or not _was_read_as(placement, columns):
            mixed = check_read_back(columns, form, target)
            doubt = doubt or mixed
        if is_plain:
            doubt = doubt or self._find_ambiguity(form.name) or self._find_loss(columns, name)
        return replace(placement, doubt=doubt or find_lost_end(form, target) or find_stray(columns, form, target))

    def _find_loss(self, columns: Candidates, name: str | None) -> Doubt | None:
        """Where nothing names the records, the doubt speaks of the rows' versions as their reader does."""
        names = {form.name for form in self._brought.formats}
        if name is None and len(names) == 1 and not self._target.described:
            columns = self._meet(names.pop(), ())
        return find_loss(columns, self._target)

    def _continue_stream(self, columns: Candidates) -> Placement | None:
        """Spark infers columns without the checkpoint. After a restart, they may be tagged with a new version of their
        type, while the rows keep their meaning. So they stay the version that the stream has written so far."""
        held = set(map(columns.known.version_of, self._target.described))
        alike = [form for form in self._target.stored if are_columns_of(self._schema, form.record)]
        version = columns.known.version_of(alike[-1]) if alike else None
        conflict = None if version is None else columns.find_tag_conflict(version)
        if version is None or conflict is None or columns.known.locate(conflict.first) in held:
            return None
        return replace(columns.place_as(version), doubt=ambiguity_to_doubt(conflict, columns, is_about_tag=True))

    def _find_given_name(self) -> str | None:
        """Rows keep the name of their version where the target or the options know it."""
        tagged = (self._given.by_id.get(bytes.fromhex(key)) for _, key in list_tags(self._schema))
        names = {form.name for form in tagged if form}
        return names.pop() if len(names) == 1 else None

    def _decide(self, columns: Candidates) -> tuple[Placement | None, Doubt | None]:
        """Rules 3 and 4: the placement, if the tags and the target leave one meaning."""
        history, target = columns.known.history, self._target
        held = set(map(columns.known.locate, target.described))
        appendable = held if target.mode is WriteMode.APPEND else set()
        if not (columns.tags or appendable) or not (fitting := columns.list_fitting()):
            return None, None
        # A step may have renamed the records, and changed a meaning at the same time.
        renamed = [v for v in history.find_family(fitting) if v.name != columns.record.name and columns.has_names(v)]
        rivals = columns.tagged_versions.values() if columns.tags or self._options.format_name else renamed
        if ambiguity := columns.find_ambiguity([*fitting, *rivals]):
            return None, ambiguity_to_doubt(ambiguity, columns) if target.remaining else None
        if self._gaps and appendable:
            columns = Candidates(columns.close_gaps(self._gaps, fitting), columns.record.name, columns.known, {})
        family = history.find_family(columns.tagged_versions.values())
        tagged = [version for version in fitting if version in family and self._follows_tags(columns, version, held)]
        placement = columns.place_in([version for version in fitting if version in appendable or version in tagged])
        if placement is None:
            return None, None
        return self._bring_history(replace(placement, new_doubt=_doubt_rivals(columns, [*fitting, *rivals])))

    def _bring_history(self, placement: Placement) -> tuple[Placement | None, Doubt | None]:
        """A history that would disturb the stored rows goes along only if the options describe it, as for a scan."""
        tag_id = find_common_tag(self._schema)
        is_given = tag_id is not None and self._given.by_id.get(tag_id) == placement.model
        keeps_history = is_given and self._brought.has_steps
        if self._options.nulls == "pointer" or not (self._target.takes_twins or keeps_history):
            placement = placement.widen()
        change = find_disturbance(self._to_format(placement), self._target)
        if not change:
            return placement, None
        remedy = _suggest_step(placement.name, self._target)
        if keeps_history:
            reason = f"the rows bring their history, with which {change}"
            return placement, Doubt(DoubtKind.HISTORY_DISTURBS_TARGET, reason, Remedy("if that is wrong, {}", remedy))
        return None, Doubt(
            DoubtKind.HISTORY_DISTURBS_TARGET,
            f"the rows are written without their history, with which {change}",
            remedy,
        )

    def _follows_tags(self, columns: Candidates, version: Version, held: set[Version]) -> bool:
        """Whether the rows alone make a version theirs. Their values may have changed, so nothing is cast."""
        if version not in held:
            has_name = any(form.name == version.name for form in self._target.remaining)
            is_alone = version not in columns.known.history.linked
            if not self._target.keeps_formats or (is_alone and (has_name or not columns.has_names(version))):
                return False
        units = {unit for other in held for unit in NO_UNITS.stated_by(other.shape).wanted}
        return columns.has_types(version) and columns.list_unstated(version) <= units

    def _place_by_type(self, name: str) -> Placement:
        """Rule 5. A type without a history is the earliest version that has it, whose history an append carries on."""
        if self._target.mode is not WriteMode.APPEND:
            return Placement(self._schema, name)
        own = Candidates(self._schema, name, KnownVersions(self._target.described), {})
        version = own.known.history.find_version(columns_to_record(self._schema, name, nulls_of(self._options)))
        if version is not None and version.parents:
            return own.place_as(version)
        gaps = NOTHING if self._gaps and own.find_ambiguity(own.versions) else self._gaps
        return Placement(own.close_gaps(gaps, own.versions), name)

    def _find_ambiguity(self, name: str) -> Doubt | None:
        """A type without a history does not say what its columns were read as."""
        plain = Candidates(self._schema, name, KnownVersions(self._target.remaining), {})
        return ambiguity_to_doubt(plain.find_ambiguity(plain.list_exact(plain.versions) or plain.versions), plain)


def _doubt_rivals(columns: Candidates, versions: Iterable[Version]) -> Doubt | None:
    """The doubt about versions that rows fit, and between which no change of meaning is established."""
    return ambiguity_to_doubt(columns.find_ambiguity(versions, Certainty.POSSIBLE), columns)


def _suggest_step(name: str, target: WriteTarget) -> str:
    history = KnownVersions(target.described).history
    number = max((number for version, number in history.fixed_numbers.items() if version.name == name), default=1)
    step = f'{{"to": "{name}@{number}", "changes": {{...}}}}'
    return Remedy("say how the stored fields follow from these columns, with {transforms}=[{}]", step)


def _is_model(placement: Placement, form: Format) -> bool:
    return placement.model is not None and is_same_type(placement.model.record, form.record)


def _was_read_as(placement: Placement, columns: Candidates) -> bool:
    """Whether the tags are all of the version that is written, so that computed columns follow them."""
    version = columns.known.version_of(placement.model) if placement.model else None
    return version is not None and {tagged.stem for tagged in columns.tagged_versions.values()} == {version.stem}
