"""A vacuum frees room on a disk without a free block, and a kill or another program at any step loses no kept event."""

from __future__ import annotations

import errno
import io
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from pbio_spark.base.errors import PbioError
from pbio_spark.channels import ChannelSpace
from pbio_spark.channels.layout import is_temporary
from pbio_spark.channels.log import folds
from pbio_spark.channels.log.files import Folder
from pbio_spark.channels.upkeep import folding
from pbio_spark.channels.upkeep.check import leftovers, problems
from pbio_spark.storage import atomic
from tests.channels.clock import Clock
from tests.channels.faults.test_failures import STEPS
from tests.channels.spaces import COUNT, again, everything
from tests.channels.upkeep.test_cutting import interrupted
from tests.command import Ran

BLOCK = 4096


class Disk:
    """Limits the blocks of the files in a folder. An empty file needs none.

    Attributes:
        capacity: in blocks; None for no limit.
        is_contested: whether another program takes each block that becomes free.
    """

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.root = Path()
        self.capacity: int | None = None
        self.is_contested = False
        disk = self

        class File(io.FileIO):
            def write(self, data: Any) -> int:
                written = super().write(data)
                if written and disk.capacity is not None and (disk.is_contested or disk.used() > disk.capacity):
                    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
                return written

        monkeypatch.setattr(atomic, "open", File, raising=False)

    def used(self) -> int:
        return sum(-(-path.stat().st_size // BLOCK) for path in self.root.rglob("*") if path.is_file())

    def fill(self, space: ChannelSpace, free: int = 0) -> None:
        self.root = Path(space.root)
        self.capacity = self.used() + free


@pytest.fixture
def disk(monkeypatch: pytest.MonkeyPatch) -> Disk:
    return Disk(monkeypatch)


@pytest.fixture
def aged(space: ChannelSpace, clock: Clock) -> ChannelSpace:
    """`brief` has the expired events 0 to 2 and the kept one 3, and `owed` has 0 and 1, of which only 0 was read."""
    owed = space.create_channel("owed", COUNT, keep="subscribed")
    brief = space.create_channel("brief", {"note": {"n": "int32", "text": "string"}}, keep="1h")
    for n in range(3):
        brief.submit({"n": n, "text": "x" * 3 * BLOCK}, producer="p", sequence=n)
    owed.submit({"n": 0})
    with owed.subscribe(lambda event: None, name="reader", start="earliest") as subscription:
        subscription.run()
    owed.submit({"n": 1})
    clock.go(hours=2)
    brief.submit({"n": 3, "text": ""}, producer="p", sequence=3)
    return space


def copies(space: ChannelSpace, disk: Disk) -> Iterator[tuple[int, ChannelSpace]]:
    """Numbered copies of a space, each on a full disk."""
    for number in count():
        copy = ChannelSpace.open(shutil.copytree(space.root, f"{space.root}-{number}"))
        disk.fill(copy)
        yield number, copy


def numbers(space: ChannelSpace, name: str) -> list[int]:
    return [event.values["n"] for event in everything(again(space).channel(name))]


def readable(space: ChannelSpace, name: str) -> list[int]:
    """The events that a reader gets if it allows loss; one that does not gets the same, or PBIO_EVENTS_GONE."""
    subscription = again(space).channel(name).subscribe(start="earliest", fail_on_loss=False)
    found = [event.values["n"] for event in subscription.events()]
    try:
        outcome: object = numbers(space, name)
    except PbioError as error:
        outcome = error.code
    assert outcome in (found, "PBIO_EVENTS_GONE")
    return found


def assert_valid(space: ChannelSpace) -> None:
    assert readable(space, "brief") in ([0, 1, 2, 3], [1, 2, 3], [2, 3], [3])
    assert readable(space, "owed") in ([0, 1], [1])
    assert list(problems(again(space))) == []
    assert space.folder.strangers() == []


def assert_freed(space: ChannelSpace) -> None:
    assert (numbers(space, "brief"), numbers(space, "owed")) == ([3], [1])
    assert len(space.folder.names("data")) == 2
    published = again(space).channel("brief").submit([{"n": n, "text": ""} for n in range(5)], producer="p", sequence=0)
    assert published.events == 1
    assert numbers(space, "brief") == [3, 4]


def refusal(space: ChannelSpace, **options: Any) -> PbioError:
    with pytest.raises(PbioError, match="PBIO_NO_ROOM") as caught:
        space.vacuum(**options)
    assert "vacuum" not in (caught.value.hint or "vacuum")
    assert (caught.value.file or "").startswith(space.root)
    return caught.value


@pytest.mark.parametrize("cut", [False, True])
def test_a_vacuum_frees_a_full_disk_and_publishing_goes_on(aged: ChannelSpace, disk: Disk, cut: bool) -> None:
    disk.fill(aged)
    removed = again(aged).vacuum(linger=0, cut=cut)
    assert removed.channels == ("owed", "brief")
    assert cut or removed.files == 4
    assert_freed(aged)


def test_the_command_frees_a_full_disk_as_its_hint_says(
    aged: ChannelSpace, disk: Disk, pbio: Callable[..., Ran]
) -> None:
    disk.fill(aged)
    refused = pbio("space", "vacuum", aged.root)
    assert refused.code != 0
    assert "--grace 0" in refused.err
    assert pbio("space", "vacuum", aged.root, "--grace", "0").code == 0
    assert_freed(aged)


def test_files_linger_on_a_full_disk_too(aged: ChannelSpace, disk: Disk) -> None:
    disk.fill(aged)
    assert "linger=0" in (refusal(aged, linger="1m").hint or "")
    assert numbers(aged, "brief") == [0, 1, 2, 3]


def test_files_that_have_lingered_make_room_for_the_next_trim(aged: ChannelSpace, disk: Disk, clock: Clock) -> None:
    aged.vacuum()
    clock.go(days=2)
    disk.fill(aged)
    removed = aged.vacuum()
    assert (removed.channels, removed.files) == (("brief",), 4)
    assert numbers(aged, "brief") == []


def remains_of_kills(space: ChannelSpace, work: Callable[[], object]) -> list[Path]:
    """Copies of a space as a kill before or after each file operation of some work would leave it, if they differ."""
    root = Path(space.root)
    remains: dict[frozenset[str], Path] = {}

    def copy() -> None:
        files = (path for path in root.rglob("*") if path.is_file())
        names = frozenset(str(path.parent if is_temporary(path.name) else path) for path in files)
        if names not in remains:
            remains[names] = shutil.copytree(root, Path(f"{root}-{len(remains)}"))

    def watching(operation: Callable[..., Any]) -> Callable[..., Any]:
        def call(*args: Any, **options: Any) -> Any:
            copy()
            return operation(*args, **options)

        return call

    with pytest.MonkeyPatch.context() as patch, suppress(PbioError):
        for name in (*STEPS, "remove"):
            patch.setattr(os, name, watching(getattr(os, name)))
        work()
    copy()
    return list(remains.values())


@pytest.mark.more
@pytest.mark.parametrize("is_contested", [False, True])
def test_a_vacuum_on_a_full_disk_may_be_killed_at_any_file_operation(
    aged: ChannelSpace, disk: Disk, is_contested: bool
) -> None:
    disk.fill(aged)
    disk.is_contested = is_contested
    capacity = disk.capacity
    remains = remains_of_kills(aged, lambda: aged.vacuum(linger=0))
    disk.is_contested = False
    assert len(remains) > 10
    for root in remains:
        killed = ChannelSpace.open(root)
        disk.fill(killed)
        disk.capacity = capacity  # the other program has given back what it took
        assert_valid(killed)
        killed.vacuum(grace=0, linger=0)
        assert_freed(killed)


def test_room_that_another_program_takes_at_once_is_an_error_and_a_later_vacuum_ends_the_work(
    aged: ChannelSpace, disk: Disk
) -> None:
    disk.fill(aged)
    disk.is_contested = True
    refusal(aged, linger=0)
    with pytest.raises(PbioError, match="PBIO_EVENTS_GONE"):
        numbers(aged, "brief")
    assert_valid(aged)
    assert leftovers(aged) == []
    disk.capacity = None
    assert aged.compact() == 0
    aged.evolve_channel("brief", keep="always")
    again(aged).vacuum()
    assert_freed(aged)


@pytest.mark.more
@pytest.mark.parametrize("work", ["vacuum", "publish", "keep"])
def test_another_program_may_work_at_any_step_of_a_vacuum_on_a_full_disk(
    aged: ChannelSpace, disk: Disk, work: str
) -> None:
    for step, space in copies(aged, disk):
        kept: list[int] = []

        def overtake(space: ChannelSpace = space, kept: list[int] = kept) -> None:
            if work == "vacuum":
                again(space).vacuum(linger=0)
                return
            capacity, disk.capacity = disk.capacity, None
            if work == "publish":
                again(space).channel("owed").submit({"n": 2})
            else:
                again(space).evolve_channel("brief", keep="always")
                kept += readable(space, "brief")
            disk.capacity = max(capacity or 0, disk.used())

        with interrupted(Folder, ["_create", "remove"], step, overtake) as reached:
            space.vacuum(linger=0)
        if not reached:
            break
        assert numbers(space, "owed") == ([1, 2] if work == "publish" else [1])
        # The one file that was being given up at that moment cannot be saved.
        assert numbers(space, "brief") in ((kept, kept[1:]) if work == "keep" else ([3],))
        assert list(problems(again(space))) == []
    assert step > 5


def test_folds_free_room_step_by_step(space: ChannelSpace, disk: Disk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(folds, "SIZES", (4, 32))
    monkeypatch.setattr(folding, "KEPT", 2)
    counts = space.create_channel("counts", COUNT)
    for n in range(34):
        counts.submit({"n": n})
    disk.fill(space, free=1)
    assert space.vacuum(linger=0).files >= 32
    assert numbers(space, "counts") == list(range(34))


def test_a_merged_file_whose_commit_does_not_fit_is_removed(space: ChannelSpace, disk: Disk) -> None:
    counts = space.create_channel("counts", COUNT)
    for n in range(2):
        counts.submit({"n": n})
    disk.fill(space, free=1)
    with pytest.raises(PbioError, match="PBIO_NO_ROOM"):
        space.compact()
    assert leftovers(space) == []


def test_a_merged_file_is_given_up_only_if_all_its_events_have_expired(
    space: ChannelSpace, disk: Disk, clock: Clock
) -> None:
    brief = space.create_channel("brief", COUNT, keep="1h")
    for n in range(4):
        brief.submit({"n": n})
        clock.go(minutes=10)
    space.compact()
    space.vacuum(linger=0)
    disk.fill(space)
    clock.go(minutes=35)
    refusal(space, linger=0)
    assert numbers(space, "brief") == [0, 1, 2, 3]
    clock.go(hours=1)
    disk.is_contested = True
    refusal(space, linger=0)
    assert readable(space, "brief") == []
    disk.capacity = None
    assert space.vacuum().channels == ("brief",)
    assert space.folder.names("data") == []
