"""A producer's events for channels, as submitted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Any

import numpy as np
import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_init_keywords
from pbio_spark.channels.commits.checked import check_name
from pbio_spark.channels.named import AnyChannel
from pbio_spark.channels.types import event_format, is_event_type
from pbio_spark.engine.columns import Rows
from pbio_spark.engine.values.frames import FormatOf, as_rows, is_scan
from pbio_spark.formats import Format, check_format
from pbio_spark.formats.arrow.tags import mark_as_untouched
from pbio_spark.formats.spellings import is_label

SEQUENCES = range(2**62)
"""The numbers that a producer may give its events."""

PIECE = 8 << 20
"""About how many bytes of an iterator's events, with their headers, make one data file."""

ITEM_BYTES = 32
"""About how many bytes an event has before its fields."""


@check_init_keywords
@dataclass(frozen=True, slots=True)
class Columns:
    """Columns with values for each event that a submission otherwise sets for all events.

    A column is also a field of the events if the channel's type has one of its name.

    Attributes:
        channel, producer: names of columns of names.
        sequence: the name of a column of integers, by which the events of each producer are sorted.
        event_time: the name of a column of times.
    """

    channel: str | None = None
    producer: str | None = None
    sequence: str | None = None
    event_time: str | None = None

    @property
    def names(self) -> tuple[str, ...]:
        """The names that are set."""
        return tuple(name for name in (self.channel, self.producer, self.sequence, self.event_time) if name is not None)


@check_init_keywords
@dataclass(frozen=True, slots=True)
class Submission:
    """Events for a channel, or for many.

    Attributes:
        channel: a channel or its name; with `columns.channel`, for events that name none.
        events: rows (mappings, or instances of Python types) or a table (of Arrow, pandas, numpy, or anything with
            `__arrow_c_stream__`); there may be more columns than the channel's type has fields.
        format: the format to write them in, their type, or a version as `name@N` or its ID.
            By default the channel's own, or one made from the columns if these differ
            from the channel's.
        producer: the name of their producer.
        sequence: the number of the first event among its producer's for this channel; the others follow. Events whose
            numbers were already published are not published again.
        event_time: when the events happened; with a time zone.
        columns: the attributes that differ from event to event.
    """

    channel: AnyChannel | None
    events: Rows
    format: Format | None = None
    producer: str | None = None
    sequence: int | None = None
    event_time: datetime | None = None
    columns: Columns = Columns()

    def __post_init__(self) -> None:
        """A stream is read here, since publishing may take several attempts."""
        if self.format is not None and is_event_type(self.format):
            object.__setattr__(self, "format", event_format(self.format))
        target = str(getattr(self.channel, "name", self.channel or "channels"))
        format_ = self.format if isinstance(self.format, Format) else None
        object.__setattr__(self, "events", read_rows(self.events, lambda: format_, target))


def read_rows(events: Any, format_of: FormatOf, target: str) -> Rows:
    """`as_rows`. The columns of a `scan` are marked, since nothing can have changed their values."""
    rows: Rows = as_rows(events, format_of, target)
    if is_scan(events) and isinstance(rows, pa.Table):
        return pa.Table.from_arrays(rows.columns, schema=mark_as_untouched(rows.schema))
    return rows


def in_pieces(
    submissions: Iterable[Submission], most: int | None = None, head: int = ITEM_BYTES
) -> Iterator[list[Submission]]:
    """The submissions for one data file each, at least one list; only those of an iterator are divided.

    Args:
        most: the bytes of a piece; by default PIECE.
        head: the bytes that count for each event beside its columns.
    """
    piece: list[Submission] = []
    size = 0
    for submission in submissions:
        if size >= (most or PIECE):
            yield piece
            piece, size = [], 0
        piece.append(submission)
        events = getattr(submission, "events", None)
        if isinstance(submissions, Iterator) and isinstance(events, pa.RecordBatch | pa.Table):
            size += events.nbytes + head * events.num_rows
    yield piece


def check_submission(submission: Submission) -> None:
    """Raise PBIO_BAD_OPTION for a submission that no channel could take, whatever its events are."""
    if not isinstance(submission, Submission):
        reason = f"expected a Submission, not {type(submission).__name__}"
        raise PbioError("PBIO_BAD_OPTION", reason, hint="publish([Submission(channel, events)])")
    columns = submission.columns
    named = columns.names if isinstance(columns, Columns) else (columns,)
    for name in named:
        if not (isinstance(columns, Columns) and isinstance(name, str)):
            reason = f"columns cannot be {str(name)[:80]!r}"
            raise PbioError("PBIO_BAD_OPTION", reason, hint="such as Columns(producer='feed', sequence='number')")
    if submission.producer is not None:
        check_name(submission.producer, "producer")
    if named and not isinstance(submission.events, pa.RecordBatch | pa.Table):
        raise PbioError(
            "PBIO_BAD_OPTION", "columns= requires Arrow columns", hint="hand over a pyarrow.RecordBatch or Table"
        )
    if columns.channel is None and submission.channel is None:
        raise PbioError(
            "PBIO_BAD_OPTION", "the submission does not name a channel", hint="give channel=, or a column of channels"
        )
    if submission.format is not None and not is_label(submission.format):
        check_format(submission.format)
    if submission.sequence is not None:
        if columns.names:
            raise PbioError(
                "PBIO_BAD_OPTION",
                "sequence= cannot be combined with columns=",
                hint="name the column of the numbers in columns=",
            )
        is_number = isinstance(submission.sequence, int | np.integer) and not isinstance(submission.sequence, bool)
        if not is_number or int(submission.sequence) not in SEQUENCES:
            raise PbioError(
                "PBIO_BAD_OPTION", f"not a sequence number: {submission.sequence!r}", hint=f"from 0 to {SEQUENCES[-1]}"
            )
    has_numbers = submission.sequence is not None or columns.sequence is not None
    if has_numbers and submission.producer is None and columns.producer is None:
        raise PbioError("PBIO_BAD_OPTION", "a sequence number needs a producer", hint="give producer=, too")
