"""`make check`: runs a command of pytest on the folders of tests that a change touches.

The change is whatever is not committed; if everything is, it is the last commit. For example, a change of
`pbio_spark/wire/encode.py` and `tests/cli/test_convert.py` runs `tests/wire`, `tests/ffs` and `tests/cli`.
"""

import subprocess
import sys
from pathlib import Path, PurePosixPath

ROOT = Path(__file__).parents[2]

ALWAYS = ["test_errors.py", "test_layers.py", "pages/test_docs.py"]
"""These check the text and the public names of the whole project, which any change can break."""

TESTS_OF = {
    "ecode": ["ecode", "guarded"],
    "morph": ["morph", "evolution"],
    "pbio_spark": ["entries"],
    "pbio_spark/base": ["hints", "odd"],
    "pbio_spark/channels": ["channels", "spark/channels"],
    "pbio_spark/cli": ["cli"],
    "pbio_spark/connectors/bp5": ["connectors/bp5", "spark/bp5", "cli/bp5"],
    "pbio_spark/connectors/c_sender": ["c"],
    "pbio_spark/connectors/gateways": ["connectors/gateways", "cli/gateway"],
    "pbio_spark/connectors/kafka": ["connectors/kafka"],
    "pbio_spark/engine": ["engine"],
    "pbio_spark/explore": ["explore"],
    "pbio_spark/formats": ["formats", "c"],
    "pbio_spark/formats/evolve.py": ["formats", "evolution"],
    "pbio_spark/functions.py": ["spark/test_functions.py"],
    "pbio_spark/spark": ["spark", "parity", "platforms", "engine/pushdown"],
    "pbio_spark/storage": ["storage"],
    "pbio_spark/tables": ["tables", "spark/files", "spark/options", "spark/query"],
    "pbio_spark/tables/file_stream": ["spark/follow", "spark/ingest"],
    "pbio_spark/tables/stored_schema": ["spark/ingest"],
    "pbio_spark/tables/write": ["spark/write"],
    "pbio_spark/versioning": ["versioning", "evolution", "spark/write"],
    "pbio_spark/wire": ["wire", "ffs"],
    "pyspark_pbio.py": ["spark/files"],
    "tests/golden": ["wire", "ffs", "connectors/bp5", "engine/columns/test_golden.py"],
    "docs": ["pages"],
    "README.md": ["pages"],
    "mkdocs.yml": ["pages"],
    "benchmarks": ["pages/test_performance.py"],
    "conf": ["packaging"],
    "demo": ["test_demo.py"],
    "notebooks": ["test_notebooks.py"],
    "scripts": ["packaging", "runs"],
    "Makefile": ["packaging", "runs"],
    "pyproject.toml": ["packaging"],
}
"""The places in `tests` that test a folder or a file. The nearest entry above a changed file counts."""


def git(*arguments):
    """Return the file names that a command of git lists."""
    listed = subprocess.run(["git", *arguments, "-z"], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True)
    return [name for name in listed.stdout.split("\0") if name]


def list_changed_files():
    modified = git("diff", "--name-only", "--no-renames", "--relative", "HEAD")
    # A stray file, such as a note, must not hide the last commit.
    added = [name for name in git("ls-files", "--others", "--exclude-standard") if find_tests(name)]
    return modified + added or git("show", "--name-only", "--no-renames", "--relative", "--first-parent", "--format=")


def find_tests(changed_file):
    """Return the paths of the tests of one file, relative to the root."""
    path = PurePosixPath(changed_file)
    for place in (path, *path.parents):
        if str(place) in TESTS_OF:
            return [f"tests/{name}" for name in TESTS_OF[str(place)]]
    if path.parts[0] != "tests":
        return []
    # The folder `tests` itself would be the whole suite, so a file in it stands for the test files beside it.
    if len(path.parts) == 2:
        return [f"tests/{file.name}" for file in (ROOT / "tests").glob("test_*.py")]
    # Data, or a folder that was deleted, belongs to the nearest folder with tests.
    folders = [folder for folder in path.parents[:-2] if any((ROOT / folder).rglob("test_*.py"))]
    return [str(folders[0])] if folders else []


def choose_paths(changed_files):
    """Return the tests to run, without those that lie inside another path."""
    paths = {f"tests/{name}" for name in ALWAYS}.union(*map(find_tests, changed_files))
    return sorted(path for path in paths if not any(path.startswith(f"{other}/") for other in paths))


def main(command):
    try:
        paths = choose_paths(list_changed_files())
    except OSError, subprocess.CalledProcessError:
        print("Git cannot tell what has changed, so all folders are tested.")
        paths = ["tests"]
    print("Testing", *paths, flush=True)
    return subprocess.run([*command, *paths], cwd=ROOT, check=False).returncode


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
