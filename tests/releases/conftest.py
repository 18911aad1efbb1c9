import tarfile
from pathlib import Path

import pytest

from tests.releases.store import ROOT

ARCHIVES = {path.parent.name: path for path in sorted(Path(__file__).parent.glob("*/stored.tar.xz"))}
after_the_first = pytest.mark.parametrize("release", [name for name in ARCHIVES if name != "0.1.0"])


@pytest.fixture(params=ARCHIVES)
def release(request):
    return request.param


@pytest.fixture
def root(release, tmp_path):
    """A copy of what a release stored."""
    with tarfile.open(ARCHIVES[release]) as archive:
        archive.extractall(tmp_path, filter="data")
    for path in tmp_path.glob("checkpoints/*/offsets/*"):
        path.write_text(path.read_text().replace(ROOT, str(tmp_path)))
    return tmp_path
