"""`pbio check` and `pbio match` tell of suspect steps, and keep their exit codes."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from pbio_spark import evolve
from tests.command import Ran
from tests.entries.test_suspect_code import with_units, write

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
