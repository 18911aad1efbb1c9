"""The doubt about events that a reader misses, although it can go on."""

from __future__ import annotations

import logging
from dataclasses import dataclass

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, Strictness, report_doubt

LOSS_HINT = Remedy(
    "to continue without the unread events, give {}",
    Remedies(Remedy("a subscriber {fail_on_loss}=False"), Remedy("a read {failOnDataLoss}=false"), by=", or "),
)

log = logging.getLogger("pbio_spark.channels")


@dataclass(frozen=True, slots=True)
class LossPolicy:
    """The options of a reader that decide whether missed events stop it."""

    strict: Strictness
    fail_on_loss: bool = True

    def report(self, reason: str, *, warns: bool = True, other_way: str = "") -> None:
        """Warn of missed events, or raise PBIO_EVENTS_GONE.

        Call this before the reader's position moves past them, so that a restart fails again.

        Args:
            warns: False if another warning tells of them.
            other_way: how the reader can get them.
        """
        if self.fail_on_loss:
            doubt = Doubt(
                DoubtKind.EVENTS_MISSED, reason, Remedies(other_way, LOSS_HINT, by="; or, ") if other_way else LOSS_HINT
            )
            report_doubt(doubt, self.strict, reported=None if warns else {doubt}, log=log)
        elif warns:
            log.warning("%s", reason, extra={"code": "PBIO_EVENTS_GONE"})
