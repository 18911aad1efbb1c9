import tarfile
from pathlib import Path

import pytest
from packaging.version import Version

from tests.releases.store import ROOT

ARCHIVES = {path.parent.name: path for path in sorted(Path(__file__).parent.glob("*/stored.tar.xz"))}
after_the_first = pytest.mark.parametrize("release", [name for name in ARCHIVES if name != "0.1.0"])


def since(first, store):
    """For formats that no earlier release has. The data of this checkout is tested too, before it becomes a fixture."""
    return pytest.mark.parametrize("release", [*(name for name in ARCHIVES if Version(name) >= Version(first)), store])


@pytest.fixture(params=ARCHIVES)
def release(request):
    return request.param


@pytest.fixture
def root(release, tmp_path):
    """A copy of what a release stored, or what a function of `store` stores now."""
    if callable(release):
        release(tmp_path)
    else:
        with tarfile.open(ARCHIVES[release]) as archive:
            archive.extractall(tmp_path)
    for path in tmp_path.glob("*/*/offsets/[0-9]"):
        path.write_text(path.read_text().replace(ROOT, str(tmp_path)))
    return tmp_path
