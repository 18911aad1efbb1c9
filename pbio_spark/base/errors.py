"""The exception class of this package: a stable code, a reason, and the facts that help to locate the problem.

Spark carries errors from its Python processes as text, so the text itself starts with the code and includes the facts.

    >>> print(PbioError("PBIO_BAD_BODY", "the body ends inside its header", file="a.ffs", offset=19))
    [PBIO_BAD_BODY] the body ends inside its header
      at: a.ffs, offset 19
"""

from __future__ import annotations

import errno
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple, Self

from ecode.support.escaping import printable, printable_lines
from ecode.support.remedies import recall_hint
from ecode.support.tracebacks import CodedError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.base.url_secrets import hide_url_secrets

CODES: dict[str, str] = {
    # formats
    "PBIO_BAD_BODY": "A format body breaks a rule of the format; it is corrupt or hostile.",
    "PBIO_BAD_HEADER": "A C header does not compile, or lacks the struct or the member that is named.",
    "PBIO_BAD_ID": "A format ID has no known version, has the wrong length, or does not belong to its body.",
    "PBIO_BAD_LAYOUT": "A structure description cannot be a format: sizes, offsets or names contradict each other.",
    "PBIO_BAD_NAME": "The name of a column contains a NUL character.",
    "PBIO_BAD_OPT_INFO": "An opt-info block of a format (notes on fields, a transform, a template) is malformed.",
    "PBIO_BAD_TYPE": "The JSON of a record type names something unknown or has the wrong form.",
    "PBIO_BAD_TYPE_STRING": "The type string of a field does not follow the grammar or names something unknown.",
    "PBIO_CANNOT_MERGE": "Versions of one format give a field types or units that no single column can hold.",
    "PBIO_FORMAT_CONFLICT": "Two different format bodies claim the same format ID.",
    "PBIO_RECURSIVE_FORMAT": "A structure contains itself, and no option limits how deep its columns may go.",
    "PBIO_SCHEMA_TOO_LARGE": "A format expands to more columns, or deeper ones, than a table may have.",
    "PBIO_UNKNOWN_MACHINE": "No machine with that name is known.",
    "PBIO_UNSUPPORTED_TYPE": "A type has no counterpart on the other side.",
    # columns
    "PBIO_AMBIGUOUS_NAME": "A wanted name matches several fields that differ only in case, and none exactly.",
    "PBIO_CANNOT_BE_NULL": "A value is null, or no column fills a field, and the format cannot represent nulls.",
    "PBIO_BAD_PROGRAM": "A filter or transform does not compile for the records that it should run on.",
    "PBIO_REJECTED": "Records of a format match none of the reader schemas.",
    "PBIO_TRAP": "A filter or transform fails on a record: a division by zero, an index out of range, and so on.",
    "PBIO_VALUE_BEYOND_TYPE": "A value of a record does not fit the type of its column.",
    "PBIO_INCOMPATIBLE_TYPE": "No conversion between the types of a column and its field keeps every value.",
    "PBIO_UNKNOWN_COLUMN": "A column is missing, or the format to write has no field for it.",
    # doubts: warnings, and errors under `strict`
    "PBIO_AMBIGUOUS_VERSION": "Written rows fit two versions, in which a column has different meanings.",
    "PBIO_AMBIGUOUS_MACHINE": "The values of a C struct depend on the machine that wrote them, which is not named.",
    "PBIO_DOUBTFUL_LAYOUT": "A C struct may not fit its records, as a comment in its header or a length suggests.",
    "PBIO_TAG_CONFLICT": "Written columns were read as a version in which they mean something else than in the target.",
    "PBIO_HISTORY_LOST": "An overwrite would replace rows without the history or a unit that they have.",
    "PBIO_HISTORY_CHANGED": "A write would change what stored rows, `oldest` or a number mean in its target.",
    "PBIO_UNSTABLE_NUMBER": "A number such as `trip@2`, or `oldest`, may mean another version among other files.",
    "PBIO_DOUBTFUL_CODE": "E-code is valid, but C reads it otherwise than it looks, as with `10 < x < 20` or `10^3`.",
    "PBIO_DOUBTFUL_SCALE": "An expression combines stored numbers of different scales, or may cut off a fraction.",
    "PBIO_UNIT_CONFLICT": "A value goes into a field, or a column of Delta or Iceberg, that states another unit.",
    "PBIO_TWO_MEANINGS": "A column has had two meanings, and the read does not say which one it wants.",
    "PBIO_TWO_PROGRAMS": "Formats of one version carry programs for the same step that give different values.",
    "PBIO_UNUSED_TRANSFORM": "An entry of `transforms` is not used, because it lacks `from` and `to`.",
    "PBIO_MEANING_CHANGED": "A restart gives a column of a stream another meaning than in its earlier rows or its tag.",
    "PBIO_SPLIT_COLUMN": "A format that no step explains leaves a column null, and brings another field.",
    "PBIO_VERSION_MOVED": "A handle moves a named subscriber, or its rows, to other names or another meaning.",
    "PBIO_STALE_STATE": "Replaced code keeps state that was computed from a field with another meaning.",
    # wire
    "PBIO_BAD_ATTRIBUTES": "An attribute list is malformed, does not fit an index block, or the file has no index.",
    "PBIO_BAD_COMPRESSION": "A compressed file is corrupt: it cannot be decompressed, or fails its codec's checksum.",
    "PBIO_BAD_INDEX": "An index block, or a sidecar index, contradicts the file.",
    "PBIO_BAD_ITEM": "The file is corrupt between its records; `resync` finds the next valid one.",
    "PBIO_BAD_POINTER": "A pointer in a record leads out of it, or its target does not fit into the record.",
    "PBIO_BAD_RECORD": "A record's header contradicts the record or its format.",
    "PBIO_BAD_STRING": "A string in a record has no end, or is not text in the requested encoding.",
    "PBIO_FORMULA": "Text for a CSV file would run as a formula in a spreadsheet; nothing was written.",
    "PBIO_BAD_VALUE": "A value does not fit the format, or exceeds a limit of the channel.",
    "PBIO_CANNOT_APPEND": "An append and its file differ in having an index, or in their compression.",
    "PBIO_DELETED_ROWS": "A Parquet file to convert has rows that its Delta table has deleted or replaced.",
    "PBIO_NOT_FFS": "The file is not an FFS file, or the folder holds files of another format.",
    "PBIO_RECORD_EXPANDS": "A record decodes to more than 16 MB and 64 times its size, by shared pointers or counts.",
    "PBIO_RECORD_TOO_LARGE": "A record has more bytes than can be read or written at once.",
    "PBIO_TRUNCATED": "The file ends inside an item, a compressed frame, or an index block still being written.",
    "PBIO_UNKNOWN_FORMAT": "A record or an option refers to an unknown format, by its ID or its name.",
    # Kafka
    "PBIO_KAFKA": "Kafka's brokers cannot be reached, or refuse a request; the error quotes them.",
    # BP5
    "PBIO_ARRAY_TOO_LARGE": "An array of a BP5 step is larger than a row or a batch can hold.",
    "PBIO_BAD_BP5": "A BP5 folder is corrupt; the error names the file, and the step, writer and variable if known.",
    "PBIO_NOT_BP5": "The folder was not written by ADIOS2's BP5 engine, or by an unsupported version of it.",
    "PBIO_UNSUPPORTED_BP5": "A BP5 folder uses an unsupported feature, such as the layout before ADIOS2 2.9.",
    "PBIO_UNSUPPORTED_OPERATOR": "Data was compressed by an unsupported operator.",
    # explore
    "PBIO_MISSING_EXTRA": "A function needs a library that comes with an optional extra of this package.",
    # channels
    "PBIO_BAD_LOG": "A file of a channel space or a write's receipt is corrupt, missing or out of place.",
    "PBIO_CANNOT_CREATE": "The store cannot create a file whole, or only if it is new, as channels and streams need.",
    "PBIO_CANNOT_EVOLVE": "A new type would not serve an event, a derived channel or an earlier type of a channel.",
    "PBIO_CHANNEL_EXISTS": "A channel with that name already exists.",
    "PBIO_EVENTS_GONE": "A subscriber lacks events: they were removed or dropped, or its code could not read them.",
    "PBIO_OUT_OF_ORDER": "The events of a producer are not in the order of their sequence numbers.",
    "PBIO_NO_ADAPTER": "The optional JVM adapter cannot be compiled for this Spark.",
    "PBIO_BAD_SETUP": "Java or the kernel cache cannot be used, or `ecode` or `morph` is another project's package.",
    "PBIO_SPARK_VERSION": "This version of Spark cannot do what was asked.",
    "PBIO_OTHER_PYTHON": "Spark starts a Python other than the one that runs the program.",
    "PBIO_CONCURRENT_WRITE": "Another job overwrites the same rows at the same time; this write has not happened.",
    "PBIO_OTHER_BATCH": "A batch has the number of a batch that was written, but other rows.",
    "PBIO_NOT_DELIVERED": "Events are published, but some subscribers have not acknowledged them in time.",
    "PBIO_OVERWRITES_ITSELF": "A query overwrites files that it reads, or would erase what its read has left out.",
    "PBIO_NOT_EMPTY": "A folder for a new channel space, a new table or an overwrite holds other files.",
    "PBIO_NO_PERMISSION": "The file system does not let this program read or write there.",
    "PBIO_NO_ROOM": "A file does not fit: the disk is full, or a quota is used up.",
    "PBIO_OUTCOME_UNKNOWN": "A write fails and may or may not have happened; the hint says how to repeat it.",
    "PBIO_CONCENTRATOR": "No concentrator serves the space, another one already does, or it cannot listen.",
    "PBIO_LIVE": "A live channel is used where only a durable one can be, or a process cannot listen for live events.",
    "PBIO_NO_SPACE": "The folder is not a channel space.",
    "PBIO_UNKNOWN_CHANNEL": "The channel does not exist or has been dropped.",
    # gateways
    "PBIO_BAD_MESSAGE": "A Grid message is not XML, or breaks a rule of the protocol.",
    "PBIO_DISCONNECTED": "The connection to a peer of a gateway has ended, or the peer has ended the subscription. "
    "Or a sender is closed, or a forked child uses a sender or a writer of its parent.",
    "PBIO_NO_REPLY": "A Grid peer did not answer a request in time.",
    "PBIO_OPEN_GATEWAY": "A gateway would listen beyond loopback, and its configuration does not say who may publish.",
    "PBIO_UNNAMED_PRODUCER": "Grid events have sequence numbers, but their producer has no name of its own.",
    "PBIO_REFUSED": "A Grid peer refused a request, or could not make an event; the error quotes it.",
    "PBIO_BAD_STREAM": "A peer of a gateway sends something other than a thin stream, or an inconsistent stream.",
    "PBIO_LIMIT": "A peer of a gateway exceeds one of its limits; the hint names it.",
    "PBIO_NOT_LISTENING": "A gateway cannot listen at an address, or nothing listens at the address to send to.",
    "PBIO_UNKNOWN_STONE": "A thin stream is for a stone that the gateway does not have.",
    # source
    "PBIO_BAD_OFFSET": "A position or a stream's offset belongs to another source or space, or is after the end.",
    "PBIO_BAD_PATH": "A path is empty, a root, a home or the working directory, or is not a path.",
    "PBIO_BAD_SCHEMA_LOCATION": "The schema at `pbio.schemaLocation` is corrupt, or of a later release.",
    "PBIO_FILE_SYSTEM": "A file system fails or cannot be used; the error quotes it.",
    "PBIO_BAD_OPTION": "An option has an invalid value.",
    "PBIO_BAD_PARTITIONS": "The `k=v` folders of a path contradict each other, or a value does not fit its column.",
    "PBIO_CHANNEL_SPACE": "The folder is a channel space: read and write its channels.",
    "PBIO_CHECKSUM": "The bytes of a file do not match its checksum.",
    "PBIO_FILE_CHANGED": "A file was replaced or rewritten while a query reads it, so its rows would be mixed.",
    "PBIO_LEFT_OUT": "A read would leave out a subfolder, or a column that appears beyond `scanLimit`. "
    "As a warning, it names files older than `maxFileAge`.",
    "PBIO_NAME_COLLISION": "Two columns have the same name, or names that differ only in case.",
    "PBIO_NEW_COLUMNS": "A running stream with `pbio.schemaLocation` needs more columns; a new `load()` has them.",
    "PBIO_NEW_FORMAT": "A stream meets a new format, and `onNewFormat` is `fail`.",
    "PBIO_NO_PATH": "No path, table or option says what to read, or where to write.",
    "PBIO_NO_SCHEMA": "The columns are unknown: no schema is given and no format is found.",
    "PBIO_PATH_EXISTS": "A write in the default save mode finds that its path already exists.",
    "PBIO_PATH_NOT_FOUND": "The file or folder does not exist.",
    "PBIO_READ_AGAIN": "A file has records that a stream has delivered before, and would deliver again.",
    "PBIO_ROWS_GONE": "Rows that were seen in a file are gone: it was removed, truncated or overwritten meanwhile.",
    "PBIO_SCAN_CUT": "The adapter has ended a scan early, as for a limit, but the query needs more of its rows.",
    "PBIO_SEVERAL_FORMATS": "Several formats or record types fit, and none of them was chosen.",
    "PBIO_UNEXPECTED_NULL": "A record has no value for a column that the user's schema declares NOT NULL.",
    "PBIO_UNFILLED": "No record fills a column, a record would lose a value, or a name or a program has no use.",
    "PBIO_UNKNOWN_OPTION": "The option does not exist.",
    "PBIO_STORED_CREDENTIAL": "Spark would keep a credential in its catalog, its event log or a checkpoint.",
    "PBIO_UNSUPPORTED_OPERATION": "A statement or a function of Spark does not work on this table; nothing changed.",
    "PBIO_USE_A_CHANNEL": "A stream cannot write to a folder of this file system: a batch might appear twice.",
}
"""The code of every error of this package, with one line of meaning. A test finds missing codes."""

