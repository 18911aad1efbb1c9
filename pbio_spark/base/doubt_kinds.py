"""The table of doubts: every kind of doubt, with its code.

A kind is one situation that a user can recognise. The call that finds it chooses the kind, and adds the words that name
the column and the versions. The manual's list of doubts is generated from the sentences here.

>>> row = DoubtKind.COMMENT_SWALLOWS_MEMBER.value
>>> row.code, row.remedy
('PBIO_DOUBTFUL_LAYOUT', 'Correct the header.')

A doubt is a suspicion that a right job can also raise, so `strict=false` makes a warning of it. Where a value would be
wrong, or a job has not said what it means, raise a `PbioError` instead: no switch turns that off.
"""

from __future__ import annotations

from enum import Enum, unique
from typing import Any, NamedTuple


class DoubtSubject(Enum):
    """The groups of the table, each with its heading in the manual."""

    READING = "Reading versions"
    STEPS = "Steps and code"
    STREAMS = "Sinks of streams"
    FOLDERS = "Folders"
    ARRIVALS = "Files that arrive in a stream"
    C_LOGS = "C headers and logs"
    CHANNELS = "Channels"
    BP5 = "BP5"


class DoubtRow(NamedTuple):
    """What the table says of one kind.

    Attributes:
        code: one of `errors.CODES`.
        situation: tells a user when the doubt arises.
        remedy: tells a user what settles it.
    """

    subject: DoubtSubject
    code: str
    situation: str
    remedy: str


