"""The state machine of a peer keeps its promises for any order of facts."""

from __future__ import annotations

import random
import re

import pytest

from pbio_spark.channels.live.liveness import SURVEY, Action, Evidence, Fact, Liveness, PeerState, judge
from tests.selection import LONG

SEEDS = range(200 if LONG else 5)
TICK = 0.25
SURVIVABLE = [fact for fact in Fact if fact is not Fact.DIED]


def run(seed, facts):
    """Yields the time, a fact, its actions and the peer, for twenty minutes of ticks with drawn facts between them."""
    choose, peer = random.Random(seed), Liveness(0)
    for step in range(4800):
        drawn = choose.choices(facts, k=choose.randint(1, 3)) if choose.random() < 0.05 else []
        for fact in (*drawn, Fact.TIMEOUT):
            yield step * TICK, fact, peer.note(fact, step * TICK), peer


@pytest.mark.parametrize("seed", SEEDS)
def test_a_peer_that_is_not_heard_is_named_once_within_15_seconds(seed):
    heard = warnings = 0
    for now, fact, actions, _ in run(seed, SURVIVABLE):
        if fact is Fact.HEARD:
            heard, warnings = now, 0
        warnings += actions.count(Action.WARN)
        assert warnings == 1 if now - heard > 15 else warnings <= 1


@pytest.mark.parametrize("seed", SEEDS)
def test_a_partition_is_one_loss_and_every_break_is_mended(seed):
    losses, is_broken = 0, False
    for _, fact, actions, peer in run(seed, SURVIVABLE):
        losses += actions.count(Action.LOSE)
        is_broken |= fact is Fact.BROKE
        assert losses == 1 if fact is Fact.FAILED else losses <= 1
        assert Action.BURY not in actions
        if fact is Fact.HEARD:
            assert (peer.state, actions) == (PeerState.UP, [Action.MEET] if losses or is_broken else [])
            losses, is_broken = 0, False


@pytest.mark.parametrize("seed", SEEDS)
def test_a_suspended_peer_loses_nothing(seed):
    assert {action for _, _, actions, _ in run(seed, [Fact.HEARD, Fact.OVERDUE]) for action in actions} == {Action.WARN}


@pytest.mark.parametrize("seed", SEEDS)
def test_death_is_final(seed):
    initials = "".join(action.name[0] for _, _, actions, _ in run(seed, list(Fact)) for action in actions)
    assert re.fullmatch("[^B]*B", initials)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_peer_that_answers_heartbeats_within_a_second_stays_in_touch(seed):
    choose, peer, answer_at = random.Random(seed), Liveness(0), 0
    for step in range(1000):
        now = step * TICK
        assert peer.note(Fact.HEARD if step == answer_at else Fact.TIMEOUT, now) == []
        assert peer.is_in_touch(now)
        if peer.take_heartbeat(now):
            answer_at = step + choose.randint(1, 4)


@pytest.mark.parametrize(("fact", "is_asked"), [(Fact.OVERDUE, True), (Fact.HEARD, False)])
def test_a_peer_that_speaks_is_asked_at_once_only_if_it_was_silent(fact, is_asked):
    peer = Liveness(0)
    assert peer.take_heartbeat(0)
    peer.note(fact, 1)
    peer.hasten_heartbeat()
    assert [peer.take_heartbeat(1), peer.take_heartbeat(1)] == [is_asked, False]


def test_a_peer_that_only_a_survey_finds_is_named_in_time():
    assert Liveness(SURVEY).note(Fact.TIMEOUT, 14) == [Action.WARN]


VERDICTS = {
    "killed": (Evidence(12, is_vacant=True), Fact.DIED),
    "restarted on its port": (Evidence(1, is_vacant=True, is_replaced=True), Fact.DIED),
    "left during a partition": (Evidence(12, is_listed=False), Fact.DIED),
    "without power for long": (Evidence(601), Fact.DIED),
    "behind a closed port": (Evidence(5, is_vacant=True, renewals=2), Fact.RUNS),
    "of 1.6.0, behind a closed port": (Evidence(64, renewal=60, is_vacant=True), None),
    "removed by a peer of 1.6.0": (Evidence(5, is_listed=False), None),
    "cut off from everything": (Evidence(500), None),
    "suspended for long": (Evidence(5000, is_connected=True), None),
    "just resumed": (Evidence(0, is_connected=True, renewals=1), None),
}


@pytest.mark.parametrize("peer", VERDICTS)
def test_only_the_dead_are_judged_dead(peer):
    evidence, verdict = VERDICTS[peer]
    assert judge(evidence) is verdict
