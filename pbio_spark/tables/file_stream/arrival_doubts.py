"""The doubts about files that would deliver records again, and about those that went before they were read."""

from __future__ import annotations

import logging
from collections.abc import Mapping, Sequence

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.checkpoint_hints import RENEW_TOGETHER
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.tables.file_stream.comparer import Comparer
from pbio_spark.tables.file_stream.kinship import Kin
from pbio_spark.tables.file_stream.likeness import ReadFile, find_overlap
from pbio_spark.tables.file_stream.omissions import name_some
from pbio_spark.tables.file_stream.outcomes import Original, Overlap, Tie
from pbio_spark.tables.file_stream.progress import FileProgress, Progress
from pbio_spark.tables.file_stream.stat import FileStat
from pbio_spark.tables.files.accepted import report_unless_accepted
from pbio_spark.tables.options.options import Options

_LEAVE_OUT = Remedy("if it is a copy, remove it, or leave it out with {pathGlobFilter}")
_LEAVE_OUT_OTHER = Remedy("if that other file is its earlier state, remove that, or leave it out with {pathGlobFilter}")
_IF_MEANT = "if its records are new or may come twice"
_SEND_WHOLE = "if its upload was cut or it is an older backup, have it sent again whole"
_PUT_BACK = "put its earlier state back, under any name"
_KEEP_APART = "if it was rewritten, move it away and read it in a batch, and have its sender only append to its logs"

log = logging.getLogger("pbio_spark.source")


def report_repeats(repeating: Mapping[str, Kin], options: Options) -> None:
    """Report the files, by path, that a batch reads although they have delivered records. Like ones make one doubt."""
    by_hint: dict[str, list[str]] = {}
    for path, kin in repeating.items():
        by_hint.setdefault(_choose_hint(kin), []).append(path)
    for hint, (path, *others) in by_hint.items():
        more = f". The like holds for {name_some(others)}" if others else ""
        doubt = Doubt(DoubtKind.READ_AGAIN, _describe(repeating[path]) + more, hint, outcome="Such records come twice")
        report_unless_accepted(doubt, "repeats", _IF_MEANT, options, path)


def report_unknown(paths: Sequence[str], options: Options, reported: set[Doubt]) -> None:
    """Report the unknown files that are as old as files of which the stream has no trace left."""
    if paths:
        reason = f"the stream has forgotten files of this age, so it may have read these already: {name_some(paths)}"
        hint = Remedies(
            "remove those that it has read",
            Remedy("give {maxFileAge}=7d to leave old files out, or {maxFileAge}=36500d to read them"),
            by="; or ",
        )
        doubt = Doubt(DoubtKind.READ_AGAIN, reason, hint, outcome="They are read")
        report_unless_accepted(doubt, "repeats", _IF_MEANT, options, paths[0], reported)


def report_replacing(paths: Sequence[str], options: Options, reported: set[Doubt]) -> None:
    """Report the unread files that an overwrite has put in the place of read ones."""
    if paths:
        reason = f"an overwrite or a copy has replaced files that the stream has read, by {name_some(paths)}"
        hint = f"to get each row of the folder once, {RENEW_TOGETHER}"
        doubt = Doubt(DoubtKind.READ_AGAIN, reason, hint, outcome="The rows that it has kept come twice")
        report_unless_accepted(doubt, "repeats", "if its rows are new or may come twice", options, paths[0], reported)


def _choose_hint(kin: Kin) -> str:
    if kin.overlap in Overlap.PART | Overlap.EARLIER:
        return _KEEP_APART
    if (
        kin.read.stat is not None
        and kin.whole.to.ordinal > kin.read.progress.to.ordinal
        and kin.tie in Tie.PLACE | Tie.NONE
    ):
        return _LEAVE_OUT_OTHER
    is_awaited = kin.overlap is Overlap.BEGINNING and kin.read.original in Original.VANISHED | Original.MISSED
    return _SEND_WHOLE if is_awaited else _LEAVE_OUT


def _describe(kin: Kin) -> str:
    read, count = kin.read.progress.to.ordinal, kin.whole.to.ordinal
    other = "a file that is gone" if kin.read.stat is None else kin.read.stat.path
    if kin.read.original is Original.FORGOTTEN:
        other = "a file that has long been gone"
    elif kin.read.stat is None and kin.tie is Tie.PLACE:
        other = "this path"
    taken = "that the stream reads from" if kin.read.is_in_batch else "that the stream has read from"
    if kin.overlap is Overlap.ALL:
        return f"the file {'has' if count == read else 'begins with'} the {read} records {taken} {other}"
    if kin.overlap is Overlap.BEGINNING:
        return f"the file has only {count} records, which seem to be the first of the {read} {taken} {other}"
    return f"the file was rewritten: it has some of the {read} records that the stream has read, and not the others"


def report_vanished(
    paths: Sequence[str], options: Options, hint: str = "put it back, or have it sent again whole"
) -> None:
    """Report the files that were held back, and whose records no file has any more."""
    if not paths:
        return
    more = f". The same holds for {name_some(paths[1:])}" if paths[1:] else ""
    reason = (
        "the file was removed or replaced while the stream was waiting for its rest, so any new records that were "
        f"held back are lost{more}"
    )
    _report_lost(Doubt(DoubtKind.ROWS_GONE, reason, hint), paths[0], options)


def report_planned(end: Progress, batch: Sequence[FileProgress], options: Options) -> None:
    """Report the doubts of a batch that an earlier run has planned, since only tasks may know that a job is strict."""
    keys = set(end.repeating)
    if paths := [file.path for file in batch if file.key in keys]:
        reason = f"a batch that an earlier run has planned would deliver records again, from {name_some(paths)}"
        hint = Remedy("remove such files, and give {ignoreMissingFiles}=true for one run")
        report_unless_accepted(Doubt(DoubtKind.READ_AGAIN, reason, hint), "repeats", _IF_MEANT, options, paths[0])
    report_vanished(end.lost, options, "have it sent again whole, and then accept this doubt for one run")


def report_overwritten(stat: FileStat, file: FileProgress, comparer: Comparer, options: Options) -> None:
    """Report a file that has lost the rows of a planned batch. Only a later offset can tell that they are unread.

    A file that was repaired after its batch had failed loses nothing: it has most of its records, or its length and
    a sample after the first record.
    """
    if (whole := comparer.walk_whole(stat)) is None:
        overlap, is_repaired = Overlap.NONE, False
    else:
        overlap = find_overlap(stat, whole, ReadFile(file, Original.VANISHED), comparer)
        shares_sample = not file.to.to_samples().items().isdisjoint(whole.samples.items())
        is_repaired = shares_sample and whole.to.offset == file.to.offset
    if whole is not None and overlap is Overlap.BEGINNING:
        reason = f"the file has only {whole.to.ordinal} of the {file.to.ordinal} records that a planned batch ends with"
        _report_lost(Doubt(DoubtKind.ROWS_GONE, reason, _SEND_WHOLE), stat.path, options)
    elif overlap is Overlap.NONE and not is_repaired and file.start and file.to.ordinal > file.start.ordinal:
        reason = "the file was overwritten before a planned batch had read its records"
        _report_lost(Doubt(DoubtKind.ROWS_GONE, reason, _PUT_BACK), stat.path, options)


def _report_lost(doubt: Doubt, path: str, options: Options) -> None:
    if options.ignore_missing_files:
        log.warning("%s", doubt.to_error(path))
    else:
        report_unless_accepted(doubt, "vanished", "to go on without them", options, path)
