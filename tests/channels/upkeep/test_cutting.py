"""A cut leaves a log whose size follows what is kept, and changes nothing for those who use the space."""

from __future__ import annotations

import json
import random
import shutil
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import ChannelSpace, Submission, leftovers, problems
from pbio_spark.channels.commits.commit import Commit, Turn
from pbio_spark.channels.commits.commit_json import commit_to_json
from pbio_spark.channels.log import base, folds, history
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.log.log import FolderLog
from pbio_spark.channels.upkeep import folding
from tests.channels.clock import Clock
from tests.channels.spaces import COUNT, again, everything, values
from tests.selection import LONG, sample


@pytest.fixture(autouse=True)
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(folds, "SIZES", (3, 12))
    monkeypatch.setattr(folding, "KEPT", 2)
    monkeypatch.setattr(history, "CHECKPOINT_EVERY", 6)
    monkeypatch.setattr(base, "REMNANT_BYTES", 1500)


def with_channels(root: str) -> ChannelSpace:
    space = ChannelSpace.create(root)
    space.create_channel("kept", COUNT)
    space.create_channel("brief", COUNT, keep=0)
    return space


@pytest.fixture
def space(tmp_path: Path) -> ChannelSpace:
    return with_channels(str(tmp_path / "space"))


@pytest.fixture(params=["disk", "memory", *["bucket"] * LONG])
def new_space(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[[], ChannelSpace]:
    root = {"disk": f"{tmp_path}/", "memory": "memory://"}.get(request.param) or request.getfixturevalue("bucket")
    return lambda: with_channels(f"{root}{uuid.uuid4().hex}")


def fill(space: ChannelSpace, first: int, stop: int) -> None:
    """Multiples of five are kept."""
    for n in range(first, stop):
        space.publish([Submission("brief" if n % 5 else "kept", [{"n": n}], producer="p", sequence=n)])


def cut(space: ChannelSpace) -> None:
    again(space).vacuum(grace=0, linger=0, cut=True)


def numbers(space: ChannelSpace, channel: str = "kept", **options: Any) -> list[int]:
    return [event.values["n"] for event in space.channel(channel).subscribe(**{"start": "earliest"} | options).events()]


def assert_sound(space: ChannelSpace) -> None:
    assert list(problems(again(space))) == []
    assert space.folder.strangers() == []


@pytest.mark.more
def test_the_size_follows_what_is_kept(space: ChannelSpace) -> None:
    fill(space, 0, 1)
    sizes = []
    for _ in range(5):
        for n in range(30):
            space.channel("brief").submit({"n": n})
        space.compact()
        cut(space)
        sizes.append([path.stat().st_size for path in Path(space.root).rglob("*") if path.is_file()])
    assert len(sizes[-1]) <= len(sizes[0]) + 1  # a checkpoint
    assert sum(sizes[-1]) < 1.3 * sum(sizes[0])
    assert numbers(space) == [0]
    assert leftovers(again(space)) == []


def test_only_a_cut_locks_earlier_releases_out(space: ChannelSpace) -> None:
    def versions(pattern: str) -> list[int]:
        return [json.loads(path.read_bytes().partition(b"\n")[0])["version"] for path in Path(space.root).glob(pattern)]

    fill(space, 0, 14)
    space.compact()
    space.vacuum(linger=0)
    assert [set(versions(pattern)) for pattern in ("_space.json", "_log/*.json", "_log/*.fold")] == [{1}, {3}, {1}]
    for first in (14, 28):
        cut(space)
        assert [versions(pattern) for pattern in ("_space.json", "_log/*.json", "_log/*.fold")] == [[2], [8], [2] * 3]
        fill(space, first, first + 14)
    with pytest.raises(PbioError, match="PBIO_BAD_OPTION"):
        space.vacuum(cut="no")  # type: ignore[arg-type]


@pytest.mark.more
def test_a_cut_in_a_bucket(bucket: str) -> None:
    space = with_channels(bucket)
    fill(space, 0, 7)
    reader = again(space).channel("kept").subscribe(start="earliest")
    cut(space)
    fill(space, 4, 11)
    assert [event.values["n"] for event in reader.events()] == [0, 5, 10]
    assert numbers(again(space), "brief") == [7, 8, 9]
    assert_sound(space)


def test_a_cut_waits_for_linger_and_any_vacuum_ends_it(clock: Clock, space: ChannelSpace) -> None:
    fill(space, 0, 10)
    clock.go(hours=1)
    space.vacuum(cut=True)
    assert again(space).history.entry(4) is not None
    fill(space, 10, 30)
    clock.go(hours=25)
    space.vacuum()
    assert again(space).history.entry(4) is None
    assert numbers(again(space)) == [0, 5, 10, 15, 20, 25]
    assert_sound(space)


def test_positions_times_and_numbers_survive(space: ChannelSpace) -> None:
    fill(space, 0, 30)
    before = everything(space.channel("kept"))
    space.channel("kept").subscribe(name="half", start=before[3].position)
    space.compact()
    cut(space)
    for program in (space, again(space)):
        assert everything(program.channel("kept")) == before
        assert numbers(program, name="half") == numbers(program, start=before[3].published) == [15, 20, 25]
        assert program.backlog(program.subscribers()[0]) == (3, 3)
        assert program.channel("brief").submit({"n": 2}, producer="p", sequence=2, delivery="sync").known == 1


def test_transactions_survive(space: ChannelSpace) -> None:
    def publish(batch: int, n: int) -> int:
        return again(space).publish([Submission("brief", [{"n": n}])], transaction=("job", batch)).events

    assert [publish(batch, batch) for batch in range(4)] == [1] * 4
    fill(space, 0, 3)
    cut(space)
    assert (publish(3, 3), publish(1, 1)) == (0, 0)
    with pytest.raises(PbioError, match="PBIO_OTHER_BATCH"):
        publish(3, 99)
    assert publish(4, 4) == 1


def test_versions_and_derivations_survive(space: ChannelSpace) -> None:
    space.create_channel("loads", {"load": {"n": "int32"}}).submit({"n": 15})
    types = space.evolve_channel("loads", {"load": {"n": "int32", "cpus": "int32"}}).info.types
    before = values(space.channel("loads"))
    code = "{ static int seen = 0; seen = seen + 1; return seen % param.every == 0; }"
    space.derive_channel("some", "brief", filter=code, parameters={"every": 1})
    for every in (7, 2, 9, 3):
        space.set_parameters("some", {"every": every})
        if every == 2:
            fill(space, 1, 5)
    cut(space)
    later = again(space)
    fill(later, 6, 10)
    assert numbers(later, "some") == [2, 4, 7]
    changes = later.channel("some").derivation_versions()
    assert [(change.parameters["every"], change.events) for change in changes] == [(1, 0), (2, 2), (3, 1)]
    assert (later.channel("loads").info.types, values(later.channel("loads"))) == (types, before)
    assert_sound(space)


def test_only_a_subscriber_that_has_lost_events_is_told(space: ChannelSpace) -> None:
    running = again(space).channel("brief").subscribe(name="late")
    fill(space, 0, 9)
    assert space.channel("brief").subscribe(lambda event: None, name="punctual", start="earliest").run() == 7
    space.vacuum(linger=0)
    fill(space, 9, 10)
    space.evolve_channel("brief", keep="1d")
    cut(space)
    assert numbers(again(space), "brief", name="punctual") == [9]
    for late in (running, again(space).channel("brief").subscribe(name="late")):
        with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
            list(late.events())
    assert numbers(again(space), "brief", name="late", fail_on_loss=False) == [9]


@pytest.mark.parametrize("name", [None, "reader"])
def test_a_drop_before_the_cut_is_noticed(space: ChannelSpace, name: str | None) -> None:
    running = again(space).channel("kept").subscribe(name=name)
    fill(space, 0, 9)
    space.drop_channel("kept")
    space.create_channel("kept", COUNT)
    cut(space)
    with pytest.raises(PbioError, match="PBIO_UNKNOWN_CHANNEL"):
        list(running.events())
    if name is not None:
        with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
            numbers(again(space), name=name)


@contextmanager
def interrupted(owner: type, methods: list[str], call: int, action: Callable[[], object]) -> Iterator[list[str]]:
    """Run an action before the call of that number of some methods. Yields the method, once that has happened."""
    calls, reached = count(), list[str]()

    def wrap(method: Callable[..., Any]) -> Callable[..., Any]:
        def wrapped(*args: Any, **options: Any) -> Any:
            if next(calls) == call:
                reached.append(method.__name__)
                action()
            return method(*args, **options)

        return wrapped

    with pytest.MonkeyPatch.context() as patch:
        for name in methods:
            patch.setattr(owner, name, wrap(getattr(owner, name)))
        yield reached


@pytest.mark.more
@pytest.mark.parametrize("others", [(1, 1), (1, 8), (5, 8)])
def test_a_writer_may_sleep_through_a_cut_at_any_step(
    new_space: Callable[[], ChannelSpace], others: tuple[int, int]
) -> None:
    def sleeps(call: int) -> bool:
        space = new_space()
        writer = again(space).channel("kept")

        def go_on() -> None:
            fill(again(space), *others)
            cut(space)

        with interrupted(Folder, ["read", "size", "create"], call, go_on) as reached:
            assert writer.submit({"n": -1}).events == 1
        assert numbers(again(space)).count(-1) == 1
        assert_sound(space)
        return bool(reached)

    assert next(call for call in count() if not sleeps(call)) > 4


def test_no_writer_builds_on_the_commit_of_one_that_slept_and_died(new_space: Callable[[], ChannelSpace]) -> None:
    space = new_space()
    writer, state = again(space).channel("kept"), space.history.state
    stale = commit_to_json(Commit(space.id, "dead", state.time, Turn("dead", 0), state.digest), 3)
    fill(space, 1, 8)
    cut(space)
    assert FolderLog(space.folder).append(3, stale)
    writer.submit({"n": -1})
    assert numbers(again(space)) == [5, -1]
    assert_sound(space)


def crash() -> None:
    raise KeyboardInterrupt


@pytest.mark.more
@pytest.mark.parametrize("is_first", [True, False])
def test_a_cut_may_crash_at_any_step(new_space: Callable[[], ChannelSpace], is_first: bool) -> None:
    def crashes(call: int) -> bool:
        space = new_space()
        fill(space, 0, 3)
        if not is_first:
            cut(space)
        fill(space, 3, 6)
        with interrupted(Folder, ["_create", "replace", "remove"], call, crash) as reached, suppress(KeyboardInterrupt):
            cut(space)
        assert_sound(space)
        fill(space, 9, 11)
        assert numbers(again(space)) == [0, 5, 10]
        cut(space)
        assert numbers(space) == [0, 5, 10]
        endings = [name.rpartition(".")[2] for name in space.folder.names("_log")]
        assert (endings.count("json"), endings.count("base"), len(space.folder.names("data"))) == (1, 1, 3)
        return bool(reached)

    assert next(call for call in count(0, 1 if LONG else 3) if not crashes(call)) > 15


@pytest.mark.more
@pytest.mark.parametrize("work", ["read", "compact", "cut"])
def test_another_program_may_cut_at_any_step(space: ChannelSpace, tmp_path: Path, work: str) -> None:
    fill(space, 0, 6)
    cut(space)
    fill(space, 6, 11)

    def is_overtaken(call: int) -> bool:
        copy = ChannelSpace.open(shutil.copytree(space.root, tmp_path / str(call)))

        def overtake() -> None:
            fill(again(copy), 11, 13)
            again(copy).compact()
            again(copy).vacuum(linger=0, cut=True)

        with interrupted(Folder, ["read", "names", "_create", "open"], call, overtake) as reached:
            program = again(copy)
            with suppress_unknown():
                if work == "compact":
                    program.compact()
                elif work == "cut":
                    program.vacuum(linger=0, cut=True)
            assert numbers(program) == [0, 5, 10]
        assert numbers(again(copy)) == [0, 5, 10]
        assert_sound(copy)
        return bool(reached)

    assert next(call for call in count(0, 1 if LONG else 7) if not is_overtaken(call)) > 15


@contextmanager
def suppress_unknown() -> Iterator[None]:
    """A program cannot recognise a commit of its own that was cut before it has looked."""
    try:
        yield
    except PbioError as error:
        if error.code != "PBIO_OUTCOME_UNKNOWN":
            raise


@pytest.mark.parametrize("ending", ["base", "remnant", "json"])
@pytest.mark.parametrize("is_lost", [True, False])
def test_damage_is_noticed(space: ChannelSpace, ending: str, is_lost: bool) -> None:
    fill(space, 0, 12)
    cut(space)
    for path in Path(space.root).glob(f"_log/*.{ending}"):
        path.write_bytes(path.read_bytes().replace(b'"time":1', b'"time":2'))
        if is_lost:
            path.unlink()
    with pytest.raises(PbioError, match="PBIO_BAD_LOG"):
        numbers(again(space))
    assert [problem.code for problem in problems(space)] == ["PBIO_BAD_LOG"]


@pytest.mark.more
@pytest.mark.parametrize("seed", sample(range(30 if LONG else 2), in_ci=2))
def test_programs_of_any_age_see_the_kept_events(
    clock: Clock, space: ChannelSpace, monkeypatch: pytest.MonkeyPatch, seed: int
) -> None:
    monkeypatch.setattr(history, "LONGEST_GROUPS", 10_000 * (seed % 2))
    chance, programs = random.Random(seed), [again(space) for _ in range(4)]
    readers = [(program.channel("kept").subscribe(), list[int]()) for program in programs]
    stop = 0
    for _ in range(25):
        fill(chance.choice(programs), stop, stop := stop + chance.choice([0, 1, 4, 15]))
        clock.go(hours=chance.choice([1, 12]))
        if chance.random() < 0.3:
            chance.choice(programs).compact()
        chance.choice(programs).vacuum(grace=0, linger=chance.choice([0, "1d"]), cut=chance.random() < 0.4)
        programs[0] = again(space)
        subscription, received = chance.choice(readers)
        received += [event.values["n"] for event in subscription.events()]
        assert received == numbers(chance.choice(programs)) == list(range(0, stop, 5))
    assert_sound(space)
