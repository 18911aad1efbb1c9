"""Runs the command `pbio` in this process."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from pathlib import Path

import pytest
import typer

from pbio_spark import cli
from pbio_spark.cli import matching

build_command = cache(typer.main.get_command)


@dataclass(frozen=True, slots=True)
class Ran:
    code: int
    out: str
    err: str


@pytest.fixture
def pbio(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Callable[..., Ran]:
    """Runs `pbio` with these arguments."""

    monkeypatch.setattr(typer.main, "get_command", build_command)

    def run(*arguments: str | Path) -> Ran:
        monkeypatch.setattr("sys.argv", ["pbio", *map(str, arguments)])
        matching._count.cache_clear()  # a real command has a process of its own
        capfd.readouterr()
        with pytest.raises(SystemExit) as stopped:
            cli.main()
        code = stopped.value.code
        captured = capfd.readouterr()
        return Ran(code if isinstance(code, int) else 0, captured.out, captured.err)

    return run
