"""Runs the command `pbio` in this process."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pytest

from pbio_spark import cli


@dataclass(frozen=True, slots=True)
class Ran:
    code: int
    out: str
    err: str


@pytest.fixture
def pbio(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Callable[..., Ran]:
    """Runs `pbio` with these arguments."""

    def run(*arguments: str | Path) -> Ran:
        monkeypatch.setattr("sys.argv", ["pbio", *map(str, arguments)])
        capfd.readouterr()
        with pytest.raises(SystemExit) as stopped:
            cli.main()
        code = stopped.value.code
        captured = capfd.readouterr()
        return Ran(code if isinstance(code, int) else 0, captured.out, captured.err)

    return run
