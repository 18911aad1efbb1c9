"""Names the reading of `cLength` that fits a framed log, in a doubt before its rows or in the hint of its error."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from ecode.support.remedies import Remedies, recall_hint
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.walking.raw import TAIL_HINT
from pbio_spark.engine.reading.walking.raw_lengths import SAMPLE, suggest_reading
from pbio_spark.storage.files import opened
from pbio_spark.tables.files.listing import ListedFile

_OF_WALKS = ("PBIO_TRUNCATED", "PBIO_BAD_ITEM", "PBIO_BAD_RECORD")


def has_lengths(file: ListedFile) -> bool:
    """Whether each record of a file says how long it is."""
    layout = file.raw
    if layout is None:
        return False
    choices = () if layout.header is None else layout.header.choices
    return any(framing and framing.length for framing in (layout.framing, *(choice.framing for choice in choices)))


def doubt_reading(file: ListedFile) -> Doubt | None:
    """Return the doubt about a log that another reading of its lengths fits, while the given one does not."""
    if not (hint := _suggest(file)):
        return None
    reason = "the lengths of the records, as they are read, do not seem to lead from one record to the next"
    return Doubt(DoubtKind.LENGTHS_FIT_OTHERWISE, reason, hint)


def add_reading(error: PbioError, files: Iterable[ListedFile]) -> PbioError:
    """Let the hint of an error in one of some files begin with the reading that fits, if there is one."""
    file = next((file for file in files if file.path == error.file), None)
    if file is not None and error.code in _OF_WALKS and (hint := _suggest(file)):
        # Ignoring the tail would deliver the rows of the wrong reading.
        earlier = recall_hint(error)
        error.hint = hint if not earlier or TAIL_HINT in earlier else Remedies(hint, earlier, by="; or ")
    return error


def _suggest(file: ListedFile) -> str:
    if file.raw is not None and has_lengths(file):
        with suppress(PbioError, OSError), opened(file.path) as source:  # Its task reports a file that is unreadable.
            layout = file.raw.of_file(source, file.path)
            source.seek(layout.skip)
            return suggest_reading(source.read(SAMPLE), layout)
    return ""
