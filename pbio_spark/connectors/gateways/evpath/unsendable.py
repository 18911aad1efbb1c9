"""What a sender does about events that it cannot send: the orders that it takes, and the hints that name them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal, TypedDict

from ecode.support.remedies import EntryOptions, Remedies, Remedy, recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_init_keywords
from pbio_spark.channels import Position

_KEYWORDS = {
    "name": "name",
    "start": "start",
    "nullValue": "null_value",
    "mode=DROPMALFORMED": 'mode="DROPMALFORMED"',
    "fail_on_loss": "fail_on_loss",
}
SENDER = EntryOptions(_KEYWORDS.get, "in a read", is_python=True)
"""How a sender spells the options in hints."""

_SKIP = Remedy("{mode=DROPMALFORMED} leaves such events out")
_OF_VERSION = ("PBIO_CANNOT_BE_NULL", "PBIO_BAD_VALUE", "PBIO_VALUE_BEYOND_TYPE", "PBIO_UNFILLED")
"""The codes of events that the version which is sent cannot hold."""


class SendingKeywords(TypedDict, total=False):
    """The attributes of `SendingOrders`."""

    mode: Literal["FAILFAST", "DROPMALFORMED"]
    null_value: str | float | None
    fail_on_loss: bool


@check_init_keywords
@dataclass(frozen=True, kw_only=True)
class SendingOrders:
    """See `ThinSender`."""

    mode: Literal["FAILFAST", "DROPMALFORMED"] = "FAILFAST"
    null_value: str | float | None = None
    fail_on_loss: bool = True

    @property
    def skips(self) -> bool:
        """Whether events that cannot be sent are left out."""
        return self.mode.upper() == "DROPMALFORMED"


def suggest_orders(error: PbioError, later: Position | None = None) -> None:
    """Give an error the hint that a sender can follow.

    Args:
        later: the first unsent event, if the channel has a later version than the one that is sent.
    """
    if error.code == "PBIO_EVENTS_GONE":
        error.hint = Remedy("to continue without the unread events, give {fail_on_loss}=False")
    elif error.code in ("PBIO_TRAP", "PBIO_REJECTED"):
        error.hint = Remedies(recall_hint(error), _SKIP, by="; or ")
    elif error.code in _OF_VERSION:
        renew = Remedy("another {name}, with {start}={}, goes on in the channel's current version", later)
        fill = Remedy("{nullValue}=0 sends that number in place of a null")
        is_null = error.code == "PBIO_CANNOT_BE_NULL"
        skip = None if error.code == "PBIO_UNFILLED" else _SKIP
        error.hint = Remedies(renew if later else None, fill if is_null else None, skip, by="; or ") or recall_hint(
            error
        )
