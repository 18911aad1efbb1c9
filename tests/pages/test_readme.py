"""The README as a new user follows it: each way to install, the examples in an empty folder, and the figures."""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import pyarrow.parquet
import pytest

from tests.conftest import ROOT
from tests.pages.manual import DOCS, README, blocks, code, printed_lines

TEXT = README.read_text(encoding="utf-8")
SET_UP, COMMANDS = (text for language, text in blocks(README) if language == "sh")
INSTALLS = re.findall(r"pip install '[^']*'", TEXT)

SOURCES_OF_FIGURES = {
    ("six queries", "Parquet"): ("Queries", ".*", "with the adapter"),
    ("the same", "Avro"): ("Queries", ".*", "against Avro"),
    ("the same over three versions", "Parquet"): ("Queries", ".*", "three versions"),
    ("the same without", "Parquet"): ("Queries", ".*", "without the adapter"),
    ("ten joins", "Parquet"): ("Joins", ".*", "against Parquet"),
    ("reads and writes", "Parquet"): ("Buckets", "(read|write).*", "speed against Parquet"),
    ("writing rows", "Avro"): ("Writes and streams", "write against Avro", ".+"),
    ("decoding records", "the FFS library in C"): ("Records", "records of (100 B to Arrow|10 kB)", "ratio"),
    ("seven queries in Polars", "Parquet"): ("Data frames", "(Polars|DuckDB|pandas): .*", "speed"),
}
"""For each row of the README's table, in order: the section, the rows and the columns on the page on performance."""


def run(command: list[str], folder: Path, **variables: str) -> str:
    python = Path(sys.executable)
    environment = {
        **os.environ,
        "PATH": os.pathsep.join((str(python.parent), os.environ["PATH"])),
        "PYTHONPATH": str(ROOT),
        "PYSPARK_PYTHON": str(python),
        "SPARK_CONF_DIR": str(ROOT / "conf"),
        "MAKEFLAGS": f"READY= READY_FOR_DEMO= BIN={python.parent}",  # the environment that runs the tests is ready
        **variables,
    }
    ran = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, f"{ran.stdout}\n{ran.stderr}"
    return ran.stdout


@pytest.mark.parametrize("install", INSTALLS)
def test_each_way_to_install_works_without_an_index(install: str, tmp_path: Path) -> None:
    # The dependencies are those of the tests. pip takes "0" for "without build isolation".
    offline = {"PIP_NO_INDEX": "1", "PIP_NO_DEPS": "1", "PIP_NO_BUILD_ISOLATION": "0"}
    if "WHEEL" in install:
        run([sys.executable, "-m", "pip", "wheel", "-w", str(tmp_path), "."], ROOT, **offline)
        install = install.replace("WHEEL", str(next(tmp_path.glob("*.whl"))))
    elif "URL" in install:
        if not (ROOT / ".git").exists():
            pytest.skip("the sources are not a git repository")
        install = install.replace("URL", ROOT.as_uri())
    site = tmp_path / "site"
    run(["sh", "-ec", install], ROOT, PIP_TARGET=str(site), **offline)
    show_places = "import ecode, morph, pbio_spark; print(*ecode.__path__, *morph.__path__, *pbio_spark.__path__)"
    places = run([sys.executable, "-c", show_places], tmp_path, PYTHONPATH=str(site))
    assert [Path(place).parent for place in places.split()] == [site] * 3


def test_the_extras_exist() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = {extra for install in INSTALLS for extra in re.findall(r"\[(.*)\]", install)[0].split(",")}
    assert (len(INSTALLS), extras - set(project["optional-dependencies"])) == (3, set())


@pytest.mark.spark
def test_the_other_commands_of_the_set_up_run_in_a_fresh_clone(tmp_path: Path) -> None:
    for path in ROOT.iterdir():
        if path.name not in ("build", ".git", ".venv"):
            (tmp_path / path.name).symlink_to(path)
    (tmp_path / ".venv").symlink_to(sys.prefix)
    commands = SET_UP.removeprefix(INSTALLS[0])
    assert "make test" in commands
    run(["sh", "-ec", commands.replace("make test", "make help | grep 'make test'")], tmp_path)  # this is `make test`
    assert len(list((tmp_path / "build" / "demo").rglob("*.ffs"))) >= 3


@pytest.mark.spark
@pytest.mark.essential
def test_the_examples_run_in_an_empty_folder_and_print_what_is_shown(tmp_path: Path) -> None:
    compare = """
latest = spark.read.format("pbio").option("readerFormat", "sensor@3").load("sensor-*.ffs")
assert latest.columns == list(frame) == ["id", "percent", "temp", "site"]
assert sorted(map(tuple, latest.collect())) == [tuple(row.values()) for row in sensors.to_arrow().to_pylist()]
assert sorted(latest.collect()) == [(1, 50.0, 100.0, None), (2, 75.0, 20.0, None), (3, 40.0, 25.0, "roof")]
assert pbio.read_arrow("mild")["id"].to_pylist() == [2, 3]
"""
    output = run([sys.executable, "-c", code(README, "python") + compare], tmp_path)
    assert printed_lines(output) == printed_lines(code(README, "text"))
    run(["sh", "-ec", COMMANDS], tmp_path)
    assert pyarrow.parquet.read_table(tmp_path / "sensors.parquet")["temp"].to_pylist() == [212.0, 68.0, 77.0]
    assert "sensor@3" in (tmp_path / "report.html").read_text(encoding="utf-8")


def test_the_first_example_has_at_most_fifteen_lines() -> None:
    assert next(text for language, text in blocks(README) if language == "python").count("\n") <= 15


def read_table(section: str) -> list[list[str]]:
    """The cells of the first table in some text, with its heading as the first row."""
    heading, _, *rows = re.findall(r"(?:^\|.*\n)+", section, re.MULTILINE)[0].splitlines()
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in (heading, *rows)]


def test_the_figures_are_those_of_the_page_on_performance() -> None:
    page = (DOCS / "speed.md").read_text(encoding="utf-8")
    _, *headlines = read_table(TEXT.partition("\n## Speed\n")[2])
    for headline, (label, (title, row, column)) in zip(headlines, SOURCES_OF_FIGURES.items(), strict=True):
        job, against, speed, benchmark = headline
        assert (job[: len(label[0])], against) == label
        section = page.partition(f"\n## {title}\n")[2].partition("\n## ")[0]
        assert re.search(rf'ONLY="?{benchmark.strip("`").removeprefix("ONLY=")}\b', section), job
        heading, *rows = read_table(section)
        places = [place for place, name in enumerate(heading) if re.fullmatch(column, name)]
        chosen = [cells[place] for cells in rows if re.fullmatch(row, cells[0]) for place in places]
        figures = [figure for cell in chosen for figure in cell.split("; ")]
        ends = min(figures, key=float), max(figures, key=float)
        assert speed == " to ".join(f"**{end}**" if float(end) < 1 else end for end in dict.fromkeys(ends)), job
