"""`ThinSender`: a named subscriber of a channel that hands its events to a thin listener, such as an EVPath program.

TCP tells that bytes have reached the peer's machine, not that its program has read them. The subscriber acknowledges
what has reached the machine, and sends the rest again over the next connection. So an event reaches the peer's machine
at least once, and is lost only if the peer's program ends with unread bytes.
"""

from __future__ import annotations

import logging
import socket
import ssl
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from typing import Literal, Unpack

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.base.halving import try_in_halves
from pbio_spark.base.option_values import parse_keyword
from pbio_spark.base.remedies import hints_for
from pbio_spark.channels import Channel, Delivery, Start, Subscription, pin_version
from pbio_spark.connectors.gateways.evpath.link import OutwardLink, StoppedError
from pbio_spark.connectors.gateways.evpath.unsendable import SENDER, SendingKeywords, SendingOrders, suggest_orders
from pbio_spark.connectors.gateways.text import address_to_text, one_line, system_reason
from pbio_spark.engine.columns import Encoder, format_to_encoder, null_replacement
from pbio_spark.engine.reading.planning.reader_programs import check_filter
from pbio_spark.storage.backoff import Backoff
from pbio_spark.wire import MAGIC, ItemKind
from pbio_spark.wire.writer import format_to_items

log = logging.getLogger("pbio_spark.gateways")

_CONNECT = 30.0
"""The most seconds for connecting."""
_WATCH = 0.25
"""How long, in seconds, the peer may take to close a connection on which it does not want events: before the first one,
since afterwards nothing tells whether it has read them."""
_ACKNOWLEDGE_EVERY = 0.5
_LOOK = 0.2
"""How often an idle sender checks that its peer still responds, in seconds."""
_PAUSE, _LONGEST_PAUSE = 0.5, 30.0
_PASSING = ("PBIO_NOT_LISTENING", "PBIO_DISCONNECTED")


@contextmanager
def _hinting() -> Iterator[None]:
    with hints_for(SENDER):
        try:
            yield
        except PbioError as error:
            suggest_orders(error)
            raise


