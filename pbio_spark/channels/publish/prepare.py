"""Submissions -> batches of encoded events."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from typing import NamedTuple

import numpy as np
import pyarrow as pa

from morph import MorphError
from morph.shapes import record_to_shape
from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError, path_to_text
from pbio_spark.channels.commits.groups import Int64s
from pbio_spark.channels.datafiles.prepared import Prepared, by_channel, split
from pbio_spark.channels.log.state import ChannelInfo
from pbio_spark.channels.named import AnyChannel
from pbio_spark.channels.publish.admission import Admission
from pbio_spark.channels.publish.grouping import Find, column_of, group, in_runs, named_channels, names_of, one_group
from pbio_spark.channels.publish.row_versions import HandleVersion, RowVersions
from pbio_spark.channels.publish.submission import Columns, Submission, check_submission
from pbio_spark.channels.publish.tagged import check_named, find_tagged_version, list_missing
from pbio_spark.channels.types import channel_format
from pbio_spark.channels.versions import find_labelled
from pbio_spark.engine.columns import (
    Encoder,
    Encoders,
    NullValue,
    RowWriter,
    check_readable,
    check_rows,
    rows_to_batch,
    with_row,
)
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import schema_key
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.arrow.tags import had_steps, list_carried, list_tags
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.body.opt_info import Nulls, nulls_in
from pbio_spark.formats.evolve import evolve, with_base
from pbio_spark.formats.formats_to_graph import carries_transforms
from pbio_spark.formats.history import with_history
from pbio_spark.formats.layout import record_to_format
from pbio_spark.formats.spellings import is_label
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.formats.transform_text import TransformText
from pbio_spark.versioning.inheritance import inherit_steps
from pbio_spark.versioning.known import KnownVersions
from pbio_spark.versioning.lineage import ChannelVersions, load_versions
from pbio_spark.versioning.names.forks import check_new_format
from pbio_spark.versioning.names.spaces import check_on_channel
from pbio_spark.versioning.rows.copied_types import keep_copied_types

_MANY_ROWS = 1000
"""How many rows for each type are worth an encoder of its own: fewer cost less together with those of similar types."""


class _Alike(NamedTuple):
    """Rows that one encoder takes: of one type, or of types of equal shape, whose rows lie together.

    Attributes:
        infos: a channel of each type.
        counts: how many rows each type has.
        channels: the channel's ID of each row.
    """

    infos: Sequence[ChannelInfo]
    counts: Sequence[int]
    rows: pa.RecordBatch
    channels: Int64s


class Preparer:
    """Encodes submissions; caches encoders and accepted formats. Pickles with what it compiled.

    Attributes:
        encoders: of the formats of events.
        admission: the check of encoded events.
        meant: by the ID of a channel, the version that this program last named, or that was its only one.
    """

    def __init__(
        self,
        formats: FormatStore,
        *,
        machine: str = "native",
        transforms: Sequence[tuple[Format, TransformText]] = (),
        nulls: Nulls | None = None,
        null_value: NullValue | None = None,
        version: Format | None = None,
        strict: Strict | None = None,
    ) -> None:
        """The options concern events that are given as columns.

        Args:
            machine: the machine that events are laid out for; `native` is that of the channel's own format.
            transforms: those that the format of events carries: the older format, and how to convert to it.
            nulls: how a format made from columns represents null; None: as in the channel's own format.
            null_value: what replaces a null that a format cannot represent, as for `format_to_encoder`.
            version: the one that all columns are, with its history; by default each channel chooses one.
            strict: whether a doubt is an error.
        """
        self._formats = formats
        self._machine = machine
        self._transforms = tuple(transforms)
        self._nulls = nulls
        self._null_value = null_value
        self._version = version
        self._strict = strict
        self.encoders = Encoders()
        self.admission = Admission(formats, checks_programs=True)
        self.meant: dict[int, str] = {}
        self._row_versions: dict[tuple[int, tuple[str, ...], HandleVersion], RowVersions] = {}
        self._evolved: dict[int, ChannelInfo] = {}
        self._warm: set[tuple[int, bytes, Columns]] = set()
        self._writers: dict[Format, RowWriter] = {}
        self._written: dict[tuple[object, ...], tuple[Format, list[str]]] = {}

    def __getstate__(self) -> dict[str, object]:
        return vars(self) | {"_row_versions": {}}

    def bind(self, info: ChannelInfo, named: str | None = None) -> HandleVersion:
        """The version of a handle that is opened now."""
        if named or not info.earlier:
            self.meant[info.id] = named or info.format
        return HandleVersion(named or info.format, bool(named), self.meant.get(info.id))

    def row_versions(self, info: ChannelInfo, binding: HandleVersion | None = None) -> RowVersions:
        """What encodes the rows of a handle, until the channel evolves again."""
        if binding is not None and binding.version in info.later:
            info = info.as_of(binding.version)
        key = info.id, info.types, binding or self.bind(info)
        if key not in self._row_versions:
            versions = load_versions(info.types, self._formats)
            self._row_versions[key] = RowVersions(info, versions, key[-1], self.writer_of)
        return self._row_versions[key]

    def writer_of(self, form: Format) -> RowWriter:
        return self._writers.get(form) or self._writers.setdefault(form, RowWriter(form))

    def as_version(self, info: ChannelInfo, form: Format) -> Format:
        """A given format; in place of a version's bare type, the version. Refuses one that forks a history."""
        if carries_transforms(form):
            check_new_format(form, self._formats, f"channel {info.name}")
            return form
        if not info.earlier:
            return form
        version = load_versions(info.types, self._formats).find(form)
        return version if version is not None and version.machine == form.machine else form

    def label_to_format(self, label: str, infos: Sequence[ChannelInfo], schema: object) -> Format:
        """The format that `name@N` or an ID means for some channels.

        The tags of an Arrow `schema` may describe a version that the space lacks.

        Raises PBIO_UNKNOWN_FORMAT, PBIO_UNSTABLE_NUMBER.
        """
        carried = list_carried(schema) if isinstance(schema, pa.Schema) else []
        format_ = find_labelled(label, infos, self._formats, carried)
        for info in infos:
            check_on_channel(label, format_, info.lineage, self._formats)
        return format_

    def prepare(self, submission: Submission, find: Find) -> list[Prepared]:
        """Encode the events of a submission, for all channels of one type together.

        Raises:
            PbioError: PBIO_UNKNOWN_CHANNEL; PBIO_REJECTED if the events do not reach a channel's type;
                PBIO_UNKNOWN_COLUMN, PBIO_CANNOT_BE_NULL, PBIO_BAD_VALUE for values, and what else `group`,
                `format_to_encoder` and `Encoder.encode` raise.
        """
        check_submission(submission)
        if is_label(label := submission.format):
            if (column := submission.columns.channel) is None:
                infos = [find(submission.channel or "")]
            else:
                _, infos = named_channels(rows_to_batch(submission.events, None), column, submission.channel, find)
            format_ = self.label_to_format(label, infos, getattr(submission.events, "schema", None))
            submission = replace(submission, format=format_)
        if not isinstance(submission.events, pa.RecordBatch | pa.Table):
            return self._of_mappings(find(submission.channel or ""), submission)

        def find_version(channel: AnyChannel) -> ChannelInfo:
            return self._in_version(find(channel), submission)

        parts = (part for part in self._by_type(submission, find_version) if part.rows.num_rows)
        events = [one for part in parts for one in self._of_columns(part, submission)]
        if self._evolved:
            self.admission.admit_evolved(events, self._evolved)
        return events

    def _in_version(self, info: ChannelInfo, submission: Submission) -> ChannelInfo:
        """A channel in that version of its type to which some columns belong."""
        assert isinstance(submission.events, pa.RecordBatch | pa.Table)
        if not (info.earlier or info.later):
            self.meant[info.id] = info.format
            return info
        self._evolved[info.id] = info
        if submission.format is not None or self._version is not None or self._transforms:
            return info
        version = self.row_versions(info, _binding_of(submission, info)).of_columns(submission.events.schema)
        return info.as_of(version.id.hex())

    def prepare_all(self, submissions: Iterable[Submission], find: Find) -> list[Prepared]:
        """The events of a program's submissions, for one data file. Raises what `prepare` raises."""
        made = []
        for submission in submissions:
            try:
                made += self.prepare(submission, find)
            except PbioError as error:
                raise with_row(error, getattr(submission, "events", ())) from None
        return by_channel(made)

    def find_list_writer(self, info: ChannelInfo, submission: Submission) -> RowWriter | None:
        """The writer of all dicts with the keys of a prepared list's first row, if the channel need not check them."""
        assert isinstance(submission.events, list)
        if submission.format is not None:
            form: Format | None = self.as_version(info, submission.format)
        else:
            form = self.row_versions(info, _binding_of(submission, info)).find_full_version(submission.events[0])
        if form is None or not self.admission.is_safe(info, form):
            return None
        self.admission.store(form)
        return self.writer_of(form)

    def find_table_encoder(self, info: ChannelInfo, submission: Submission) -> Encoder | None:
        """The encoder of all tables with the schema of a prepared one, if the channel need not check their records."""
        assert isinstance(submission.events, pa.RecordBatch | pa.Table)
        version, schema = self._in_version(info, submission), rows_to_batch(submission.events.slice(0, 0), None).schema
        form, _ = self._format_of(version, schema, submission)
        is_safe = self.admission.is_safe(version, form) and self.admission.is_safe(info, form)
        return self.encoders.find(form, schema, self._null_value) if is_safe else None

    def check(self, submission: Submission) -> None:
        """Raise what `prepare` raises for all events with such columns, on any channel."""
        check_submission(submission)
        rows = rows_to_batch(submission.events, None).slice(0, 0)
        column = submission.columns.channel
        if column is not None:
            names_of(column_of(rows, column), column, "channel")
        group(rows, np.empty(0, np.int64), submission)

    def warm(self, info: ChannelInfo, submission: Submission) -> Format:
        """Compile what events with such columns need for a channel; returns their format.

        Raises what `prepare` raises for any of them.
        """
        evolved, info = info if info.earlier else None, self._in_version(info, submission)
        own, events = channel_format(info, self._formats), submission.events
        assert isinstance(events, pa.RecordBatch | pa.Table)
        key = self.encoders.shape(own), schema_key(events.schema), submission.columns
        if key in self._warm and evolved is None and not self._needs_history(info, events.schema):
            return own
        nothing = _Alike([info], [0], rows_to_batch(events, None).slice(0, 0), np.empty(0, np.int64))
        form = self._of_columns(nothing, submission)[0].format
        if evolved is not None and not self.admission.is_safe(evolved, form):
            self.admission.plans(evolved, [form])
        if form == own:
            self._warm.add(key)
        return form

    def _of_mappings(self, info: ChannelInfo, submission: Submission) -> list[Prepared]:
        check_rows(submission.events)
        rows = list(submission.events)
        if not rows:
            return []
        if submission.format is None:
            runs = self.row_versions(info, _binding_of(submission, info)).encode_all(rows)
        else:
            runs = [(form := self.as_version(info, submission.format), self.writer_of(form).items(rows))]
        events, count = [], 0
        for form, encoded in runs:
            if count and submission.sequence is not None:
                submission = replace(submission, sequence=submission.sequence + count)
            groups = one_group(info.id, count := len(encoded.offsets) - 1, submission)
            self.admission.admit(info, [form], encoded)
            events += split(encoded, groups, [form])
        return events

    def _of_columns(self, part: _Alike, submission: Submission) -> list[Prepared]:
        form, fields = self._format_of(part.infos[0], part.rows.schema, submission)
        order, groups = group(part.rows, part.channels, submission, part.counts)
        rows = part.rows if len(fields) == part.rows.num_columns else part.rows.select(fields)
        if order is not None:
            rows = rows.take(pa.array(order))
        encoder = self.encoders.find(form, rows.schema, self._null_value)
        if len(part.infos) == 1:
            encoded = encoder.encode(rows)
            check_readable(encoder.plan, rows)
            self.admission.admit(part.infos[0], [form], encoded)
            return split(encoded, groups, [form])
        forms = [channel_format(info, self._formats) for info in part.infos]
        counts = np.bincount(groups.rows["format"], groups.rows["count"]).astype(np.int64)  # without duplicates
        try:
            encoded = self.encoders.encode(rows, forms, counts, self._null_value)
        except PbioError:  # say it of the type concerned
            for form, end, count in zip(forms, np.cumsum(counts).tolist(), counts.tolist(), strict=True):
                self.encoders.find(form, rows.schema, self._null_value).encode(rows.slice(end - count, count))
            raise
        check_readable(encoder.plan, rows)
        return split(encoded, groups, forms)

    def _format_of(self, info: ChannelInfo, schema: pa.Schema, submission: Submission) -> tuple[Format, list[str]]:
        """The format that columns are written in for a channel, and those of them that are its fields."""
        own, columns = channel_format(info, self._formats), submission.columns
        key = own, submission.format, schema_key(schema), columns, info.lineage, _binding_of(submission, info)
        if (written := self._written.get(key)) is None:
            form = self._choose_format(info, schema, submission)
            check_new_format(form, self._formats, f"channel {info.name}")
            written = self._written[key] = form, _fields(schema, form, columns).names
        return written

    def _choose_format(self, info: ChannelInfo, schema: pa.Schema, submission: Submission) -> Format:
        """The writer's word counts first, then the tags of the columns, and then the channel's choice."""
        own, versions = channel_format(info, self._formats), load_versions(info.lineage, self._formats)
        if submission.format is not None:
            form = self.as_version(info, submission.format)
            check_named(schema, form, versions, is_from_spark=False)
            return form
        if self._version is not None:
            fields = _fields(schema, self._version, submission.columns)
            check_named(fields, self._version, versions, is_from_spark=True)
            for name in list_missing(self._version, fields)[:1]:
                reason = "the version of writeFormat has this field, and the rows have no column for it"
                raise PbioError("PBIO_UNKNOWN_COLUMN", reason, field=path_to_text((name,)), hint="add the column")
            return self._write_as(self._version, fields, versions)
        fields = _fields(schema, own, submission.columns)
        expected = self._list_expected(info, _binding_of(submission, info))
        if not self._transforms and (tagged := find_tagged_version(fields, own, expected, versions)):
            return self._write_as(tagged, _fields(schema, tagged, submission.columns), versions)
        return self._link(self._made_format(fields, own), own, info)

    def _list_expected(self, info: ChannelInfo, binding: HandleVersion | None) -> list[Format]:
        """The versions that a writer may mean: its handle's or the current one, and the one that it has used."""
        binding = binding or HandleVersion(info.lineage[-1], meant=self.meant.get(info.id))
        ids = dict.fromkeys((binding.version, binding.named or binding.meant or binding.version))
        return [stored_format(format_id, self._formats) for format_id in ids]

    def _needs_history(self, info: ChannelInfo, schema: pa.Schema) -> bool:
        """Whether the format of some columns may depend on more than the shape of a channel's type."""
        if self._version is not None or had_steps(schema):
            return True
        has_history = len(info.lineage) > 1 or carries_transforms(channel_format(info, self._formats))
        return has_history and bool(list_tags(schema))

    def forget_choices(self) -> None:
        """Forget which formats were chosen, so that their doubts arise again."""
        self._written, self._warm = {}, set()

    def _write_as(self, version: Format, fields: pa.Schema, versions: ChannelVersions) -> Format:
        """The format in which some columns are a version. Unless the channel has adopted that, it holds nulls."""
        is_adopted = version in versions.formats
        form = self._made_format(fields, version, None if is_adopted else "mask")
        if form == version:
            return version
        # Readers know the type of an adopted version. They find any other only by a step that leads to it.
        if is_adopted and record_to_shape(form.record) == record_to_shape(version.record):
            return inherit_steps(form, version, KnownVersions.of_format(version))
        missing = list_missing(version, fields)
        try:
            return evolve(version, form, changes=dict.fromkeys(missing)) if missing else _extend(version, form)
        except MorphError:  # no step copies the type of some column, which the version's own format still takes
            if self._made_format(fields, version) == version:
                return version
            raise

    def _link(self, form: Format, version: Format, info: ChannelInfo) -> Format:
        """A format made from columns, with transforms that say which of several versions it means."""
        if form != version and len(info.lineage) > 1 and not self._transforms:
            with suppress(PbioError, MorphError):  # admission says what the columns lack
                if record_to_shape(form.record) == record_to_shape(version.record):
                    known = KnownVersions.of_format(with_history(version, self._formats.get))
                    return inherit_steps(form, version, known)
                return _extend(version, form)
        return form

    def _made_format(self, schema: pa.Schema, own: Format, default_nulls: Nulls | None = None) -> Format:
        """A channel's own format; or another if the columns differ from its fields, or for another machine, or with
        transforms."""
        names, given = set(record_to_arrow(own.record).names), set(schema.names)
        own_nulls = nulls_in(own.record)
        nulls = self._nulls or default_nulls or own_nulls
        # Counts follow from the arrays.
        has_all = given <= names and names - given <= own.record.structs[0].controls
        is_own = has_all and not self._transforms and nulls == own_nulls
        record = own.record if is_own else columns_to_record(schema, own.name, nulls)
        record = keep_copied_types(record, self._transforms, nulls)
        form = own if is_own and self._machine == "native" else record_to_format(record, self._machine)
        for prior, text in self._transforms:
            form = evolve(prior, form, text.ecode, changes=text.changes, upgrade=text.upgrade, strict=self._strict)
        return form

    def _by_type(self, submission: Submission, find: Find) -> Iterator[_Alike]:
        column = submission.columns.channel
        if column is None:
            info, batch = find(submission.channel or ""), rows_to_batch(submission.events, None)
            same: Int64s = np.ndarray(batch.num_rows, np.int64, np.array([info.id], np.int64), strides=0)
            yield _Alike([info], [batch.num_rows], batch, same)
            return
        batch = rows_to_batch(submission.events, None)
        codes, infos = named_channels(batch, column, submission.channel, find)
        channels = np.array([info.id for info in infos], np.int64)[codes]
        of_type = {info.format: info for info in infos}
        if len(of_type) <= 1:
            yield _Alike(infos[:1], [batch.num_rows], batch, channels)
            return
        alike = self._alike([info for _, info in sorted(of_type.items())], batch, submission)
        numbers = {info.format: number for number, info in enumerate(chain.from_iterable(alike))}
        order, counts = in_runs([info.id for info in infos], [numbers[info.format] for info in infos], codes)
        batch, channels = batch.take(pa.array(order)), channels[order]
        row = first = 0
        for together in alike:
            of_each = counts[first : first + len(together)].tolist()
            rows = sum(of_each)
            yield _Alike(together, of_each, batch.slice(row, rows), channels[row : row + rows])
            row, first = row + rows, first + len(together)

    def _alike(
        self, infos: Sequence[ChannelInfo], batch: pa.RecordBatch, submission: Submission
    ) -> list[list[ChannelInfo]]:
        """Channels of different types, in lists of those whose events can be encoded together."""
        if submission.format is not None or batch.num_rows > _MANY_ROWS * len(infos):
            return [[info] for info in infos]
        of_shape: dict[int, list[ChannelInfo]] = {}
        alone = []
        for info in infos:
            own = channel_format(info, self._formats)
            together = of_shape.setdefault(self.encoders.shape(own), [])
            # Types of equal shape are all those of the events, or none is.
            is_alike = together and not self._needs_history(info, batch.schema)
            if is_alike or self._format_of(info, batch.schema, submission)[0] == own:
                together.append(info)
            else:
                alone.append([info])
        return [*filter(None, of_shape.values()), *alone]


def _extend(version: Format, form: Format) -> Format:
    """A format as an extension, which makes no branch. Releases up to 1.2.0 need its step to see the version."""
    return with_base(evolve(version, form, changes={}), version)


def _binding_of(submission: Submission, info: ChannelInfo) -> HandleVersion | None:
    """That of the handle through which events are submitted to a channel."""
    handle = submission.channel
    return getattr(handle, "binding", None) if getattr(handle, "id", None) == info.id else None


def _fields(schema: pa.Schema, form: Format, columns: Columns) -> pa.Schema:
    """The columns that are fields of events, rather than only metadata."""
    own = record_to_arrow(form.record).names if columns.names else ()
    return pa.schema([field for field in schema if field.name in own or field.name not in columns.names])
