"""Drawn faults and fixed set-ups between three hosts, against the guarantees in `rule`.

A seed decides the faults, their victims and their lengths, but not the timing of processes or which packets are lost.
"""

from __future__ import annotations

import os
import random
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.hosts import rule
from tests.hosts.cluster import PORT, Cluster
from tests.hosts.network import ALPHA, BETA, GAMMA, HOSTS, SWITCH, Host, connect_hosts, lose_packets

SEEDS = [int(seed) for seed in (os.environ.get("PBIO_SEEDS") or "1 2").split()]
FAULTS = ("partition", "one-way partition", "newcomer in a partition", "loss", "pause", "restart", "loss of power")
LONG = rule.WARNING_TIME + 2


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[Cluster]:
    print(f"\n  the journals are in {tmp_path}")
    with connect_hosts(), ExitStack() as cleanup:
        yield Cluster(tmp_path, cleanup)


def start_others(cluster: Cluster) -> None:
    """Start the peers that do not run, and let all send."""
    for host in HOSTS:
        if host not in cluster.running:
            cluster.start(host)
    cluster.tell("send")


def check_recovery(cluster: Cluster, *breaches: str, healthy: tuple[Host, ...] = (), since: float = 0.0) -> None:
    """Wait until events flow between all hosts. Fail for the given breaches, and for those in the journals.

    Args:
        healthy: the hosts that have had no trouble of their own from the time `since` on.
    """
    now = time.monotonic()
    journals = cluster.journals
    found = [*breaches, *cluster.outwait(lambda: cluster.find_stopped_flows(now))]
    # The gap of a source that has vanished may come later than the events of its successor.
    found += cluster.outwait(
        lambda: [*rule.find_silent_losses(journals, now), *rule.find_durable_losses(journals, now)]
    )
    found += rule.find_false_confirmations(journals, now)
    found += rule.find_harm(journals, healthy, since, now)
    found += rule.find_foreign_gaps(journals)
    if found:
        print(*found, sep="\n")  # pytest reports only when all tests have run
        pytest.fail("\n".join(found), pytrace=False)
    kinds = [entry.kind for journal in journals for entry in journal.entries]
    totals = ", ".join(f"{kinds.count(kind)} {kind}s" for kind in ("event", "gap", "warning"))
    print(f"    the rule holds after {time.monotonic() - now:.0f} s; so far {totals}")


def suffer(cluster: Cluster, fault: str, draw: random.Random) -> None:
    """Let a drawn host have a fault for a drawn time, and check the rule."""
    victim, newcomer, bystander = draw.sample(HOSTS, 3)
    seconds = draw.choice([3, 8, LONG, LONG, 30])
    port = draw.choice([PORT, PORT, 0])
    percent = draw.choice([2, 10, 30])
    others = [newcomer, bystander, *draw.choice([[], [SWITCH]])]
    print(f"  at {time.monotonic():.0f}: {fault}; {victim.name} is the victim for {seconds:.0f} s")
    unreachable: list[tuple[Host, Host]] = []
    since = time.monotonic()
    with ExitStack() as trouble:
        if fault == "pause":
            trouble.enter_context(cluster.paused(victim))
        elif fault == "loss":
            trouble.enter_context(lose_packets(victim, others, percent=percent))
        elif fault != "restart":
            trouble.enter_context(lose_packets(victim, others, is_mutual=fault != "one-way partition"))
            unreachable = [(victim, newcomer), (victim, bystander), (newcomer, victim), (bystander, victim)]
        if fault in ("restart", "loss of power"):
            cluster.kill(victim)
        cluster.watch(seconds)
        breaches = []
        for host, other in unreachable:
            if seconds >= LONG and host in cluster.running:
                breaches += rule.find_missing_warning(cluster.running[host], other.address, since)
        if fault == "newcomer in a partition":
            if seconds < LONG:
                cluster.running[victim].unseen_deaths.add(cluster.running[newcomer].pid)
            cluster.kill(newcomer)
            cluster.start(newcomer, port=port)
            cluster.tell("send")
            cluster.watch(10)
    if victim not in cluster.running:
        cluster.start(victim, port=port)
        cluster.tell("send")
    check_recovery(cluster, *breaches, healthy=(newcomer, bystander), since=since)


