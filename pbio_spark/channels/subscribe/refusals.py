"""Sources that do not run the code of a derived channel: without a warning, that would look like a quiet channel."""

from __future__ import annotations

import logging

from ecode.support.escaping import valid_text
from pbio_spark.channels.log.derived import ACCEPTED
from pbio_spark.channels.log.state import ChannelInfo, State

log = logging.getLogger("pbio_spark.channels")


class CodeRefusals:
    """What sources have said to one reader.

    Attributes:
        reasons: by the name of a source, `refused: ...` or `suspended: ...`.
    """

    def __init__(self, channel: str) -> None:
        """`channel` is the name of the one that the reader has asked for."""
        self.reasons: dict[str, str] = {}
        self._channel = channel

    def tell(self, source: str, status: str, reason: str) -> None:
        """Warn that a source has `refused` or `suspended` the code, unless it has said so before."""
        if self.reasons.get(source) != (said := f"{status}: {reason}"):
            self.reasons[source] = said
            message = "the source %s has %s this reader's code on %s, and makes no events for it: %s"
            log.warning(message, *map(valid_text, (source, status, self._channel, reason)))

    def look(self, state: State, info: ChannelInfo) -> None:
        """Warn of the sources whose last report on the current code is no acceptance."""
        for source, report in state.derived.reports.get(info.id, {}).items():
            if report.status != ACCEPTED and report.version >= state.channels.get(info.id, info).since:
                self.tell(source, report.status, report.reason)
