"""Options, arguments, commands and `gateway.toml` take durations and sizes in the same spellings."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from ecode.types import INT32, Field, record
from pbio_spark import ChannelSpace, MemoryStore, PbioError
from pbio_spark.channels.layout import new_temporary_path
from pbio_spark.connectors.gateways.config import text_to_config
from pbio_spark.formats.open_store import to_store
from pbio_spark.tables.options.from_python import options_of
from pbio_spark.tables.options.options import Scope
from tests.command import Ran

PING = record("ping", [Field("n", INT32)])
NINETY_SECONDS = [timedelta(seconds=90), 90, 90.0, "90", "90s", "1.5m", "90000 MS", "0.025h"]
NO_DURATIONS = [-1, "-1s", "soon", "s", "1y", "nan", float("inf"), True, [1]]


@pytest.mark.parametrize("said", NINETY_SECONDS, ids=repr)
def test_a_duration_means_the_same_everywhere(tmp_path: Path, said: Any) -> None:
    space = ChannelSpace.create(tmp_path / "space", concentrator_timeout=said)
    channel = space.create_channel("pings", PING, keep=said)
    channel.submit({"n": 1}, delivery="sync", sync_timeout=said)
    with channel.subscribe(name="reader", start="earliest", expire_after=said) as subscription:
        assert next(subscription.events(said)).position.version
    space.vacuum(grace=said, linger=said)
    to_store(MemoryStore(), wait=said)
    assert [info.keep for info in space.channels()] == [90_000_000]
    assert [one.expires_after for one in space.subscribers()] == [90_000_000]
    assert options_of({"formatStore": "a", "formatWait": said}, Scope.READ, ()).format_wait == 90
    if not isinstance(said, timedelta):
        assert text_to_config(f"[limits]\nidle = {said!r}").limits.idle == 90


@pytest.mark.parametrize("said", NO_DURATIONS, ids=repr)
def test_what_is_no_duration_is_refused_everywhere(tmp_path: Path, said: Any) -> None:
    space = ChannelSpace.create(tmp_path / "space")
    channel = space.create_channel("pings", PING)
    doors: list[Callable[[], object]] = [
        lambda: space.create_channel("other", PING, keep=said),
        lambda: channel.submit({"n": 1}, sync_timeout=said),
        lambda: channel.subscribe(name="reader", expire_after=said),
        lambda: space.vacuum(grace=said),
        lambda: to_store(MemoryStore(), wait=said),
        lambda: options_of({"formatStore": "a", "formatWait": said}, Scope.READ, ()),
        lambda: text_to_config(f"[limits]\nidle = {repr(said).lower()}"),
    ]
    for door in doors:
        with pytest.raises(PbioError, match="PBIO_BAD_OPTION"):
            door()


def test_the_age_of_files_needs_a_unit_because_spark_counts_milliseconds() -> None:
    assert options_of({"maxFileAge": timedelta(hours=1)}, Scope.STREAM, ()).max_file_age == 3600
    with pytest.raises(PbioError, match="lacks a unit"):
        options_of({"maxFileAge": 1000}, Scope.STREAM, ())


@pytest.mark.parametrize("said", [65536, "65536", "64k", "64 KiB", "64kB"], ids=repr)
def test_a_size_means_the_same_everywhere(tmp_path: Path, said: Any) -> None:
    channel = ChannelSpace.create(tmp_path / "space").create_channel("pings", PING)
    for n in range(2):
        channel.submit({"n": n})
    assert channel.space.compact(small=said, target=said) == 2
    assert options_of({"maxBatchBytes": said}, Scope.READ, ()).max_batch_bytes == 65536
    assert text_to_config(f"[limits]\nframe = {said!r}").limits.frame == 65536


@pytest.mark.parametrize(("grace", "stays"), [("1", True), ("1h", True), ("0.25", False), ("15m", False)])
def test_a_bare_number_has_the_unit_of_its_command(
    tmp_path: Path,
    pbio: Callable[..., Ran],
    grace: str,
    stays: bool,
) -> None:
    space = ChannelSpace.create(tmp_path / "space")
    abandoned = Path(space.folder.path(new_temporary_path()))
    abandoned.touch()
    os.utime(abandoned, (time.time() - 1800,) * 2)
    assert pbio("space", "vacuum", tmp_path / "space", "--grace", grace).code == 0
    assert abandoned.exists() == stays


def test_commands_take_sizes_and_refuse_other_text(tmp_path: Path, pbio: Callable[..., Ran]) -> None:
    ChannelSpace.create(tmp_path / "space")
    assert pbio("space", "compact", tmp_path / "space", "--small", "1m", "--target", "64 MB").code == 0
    refused = pbio("space", "compact", tmp_path / "space", "--small", "tiny")
    assert (refused.code, "expected a size" in refused.err) == (2, True)