@unique
class DoubtKind(Enum):
    """The kinds of doubts. Their names are not public: users know a doubt by its code."""

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        """Pickle the name alone, so that the sentences do not travel with each task."""
        return getattr, (DoubtKind, self.name)

    # Reading versions
    ASSUMED_INVERSE = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "An old field fills a newer column, although the steps between them have no inverse and may keep only a range "
        "of values.",
        "Give those steps an `upgrade`.",
    )
    SPLIT_COLUMN = DoubtRow(
        DoubtSubject.READING,
        "PBIO_SPLIT_COLUMN",
        "A format leaves a column null and brings another field, and no step explains that.",
        "Give either list of `transforms` in the hint. Without a stored schema, also `fieldAliases`, `defaults` or "
        "`onUnfilled=ignore`.",
    )

    # Steps and code
    DOUBTFUL_SCALE = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_DOUBTFUL_SCALE",
        "An expression or a program mixes scales, copies between a decimal and a plain number, or divides integers "
        "into a float; it has a constant beside a decimal or a time. Or an entry without `from` and `to` "
        "risks a value otherwise, as by cutting off a fraction or guessing a unit.",
        "Make the correction in the hint, or write a cast. For a stored step, give the entry in the hint.",
    )
    SUSPECT_UNIT = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_UNIT_CONFLICT",
        "An expression or a program gives a field a value in another unit than it states, or an entry serves types "
        "with different units.",
        "Write the conversion in the hint, add `+ 0`, or give the entry `from` and `to`.",
    )
    SUSPECT_CODE = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_DOUBTFUL_CODE",
        "Code is valid but probably wrong, such as `10 < x < 20` or a copy between enumerations whose numbers differ; "
        "or a step has no inverse inside its list or map.",
        "Use the spelling or the entry in the hint.",
    )

    # Sinks of streams
    TABLE_OF_OTHER_TIME = DoubtRow(
        DoubtSubject.STREAMS,
        "PBIO_OTHER_BATCH",
        "The table of Spark's file sink has later batches than the checkpoint, so the sink drops rows; or it lacks "
        "batches that the checkpoint has committed.",
        "Restore or renew the checkpoint and the table together.",
    )

    # Folders
    UNREAD_SUBFOLDER = DoubtRow(
        DoubtSubject.FOLDERS,
        "PBIO_LEFT_OUT",
        "A subfolder that is not called `k=v` has files that the read would take.",
        "Give `recursiveFileLookup` as true or false, or choose the files with a glob.",
    )

    # Files that arrive in a stream
    READ_AGAIN = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_READ_AGAIN",
        "A batch would deliver records again: from a copied or rewritten file, from one that an overwrite has put in "
        "the place of read files, or from one that is as old as files that the stream has forgotten.",
        "Remove the copy, have the file sent again whole, renew the checkpoint and the table, or give "
        "`acceptDoubts=repeats`.",
    )
    ROWS_GONE = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_ROWS_GONE",
        "A file was removed, replaced or cut while the stream was waiting for its rest, or had planned a batch with "
        "it.",
        "Have the file sent again whole, or give `acceptDoubts=vanished`.",
    )
    STRUCT_RESIZED = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_DOUBTFUL_LAYOUT",
        "A struct has another size than when its files were read.",
        "Keep the earlier struct for these files, renew the checkpoint and the table, or give `acceptDoubts=lengths`.",
    )
    OTHER_LOGS = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_DOUBTFUL_LAYOUT",
        "Finished logs end inside a record, and fit records of another size; or a log is text, such as an error page.",
        "Give these logs their own struct or leave them out, correct the header, or give `acceptDoubts=lengths`.",
    )
    RUN_OF_ZEROS = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_BAD_ITEM",
        "A C log has a long run of records of only zeros.",
        "Give a `cSync` that zeros fail, have the file sent again, or give `acceptDoubts=zeros`.",
    )
    HALF_WRITTEN_RECORD = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_TRUNCATED",
        "A record ends in zeros that go on, so it may be half written.",
        "Let the writer flush or close the file, have it sent again, or give `acceptDoubts=zeros`.",
    )

    # C headers and logs
    UNNAMED_MACHINE = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_AMBIGUOUS_MACHINE",
        "A read without `machine` meets a number of type `char` above 127, or one in an array, a bit field or an "
        "expression. Or `machine` names only a processor, and the struct has another layout on Linux.",
        "Give `machine` with its system, as in `riscv64-linux-gnu`.",
    )
    COMMENT_SWALLOWS_MEMBER = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "A comment ends in a backslash, and so swallows a line that changes the struct.",
        "Correct the header.",
    )
    UNIT_IN_BRACKETS = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_UNIT_CONFLICT",
        "The comments of a member give different units in two headers, such as `[%]` and `[0.1 %]`.",
        "Name the member in an entry of `transforms` between the two; `describe` suggests it.",
    )
    COUNTED_BY_NO_INTEGER = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "`counted_by` names no integer member, so its array takes the rest of the record.",
        "Name the member with the count, or remove `counted_by`.",
    )
    BYTES_REPEAT_AT_OTHER_SIZE = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "The bytes of a log plainly repeat at a size that its struct cannot explain.",
        "Give the header of that log, or a list of headers. In a stream, `acceptDoubts=lengths` accepts it.",
    )
    BYTES_AFTER_COUNT = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "The bytes after the records that `recordCount` counts may hold more records, or a larger struct would fill "
        "the file.",
        "Correct the count in the file, or check the machine, the packing and the members. If the rest is a trailer, "
        "end `recordCount` with `+0`.",
    )
    STRUCT_ENDS_IN_TRAILER = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "A struct ends inside the checksum or trailer of its records.",
        "Correct the last member, give `cShortRecords`, or give each version its own struct.",
    )
    LONGER_RECORDS = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "A struct exactly fills some records, and others are longer, so they may be of another version.",
        "Give each version its own struct; or, if members were only appended, the newest with `cShortRecords=null`.",
    )
    LENGTHS_FIT_OTHERWISE = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "The lengths of a framed log fit in the other byte order or with another meaning, and hardly as they are read.",
        "Give the `machine` or the `cLength` that the hint names.",
    )
    COVERED_RECORDS = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_BAD_ITEM",
        "The length of a record with a flexible array covers valid records, so it may be corrupt.",
        "Give `cChecksum`, or `mode=DROPMALFORMED`.",
    )

    # Channels
    EVENTS_MISSED = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_EVENTS_GONE",
        "A reader of a durable channel misses events, as when code traps on them or its subscriber has expired.",
        "Accept the loss with `fail_on_loss=False`, in Spark `failOnDataLoss=false`.",
    )
    BATCH_DROPPED = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_OTHER_BATCH",
        "A batch that was never published is dropped, since its number is below the last one.",
        "Publish it with a higher number, or under another application's name.",
    )

    # BP5
    UNNAMED_COLUMNS = DoubtRow(
        DoubtSubject.BP5,
        "PBIO_UNFILLED",
        "A run lacks the attributes of `columnAttributes`, so it gets the names of another run.",
        "Read such runs by themselves, with the option `columns`.",
    )
    MIXED_UNITS = DoubtRow(
        DoubtSubject.BP5,
        "PBIO_TWO_MEANINGS",
        "A variable has different units in different runs or steps.",
        "Give `applyUnitSI=true`, or read the runs of each unit by themselves.",
    )