class ThinSender:
    """Sends the events of a channel, in one version of its type, to a stone of a thin listener.

    Attributes:
        name: of the subscriber: a sender of this name resumes where the last one left off.
        sent: how many events have reached the peer's machine.
    """

    def __init__(
        self,
        channel: Channel,
        address: tuple[str, int],
        stone: int,
        *,
        name: str | None = None,
        start: Start = "earliest",
        filter: str | None = None,  # noqa: A002
        tls: ssl.SSLContext | None = None,
        **orders: Unpack[SendingKeywords],
    ) -> None:
        """
        Args:
            address: the host and the port of the listener.
            stone: its number there.
            name: by default made from the address and the stone.
            start, filter: as for `Channel.subscribe`.
            tls: encrypts the connection.
            orders: `mode="DROPMALFORMED"` leaves out and logs events that cannot be read or sent in the sender's
                version; `null_value` replaces nulls that this version lacks, as the option `nullValue` does;
                `fail_on_loss=False` goes on after events that are no longer kept.

        Raises PBIO_BAD_OPTION, PBIO_BAD_PROGRAM, and what `Channel.subscribe` raises.
        """
        if not 0 <= stone < 10**9:
            raise PbioError(
                "PBIO_BAD_OPTION",
                f"a stone has a number from 0 on, not {stone}",
                hint="give the number of a stone of the receiving program",
            )
        self.name = name or f"evpath {address[0]}:{address[1]} stone {stone}"
        self.sent = 0
        self._address = address
        self._stone = stone
        self._start = start
        self._filter = filter
        self._tls = tls
        self._encoders: dict[pa.Schema, Encoder] = {}
        self._orders = SendingOrders(**orders)
        said = self._orders.null_value
        self._null_value = None if said is None else parse_keyword("null_value", said, null_replacement)
        self._on_reject: Literal["fail", "drop"] = "fail"
        self._unconfirmed = 0
        self._channel = channel
        with _hinting():  # Errors of these are reported before anything is sent.
            if not self._orders.fail_on_loss:  # `pin_version` would refuse a subscriber that has expired
                self._subscribe().close()
            self._channel, self._format = pin_version(channel, self.name)
            if filter is not None:
                check_filter(filter, self._format.record)
            self._subscribe()

    def run(self, *, follow: bool = False, stop: threading.Event | None = None) -> int:
        """Send available events; returns how many.

        Args:
            follow: continue with later events until `stop` is set, reconnecting if a connection breaks.
            stop: ends it in an orderly way.

        Raises:
            PbioError: PBIO_NOT_LISTENING if nothing listens, and PBIO_DISCONNECTED if the peer closes the connection
                before the first event, with `follow` only at the first connection; PBIO_DISCONNECTED if it breaks
                later, only without `follow`; what `Subscription.deliveries` raises; PBIO_CANNOT_BE_NULL for an event
                that the format cannot represent. The events before such an error are sent and acknowledged.
            OSError: the file system fails; only without `follow`.
        """
        stop = stop or threading.Event()
        backoff, is_first = Backoff(_PAUSE, _LONGEST_PAUSE), True
        while not stop.is_set():
            before = self.sent
            try:
                with hints_for(SENDER), closing(self._connect(stop)) as link:
                    is_first = False
                    self._serve(link, follow, stop)
                return self.sent
            except StoppedError:
                return self.sent
            except (PbioError, OSError) as error:
                is_passing = not isinstance(error, PbioError) or error.code in _PASSING
                if not follow or is_first or not is_passing:
                    raise
                if self.sent > before:
                    backoff.reset()
                pause = backoff.pause()
                said = one_line(error) if isinstance(error, PbioError) else str(error)
                log.warning(
                    "evpath: %s: %s; trying again in %g s",
                    self.name,
                    said,
                    pause,
                    extra={"code": getattr(error, "code", None)},
                )
            stop.wait(pause)
        return self.sent

    def _subscribe(self) -> Subscription:
        return self._channel.subscribe(
            name=self.name,
            start=self._start,
            filter=self._filter,
            mode=self._orders.mode,
            on_reject=self._on_reject,
            fail_on_loss=self._orders.fail_on_loss,
        )

    def _connect(self, stop: threading.Event) -> OutwardLink:
        """A connection that has been told the stone and the format, and is still there. Raises PBIO_NOT_LISTENING,
        PBIO_DISCONNECTED."""
        host, port = self._address
        place = address_to_text(host, port)
        connection: socket.socket | None = None
        try:
            connection = socket.create_connection(self._address, _CONNECT)
            if self._tls is not None:
                connection = self._tls.wrap_socket(connection, server_hostname=host)
        except OSError as error:
            if connection is not None:
                connection.close()
            hint = "`EVthin_socket_listen` tells an EVPath program the port at which it listens"
            if isinstance(error, ssl.SSLError):
                hint = "check that the peer speaks TLS, and that the authorities and its name match its certificate"
            reason = f"cannot connect to {place}: {system_reason(error)}"
            raise PbioError("PBIO_NOT_LISTENING", reason, hint=hint) from None
        try:
            hint = f"is it a thin listener, and does it know stone {self._stone}?"
            link = OutwardLink(connection, place, hint, stop)
            text = f"Stone {self._stone}".encode() + b"\0"
            head = MAGIC + (ItemKind.COMMENT << 24 | len(text)).to_bytes(4) + text
            link.send(head + format_to_items(self._format))
            link.watch(_WATCH)
        except BaseException:
            connection.close()
            raise
        return link

    def _serve(self, link: OutwardLink, follow: bool, stop: threading.Event) -> None:
        """Send available events over a connection and, with `follow`, later ones until the stop."""
        while True:
            try:
                self._send_all(link, follow, stop)
                break
            except PbioError as error:
                if error.code != "PBIO_REJECTED" or not self._orders.skips or self._on_reject == "drop":
                    raise
                self._on_reject = "drop"  # which is silent, so the first rejection is logged here
                reason = one_line(error.reason)
                log.warning("evpath: %s: events that cannot become its version are left out: %s", self.name, reason)
        link.finish()

    def _send_all(self, link: OutwardLink, follow: bool, stop: threading.Event) -> None:
        with _hinting():
            subscription = self._subscribe()
        self._unconfirmed = 0
        with subscription:
            try:
                while True:
                    self._send_available(link, subscription, _LOOK if follow else 0, stop)
                    if not follow or stop.is_set():
                        return
                    link.check_open()
            except PbioError as error:
                if error.code != "PBIO_DISCONNECTED":
                    self._confirm(link, subscription)  # or each new start would send the earlier events again
                    is_outdated = self._channel.info.format != self._format.id.hex()
                    suggest_orders(error, subscription.position if is_outdated else None)
                raise

    def _send_available(
        self, link: OutwardLink, subscription: Subscription, wait: float, stop: threading.Event
    ) -> None:
        since = time.monotonic()
        for delivery in subscription.deliveries(wait):
            self._send_delivery(link, subscription, delivery)
            if time.monotonic() - since > _ACKNOWLEDGE_EVERY:
                self._confirm(link, subscription)
                since = time.monotonic()
            if stop.is_set():
                break
        self._confirm(link, subscription)

    def _send_delivery(self, link: OutwardLink, subscription: Subscription, delivery: Delivery) -> None:
        """Raises the error of an event that the format cannot represent, with the subscription just before it."""
        left_out, reason = 0, ""
        for part, outcome in self._encode_parts(delivery):
            if not isinstance(outcome, PbioError):
                link.send(outcome)
                self._unconfirmed += part.batch.num_rows
            elif self._orders.skips and part.batch.schema in self._encoders:
                left_out, reason = left_out + 1, reason or f"{part.start}, for its field {outcome.field}"
            else:
                subscription.position = part.start
                outcome.reason, outcome.record = outcome.reason.removeprefix("row 0: "), f"event {part.start}"
                raise outcome
        if left_out:
            what = "evpath: %s: %d events that its version cannot hold are left out, first %s"
            log.warning(what, self.name, left_out, one_line(reason))

    def _confirm(self, link: OutwardLink, subscription: Subscription) -> None:
        """Wait until the peer's machine has the events that were sent last, and acknowledge them."""
        link.confirm()
        subscription.acknowledge()
        self.sent, self._unconfirmed = self.sent + self._unconfirmed, 0

    def _encode_parts(self, delivery: Delivery) -> Iterator[tuple[Delivery, pa.Buffer | PbioError]]:
        """The events in order: runs with their items, and single ones with their errors."""
        try:
            self._find_encoder(delivery.batch.schema)
        except PbioError as error:  # which concerns all events
            yield delivery, error
            return

        def take(rows: Sequence[int]) -> Delivery:
            return delivery if len(rows) == delivery.batch.num_rows else delivery.part(slice(rows[0], rows[-1] + 1))

        for rows, outcome in try_in_halves(range(delivery.batch.num_rows), lambda rows: self._encode(take(rows))):
            yield take(rows), outcome

    def _encode(self, delivery: Delivery) -> pa.Buffer:
        return self._find_encoder(delivery.batch.schema).encode(delivery.batch).buffer

    def _find_encoder(self, schema: pa.Schema) -> Encoder:
        if schema not in self._encoders:
            self._encoders[schema] = format_to_encoder(self._format, schema, null_value=self._null_value, wrap=True)
        return self._encoders[schema]
