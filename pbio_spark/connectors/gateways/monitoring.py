"""What the operator of a gateway sees: metrics for Prometheus, and refusals in the log."""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from contextlib import contextmanager

from prometheus_client import CollectorRegistry, Counter, Gauge, start_http_server

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.gateways.text import address_to_text, not_listening, one_line

log = logging.getLogger("pbio_spark.gateways")

REGISTRY = CollectorRegistry()
CONNECTIONS = Gauge("pbio_gateway_connections", "Open connections.", ["protocol"], registry=REGISTRY)
EVENTS = Counter(
    "pbio_gateway_events", "Events stored (in) and sent (out).", ["protocol", "direction"], registry=REGISTRY
)
REFUSALS = Counter(
    "pbio_gateway_refusals", "Refusals, by the code of the error.", ["protocol", "code"], registry=REGISTRY
)
LAG = Gauge("pbio_gateway_lag_commits", "Commits that the slowest consumer is behind.", registry=REGISTRY)

_REASONS = 20


class Refusals:
    """Counts refusals and logs them, without letting a peer flood the log.

    The first of each of some reasons is a warning; so are the 2nd, 4th, 8th of all, and one a second.
    """

    def __init__(self, protocol: str) -> None:
        self.count = 0
        self._protocol, self._warned = protocol, 0.0
        self._reasons: set[str] = set()

    def add(self, what: str, error: PbioError) -> None:
        """Note that a connection, a request or an event was refused."""
        REFUSALS.labels(self._protocol, error.code).inc()
        self.count += 1
        now, level = time.monotonic(), logging.DEBUG
        if is_new := len(self._reasons) < _REASONS and error.reason not in self._reasons:
            self._reasons.add(error.reason)
        if is_new or self.count & (self.count - 1) == 0 or now - self._warned >= 1:
            self._warned, level = now, logging.WARNING
        log.log(
            level,
            "%s: %s (so far: %d)",
            self._protocol,
            one_line(f"{what} refused: {error}"),
            self.count,
            extra={"code": error.code},
        )


@contextmanager
def serving_metrics(host: str, port: int) -> Iterator[str]:
    """Serves the metrics over HTTP; the address. Raises PBIO_NOT_LISTENING."""
    try:
        server, _ = start_http_server(port, host, REGISTRY)
    except OSError as error:
        raise not_listening(host, port, "metrics", error) from None
    try:
        yield address_to_text(host, server.server_port)
    finally:
        server.shutdown()
        server.server_close()
