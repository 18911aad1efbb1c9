"""The package is on no public index, so nothing tells users to install it by its name."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.conftest import ROOT
from tests.pages.manual import DOCS, PROSE
from tests.platforms.sparks import OLDER

BY_NAME = re.compile(
    r"""(?:\binstall\s+(?:-\S+\s+)*[\\'"`]*pbio[-_]spark\b|\bpbio[-_]spark(?=\[))(?!(?:\[[^]]*\])?\s*@|-\d)""",
    re.IGNORECASE,
)
"""A command with the name, or the name with extras; but not as `NAME @ URL`, nor as the start of a wheel's name."""


def list_texts() -> list[Path]:
    sources = (path for folder in ("pbio_spark", "ecode", "morph", "demo") for path in (ROOT / folder).rglob("*.py"))
    scripts = (path for path in (ROOT / "scripts").iterdir() if path.is_file())
    others = (ROOT / "CHANGELOG.md", ROOT / "Makefile", *ROOT.glob("*.py"), *ROOT.glob("notebooks/*.ipynb"))
    return [*PROSE, *sources, *scripts, *others]


@pytest.mark.more
def test_nothing_installs_the_package_by_name() -> None:
    lines = ((path, line) for path in list_texts() for line in path.read_text(encoding="utf-8").splitlines())
    assert [(str(path.relative_to(ROOT)), line.strip()) for path, line in lines if BY_NAME.search(line)] == []


def test_the_commands_that_install_spark_name_the_tested_versions() -> None:
    page = (DOCS / "operating.md").read_text(encoding="utf-8")
    pinned = re.findall(
        r"^pyspark==(\S+)", (ROOT / "conf" / "requirements.txt").read_text(encoding="utf-8"), re.MULTILINE
    )
    assert sorted(re.findall(r"`pip install '\.\[spark\]' pyspark==(\S+)`", page)) == sorted([*OLDER, *pinned])


@pytest.mark.parametrize(
    ("text", "is_by_name"),
    [
        ("pip install pbio-spark", True),
        ("%pip install -q -U pbio_spark==1.0", True),
        (r'"pip install \"pbio-spark\""', True),
        ("hint = f\"pip install 'pbio-spark[{extra}]'\"", True),
        ("| S3 | `pbio-spark[s3]` |", True),
        ("pip install '.[spark,viz]'", False),
        ("pip install 'pbio-spark[spark,viz] @ git+URL'", False),
        ("pip install pbio_spark-1.0.0-py3-none-any.whl", False),
        ("`pbio-spark` reads records", False),
    ],
)
def test_what_counts_as_by_name(text: str, is_by_name: bool) -> None:
    assert bool(BY_NAME.search(text)) == is_by_name
