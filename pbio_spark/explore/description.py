"""`describe`: the versions in files, a channel space or a format store; their changes, readers and layouts.

>>> import pbio_spark as pbio
>>> old, new = (pbio.Format.of(pbio.parse_record({"Load": {"load": type_}})) for type_ in ("float32", "float64"))
>>> describe(pbio.MemoryStore([old, new])).changes
old     new     field  change   before   after    formula
Load@1  Load@2  load   retyped  float32  float64
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from copy import deepcopy
from functools import cached_property
from html import escape
from typing import TYPE_CHECKING, Any, TypeAlias, Unpack

from ecode.support.escaping import valid_text
from morph.evolution.changes import FieldChange
from pbio_spark.base.extras import require
from pbio_spark.base.markup import counted
from pbio_spark.base.text import printable, table
from pbio_spark.explore import html
from pbio_spark.explore.inventory import Advance, Place, take_inventory
from pbio_spark.explore.steps import VersionStep, before_and_after
from pbio_spark.explore.survey import FormatSurvey, spans_of
from pbio_spark.formats import Format

if TYPE_CHECKING:
    from pbio_spark.tables.api import Path
    from pbio_spark.tables.options.keywords import DescribeOptions

_Row: TypeAlias = tuple[Any, ...]
_ROWS, _LETTERS = 60, 48
"""The most rows of a part as text, and the most letters of a cell; a formula may have twice as many."""


class DescriptionPart:
    """One table of a description. A notebook shows it as HTML, a terminal as text.

    Attributes:
        columns: their names.
    """

    def __init__(
        self, columns: str, rows: Iterable[_Row], draw: Callable[[], str], shown: Iterable[_Row] | None = None
    ) -> None:
        """`shown` are the rows to print, if they differ from those that programs get."""
        self.columns = tuple(columns.split())
        self._long = ("formula", *(self.columns if "header" in self.columns else ()))
        self._rows, self._draw = [tuple(map(_valid, row)) for row in rows], draw
        self._shown = self._rows if shown is None else [tuple(map(_valid, row)) for row in shown]

    def __len__(self) -> int:
        return len(self._rows)

    def __iter__(self) -> Iterator[dict[str, Any]]:
        """The rows as dicts."""
        return (dict(zip(self.columns, row, strict=True)) for row in self._rows)

    def to_pandas(self) -> Any:
        """The table as a pandas DataFrame. Raises PBIO_MISSING_EXTRA without pandas."""
        return require("pandas", "viz").DataFrame(self._rows, columns=list(self.columns))

    def __repr__(self) -> str:
        # A program has no room in a cell, and an entry that is cut short could not be pasted.
        columns = tuple(name for name in self.columns if name not in ("transform", "suggestion"))
        shown = [dict(zip(self.columns, row, strict=True)) for row in self._shown[:_ROWS]]
        entries = "".join(f"\n{entry}" for entry in dict.fromkeys(row.get("suggestion") for row in shown) if entry)
        rows = [
            tuple(_cell(row[name], _LETTERS * (2 if name in self._long else 1)) for name in columns) for row in shown
        ]
        more = f"\nand {len(self._shown) - _ROWS:,} more rows" * (len(self._shown) > _ROWS)
        return (
            table(columns, rows, right="fields records bytes offset size")
            + more
            + (entries and f"\n\nSuggested entries of transforms:{entries}")
        )

    def _repr_html_(self) -> str:
        return self._draw()


def _changes_to_rows(step: VersionStep, changes: Iterable[FieldChange]) -> list[_Row]:
    """A step without changes has one row too."""
    ecode = None if step.transform is None else step.transform.ecode
    rows: list[_Row] = [
        (".".join(one.path), str(one.kind), *before_and_after(one, step.type_names), ecode, one.formula or None)
        for one in changes
    ]
    return [(step.old.label, step.new.label, *row) for row in rows or [(*[None] * 4, ecode, None)]]


def _valid(value: Any) -> Any:
    if isinstance(value, list):
        return list(map(_valid, value))
    return valid_text(value) if isinstance(value, str) else value


def _cell(value: object, most: int) -> str:
    text = "" if value is None else ", ".join(value) if isinstance(value, list) else str(value)
    text = printable(" ".join(text.split()))
    return text if len(text) <= most else f"{text[: most - 1]}…"


class FormatDescription:
    """What `describe` found. A notebook shows it as a report; each part has `to_pandas()`, and iterates as dicts.

    A version is a record type, labelled `name@version`; it has a format for each machine.
    """

    def __init__(self, survey: FormatSurvey) -> None:
        self._survey = survey

    @cached_property
    def findings(self) -> DescriptionPart:
        """A row for each change that names or sampled values suggest, with its evidence."""
        rows: list[_Row] = []
        shown: list[_Row] = []
        for step, finding, suggestion in self._survey.findings:
            place = step.old.label, step.new.label, ".".join(finding.path)
            rows.append((*place, str(finding.kind), suggestion, finding.evidence))
            shown.append((*place, finding.label, suggestion, finding.evidence))
        return self._part("findings", "old new field finding suggestion evidence", rows, shown)

    @cached_property
    def profiles(self) -> DescriptionPart:
        """A row for each sampled field of each version: its nulls, quantiles and most frequent values."""
        rows = (
            (
                *(version.label, ".".join(path), profile.count, profile.nulls),
                *(profile.quantiles[::2].tolist() or [None] * 3),
                [str(value) for value, count in profile.frequencies.most_common(3) if count > 1],
            )
            for family in self._survey.families
            for version in family
            for path, profile in self._survey.profile(version).items()
            if profile.count
        )
        columns = "version field sampled nulls p10 median p90 frequent"
        return DescriptionPart(columns, rows, lambda: f"<pre>{escape(repr(self.profiles))}</pre>")

    def suggest_transforms(self) -> list[dict[str, Any]]:
        """The suggestions of `findings` as a value for the option `transforms`, to be checked and edited. If
        `describe` was given `transforms`, these are the entries to add."""
        return [deepcopy(suggestion.entry) for suggestion in self._survey.suggestions]

    @cached_property
    def versions(self) -> DescriptionPart:
        """A row for each format: its version and machine, its records and their bytes, its files or channels."""
        found = self._survey.inventory
        rows = (
            (
                *(version.label, form.machine, form.id.hex(), sum(not f.notes.hidden for f in form.record.fields)),
                *(found.records[form.id], found.sizes[form.id], found.name_origins(form.id)),
            )
            for version, form in self._survey.formats()
        )
        return self._part("versions", "version machine format_id fields records bytes found_in", rows)

    @cached_property
    def headers(self) -> DescriptionPart:
        """A row for each C log, if `cHeader` has a list or patterns: the header that it got, if any, and why."""
        rows = ((file, header or None, why) for file, header, why in self._survey.inventory.headers)
        return self._part("headers", "file header why", rows)

    @cached_property
    def changes(self) -> DescriptionPart:
        """A row for each change of a field from one version to the next, with the E-code that bridges the step, and
        the formula by which that fills the field."""
        rows = (row for step in self._survey.steps for row in _changes_to_rows(step, step.changes))
        shown = (row for step in self._survey.steps for row in _changes_to_rows(step, step.list_shown()))
        return self._part("changes", "old new field change before after transform formula", rows, shown)

    @cached_property
    def readers(self) -> DescriptionPart:
        """A row for each pair of related versions: whether the reader gets the writer's records `complete`, `lossy` or
        `rejected`, through which versions, which of its fields suffer, which fields it ignores, why, and what would
        end a rejection."""
        rows = (
            (
                *(one.writer, one.reader, str(one.outcome), list(one.route)),
                *(list(dict(one.lost)), list(one.ignored)),
                "; ".join((one.why, *(f"{path}: {how}" for path, how in one.lost), *one.problems)),
                one.remedy or None,
            )
            for _, matrix in self._survey.matrices
            for row in matrix
            for one in row
        )
        return self._part("readers", "writer reader outcome route lost ignored why remedy", rows)

    @cached_property
    def layouts(self) -> DescriptionPart:
        """A row for each field of each format with its offset and size in bytes; padding has no `field`."""
        rows = (
            (version.label, form.machine, form.id.hex(), name, span.field, span.type, span.offset, span.size)
            for version, form in self._survey.formats()
            for name, spans in spans_of(form).items()
            for span in spans
        )
        return self._part("layouts", "version machine format_id structure field type offset size", rows)

    @property
    def problems(self) -> list[str]:
        """What could not be read or counted, such as the rest of a corrupt file."""
        return self._survey.problems

    def to_html(self) -> str:
        """One self-contained page, as `pbio report` writes it."""
        return html.page(self._survey)

    def _part(
        self, name: str, columns: str, rows: Iterable[_Row], shown: Iterable[_Row] | None = None
    ) -> DescriptionPart:
        return DescriptionPart(columns, rows, lambda: html.for_notebook(self._survey, name), shown)

    def __repr__(self) -> str:
        lines = [repr(self.versions), *(["", repr(self.changes)] if len(self.changes) else [])]
        if logs := Counter(row["header"] or "no header" for row in self.headers):
            lines += ["", printable("; ".join(f"{label}: {counted(count, 'log')}" for label, count in logs.items()))]
        findings = [
            printable(f"{old} to {new}: {field}, {label}: {evidence}")
            for old, new, field, label, _, evidence in self.findings._shown
        ]
        lines = [*findings[:_ROWS], "", *lines] if findings else lines
        return "\n".join([*lines, *(f"problem: {printable(one)}" for one in self.problems)])

    def _repr_html_(self) -> str:
        return html.for_notebook(self._survey)


def describe(
    path: Place,
    *,
    formatName: str | Sequence[str] | Format | None = None,  # noqa: N803
    transforms: Sequence[Mapping[str, Any]] | Path | None = None,
    channel: str | None = None,
    cHeader: Path | Mapping[str, Any] | Sequence[Any] | None = None,  # noqa: N803
    pathGlobFilter: str | None = None,  # noqa: N803
    storage_options: Mapping[str, Any] | None = None,
    **options: Unpack[DescribeOptions],
) -> FormatDescription:
    """Which versions a place holds, what changed between them, who can read whom, and how their bytes lie.

    It counts the records of files in one pass without decoding them, and those of a space from its log. A sample is
    decoded when findings, profiles or changes are first used. A file that is corrupt or of another kind is listed in
    `problems`.

    Args:
        path: files, folders or globs; a channel space or a format store, or its address.
        formatName: the names of the records to describe; by default all.
        transforms: the steps that a read would be given, or the path of a JSON file with them. What they repair is no
            finding any more, and what they get wrong is one.
        channel: the channel to describe; by default all of a space.
        cHeader: the text or the path of a C header, if the files hold raw structs; or a list of them, oldest first.
        pathGlobFilter: describe only files whose names match this glob.
        storage_options: arguments for the file system of a URL, as in pandas.
        options: the other options that say what is read: `formatId`, `channels`, `channelPattern`, those that go with
            `cHeader`, `formatStore`, `recursiveFileLookup` (true by default), `modifiedAfter`, `modifiedBefore`,
            `storage.*` and `kafka.*`; and how: `readerFormat`, `formatBodies`, `encoding`, `charArraysAs` and
            `unsignedLongAs`. `strict`, `acceptDoubts`, `onUnfilled` and `truncatedTail` change nothing.

    Raises PBIO_PATH_NOT_FOUND, PBIO_BAD_PATH, PBIO_BAD_OPTION, PBIO_UNKNOWN_CHANNEL; PBIO_NOT_FFS for a BP5 folder;
    PBIO_NO_SCHEMA or the first problem without a format; and for `transforms` what a read raises.

    >>> import tempfile, pyarrow as pa, pbio_spark as pbio
    >>> path = tempfile.mkdtemp() + "/loads"
    >>> pbio.write(pa.table({"host": ["ada", "bob"], "load": [0.5, 2.0]}), path)
    >>> [(version["version"], version["records"]) for version in pbio.describe(path).versions]
    [('record@1', 2)]
    """
    arguments = dict(locals())
    from pbio_spark.tables.options.from_python import collect_options  # which loads Arrow

    return FormatDescription(survey_of(path, collect_options(arguments, "path"), lambda what, done, total: None))


def survey_of(place: Place, options: dict[str, Any], advance: Advance) -> FormatSurvey:
    """Raises what `describe` raises."""
    inventory = take_inventory(place, options, advance)
    return FormatSurvey(_title(place), inventory, advance)


def _title(place: object) -> str:
    """A page is passed on, so a URL loses its password and its query."""
    if isinstance(place, list | tuple):
        return ", ".join(map(_title, place[:3])) + f" and {len(place) - 3} more" * (len(place) > 3)
    path = place if isinstance(place, str | os.PathLike) else getattr(place, "root", "")
    text = os.fsdecode(path)
    return re.sub(r"(?<=://)[^/@]*:[^/@]*@|\?.*=.*", "", text) if "://" in text else text
