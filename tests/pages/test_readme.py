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
    ("C structs of three firmwares", "numpy by hand"): ("Three firmwares", "an .*", "against numpy"),
    ("the same", "Parquet or Avro for each firmware, with SQL"): ("Three firmwares", "an .*", "against (Parquet|Avro)"),
    ("its first run", "all three"): ("Three firmwares", "the first run.*", "against .*"),
    ("six Spark queries", "Parquet"): ("Queries", ".*", "with the adapter"),
    ("the same", "Avro"): ("Queries", ".*", "against Avro"),
    ("decoding records", "the FFS library in C"): ("Records", "records of (100 B to Arrow|10 kB)", "ratio"),
    ("ten queries in Polars", "Parquet"): ("Data frames", "(Polars|DuckDB|pandas): .*", "speed"),
    ("live events", "pyzmq"): ("Live channels", "(100 k?B|lists|batches).*", "against pyzmq"),
}
"""For each row of the README's table, in order: the section, the rows and the columns on the page of benchmarks."""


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


@pytest.mark.more
@pytest.mark.parametrize("install", INSTALLS)
@pytest.mark.release_cases("*WHEEL*", "*pbio-spark*")
def test_each_way_to_install_works_without_an_index(install: str, tmp_path: Path) -> None:
    # The dependencies are those of the tests. pip takes "0" for "without build isolation".
    offline = {"PIP_NO_INDEX": "1", "PIP_NO_DEPS": "1", "PIP_NO_BUILD_ISOLATION": "0"}
    if "WHEEL" in install:
        run([sys.executable, "-m", "pip", "wheel", "-w", str(tmp_path), "."], ROOT, **offline)
        install = install.replace("WHEEL", str(next(tmp_path.glob("*.whl"))))
    elif "URL" in install:
        if not (ROOT / ".git").exists():
            pytest.skip("the sources are not a git repository")
        install = install.replace("URL", ROOT.as_uri().replace("file://", "file://localhost"))
    site = tmp_path / "site"
    run(["sh", "-ec", install], ROOT, PIP_TARGET=str(site), **offline)
    show_places = "import ecode, morph, pbio_spark; print(*ecode.__path__, *morph.__path__, *pbio_spark.__path__)"
    places = run([sys.executable, "-c", show_places], tmp_path, PYTHONPATH=str(site))
    assert [Path(place).parent for place in places.split()] == [site] * 3


def test_the_extras_exist() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]
    extras = {extra for install in INSTALLS for extra in re.findall(r"\[(.*)\]", install)[0].split(",")}
    assert (len(INSTALLS), extras - set(project["optional-dependencies"])) == (3, set())


@pytest.mark.release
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
def test_the_examples_run_in_an_empty_folder_and_print_what_is_shown(tmp_path: Path) -> None:
    compare = """
second = spark.read.format("pbio").option("readerFormat", "sensor@2").load("sensor-*.ffs")
assert second.columns == list(frame) == ["id", "humidity", "temp"]
rows = [(1, 0.5, 100.0), (2, 0.75, 20.0), (3, 0.4, 25.0)]
assert sorted(second.collect()) == list(frame.itertuples(index=False)) == rows
sensors = pbio.scan("sensor-*.ffs", readerFormat=v2)
assert sensors.to_polars().collect().rows() == sensors.to_duckdb().fetchall() == rows
assert [event.values["probes"] for event in channel.subscribe(start="earliest").events()] == [[24.0, 26.0]]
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


def read_range(benchmark: str, title: str, row: str, column: str) -> str:
    """The lowest and highest of some figures, in the table that follows a benchmark's command in a section."""
    page = (DOCS / "reference" / "benchmarks.md").read_text(encoding="utf-8")
    section = page.partition(f"\n## {title}\n")[2].partition("\n## ")[0]
    _, after_command = re.split(rf'ONLY="?{benchmark}\b', section, maxsplit=1)
    heading, *rows = read_table(after_command)
    places = [place for place, name in enumerate(heading) if re.fullmatch(column, name)]
    chosen = [cells[place] for cells in rows if re.fullmatch(row, cells[0]) for place in places]
    figures = [figure for cell in chosen for figure in cell.split("; ")]
    ends = min(figures, key=float), max(figures, key=float)
    return " to ".join(f"**{end}**" if float(end) < 1 else end for end in dict.fromkeys(ends))


def test_the_figures_are_those_of_the_page_on_performance() -> None:
    _, *headlines = read_table(TEXT.partition("\n## Speed\n")[2])
    for (job, against, speed, command), (label, source) in zip(headlines, SOURCES_OF_FIGURES.items(), strict=True):
        assert (job[: len(label[0])], against) == label
        assert speed == read_range(command.strip("`").removeprefix("ONLY="), *source), job
    without_adapter = read_range("queries", "Queries", ".*", "without the adapter")
    assert f"Without the JVM adapter, the Spark queries reach only {without_adapter} of" in TEXT
