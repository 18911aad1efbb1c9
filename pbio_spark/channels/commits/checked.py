"""The values that stored JSON may hold, as msgspec types: anyone may have written a commit.

Stored values are refused with PBIO_BAD_LOG, and the arguments of callers (`check_...`) with PBIO_BAD_OPTION.
"""

from __future__ import annotations

import re
from typing import Annotated, Any, Literal, NoReturn, TypeAlias

import msgspec
from msgspec import Meta

from pbio_spark.base.errors import PbioError
from pbio_spark.base.quantities import Duration, span_to_microseconds
from pbio_spark.base.stored_formats import StoredFormat
from pbio_spark.channels.layout import FORMAT_NAME
from pbio_spark.channels.position import Position

MOST = 2**63 - 1
LARGEST = 2**61
"""The largest number of bytes or records: the sum of two still fits an int64."""
EARLIEST, LATEST = -62_135_596_800_000_000, 253_402_300_799_999_999
"""The first and the last moment of the years 1 to 9999, in microseconds since 1970 UTC."""

_LONGEST_NAME = 200
_HALVES = re.compile("[\ud800-\udfff]")

VERIFY = "`pbio space verify` says what else is wrong with the space"
COPY = "put the file back from a copy of the space"
PUT_BACK = f"{COPY}; `pbio space verify` says what else is wrong with it"


Number: TypeAlias = Annotated[int, Meta(ge=0, le=MOST)]
Size: TypeAlias = Annotated[int, Meta(ge=0, le=LARGEST)]
Time: TypeAlias = Annotated[int, Meta(ge=0, le=LATEST)]
"""When something happened in a space, in microseconds since 1970 UTC."""
FormatId: TypeAlias = Annotated[str, Meta(pattern=rf"\A(?:{FORMAT_NAME.pattern})\Z")]
Digest: TypeAlias = Annotated[str, Meta(pattern=r"\A[0-9a-f]{64}\Z")]
Object: TypeAlias = dict[str, Any]
Keep: TypeAlias = Literal["always", "subscribed", "never"] | Number
"""How long events are kept: forever, until all named subscribers acknowledge them, never (the channel is live), or a
number of microseconds."""


def encode(value: object) -> bytes:
    """JSON to be stored. Raises PBIO_BAD_VALUE for text that UTF-8 cannot encode."""
    try:
        return msgspec.json.encode(value)
    except UnicodeEncodeError as error:
        raise PbioError("PBIO_BAD_VALUE", f"the commit would not be readable: {error}") from None


def parse(data: bytes, stored: StoredFormat | None = None) -> Object:
    """The object that JSON holds, which must be of a known version of a stored format, if one is given."""
    try:
        made = msgspec.json.decode(data, type=Object)
    except msgspec.ValidationError as error:
        bad(str(error))
    except msgspec.DecodeError, ValueError, RecursionError:
        bad("not JSON, or only a part of it")
    if stored is not None:
        stored.version_of(made)
    return made


def typed[T](said: Any, kind: type[T], where: str = "") -> T:
    """JSON values as a declared type, which objects among them already have; `where` is their place, for errors."""
    try:
        return msgspec.convert(said, kind)
    except msgspec.ValidationError as error:
        bad(f"{where}: {error}" if where else str(error))


def a_name(text: str) -> str:
    if not is_name(text):
        bad(f"{text[:80]!r} is not a name")
    return text


def a_position(said: Any) -> Position:
    try:
        return Position.parse(typed(said, str, "position"))
    except PbioError as error:
        bad(error.reason)


def is_text(said: Any) -> bool:
    """Whether a value is a string that UTF-8 can encode: JSON also allows lone surrogates."""
    return isinstance(said, str) and not _HALVES.search(said)


def is_name(said: Any) -> bool:
    """Whether a value can be the name of a channel, a producer or a subscriber."""
    return isinstance(said, str) and said.isprintable() and 0 < len(said) <= _LONGEST_NAME


def check_name(text: str, what: str) -> None:
    """Raise PBIO_BAD_OPTION if a channel, a producer or a subscriber cannot have this name."""
    if not is_name(text):
        hint = f"give a string of 1 to {_LONGEST_NAME} characters that can be printed"
        hint += (
            "" if isinstance(text, str) or what != "channel" else "; the name comes first, then the type or the parent"
        )
        raise PbioError("PBIO_BAD_OPTION", f"{repr(text)[:80]} cannot be the name of a {what}", hint=hint)


def check_transaction(transaction: tuple[str, int]) -> None:
    """Raise PBIO_BAD_OPTION unless this is the name of an application and the number of a batch."""
    if not isinstance(transaction, tuple) or len(transaction) != 2:
        shown = str(transaction)[:80]
        raise PbioError("PBIO_BAD_OPTION", f"{shown!r} is not a transaction", hint="a name, and a whole number from 0")
    application, number = transaction
    if not is_text(application) or type(number) is not int or not 0 <= number <= MOST:
        shown = f"{str(application)[:80]!r}, {str(number)[:40]}"
        raise PbioError("PBIO_BAD_OPTION", f"{shown} is not a transaction", hint="a name, and a whole number from 0")


def keep_to_value(keep: Duration) -> Keep:
    """How long events are kept, as commits store it. Raises PBIO_BAD_OPTION."""
    if isinstance(keep, str) and keep in ("always", "subscribed"):
        return keep  # type: ignore[return-value]
    try:
        return span_to_microseconds(keep, "keep")
    except PbioError as error:
        error.hint = "give 'always', 'subscribed', or a duration: seconds, a timedelta, or text such as '7d'"
        raise


def bad(reason: str, hint: str = VERIFY) -> NoReturn:
    raise PbioError("PBIO_BAD_LOG", reason, hint=hint)
