from __future__ import annotations

from pathlib import Path

import pytest

from tests.conftest import ROOT
from tests.packaging.environment import PIP, Environment


@pytest.fixture(scope="session")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("wheel")
    Environment(folder).output(*PIP, "wheel", "--no-deps", "--no-build-isolation", "--wheel-dir", folder, ROOT)
    (built,) = folder.glob("*.whl")
    return built


@pytest.fixture
def installed(tmp_path: Path, wheel: Path) -> Environment:
    environment = Environment(tmp_path)
    environment.create()
    environment.pip("install", "--no-deps", "--no-index", wheel)
    return environment
