"""The options of a subscriber."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, TypeAlias, TypedDict

from ecode.support.remedies import Remedy
from pbio_spark.base.doubts import Strict
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import boolean, one_of, parse_keyword
from pbio_spark.base.quantities import Duration, Size, parse_duration
from pbio_spark.channels.position import Position
from pbio_spark.channels.presence.missed import LossPolicy
from pbio_spark.channels.times import to_microseconds
from pbio_spark.channels.types import is_event_type
from pbio_spark.formats.spellings import is_label

if TYPE_CHECKING:
    from pbio_spark.channels.subscribe.delivered import Event

OnError: TypeAlias = "Callable[[Event, Exception], object]"
"""Takes an event on which a handler has raised, and the exception."""

Start: TypeAlias = "str | Position | datetime"
"""`earliest`, `latest`, a position as such or as text like `12.0.7`, or a time of publication."""


class _DefaultStart(str):
    """Equal to the word, but told apart from it by identity."""

    __slots__ = ()


DEFAULT_START = _DefaultStart("latest")

_PARSERS = {
    "mode": one_of("FAILFAST", "DROPMALFORMED"),
    "on_reject": one_of("fail", "drop"),
    "on_unfilled": one_of("fail", "warn", "ignore"),
    "arrays": one_of("list", "numpy"),
    "fail_on_loss": boolean,
    "skip_blocks": boolean,
    "checksums": boolean,
}


@dataclass(frozen=True, slots=True)
class SubscriptionOptions:
    """The options of a subscriber: the keywords of `Channel.subscribe` after `handlers` and `name`.

    Attributes:
        skip_blocks: whether events that the filter refuses, by the footers of their files, are skipped unread.
        is_new: whether the name is new, so that there is nothing to resume.
        version: the ID of the version in which it reads what filters at the sources pass on; None for theirs.
        strict: that of its space.
        left_at: where the name left off with other code, if it is new with this code or with none;
            it starts no later.
        has_modulator: whether it has given the code of its channel, so that a start may lie in the parent.
    """

    start: Start
    filter: str | None
    mode: Literal["FAILFAST", "DROPMALFORMED"]
    on_reject: Literal["fail", "drop"]
    on_unfilled: Literal["fail", "warn", "ignore"] | None
    fail_on_loss: bool
    expire_after: Duration
    skip_blocks: bool = True
    is_new: bool = False
    version: str | None = None
    strict: Strict | None = None
    on_error: OnError | None = None
    left_at: Position | None = None
    arrays: Literal["list", "numpy"] = "list"
    has_modulator: bool = False
    checksums: bool = True

    @property
    def loss_policy(self) -> LossPolicy:
        return LossPolicy(self.strict, self.fail_on_loss)

    def __post_init__(self) -> None:
        if isinstance(self.start, str) and not self.start.islower():  # `DEFAULT_START` must keep its identity
            object.__setattr__(self, "start", self.start.lower())
        for name, parse in _PARSERS.items():
            value = getattr(self, name)
            if value is not None or name != "on_unfilled":
                object.__setattr__(self, name, parse_keyword(name, value, parse))
        if self.on_error is not None and not callable(self.on_error):
            hint = "give a function of an event and an exception"
            raise PbioError("PBIO_BAD_OPTION", f"on_error cannot be {self.on_error!r:.80}", hint=hint)


def checked_start(start: Start) -> Literal["earliest", "latest"] | Position | int:
    """A start as a word, a position, or microseconds since 1970. Raises PBIO_BAD_OPTION."""
    if isinstance(start, str):
        with suppress(PbioError):  # reported below
            start = Position.parse(start)
    if isinstance(start, Position):
        return max(start, Position(start.version))
    if isinstance(start, datetime):
        return to_microseconds(start)
    if start in ("earliest", "latest"):
        return start  # type: ignore[return-value]
    raise PbioError(
        "PBIO_BAD_OPTION",
        f"cannot start from {repr(start)[:80]}",
        hint=Remedy(
            'use "earliest", "latest", a position such as "12.0.7", or {}',
            Remedy("a datetime", shell="a time such as 2026-01-31T12:00:00Z"),
        ),
    )


def check_handlers(by_type: Mapping[Any, Any]) -> None:
    """Raise PBIO_BAD_OPTION unless handlers are functions keyed by types in any spelling, or None."""
    hint = "give a function of an event, or functions by type: {record: handler, None: handler of the rest}"
    for type_, handler in by_type.items():
        if not (type_ is None or is_event_type(type_) or is_label(type_)):
            reason = f"the key of a handler, {repr(type_)[:80]}, is not a record type"
            raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)
        if handler is not None and not callable(handler):
            raise PbioError("PBIO_BAD_OPTION", f"a handler cannot be {repr(handler)[:80]}", hint=hint)


class Subscribing(TypedDict, total=False):
    """The options, as keyword arguments in both spellings."""

    start: Start
    name: str | None
    filter: str | None
    mode: Literal["FAILFAST", "DROPMALFORMED"]
    on_reject: Literal["fail", "drop"]
    on_unfilled: Literal["fail", "warn", "ignore"] | None
    fail_on_loss: bool
    expire_after: Duration
    skip_blocks: bool
    checksums: bool
    max_wait: Duration | None
    capacity: Size | None
    on_gap: Callable[[Any], object] | None
    on_error: OnError | None
    arrays: Literal["list", "numpy"]
    on_full: Literal["drop_newest", "drop_oldest"] | None
    onReject: Literal["fail", "drop"]
    onUnfilled: Literal["fail", "warn", "ignore"] | None
    failOnLoss: bool
    expireAfter: Duration
    skipBlocks: bool
    maxWait: Duration | None
    onGap: Callable[[Any], object] | None
    onError: OnError | None
    onFull: Literal["drop_newest", "drop_oldest"] | None


def seconds_of(timeout: Duration | None) -> float | None:
    """How long to wait; None is for ever. Raises PBIO_BAD_OPTION for anything but a duration or None."""
    try:
        return None if timeout is None else parse_duration(timeout)
    except ValueError:
        hint = "give seconds, a timedelta, text such as '15m', or None to wait forever"
        raise PbioError("PBIO_BAD_OPTION", f"timeout cannot be {str(timeout)[:80]!r}", hint=hint) from None
