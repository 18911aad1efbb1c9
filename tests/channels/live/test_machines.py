"""Live channels between machines, each of which is a folder of sockets and a port on loopback."""

from __future__ import annotations

import json
import os
import socket
import threading
from pathlib import Path

import pandas as pd
import pytest

from pbio_spark import ChannelSpace, LiveTcp, NotDeliveredError, PbioError
from pbio_spark.channels.live import absences, directory, node, outage
from pbio_spark.channels.log.files import Folder
from tests.channels.live.conftest import SAMPLE, numbers, sample
from tests.channels.live.test_peers import entries, take, until


@pytest.fixture
def key(tmp_path):
    return LiveTcp.create_key(tmp_path / "key")


@pytest.fixture
def machine(space, live, runtime, tmp_path, monkeypatch):
    """Opens the channel as another machine; use it before opening the next."""
    monkeypatch.setattr(node, "SURVEY", 0.2)
    (keys := tmp_path / "keys").mkdir()
    unused = [LiveTcp.create_key(keys / name) for name in "abc"]

    def open_channel(root=space.root, **tcp):
        monkeypatch.setenv("PBIO_RUNTIME_DIR", f"{runtime}{len(unused)}")
        return ChannelSpace.open(root, tcp=LiveTcp("127.0.0.1", unused.pop(), keys, **tcp)).channel("live")

    return open_channel


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@pytest.fixture
def closed():
    """The settings of a process that advertises a port which refuses connections."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield {"port": free_port(), "advertised": f"127.0.0.1:{reserved.getsockname()[1]}"}


def is_confirmed(channel):
    try:
        return channel.submit(sample(0), delivery="sync").events == 1
    except NotDeliveredError:
        return False


def test_an_advertised_name_is_entered_as_a_number_with_the_port_that_was_chosen(space, machine):
    with machine(advertised="localhost").subscribe() as mine:
        (entry,) = Path(space.root, "_live").glob("[0-9]*.sink")
        assert json.loads(entry.read_text())["tcp"].startswith("tcp://127.0.0.1:")
        machine().submit(sample(1))
        assert take(mine, 1) == [1]


@pytest.mark.parametrize(
    "advertised", ["", "*", "7001", "0.0.0.0", "::1", "127.0.0.1:x", "127.0.0.1:70000", "127.0.0.1:7000", 7000]
)
def test_what_no_peer_could_dial_is_not_advertised(machine, advertised):
    with pytest.raises(PbioError) as raised:
        machine(advertised=advertised).subscribe()
    assert raised.value.code == "PBIO_BAD_OPTION"


def test_a_port_that_is_text_is_shown_as_text(machine):
    with pytest.raises(PbioError, match=r"PBIO_BAD_OPTION.*'7000'"):
        machine(port="7000").subscribe()


@pytest.mark.more
def test_a_subscriber_behind_a_closed_port_is_named_and_missed_and_harms_no_other(space, machine, closed, caplog):
    with machine(**closed).subscribe(max_wait=0) as cut_off, machine().subscribe(max_wait=0) as healthy:
        source = machine()
        source.submit(sample(1))
        assert take(healthy, 1) == [1]
        healthy.close()
        assert until(lambda: cut_off.gaps, cut_off) == []
        assert not is_confirmed(source)
        assert numbers(cut_off.events(1)) == []
        assert ([gap.size for gap in cut_off.gaps], list(healthy.gaps)) == ([None], [])
        (warning,) = [text for text in caplog.messages if f"at tcp://{closed['advertised']}" in text]
        assert "loopback" in warning
        assert ".source" in entries(space)


@pytest.mark.more
def test_a_source_that_ends_before_its_subscriber_could_find_it_is_a_gap(machine, closed, monkeypatch):
    monkeypatch.setattr(node, "SURVEY", 2.0)
    with machine(**closed).subscribe(max_wait=0) as mine:
        source = machine()
        source.submit(sample(1))
        source.space.live.flows.node.close()
        assert until(lambda: mine.gaps, mine) == []
        assert [gap.size for gap in mine.gaps] == [None]


def test_a_source_that_cannot_be_dialled_says_at_its_end_how_much_was_lost(machine, closed, monkeypatch):
    with machine().subscribe(max_wait=0) as mine:
        monkeypatch.setattr(node, "PATIENCE", 0.1)
        source = machine(**closed)
        source.submit([sample(1), sample(2)])
        own = source.space.live.flows.node
        until(lambda: own.peers.is_cut_off(mine._feed._node.id) and own.peers.links()[0].is_up)
        own.parts["source"].take_leave()
        assert until(lambda: mine.lost, mine) == []
        assert mine.lost == 2


def review(subscription):
    """The sizes of its gaps, once its process has lost a source and read the entry."""
    own = subscription._feed._node
    until(lambda: own.parts["sink"]._absences._absences, subscription)
    with own.parts["sink"]._lock:
        own.review_absences(0)
    assert numbers(subscription.events()) == []
    return [gap.size for gap in subscription.gaps]


@pytest.mark.more
def test_an_unreached_source_is_a_gap_only_once_it_publishes_on_the_channel(space, machine, closed, monkeypatch):
    space.create_channel("other", SAMPLE, live=True)
    channel = machine()
    with channel.subscribe(max_wait=0) as mine, channel.subscribe(filter="{ return 1; }", max_wait=0) as derived:
        monkeypatch.setattr(node, "PATIENCE", 0.1)
        source = machine(**closed)
        source.space.channel("other").submit(sample(1))
        assert review(mine) == review(derived) == []
        source.submit(sample(2))
        assert until(lambda: mine.gaps, mine) == until(lambda: derived.gaps, derived) == []
        assert [gap.size for gap in (*mine.gaps, *derived.gaps)] == [None, None]


@pytest.mark.more
@pytest.mark.parametrize(("retention", "gaps"), [(60, []), (0, [None])], ids=["read lately", "read long ago"])
def test_a_killed_source_of_another_channel_is_no_gap(space, peer, key, runtime, monkeypatch, retention, gaps):
    monkeypatch.setattr(absences, "RETENTION", retention)
    space.create_channel("other", SAMPLE, live=True)
    source = peer(f"tcp=pbio.LiveTcp('127.0.0.1', {key!r})", PBIO_RUNTIME_DIR=f"{runtime}0")
    with ChannelSpace.open(space.root, tcp=LiveTcp("127.0.0.1", key)).channel("live").subscribe(max_wait=0) as mine:
        source("space.channel('other').submit(sample(1))")
        source.process.kill()
        (entry,) = Path(space.root, "_live").glob("[0-9]*.source")
        mine._feed._node.directory.remove(entry.stem, with_files=False)  # as a peer on its machine does at once
        assert review(mine) == []
        entry.unlink()
    assert [gap.size for gap in mine.gaps] == gaps


def test_a_source_of_many_channels_stops_naming_them(space, machine, monkeypatch):
    monkeypatch.setattr(directory, "MOST_PUBLISHED", 1)
    source = machine()
    source.submit(sample(1))
    (entry,) = Path(space.root, "_live").glob("[0-9]*.source")
    assert json.loads(entry.read_text())["published"] == [source.id]
    source.space.create_channel("other", SAMPLE, live=True).submit(sample(1))
    assert json.loads(entry.read_text())["published"] is None


def test_a_source_that_cannot_name_a_channel_sends_only_if_its_subscribers_know(space, machine, closed, monkeypatch):
    def fail(*_):
        raise PbioError("PBIO_NO_ROOM", "the disk is full")

    space.create_channel("other", SAMPLE, live=True)
    monkeypatch.setattr(directory.Directory, "name_published", fail)
    with machine().subscribe() as mine, machine(**closed).space.channel("other").subscribe():
        source = machine()
        source.submit(sample(1))
        assert take(mine, 1) == [1]
        with pytest.raises(PbioError, match="the disk is full"):
            source.space.channel("other").submit(sample(2))


@pytest.mark.parametrize(("folder", "file"), [(0o770, 0o640), (0o700, 0o600)])
def test_an_entry_is_as_readable_as_its_folder(space, machine, folder, file):
    (path := Path(space.root, "_live")).mkdir(exist_ok=True)
    path.chmod(folder)
    umask = os.umask(0o077)
    try:
        with machine().subscribe():
            assert [entry.stat().st_mode & 0o777 for entry in path.glob("[0-9]*")] == [file]
    finally:
        os.umask(umask)


def test_the_error_of_sync_says_what_has_happened(machine, closed):
    with machine(**closed).subscribe():
        source = machine()
        with pytest.raises(NotDeliveredError, match="cannot be reached") as raised:
            source.submit(sample(1), delivery="sync")
        assert "within" not in raised.value.reason
        assert "other subscribers" not in raised.value.hint
        with source.subscribe(id), pytest.raises(NotDeliveredError, match="other subscribers have them"):
            source.submit(sample(2), delivery="sync")
        with source.subscribe(), pytest.raises(NotDeliveredError, match=r"within 0\.1 s"):
            source.submit(sample(3), delivery="sync", sync_timeout=0.1)


@pytest.mark.more
def test_sync_succeeds_after_a_subscriber_has_restarted_on_its_port(space, peer, key, runtime):
    opening = f"tcp=pbio.LiveTcp('127.0.0.1', {key!r}, port={free_port()})"
    killed, successor = (peer(opening, PBIO_RUNTIME_DIR=f"{runtime}{n}") for n in range(2))
    killed("mine = live.subscribe()")
    killed.process.kill()
    killed.process.wait()
    successor("mine = live.subscribe(id)")
    successor.start("mine.run(None)")
    assert is_confirmed(ChannelSpace.open(space.root, tcp=LiveTcp("127.0.0.1", key)).channel("live"))
    assert entries(space) == [".sink", ".source"]


def test_the_old_entries_of_a_dead_process_cost_neither_a_gap_nor_sync(space, machine, closed):
    with machine().subscribe():
        (entry,) = Path(space.root, "_live").glob("[0-9]*.sink")
        dead = json.loads(entry.read_text()) | {"tcp": f"tcp://{closed['advertised']}"}
    for name in "1-000000000000.source", "2-000000000000.sink":
        entry.with_name(name).write_text(json.dumps(dead))
        os.utime(entry.with_name(name), (entry.parent.stat().st_mtime - 60,) * 2)
    channel = machine()
    with channel.subscribe(id) as mine:
        assert is_confirmed(channel)
    assert not mine.gaps
    assert not list(entry.parent.glob("*-000000000000.*"))


@pytest.mark.more
def test_events_go_on_with_one_warning_for_each_peer_while_the_space_hangs(machine, tmp_path, monkeypatch, caplog):
    root = f"memory://{tmp_path.name}"
    ChannelSpace.create(root).create_channel("live", SAMPLE, live=True)
    is_reachable, asking = threading.Event(), Folder._asking
    with machine(root).subscribe() as mine:
        source = machine(root)
        source.submit(sample(0))
        assert take(mine, 1) == [0]
        monkeypatch.setattr(outage, "_UNANSWERED", 1.0)
        monkeypatch.setattr(Folder, "_asking", lambda *given, **named: is_reachable.wait() and asking(*given, **named))
        try:
            node.note_change()  # so that a request hangs with the lock of the log
            for events in sample(1), [sample(2)], pd.DataFrame([sample(3)]):
                source.submit(events)
            assert take(mine, 3) == [1, 2, 3]
            assert numbers(mine.events(1.5)) == []
            reader = threading.Thread(target=take, args=(mine, 1))
            reader.start()
            assert is_confirmed(source)
            reader.join()
            until(lambda: caplog.text.count("out of reach") >= 2)
        finally:
            is_reachable.set()
        until(lambda: not source.space.live.flows.node.guard.is_out)
        assert caplog.text.count("out of reach") == 2
        with machine(root).subscribe() as newcomer:
            source.submit(sample(4))
            assert take(newcomer, 1) == [4]


def test_a_source_finds_a_change_that_nobody_could_announce(space, live, machine, monkeypatch):
    space.derive_channel("high", live, filter="{ return input.n > param.least; }", parameters={"least": 0})
    source = machine()
    with source.space.channel("high").subscribe() as mine:
        source.submit(sample(1))
        assert take(mine, 1) == [1]
        monkeypatch.setattr("pbio_spark.channels.live.inlet.announce", lambda *_: None)
        space.set_parameters("high", {"least": 2})
        until(lambda: source.submit(sample(1)) and not numbers(mine.events()))
        source.submit([sample(2), sample(3)])
        assert numbers(mine.events()) == [3]
