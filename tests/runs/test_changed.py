"""`make check` finds the tests of a change."""

import shutil
import subprocess
import sys

import pytest

from tests.runs import changed
from tests.runs.changed import ALWAYS, ROOT, TESTS_OF
from tests.selection import missing


@pytest.fixture
def checkout(tmp_path, monkeypatch):
    """A repository whose last commit has changed `morph`."""

    def git(*arguments):
        identity = ["-c", "user.name=tests", "-c", "user.email=tests@localhost", "-c", "commit.gpgsign=false"]
        subprocess.run(["git", *identity, *arguments], cwd=tmp_path, check=True, capture_output=True)

    if shutil.which("git") is None:
        missing("they need git")
    git("init")
    for name in ("pbio_spark/wire/encode.py", "tests/cli/test_cat.py", "tests/test_paths.py", "morph/units.py"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(name)
        git("add", name)
        git("commit", "-m", name)
    monkeypatch.setattr(changed, "ROOT", tmp_path)
    return tmp_path


def list_tested(capfd):
    """Return the paths that the command gets, beside those that it always gets."""
    assert changed.main([sys.executable, "-c", "import sys; print(*sys.argv[1:]); sys.exit(3)"]) == 3
    paths = capfd.readouterr().out.splitlines()[-1].split()
    return [path for path in paths if path.removeprefix("tests/") not in ALWAYS]


def test_a_clean_checkout_tests_its_last_commit(checkout, capfd):
    assert list_tested(capfd) == ["tests/evolution", "tests/morph"]


def test_a_stray_file_does_not_hide_the_last_commit(checkout, capfd):
    (checkout / "notes.txt").touch()
    assert list_tested(capfd) == ["tests/evolution", "tests/morph"]


def test_a_deleted_module_and_a_new_data_file_choose_their_folders(checkout, capfd):
    (checkout / "pbio_spark/wire/encode.py").unlink()
    (inputs := checkout / "tests/cli" / "inputs").mkdir()
    (inputs / "größe 1.csv").touch()
    assert list_tested(capfd) == ["tests/cli", "tests/ffs", "tests/wire"]


def test_a_shared_helper_does_not_choose_the_whole_suite(checkout, capfd):
    (checkout / "tests/conftest.py").touch()
    assert list_tested(capfd) == ["tests/test_paths.py"]


def test_without_a_repository_all_folders_are_tested(tmp_path, monkeypatch, capfd):
    monkeypatch.setattr(changed, "ROOT", tmp_path)
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))
    assert list_tested(capfd) == ["tests"]


def test_the_table_names_only_what_exists():
    named = [*TESTS_OF, *(f"tests/{name}" for names in (ALWAYS, *TESTS_OF.values()) for name in names)]
    assert [path for path in named if not (ROOT / path).exists()] == []
