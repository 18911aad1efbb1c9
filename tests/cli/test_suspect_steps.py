"""`pbio check` and `pbio match` tell of suspect steps, and keep their exit codes."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from pbio_spark import evolve, scan
from tests.command import Ran
from tests.entries.test_suspect_code import NEW, with_units, write

Pbio = Callable[..., Ran]


@pytest.mark.parametrize(
    ("text", "warning"), [("x - y", "the unit MB"), ("1 < x < y", "do not chain"), ("(x + y) << 2", None)]
)
def test_check_doubts_given_and_stored_steps(pbio: Pbio, tmp_path: Path, text: str, warning: str | None) -> None:
    old, new = with_units("int64", v="GB"), with_units("int32", x="MB", y="MB")
    stored = write(tmp_path / "1.ffs", evolve(old, new, changes={"v": text}, strict=False), {"x": 2, "y": 1})
    for arguments in [stored], [json.dumps(new), "--transform", json.dumps({"changes": {"v": text}})]:
        ran = pbio("check", json.dumps(old), *arguments)
        is_stored_text = arguments == [stored] and "<" in text  # which stops no reader
        assert ran.code == (warning is not None and not is_stored_text)
        assert warning in ran.out if warning else "warning" not in ran.out


def test_match_says_that_most_readers_lose_a_forgotten_field(pbio: Pbio, tmp_path: Path) -> None:
    old = write(tmp_path / "1.ffs", {"r": {"x": "int64", "y": "int64"}}, {"x": 1, "y": 2})
    wider = evolve(NEW, {"r": {**NEW["r"], "z": "int64"}}, "{ old.x = new.x * 2; }")
    new = write(tmp_path / "2.ffs", wider, {"x": 1, "y": 2, "z": 3})
    ran = pbio("match", new, old, "--mismatch-threshold", "0")
    assert (ran.code, "default thresholds get null for y," in ran.out) == (0, True)
    assert scan(new, readerFormat="r@1", onUnfilled="ignore").to_arrow()["y"].to_pylist() == [None]
    assert "default thresholds" not in pbio("match", new, old).out
