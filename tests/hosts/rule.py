"""The guarantees of channels. Each function yields the breaches of one, in words.

A live event arrives or is a `Gap`; a peer that cannot be reached is named in a warning within 15 s; `sync` confirms
only what arrived; and one peer's trouble harms no other. A durable channel loses nothing.
"""

from __future__ import annotations

import math
from collections.abc import Iterator

from tests.hosts.journal import Flow, Journal, list_flows
from tests.hosts.network import HOSTS, Host

WARNING_TIME = 15.0
STALL = 4.0
"""An event that takes so many seconds between healthy hosts has been held up, even on a busy machine."""
DEATH_TIME = 17.0
"""For so many seconds `sync` fails for a killed subscriber, unless it restarts on its port."""
OUTAGE_TIME = 90.0
"""For so many seconds after its warning, a subscriber may lack the space, which tells what a lost source publishes."""


def find_silent_losses(journals: list[Journal], until: float) -> Iterator[str]:
    """Each live event that was submitted up to a time arrives once and in order, or a gap stands in its place."""
    for flow in list_flows(journals):
        owed = [submit.number for submit in flow.submits if submit.time < until]
        last = -1
        sizes: list[int | None] = []
        for entry in flow.received:
            if entry.kind == "gap":
                sizes.append(entry.size)
                continue
            if last < 0:
                is_counted = _covers(sizes, sum(number < entry.number for number in owed))
            else:
                is_counted = sum(filter(None, sizes)) == entry.number - last - 1
            if not is_counted or sizes.count(None) > 1:
                yield f"{flow}: event {entry.number} follows event {last} and the gaps {sizes}"
            last = entry.number
            sizes = []
        missing = sum(number > last for number in owed)
        if flow.subscriber.killed == math.inf and not _covers(sizes, missing):
            yield f"{flow}: {missing} events after event {last} are missing, with the gaps {sizes}"


def _covers(sizes: list[int | None], count: int) -> bool:
    return None in sizes or sum(sizes) >= count


def find_missing_warning(journal: Journal, address: str, since: float) -> Iterator[str]:
    """A process names in time an address that it could not reach from some time on."""
    warnings = journal.select("warning")
    delays = [warning.time - since for warning in warnings if address in warning.text and warning.time >= since]
    if not delays:
        yield f"{journal} has not warned of {address}"
    elif delays[0] > WARNING_TIME:
        yield f"{journal} has warned of {address} only after {delays[0]:.1f} s"


def find_false_confirmations(journals: list[Journal], until: float) -> Iterator[str]:
    """When `sync` returns without an error, the subscriber has the event."""
    for flow in list_flows(journals):
        if flow.channel == "all":
            continue
        arrivals = flow.arrivals
        confirmed = [submit for submit in flow.submits if submit.time < until and not submit.text]
        if early := [submit.number for submit in confirmed if arrivals.get(submit.number, math.inf) > submit.time]:
            yield f"{flow}: sync has confirmed the events {early}, which had not arrived"


def find_harm(
    journals: list[Journal], healthy: tuple[Host, ...], since: float, until: float, stall: float = STALL
) -> Iterator[str]:
    """Between healthy hosts, no event of a period is lost, refused or held up."""
    for flow in list_flows([journal for journal in journals if journal.host in healthy]):
        end = min(until, flow.source.killed - STALL, flow.subscriber.killed - STALL)
        if harmed := _list_harmed(flow, since, end, stall, _find_end_of_refusals(journals, flow.subscriber)):
            yield f"{flow}: the events {harmed} were lost, refused or held up between healthy hosts"


def find_foreign_gaps(journals: list[Journal]) -> Iterator[str]:
    """A source is no gap on a channel that it never publishes on, unless the subscriber cannot read its entry.

    Other peers remove the entry of a dead source, which may be before a subscriber that is cut off looks for it.
    """
    hosts = {journal.pid: journal.host.name for journal in journals}
    for journal in journals:
        for gap in journal.entries:
            if gap.source in journal.unseen_deaths:
                continue
            if gap.kind == "gap" and gap.channel not in ("all", f"{hosts[gap.source]}-{journal.host.name}"):
                outages = (warning for warning in journal.select("warning") if "out of reach" in warning.text)
                if not any(0 <= gap.time - outage.time < OUTAGE_TIME for outage in outages):
                    yield f"{journal} has a gap on {gap.channel} for {hosts[gap.source]}-{gap.source}: {gap.text}"


def _find_end_of_refusals(journals: list[Journal], subscriber: Journal) -> float:
    """Until when `sync` may fail because of the processes that ran on a subscriber's host before it."""
    earlier = [journal for journal in journals if journal.host == subscriber.host and journal.killed < subscriber.ready]
    unreplaced = [journal for journal in earlier if journal.port == 0 or journal.port != subscriber.port]
    return max((journal.killed + DEATH_TIME for journal in unreplaced), default=0.0)


def _list_harmed(flow: Flow, since: float, until: float, stall: float, end_of_refusals: float) -> list[int]:
    arrivals = flow.arrivals
    first_arrival = min(arrivals.values(), default=math.inf)
    harmed = []
    for submit in flow.submits:
        arrival = arrivals.get(submit.number, math.inf)
        # Both processes compile code for their first event, so only later ones can be late.
        is_late = submit.began > first_arrival and max(arrival, submit.time) > submit.began + stall
        is_refused = submit.text and submit.began > end_of_refusals
        if since < submit.began < until and (is_refused or arrival == math.inf or is_late):
            harmed.append(submit.number)
    return harmed


def find_durable_losses(journals: list[Journal], until: float) -> Iterator[str]:
    """Across its restarts, each host gets all durable events that were published up to a time, in one order."""
    published = {
        (journal.pid, submit.number)
        for journal in journals
        for submit in journal.select("submit", "stored")
        if submit.time < until and not submit.text
    }
    orders = []
    for host in HOSTS:
        events = [event for journal in journals if journal.host == host for event in journal.select("event", "stored")]
        order = dict.fromkeys((event.source, event.number) for event in events)  # a handler may get an event again
        orders.append(order)
        if missing := published.difference(order):
            yield f"{host.name} lacks the durable events {sorted(missing)}"
    if any(len(set(events)) > 1 for events in zip(*orders, strict=False)):
        yield "the hosts have got the durable events in different orders"
