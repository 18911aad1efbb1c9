"""The doubts that the next batch of a stream would make rows of bytes that are no records of its type.

| what is seen | the name that accepts it |
| --- | --- |
| a long run of zero records; a last record that may be half written | `zeros` |
| text; logs that fit another struct; another size of the struct for a file that was read | `lengths` |

The doubts about a batch concern only its own bytes, so they end when one run has accepted and delivered them.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.checkpoint_hints import RENEW_TOGETHER
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.raw import SIZE_HINT, RawLayout
from pbio_spark.formats import Format
from pbio_spark.tables.file_stream.advance import ABANDONED, Advance
from pbio_spark.tables.file_stream.omissions import name_some
from pbio_spark.tables.file_stream.progress import FileProgress, Progress
from pbio_spark.tables.file_stream.stat import FileStat, open_unchanged
from pbio_spark.tables.file_stream.torn_logs import OtherSizes, find_other_sizes, find_shared_size
from pbio_spark.tables.file_stream.walks import FileWalk
from pbio_spark.tables.files.accepted import DoubtName, report_unless_accepted
from pbio_spark.tables.files.raw import check_finished
from pbio_spark.tables.files.record_sizes import IF_HEADER_IS_RIGHT, doubt_sizes
from pbio_spark.tables.options.options import Options
from pbio_spark.tables.query.schema import is_wanted
from pbio_spark.wire.window import Window

MIN_TEXT = 16
"""Fewer bytes of a log are often printable by chance."""
MAX_WITNESSES = 100
"""How many other logs, the latest, are compared with one that suggests another struct."""

_LEAVE_OUT = Remedy("move it out of the folder, or leave it out with {pathGlobFilter}")
_FLUSH = "have its writer flush or close the file, or have the file sent again to the same path"
_OWN_STRUCT = Remedy("give the logs of each struct their own pattern in {cHeader}")


class StructDoubts:
    """Checks the C logs of one run of a stream, and the last records of preallocated FFS files."""

    def __init__(self, options: Options) -> None:
        self._options = options
        self._other_sizes: dict[str, OtherSizes] = {}
        """By the stamp of a finished log, what else it fits."""
        self._warned: set[tuple[str, str]] = set()
        """The conditions of the doubts of which this run has warned, each with its subject, such as a path."""

    def check_files(self, start: Progress, stats: Sequence[FileStat], origins: Mapping[str, FileProgress]) -> None:
        """Check the existing files before they are walked. `origins` has, by path, what was read of them."""
        if self._options.c_header is None:
            return
        if not start.files:
            check_finished([stat.file for stat in stats if _is_finished(stat)], self._options)
        resized: defaultdict[tuple[int, frozenset[int]], list[str]] = defaultdict(list)
        for stat, file in _pair_with_read(start, stats, origins):
            # With a list, the log of another firmware may well take the place of one that was read.
            listed = self._options.c_header.list_candidates(stat.path) if file.stamp != stat.stamp else ()
            if any(one.layout and file.record_size in one.layout.possible_sizes for one in listed):
                continue
            if stat.file.raw is not None and (size := _find_lost_size(stat.file.raw, file)):
                resized[size, frozenset(stat.file.raw.possible_sizes)].append(stat.path)
        for (size, sizes), paths in resized.items():
            now = " or ".join(map(str, sorted(sizes)))
            reason = f"records have {now} bytes now, but had {size} when these files were read: {name_some(paths)}"
            hint = Remedies(
                Remedy("keep the earlier struct for these files: {}", _OWN_STRUCT),
                f"if that struct was wrong, so are its rows: {RENEW_TOGETHER}",
                by="; or, ",
            )
            doubt = Doubt(DoubtKind.STRUCT_RESIZED, reason, hint)
            self._report(
                doubt, "lengths", "to keep them and go on with the new size", paths[0], subject=f"{size} {now}"
            )

    def check_batch(self, stats: Sequence[FileStat], taken: Mapping[str, Advance]) -> None:
        """Check the parts of files, by path, that the next batch is about to deliver."""
        torn: defaultdict[tuple[Format, ...], list[FileStat]] = defaultdict(list)
        other_sizes: defaultdict[tuple[int, tuple[Format, ...]], dict[str, int]] = defaultdict(dict)
        for stat in stats if taken else ():
            if (step := taken.get(stat.path)) is None:
                continue
            self._check_zeros(stat, step)
            is_torn = step.record_size and (stat.file.size - step.to.offset) % step.record_size and _is_finished(stat)
            if step.is_text and (is_torn or (stat.file.size >= MIN_TEXT and not all(map(_has_only_bytes, step.used)))):
                doubt = Doubt(DoubtKind.OTHER_LOGS, "the file is text, such as an error page", _LEAVE_OUT)
                self._report(doubt, "lengths", "if it holds records all the same", stat.path)
            elif step.other_size and any(is_wanted(form, self._options) for form in step.used):
                other_sizes[step.record_size, step.used][stat.path] = step.other_size
            elif is_torn:
                torn[step.used].append(stat)
        for (size, formats), by_path in other_sizes.items():
            doubt, subject = doubt_sizes(formats[0].name, size, by_path), f"{size} {sorted(set(by_path.values()))}"
            self._report(doubt, "lengths", IF_HEADER_IS_RIGHT, next(iter(by_path)), subject=subject)
        for logs in torn.values():
            self._check_lengths(logs, stats)

    def check_repeated(self, stats: Sequence[FileStat], places: Sequence[tuple[FileProgress, FileStat]]) -> None:
        """Check a batch that an earlier run has planned, since only its tasks may know that the session is strict."""
        taken: dict[str, Advance] = {}
        for file, stat in places:
            assert file.start is not None
            walk = FileWalk(stat, file.start, stat.file.size, file.head, {}, self._options.format_name)
            with suppress(FileNotFoundError, PbioError):  # Its task reports such a file.
                is_doubtful = stat.file.raw is not None or _is_before_zeros(stat, file)
                if is_doubtful and (step := walk.run(file.to.offset - file.start.offset)) is not None:
                    taken[stat.path] = step
        self.check_batch(stats, taken)

    def keep_size(self, stat: FileStat, origin: FileProgress) -> int:
        """The size of a record that the next offset keeps for a file of which nothing more is read."""
        layout = stat.file.raw
        if layout is None or "lengths" not in self._options.accept_doubts or not _find_lost_size(layout, origin):
            return origin.record_size
        size, *others = layout.possible_sizes
        return 0 if others else size

    def _check_zeros(self, stat: FileStat, step: Advance) -> None:
        if step.zero_run is not None:
            reason = f"the file has a long run of records of only zeros at offset {step.zero_run}"
            example = f'"{_name_integer(step.used)} != 0"'
            hint = Remedies(
                Remedy("if a logger has reserved this space, give a {cSync} that zeros fail, such as {}", example),
                "if a transfer has left a hole, have the file sent again to the same path",
                "if the log was truncated under its writer, as by copytruncate, rotate it by renaming",
                by="; or, ",
            )
            self._report(Doubt(DoubtKind.RUN_OF_ZEROS, reason, hint), "zeros", "if the zeros are records", stat.path)
        if step.may_end_torn:
            reason = f"the record before offset {step.to.offset} ends in zeros that go on, so it may be half written"
            self._report(
                Doubt(DoubtKind.HALF_WRITTEN_RECORD, reason, _FLUSH), "zeros", "if the record is whole", stat.path
            )

    def _check_lengths(self, logs: Sequence[FileStat], stats: Sequence[FileStat]) -> None:
        """Check finished logs of one struct that end inside a record."""
        stamps = {stat.stamp for stat in stats}
        self._other_sizes = {stamp: found for stamp, found in self._other_sizes.items() if stamp in stamps}
        new = {stat.path: self._measure(stat) for stat in logs}
        if (shared := find_shared_size(new, self._measure_witnesses(new, stats))) is None:
            return
        other, paths = shared
        size = new[paths[0]].size
        reason = f"records have {size} bytes, but these finished logs fit records of {other}: {name_some(paths)}"
        hint = Remedies(_OWN_STRUCT, SIZE_HINT, by="; or ")
        doubt = Doubt(DoubtKind.OTHER_LOGS, reason, hint)
        self._report(doubt, "lengths", "if the logs are only torn", paths[0], subject=f"{size} {other}")

    def _measure_witnesses(
        self, new: Mapping[str, OtherSizes], stats: Sequence[FileStat]
    ) -> Iterator[tuple[str, OtherSizes]]:
        """The other finished logs that do not fit records of the same size either."""
        size = max(found.size for found in new.values())
        others = [stat for stat in stats if stat.path not in new and _is_finished(stat) and _may_misfit(stat, size)]
        for stat in sorted(others, key=lambda stat: stat.file.modified)[-MAX_WITNESSES:]:
            if (found := self._measure(stat)).size == size:
                yield stat.path, found

    def _measure(self, stat: FileStat) -> OtherSizes:
        if stat.stamp not in self._other_sizes:
            self._other_sizes[stat.stamp] = find_other_sizes(stat)
        return self._other_sizes[stat.stamp]

    def _report(self, doubt: Doubt, name: DoubtName, condition: str, path: str, subject: str = "") -> None:
        """Report a doubt. A run warns once for each subject, which by default is the file."""
        key = condition, subject or path
        report_unless_accepted(doubt, name, condition, self._options, path, has_warned=key in self._warned)
        self._warned.add(key)


def _is_finished(stat: FileStat) -> bool:
    return time.time() - stat.file.modified > ABANDONED


def _is_before_zeros(stat: FileStat, file: FileProgress) -> bool:
    """Whether the last record that was read may end in zeros that go on."""
    if file.has_more or stat.file.size <= file.to.offset or not file.to.offset:
        return False
    with open_unchanged(stat) as source:
        return Window(source, chunk=1).read(file.to.offset - 1, 2) == bytes(2)


def _may_misfit(stat: FileStat, size: int) -> bool:
    """Whether a file may have records of a size, and not end with one, as far as that is known without reading it."""
    layout = stat.file.raw
    if layout is None or layout.header is not None:
        return layout is not None
    return layout.record_size == size and (stat.file.size - layout.skip) % size != 0


def _has_only_bytes(form: Format) -> bool:
    """Whether a struct has only characters and numbers of one byte, so that its records may well read as text."""
    names = {struct.name for struct in form.structs}
    members = (member for struct in form.structs for member in struct.fields)
    return all(member.size == 1 or member.type.split("[")[0] in names for member in members)


def _name_integer(formats: Sequence[Format]) -> str:
    """The first member of some structs that is an integer, for an example."""
    members = (member for form in formats for member in form.structs[0].fields)
    return next((member.name for member in members if member.type.endswith("integer")), "time")


def _pair_with_read(
    start: Progress, stats: Sequence[FileStat], origins: Mapping[str, FileProgress]
) -> Iterator[tuple[FileStat, FileProgress]]:
    """The existing files with what was read of them, or else of their object or path.

    With records of another size, a file that has changed no longer matches its digest.
    """
    matched = {path: file for path, file in origins.items() if file.to.ordinal}
    yield from ((stat, matched[stat.path]) for stat in stats if stat.path in matched)
    if not (unmatched := [stat for stat in stats if stat.path not in matched]):
        return
    found = {(file.key, file.id) for file in matched.values()}
    lost = [file for file in start.files if (file.key, file.id) not in found]
    by_id, by_key = {file.id: file for file in lost}, {file.key: file for file in lost if not file.is_gone}
    for stat in unmatched:
        file = (by_id.get(stat.id) if stat.is_unique else None) or by_key.get(stat.key)
        if file is not None and stat.file.size >= file.to.offset:
            yield stat, file


def _find_lost_size(layout: RawLayout, file: FileProgress) -> int:
    """The size of the records that were read of a file, if it is known and they cannot have it now; otherwise 0."""
    size = file.record_size
    if not size and layout.is_plain and file.to.ordinal:  # Offsets of release 1.7.0 and earlier lack it.
        size, rest = divmod(max(file.to.offset - layout.skip, 0), file.to.ordinal)
        size = 0 if rest else size
    return size if layout.possible_sizes.isdisjoint((size, 0)) else 0