@pytest.mark.timeout(900)
@pytest.mark.parametrize("seed", SEEDS)
def test_drawn_faults_keep_the_rule(cluster: Cluster, seed: int) -> None:
    if seed % 2 == 0:
        cluster.use_bucket()
    start_others(cluster)
    check_recovery(cluster)
    draw = random.Random(seed)
    for fault in draw.sample(FAULTS, len(FAULTS)):
        suffer(cluster, fault, draw)


def find_silence(cluster: Cluster, address: str) -> list[str]:
    """Let the others join beta, which they cannot reach at an address; returns who does not warn of that."""
    start_others(cluster)
    began = time.monotonic()
    cluster.watch(LONG)
    breaches = []
    for host in (ALPHA, GAMMA):
        warnings = cluster.running[host].select("warning")
        if not any(address in warning.text and warning.time < began + rule.WARNING_TIME for warning in warnings):
            breaches.append(f"{host.name} has not warned of {address} in time")
    return breaches


@pytest.mark.parametrize("verdict", ["drop", "reject with tcp reset"], ids=["silent", "refusing"])
def test_a_closed_port_is_named_and_works_once_it_is_opened(cluster: Cluster, verdict: str) -> None:
    with BETA.firewall(f"tcp dport {PORT} {verdict}"):
        cluster.start(BETA)
        breaches = find_silence(cluster, f"{BETA.address}:{PORT}")
    check_recovery(cluster, *breaches, healthy=(ALPHA, GAMMA))


def test_a_name_of_a_loopback_address_is_named_and_fails_sync(cluster: Cluster) -> None:
    cluster.start(BETA, host=BETA.name)
    breaches = find_silence(cluster, "127.0.1.1")
    assert {submit.text for submit in cluster.running[ALPHA].select("submit", "alpha-beta")} == {"PBIO_NOT_DELIVERED"}
    breaches += rule.find_harm(cluster.journals, (ALPHA, GAMMA), 0.0, time.monotonic() - rule.STALL)
    breaches += rule.find_foreign_gaps(cluster.journals)
    assert not breaches


def test_a_firewall_that_forgets_idle_connections_loses_nothing(cluster: Cluster) -> None:
    with BETA.firewall("ct state invalid drop"):
        BETA.run("echo 0 > /proc/sys/net/netfilter/nf_conntrack_tcp_loose")
        BETA.run("echo 15 > /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established")
        start_others(cluster)
        check_recovery(cluster)
        cluster.tell("rest")
        cluster.watch(25)
        cluster.tell("send")
        cluster.watch(3)
        check_recovery(cluster, healthy=HOSTS)


def test_events_flow_again_after_a_firewall_has_forgotten_all_connections(cluster: Cluster) -> None:
    start_others(cluster)
    check_recovery(cluster)
    BETA.run("echo 0 > /proc/sys/net/netfilter/nf_conntrack_tcp_loose")
    with BETA.firewall("ct state invalid drop"):  # it knows only the connections that begin from now on
        check_recovery(cluster, healthy=(ALPHA, GAMMA))


def test_the_connections_of_a_dead_host_are_closed(cluster: Cluster) -> None:
    start_others(cluster)
    check_recovery(cluster)
    cluster.tell("rest")
    cluster.watch(2)
    list_connections = f"ss -Htn state established dst {BETA.address}"
    assert ALPHA.run(list_connections)
    with lose_packets(BETA, [ALPHA, GAMMA]):
        cluster.kill(BETA)
        assert not cluster.outwait(lambda: ALPHA.run(list_connections).splitlines())


def test_a_container_takes_part_through_a_published_port(cluster: Cluster) -> None:
    container = "10.89.0.2"  # the other hosts have no route there
    BETA.run(f"ip address add {container}/32 dev lo")
    with BETA.firewall(f"tcp dport 17000 dnat to {container}:{PORT}", hook="nat hook prerouting"):
        cluster.start(BETA, host=container, advertised=f"{BETA.address}:17000")
        start_others(cluster)
        cluster.watch(5)
        check_recovery(cluster, healthy=HOSTS)


def test_live_events_flow_while_the_bucket_is_out_of_reach(cluster: Cluster) -> None:
    cluster.use_bucket()
    start_others(cluster)
    check_recovery(cluster)
    with lose_packets(SWITCH, list(HOSTS)):
        cluster.watch(30)
    healed = time.monotonic()
    check_recovery(cluster)
    # The source and the subscriber may each wait 4 s for the bucket, before they go on without it.
    assert not list(rule.find_harm(cluster.journals, HOSTS, 0.0, healed, stall=rule.STALL + 8))
