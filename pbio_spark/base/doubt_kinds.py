"""The table of doubts: every kind of doubt, with its code.

A kind is one situation that a user can recognise. The call that finds it chooses the kind, and adds the words that name
the column and the versions. The manual's list of doubts is generated from the sentences here.

>>> row = DoubtKind.PLAIN_CHAR.value
>>> row.code, row.remedy
('PBIO_AMBIGUOUS_MACHINE', 'Give `machine`.')

A doubt is a suspicion that a right job can also raise, so `strict=false` makes a warning of it. Where a value would be
wrong, or a job has not said what it means, raise a `PbioError` instead: no switch turns that off.
"""

from __future__ import annotations

from enum import Enum, unique
from typing import Any, NamedTuple


class DoubtSubject(Enum):
    """The groups of the table, each with its heading in the manual."""

    READING = "Reading versions"
    NUMBERS = "Names and numbers"
    WRITING = "Writing"
    STEPS = "Steps and code"
    VALUES = "Values"
    STREAMS = "Restarts and sinks of streams"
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
    UNNAMED_MEANING = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "A column has had two meanings, and is read as `latest`, without `readerFormat`, or as a type that states no "
        "unit and fits both.",
        "Name the version by a number, an ID or `oldest`, or state the unit. A stream's checkpoint and "
        "`pbio.schemaLocation` also settle it.",
    )
    FORMAT_FITS_TWO_VERSIONS = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "A format without history fits two versions in which a column has different meanings.",
        "Give the entry of `transforms` in the hint, or let the sender make its type with `evolve`.",
    )
    CIRCULAR_HISTORY = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "The steps of a history lead in a circle, so the order of its versions is unknown.",
        "Evolve each format from the one before it.",
    )
    MISSING_ANCESTOR = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "No file describes an older format that a step names, so fields match by name.",
        "Give a file or a `formatStore` that has the format.",
    )
    IMPLIED_UNIT = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "A batch read converts a column to a unit that the given schema does not state.",
        "State the unit in the column's metadata, or give `readerFormat`.",
    )
    UNLINKED_MEANING = DoubtRow(
        DoubtSubject.READING,
        "PBIO_TWO_MEANINGS",
        "No step leads from a format to the version of a stored column or of `readerFormat`, so a field whose meaning "
        "has changed is copied by name.",
        "Link the versions with the entries of `transforms` in the hint.",
    )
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
        "A format leaves a stored column, or one of `readerFormat`, null and brings another field, and no step "
        "explains that.",
        "Give either list of `transforms` in the hint. With `readerFormat`, also `fieldAliases`, `defaults` or "
        "`onUnfilled=ignore`.",
    )
    UNFILLED_IN_MAP = DoubtRow(
        DoubtSubject.READING,
        "PBIO_UNFILLED",
        "No record fills a field inside a map, where that would be an error for other fields.",
        "Correct the name, or give `onUnfilled=warn` or `ignore`.",
    )

    # Names and numbers
    UNFIXED_NUMBER = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "A job names a number that no history fixes, as among unlinked types, so other files may change what it means.",
        "Name the type or its ID.",
    )
    CUT_HISTORY = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "A read names a number or `oldest`, and some files lack the start of the history, so it shifts when the "
        "others expire.",
        "Name the ID, or give a `formatStore` that has the whole history.",
    )
    FIRST_VERSION_WITHOUT_RECORDS = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "The records are called `record`, and `record@1` or `oldest` has none, and other names or meanings than the "
        "stored rows. The folder may be a copy that brought its history, or have lost its first files.",
        "Name an ID, or the copy's own number.",
    )
    NUMBER_SKIPS_IMPLIED_STEP = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "No declared step leads to a channel's first type, so its number has passed to a later type, in which a field "
        "has another meaning.",
        "Name the ID.",
    )
    NUMBER_OUTSIDE_READ = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "A write, a handler, a handle or a Kafka serializer names a number that a read would doubt, or would take for "
        "another type. A write to a folder whose number no history fixes has the first doubt of this group instead.",
        "Name the type or its ID.",
    )
    ROOT_BEFORE_CHANNEL = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "Another channel of the space has stored a predecessor of this channel's first type, so numbers and `oldest` "
        "count from that.",
        "Name the type or its ID.",
    )
    STEP_TO_LATEST = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "A written step leads to `latest`, which gives a column a unit or a changed meaning that the rows do not "
        "state.",
        "Name the type or its ID in `to`.",
    )
    TABLE_TAKES_SENDERS_NUMBER = DoubtRow(
        DoubtSubject.NUMBERS,
        "PBIO_UNSTABLE_NUMBER",
        "A written step only adds columns, under its parent's name, in a folder without the parent's records.",
        "Give the rows a `formatName` of their own.",
    )

    # Writing
    ROWS_FIT_TWO_VERSIONS = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_AMBIGUOUS_VERSION",
        "Written rows fit two versions in which a column has different meanings.",
        "Say which they have, with `writeFormat` or `transforms`.",
    )
    STORED_ROWS_OF_UNKNOWN_VERSION = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_AMBIGUOUS_VERSION",
        "Rows of a channel that was read without a number or ID are appended to a folder without a history. A column "
        "has had two meanings, and the stored rows do not say which they have.",
        "Read as the version that they have, or confirm the new one once with `writeFormat`.",
    )
    READ_BACK_DIFFERS = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_AMBIGUOUS_VERSION",
        "A column without a tag or a unit is written in another meaning than a read without `readerFormat` gives it.",
        "Read with `readerFormat`, or confirm the version with `writeFormat`.",
    )
    STEP_APPLIED_TWICE = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_AMBIGUOUS_VERSION",
        "The changes of a written step have already led to its parent, and would apply once more.",
        "Name the version in `to`.",
    )
    TAG_CONFLICT = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_TAG_CONFLICT",
        "A column's tag names a version in which it has another meaning than in the version that is written, and the "
        "write neither [converts nor refuses it](versions.md#version-tags).",
        "Give the same version as `readerFormat` and `writeFormat`.",
    )
    MIXED_TAGS = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_TAG_CONFLICT",
        "Columns that were read as several versions overwrite a whole folder, or go to a format store, as a version "
        "of it in which one has another meaning. An append fails instead.",
        "Read them as one version, with `readerFormat`.",
    )
    CONVERTED_BY_TAG = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_TAG_CONFLICT",
        "A write [converts a column by its tag](versions.md#version-tags), although the job may have converted it "
        "already.",
        "Follow the remedy in the hint that fits the rows.",
    )
    HISTORY_LOST = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_LOST",
        "A write loses a history or a unit of its rows, or of the rows that it replaces.",
        "Give `writeFormat` or `transforms`.",
    )
    STRAY_TYPE = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_LOST",
        "Written rows share most of their field names with a version in the target, but become an unlinked type.",
        "Link them with `writeFormat` or `transforms`.",
    )
    COMPUTED_WITHOUT_UNIT = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_LOST",
        "A computed column has the name of one that was read with a unit, and neither it nor the target states a unit.",
        "State the unit in `writeFormat`, or rename the column.",
    )
    HISTORY_DISTURBS_TARGET = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_CHANGED",
        "The history of written rows changes what stored rows or a number mean in the target, or is left out for that "
        "reason.",
        "Give `writeFormat` or `transforms`.",
    )
    FLOATS_FOR_INTEGERS = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_CHANGED",
        "A written column has floats where the stored rows have integers.",
        "Cast it by giving the stored version as `writeFormat`.",
    )
    END_LOST = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_CHANGED",
        "After a write, `latest` or `oldest` would no longer resolve in the target.",
        "Link the rows with `writeFormat` or `transforms`.",
    )
    NEW_PREDECESSOR = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_CHANGED",
        "A write or an evolution puts a version before a known one, whose number then moves.",
        "Convert the older records in their read, or make that one call without `strict=all`.",
    )
    SECOND_SUCCESSOR = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_HISTORY_CHANGED",
        "A write or an evolution gives a version a second successor of the same name.",
        "Evolve from the latest version, or make that one call without `strict=all`.",
    )
    CORRECTION_LOST = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_TWO_PROGRAMS",
        "Rows were read with an entry that replaces a stored program, and would bring that program to another target.",
        "Give the corrected result of `evolve` as `writeFormat`.",
    )
    OTHER_UNIT_IN_TABLE = DoubtRow(
        DoubtSubject.WRITING,
        "PBIO_UNIT_CONFLICT",
        "A field goes into a Delta or Iceberg column of another unit.",
        "Read all sources with the same `readerFormat`, or with the table's schema.",
    )

    # Steps and code
    TWO_PROGRAMS = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_TWO_PROGRAMS",
        "Two stored programs for one step give a column different values.",
        "Choose one, by an entry with `from` and `to`.",
    )
    STORED_STEP_WINS = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_UNUSED_TRANSFORM",
        "An entry of `transforms` is not used, since a stored step fills its column.",
        "Give the entry `from` and `to`.",
    )
    TYPE_WITHOUT_ENTRY = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_TWO_MEANINGS",
        "`transforms` changes the meaning of a field, and has no entry for another type with that field.",
        "Add an entry with that type as `from` or `to`.",
    )
    ENTRY_SKIPS_STEP = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_TWO_MEANINGS",
        "An entry without `from` and `to` copies a column past a step that changes its meaning.",
        "Give the entry `from` and `to`.",
    )
    DOUBTFUL_SCALE = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_DOUBTFUL_SCALE",
        "An expression of a step mixes scales, or has a constant beside a decimal or a time. Or an entry without "
        "`from` and `to` risks a value otherwise, as by cutting off a fraction or guessing a unit.",
        "Make the correction in the hint, or write a cast.",
    )
    SUSPECT_SCALE = DoubtRow(
        DoubtSubject.STEPS,
        "PBIO_DOUBTFUL_SCALE",
        "A step's program is written to copy between decimals of different scales.",
        "Leave the field to `changes`, or write a cast.",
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

    # Values
    ARRAY_CUT = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_RESIZED_ARRAY",
        "An entry of `transforms` cuts a fixed array that no entry names.",
        "Order the cut with the entry in the hint, or read the older version.",
    )
    ARRAY_PADDED = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_RESIZED_ARRAY",
        "A step pads a fixed array with zeros.",
        "Give the entry in the hint, or nullable elements, as in `(*int16)[3]`.",
    )
    VALUE_WRAPPED = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_VALUE_BEYOND_TYPE",
        "A program assigns an integer a value beyond its range.",
        "Read the sender's version, or let the program limit or cast the value.",
    )
    ENUMERATION_RENUMBERED = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_DOUBTFUL_CODE",
        "A read meets a number that a program copies into an enumeration where it has another name.",
        "Read the sender's version, or correct the step.",
    )
    NUMBER_RESCALED = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_DOUBTFUL_SCALE",
        "A read meets a value that a program copies between decimals of different scales.",
        "Read the sender's version, or correct the step.",
    )
    NAME_TO_DEFAULT = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_VALUE_BEYOND_TYPE",
        "The reader's class lacks a name of an enumeration, and its default takes the place.",
        "Add the name to the class, or give the type as JSON with a `default`.",
    )
    NAME_UNKNOWN_TO_READER = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_VALUE_BEYOND_TYPE",
        "A value is a name that the reader's enumeration lacks.",
        "Read the sender's version, or give the step an `upgrade` that replaces the name.",
    )
    VALUE_BEYOND_UNSIGNED = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_VALUE_BEYOND_TYPE",
        "A value does not fit the reader's unsigned field, such as 300 for `uint8` or -5 for `uint32`.",
        "Read the sender's version, or a type in which the field is wider or signed.",
    )
    LARGE_FLOAT_TO_DEFAULT = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_VALUE_BEYOND_TYPE",
        "A float is too large for a decimal, which gets its default.",
        "Read the older version, or order that default with `defaults`.",
    )
    FLOAT_TO_NULL = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_VALUE_BEYOND_TYPE",
        "A float is NaN or too large for a decimal, which gets null.",
        "Read the older version to see those floats.",
    )
    UNREADABLE_VALUE = DoubtRow(
        DoubtSubject.VALUES,
        "PBIO_BAD_VALUE",
        "A written value is a number that its enumeration has no name for, or text that is not UTF-8.",
        "Correct the value, add the name, or make the field binary.",
    )

    # Restarts and sinks of streams
    MEANING_CHANGED = DoubtRow(
        DoubtSubject.STREAMS,
        "PBIO_MEANING_CHANGED",
        "A restart gives a stream's column another unit or meaning.",
        "Give the earlier `readerFormat`, or state the unit. To change the meaning, renew the checkpoint and the "
        "table.",
    )
    OUTDATED_FILE_TAG = DoubtRow(
        DoubtSubject.STREAMS,
        "PBIO_MEANING_CHANGED",
        "A stream of files keeps the meaning of a column, but its tag names a version with another.",
        "Give `readerFormat`, or use `pbio.schemaLocation`.",
    )
    OUTDATED_CHANNEL_TAG = DoubtRow(
        DoubtSubject.STREAMS,
        "PBIO_TAG_CONFLICT",
        "A stream of a channel keeps the meaning of a column, but its tag names a version with another.",
        "Give `readerFormat`.",
    )
    CHECKPOINT_BEHIND_TABLE = DoubtRow(
        DoubtSubject.STREAMS,
        "PBIO_OTHER_BATCH",
        "A sink's table has later batches than the checkpoint, so the sink drops rows.",
        "Restore or renew the checkpoint and the table together.",
    )
    BATCH_HAS_GROWN = DoubtRow(
        DoubtSubject.STREAMS,
        "PBIO_OTHER_BATCH",
        "A repeated batch has more rows than when the sink wrote it.",
        "Run it with the query that wrote it, or give `failOnDataLoss=false`.",
    )

    # Files that arrive in a stream
    READ_AGAIN = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_READ_AGAIN",
        "A batch would deliver records again, as from a copied or rewritten file.",
        "Remove the copy, have the file sent again whole, or give `acceptDoubts=repeats`.",
    )
    ROWS_GONE = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_ROWS_GONE",
        "A file was removed, replaced or cut while the stream was waiting for its rest, or had planned a batch with "
        "it.",
        "Have the file sent again whole, or give `acceptDoubts=vanished`.",
    )
    LATE_FILE = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_LEFT_OUT",
        "An unread file is left out, since it is older than the default of `maxFileAge`.",
        "Give `maxFileAge`.",
    )
    DAMAGED_REST = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_BAD_ITEM",
        "A file has a zeroed sector, or corrupt bytes that an earlier run has passed over, and all that follows is "
        "left out.",
        "Have the file sent again to the same path, or give `ignoreCorruptFiles`.",
    )
    STRUCT_RESIZED = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_DOUBTFUL_LAYOUT",
        "A struct has another size than when its files were read.",
        "Keep the earlier struct for these files, renew the checkpoint and the table, or give `acceptDoubts=lengths`.",
    )
    LOGS_FIT_OTHER_SIZE = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_DOUBTFUL_LAYOUT",
        "Finished logs end inside a record, and fit records of another size.",
        "Give these logs their own struct, correct the header, or give `acceptDoubts=lengths`.",
    )
    LOG_IS_TEXT = DoubtRow(
        DoubtSubject.ARRIVALS,
        "PBIO_DOUBTFUL_LAYOUT",
        "A C log is text, such as an error page.",
        "Leave the file out, or give `acceptDoubts=lengths`.",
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
    PLAIN_CHAR = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_AMBIGUOUS_MACHINE",
        "A struct has a number of type `char`, and is read without `machine`.",
        "Give `machine`.",
    )
    UNNAMED_SYSTEM = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_AMBIGUOUS_MACHINE",
        "`machine` names only a processor, and the struct has another layout on Linux.",
        "Name the system too, as in `riscv64-linux-gnu`.",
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
    LARGER_STRUCT_FILLS_FILE = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "The records that `recordCount` counts would fill the file if the struct were larger.",
        "Check the machine and the packing, or add the missing members. The hint says how to accept a trailer.",
    )
    BYTES_AFTER_COUNT = DoubtRow(
        DoubtSubject.C_LOGS,
        "PBIO_DOUBTFUL_LAYOUT",
        "The bytes after the records that a file's header counts may hold more records.",
        "Correct the count in the file; or, if the rest is a trailer, end `recordCount` with `+0`.",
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
    CHANNELS_DIFFER = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_TWO_MEANINGS",
        "Several channels are read together, and their types differ in the meaning of a column.",
        "Give `readerFormat`.",
    )
    UNNAMED_SUBSCRIPTION = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_TWO_MEANINGS",
        "A subscription names no version, and a field had another meaning before the channel evolved.",
        "Subscribe on a handle from `create_channel` with the version, or give the handler its type.",
    )
    MODULATOR_SEES_OTHER_TYPE = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_TWO_MEANINGS",
        "The type of a modulator's handler is no version of the channel, and has other units or meanings than the "
        "version that the modulator sees.",
        "Give the handler that version, or use `filter` in place of the modulator.",
    )
    NEW_CODE_SEES_OTHER_MEANING = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_TWO_MEANINGS",
        "New code reads a field that had another meaning in the version which its program, or the code that it "
        "replaces, has used.",
        "Derive under a new name, from a handle that names the version.",
    )
    CODE_OF_OLD_HANDLE = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_TWO_MEANINGS",
        "New code sees a later version than that of its handle, and reads a field that has another meaning there.",
        "Derive under a new name, from a handle that names the version.",
    )
    KEPT_CODE_SEES_OTHER_MEANING = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_TWO_MEANINGS",
        "Code at the sources keeps its version, and reads a field that has another meaning for the program that now "
        "gives it.",
        "Give the code a new name, or use a handle of the kept version.",
    )
    STALE_STATE = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_STALE_STATE",
        "Replaced code keeps its state, which comes from a field whose meaning has changed.",
        "Declare other state, or derive under a new name.",
    )
    HANDLE_SUPERSEDED = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_VERSION_MOVED",
        "A subscription gets other meanings than its handle names, as after another program's evolution.",
        "Give the handler its type, or open the channel again with `create_channel` and the version that you mean.",
    )
    SUBSCRIBER_MOVED = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_VERSION_MOVED",
        "The handle from `evolve_channel` moves a named subscriber to other names or meanings.",
        "Give the handler its type, or subscribe on a handle that names the version.",
    )
    PLAIN_TYPE_FITS_TWO_VERSIONS = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_VERSION_MOVED",
        "`evolve_channel` is given a type without history that fits two meanings.",
        "Leave the type out, and take the handle from `create_channel` with the version.",
    )
    EVENTS_MAY_FIT_TWO_VERSIONS = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_AMBIGUOUS_VERSION",
        "Published rows fit two versions, between which a change of meaning is only suspected.",
        "Name their version with `format=` or `writeFormat`, or give the columns their units.",
    )
    EVENT_BEYOND_TYPE = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_VALUE_BEYOND_TYPE",
        "An event of an earlier version or another format has a value that the channel's type cannot hold.",
        "Correct the value, or evolve the channel to a type that holds it.",
    )
    KEPT_EVENT_BEYOND_TYPE = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_CANNOT_EVOLVE",
        "A channel evolves to a type that cannot hold a kept value, as in an unsigned field, an enumeration or a "
        "`float32`.",
        "Keep the field's type, give an `upgrade` that replaces such values, or let the events expire.",
    )
    STEP_WITHOUT_INVERSE = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_CANNOT_EVOLVE",
        "A channel with events evolves by a step that only resembles a copy or a conversion, and has no inverse. "
        "Subscribers of the new version get null for old events.",
        "Give the step an `upgrade`.",
    )
    EVENTS_MISSED = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_EVENTS_GONE",
        "A reader misses events, as when code traps on them, its subscriber has expired, or a live source breaks the "
        "protocol.",
        "Accept the loss with `fail_on_loss=False`, in Spark `failOnDataLoss=false`.",
    )
    START_BEFORE_MODULATOR = DoubtRow(
        DoubtSubject.CHANNELS,
        "PBIO_EVENTS_GONE",
        "A new subscriber with a modulator starts at stored events, for which the modulator has not run.",
        "Use `filter` in place of the modulator, or start from `latest`.",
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
