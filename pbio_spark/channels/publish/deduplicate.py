"""Publishing exactly once: which events and which numbered batches the log already has."""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.doubt_kinds import DoubtKind
from pbio_spark.base.doubts import Doubt, Strict, report_doubt
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.checked import bad
from pbio_spark.channels.commits.commit import Data, Transaction
from pbio_spark.channels.commits.contents import Contents
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.log.history import CommitHistory
from pbio_spark.channels.log.state import State
from pbio_spark.wire.resync import numbered

if TYPE_CHECKING:
    from pbio_spark.channels.publish.draft import Draft

log = logging.getLogger("pbio_spark.channels")


def known_of(parts: Sequence[Groups], state: State, sequences: Mapping[tuple[int, str], int]) -> list[dict[int, int]]:
    """How many of each group's first events are known: already published, or repeated from an earlier group.

    Args:
        sequences: the last published number of each (channel, producer).

    Raises PBIO_UNKNOWN_CHANNEL, PBIO_OUT_OF_ORDER.
    """
    for channel in {channel for part in parts for channel in part.rows["channel"].tolist()}:
        if channel not in state.channels:
            raise PbioError(
                "PBIO_UNKNOWN_CHANNEL",
                "the channel has been dropped",
                hint="open the channel again if it was created again, or publish to another",
            )
        state.channels[channel].check_durable()
    found: list[dict[int, int]] = []
    seen: dict[tuple[int, str], list[tuple[int, Groups, int]]] = {}
    """Groups before, by their last numbers. Few repeat any, so all numbers are looked at only then."""
    for part in parts:
        known = {}
        for i, channel, producer, first, last in part.numbered():
            before = seen.setdefault((channel, producer), [])
            done = sequences.get((channel, producer), -1)
            latest = max((one for one, _, _ in before), default=-1)
            if first <= max(done, latest):
                numbers = part.numbers(i)
                late = numbers[(numbers > done) & (numbers <= latest)]
                if len(late):
                    late = late[~np.isin(late, np.concatenate([own.numbers(j) for _, own, j in before]))]
                if len(late):
                    raise PbioError(
                        "PBIO_OUT_OF_ORDER",
                        f"event {late[0]} of producer {producer[:80]!r} comes after its event {latest}",
                        hint="sort the events of each producer by their numbers; in Spark, "
                        "df.repartition(producer).sortWithinPartitions(producer, sequence)",
                    )
                known[i] = int(np.searchsorted(numbers, max(done, latest), "right"))
            before.append((last, part, i))
        found.append(known)
    return found


def next_transaction(
    history: CommitHistory,
    batch: Transaction,
    draft: Draft,
    *,
    fail_on_loss: bool,
    is_gapless: bool,
    after: int | None,
    strict: Strict | None,
) -> Transaction | None:
    """The transaction that commits a batch; None if the same batch has been published. Raises PBIO_OTHER_BATCH.

    Args:
        draft: has the events of the batch.
        fail_on_loss, is_gapless, after: as for `Publisher.publish`.
    """
    application, number, contents = batch.application, batch.number, batch.contents or Contents()
    last, version = history.state.transactions.get(application, (-1, 0))
    if number > last and after not in (None, last):
        raise PbioError(
            "PBIO_OTHER_BATCH",
            f"the last batch of {application[:80]!r} is {last}, not {after}: it has another publisher",
            hint="nothing is published; only one program at a time may publish for an application",
        )
    if number > last:
        return Transaction(application, number, version, contents)
    # Old checkpoints of the log do not record where the last batch is.
    published, data, is_unused = (
        _find_transaction(history, application, number, version) if version else _Found(Transaction(application, last))
    )
    # A batch without new events makes no commit, so its repeat also has an unused number.
    if is_unused and not is_gapless and (lost := draft.count_new()):
        reason = (
            f"batch {number} of {application[:80]!r} was never published, but is dropped with "
            f"{numbered(lost, 'event')}, since its number is below the last one, {last}"
        )
        hint = "publish it with a higher number, or under another application's name"
        report_doubt(Doubt(DoubtKind.BATCH_DROPPED, reason, hint), strict if fail_on_loss else False, log=log)
    is_known = not is_gapless if published is None else published.contents in (None, contents)
    if not is_known and published is not None and data is not None:
        is_known = published.contents == draft.recount(history.all_groups(data))
    if is_known:
        return None
    if not fail_on_loss:
        log.warning(
            "taking batch %d of %s as published, though its events differ",
            number,
            application,
            extra={"code": "PBIO_OTHER_BATCH"},
        )
        return None
    raise _other_batch(application, number, contents, published, last, history.cut > 0)


def application_for_channel(history: CommitHistory, application: str, number: int, channel: int) -> str:
    """The name under which a batch goes to one channel, of several that an application publishes it to.

    The first channel to get a batch has the application's own name, and each further one a name of its own.
    """
    digest = hashlib.sha256(application.encode("utf-8", "surrogatepass")).hexdigest()[:8]
    further = f"{application[:150]} {digest} to channel {channel}"
    with history.lock:
        transactions = history.catch_up().transactions
        _, version = transactions.get(application, (-1, 0))
        data = _find_transaction(history, application, number, version).data
        if data is None:
            return further if further in transactions else application
        return application if any(history.groups(data, {channel})) else further


class _Found(NamedTuple):
    """What the log says of a batch number. It `is_unused` only if the log still shows that no commit had it."""

    transaction: Transaction | None = None
    data: Data | None = None
    is_unused: bool = False


def _find_transaction(history: CommitHistory, application: str, number: int, version: int) -> _Found:
    """The published batch of a number and its commit, searched from an application's last commit, as far as known."""
    while version:
        entry = history.entry(version)
        if entry is None and version < history.cut:
            return _Found()
        data = entry.change if entry is not None and isinstance(entry.change, Data) else None
        if data is None or data.transaction is None or data.transaction.application != application:
            bad(f"commit {version} does not publish a batch of {application[:80]!r}")
        if data.transaction.number <= number:
            return _Found(data.transaction, data) if data.transaction.number == number else _Found(is_unused=True)
        if data.transaction.contents is None:
            return _Found(Transaction(application, number))  # what was published before is unknown
        version = data.transaction.before
    return _Found(is_unused=True)


def _other_batch(
    application: str, number: int, contents: Contents, published: Transaction | None, last: int, is_cut: bool
) -> PbioError:
    """PBIO_OTHER_BATCH: no events are published now; whether some were before is unknown."""
    was = "was not published" + (", or has been cut from the log" if is_cut else "")
    if published is not None and published.contents is not None:
        events = published.contents.events
        now = "different ones" if events == contents.events else str(contents.events)
        was = f"was published with {events} events, and now has {now}"
    return PbioError(
        "PBIO_OTHER_BATCH",
        f"batch {number} of {application[:80]!r} {was}; the last one published is {last}",
        hint=Remedies(
            Remedies(
                "nothing is published. Either the checkpoint is older than the space (restored, or files were lost), "
                "or the query makes different rows each time (rand, uuid). Restore the checkpoint, the space and any "
                "stored schema from the same backup; or keep the space and the stored schema, and start the query with "
                "a new checkpoint, from the first event that the space does not have",
                Remedy("{failOnDataLoss}=false takes the batch as published, for one run"),
            ),
            "If the query has changed since a crash, run the earlier one once",
            by=". ",
        ),
    )
