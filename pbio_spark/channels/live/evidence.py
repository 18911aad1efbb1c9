"""Gathers what the directory and the ports say about peers of other machines that are not heard, for `judge`.

This takes requests and a probe, so it never runs on the path of events.
"""

from __future__ import annotations

from pbio_spark.channels.live.directory import Directory
from pbio_spark.channels.live.liveness import SURVEY, Evidence, PeerState, judge
from pbio_spark.channels.live.peers import LivePeer, Peers
from pbio_spark.channels.live.tcp import find_closed_ports


def examine(peers: Peers, directory: Directory) -> None:
    """Find out which of these peers are dead, and which run on."""
    remote = [peer for peer in list(peers.known.values()) if not peer.link.is_local]
    holders = {peer.link.address: peer for peer in remote if peer.liveness.state is PeerState.UP}
    unheard = [peer for peer in remote if peer.liveness.state is not PeerState.UP]
    if not unheard:
        return
    closed = find_closed_ports({peer.link.address for peer in unheard if peer.link.has_failed})
    vacant = {*closed, *holders, directory.entry.tcp}
    now = directory.now()
    for peer in unheard:
        found = directory.written(peer.link.id)
        written = found or peer.written or now
        peer.renewals += peer.written not in (None, written)
        peer.written = written
        evidence = Evidence(
            age=now - written,
            # A slow renewal is not waited for if the address has worked, or if a process would have entered again.
            renewal=SURVEY if peer.was_up or found is None else peer.entry.renewal,
            renewals=peer.renewals,
            is_listed=found is not None,
            is_connected=peer.is_same_connection,
            is_vacant=peer.link.address in vacant,
            is_replaced=_is_successor(holders.get(peer.link.address), peer, found or 0, directory),
        )
        if (fact := judge(evidence)) is not None and peer.liveness.state is not PeerState.UP:
            peers.note(peer, fact)


def _is_successor(holder: LivePeer | None, peer: LivePeer, written: float, directory: Directory) -> bool:
    """Containers of two hosts can have one private address, so the address alone does not tell."""
    if holder is None or holder.entry.host != peer.entry.host:
        return False
    return (directory.written(holder.link.id) or 0) > written