_QUOTING = ("_BAD_PROGRAM", "_BAD_TRANSFORM", "_TRAP", "_REJECTED", "_CANNOT_EVOLVE")
"""The codes whose reason may go on with lines of a program, or with the explanation of a match."""


class BadRow(NamedTuple):
    """The row that an error's reason begins with, and the rest of that reason.

    Attributes:
        is_subject: whether the problem continues a sentence about the row, as in "row 3 has no 'x'".
    """

    number: int
    problem: str
    is_subject: bool


class PbioError(CodedError):
    """An error in PBIO data or in a request for it. That of a missing path is a `FileNotFoundError` too.

    Attributes:
        code: stable and searchable, one of `CODES`.
        reason: what is wrong, in one sentence.
        file: the path or URL of the file.
        offset: the position in the file (or in the buffer, when there is no file), in bytes.
        format: the name or the hexadecimal ID of the format.
        field: the path of the field, such as `$.a[3].b`.
        hint: what to do about it.
        record: the ordinal of the record in the file, from 0, or words that say where it is.
    """

    _row: BadRow | None = None  # `at_row` sets it, for the callers in this package.

    def __init__(
        self,
        code: str,
        reason: str,
        *,
        file: str | None = None,
        offset: int | None = None,
        format: str | None = None,  # noqa: A002 - the project's word for the thing
        field: str | None = None,
        hint: str | None = None,
    ) -> None:
        self.code = code
        self.reason = reason
        super().__init__(self.code, self.reason)
        self.file = file
        self.offset = offset
        self.format = format
        self.field = field
        self.hint = hint
        self.record: int | str | None = None

    def at(
        self,
        *,
        file: str | None = None,
        offset: int | None = None,
        format: str | None = None,  # noqa: A002
        field: str | None = None,
        record: int | str | None = None,
    ) -> Self:
        """Add facts that an outer layer knows; facts already set do not change.

        >>> print(PbioError("PBIO_BAD_BODY", "no end", offset=3).at(file="a.ffs", offset=99))
        [PBIO_BAD_BODY] no end
          at: a.ffs, offset 3
        """
        self.file = self.file if self.file is not None else file
        self.offset = self.offset if self.offset is not None else offset
        self.format = self.format if self.format is not None else format
        self.field = self.field if self.field is not None else field
        self.record = self.record if self.record is not None else record
        return self

    def __str__(self) -> str:
        place = [
            self.file,
            f"record {self.record}" if isinstance(self.record, int) else self.record,
            None if self.offset is None else f"offset {self.offset}",
            None if self.format is None else f"format {self.format}",
            None if self.field is None else f"field {self.field}",
        ]
        known = ", ".join(text for text in place if text is not None)
        reason = printable_lines(self.reason) if self.code.endswith(_QUOTING) else printable(self.reason)
        lines = [f"[{self.code}] {reason}"]
        lines += [f"  at: {printable(known)}"] if known else []
        lines += [f"  hint: {printable(spell_hint(hint))}"] if (hint := recall_hint(self)) else []
        return hide_url_secrets("\n".join(lines))

    def __reduce__(self) -> tuple[Callable[..., PbioError], tuple[Any, ...]]:
        return _rebuild, (type(self), self.code, self.reason, dict(self.__dict__))


class PathNotFoundError(PbioError, FileNotFoundError):
    """A path does not exist. The code is PBIO_PATH_NOT_FOUND, or one that says what is missing, such as PBIO_NO_SPACE.

    Only the caller of a file system knows whether a missing file is an error. So the functions that open, list or
    locate files never raise this class, which their callers would take for the system's own `FileNotFoundError`.
    As in Python, it is not for a loop of links, or for a folder in place of a file.
    """

    errno = errno.ENOENT
    strerror = property(lambda self: self.reason)
    filename = property(lambda self: self.file)


class LimitError(PbioError):
    """The data may well be valid, but exceeds a limit of this package. It is never tolerated as a corrupt file."""


class StillOpenError(PbioError):
    """A sender has a file open, and the store shows its end only once it is closed. A stream waits for that."""


def after_record(ordinal: int) -> str:
    """The place after a number of records.

    >>> after_record(3), after_record(0)
    ('after record 2', 'before the first record')
    """
    return f"after record {ordinal - 1}" if ordinal else "before the first record"


def path_to_text(steps: Iterable[str | int]) -> str:
    """The path of a value for people: the names of fields, and the indices of elements.

    >>> path_to_text(("a", 3, "unit price"))
    '$.a[3]["unit price"]'
    """
    return "$" + "".join(map(step_to_text, steps))


def step_to_text(step: str | int) -> str:
    """One step of a path."""
    if isinstance(step, int):
        return f"[{step}]"
    return f".{step}" if step.isidentifier() else '["' + step.replace('"', '\\"') + '"]'


def _rebuild(cls: type[PbioError], code: str, reason: str, facts: dict[str, Any]) -> PbioError:
    error = cls.__new__(cls, code, reason)
    Exception.__init__(error, code, reason)
    error.__dict__.update(facts)
    return error
