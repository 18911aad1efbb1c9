"""The site that `make docs` builds: its links are checked, it has a search index, and it needs no other host."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.test_layers import ROOT

pytestmark = pytest.mark.slow


def build(root: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "mkdocs", "build", "--site-dir", str(site)]
    return subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)


def test_the_site_is_whole(tmp_path: Path) -> None:
    built = build(ROOT, tmp_path)
    assert built.returncode == 0, built.stderr
    index = json.loads((tmp_path / "search" / "search_index.json").read_text(encoding="utf-8"))
    assert "reference/options.html#raw-c-structs" in {
        one["location"] for one in index["docs"] if "cHeader" in one["text"]
    }
    assert "data:image/png" in (tmp_path / "notebooks" / "01-evolving-formats.html").read_text(encoding="utf-8")
    assert (tmp_path / "repository" / "Makefile.txt").read_bytes() == (ROOT / "Makefile").read_bytes()
    # The theme fetches a script for diagrams, and figures about a repository, if a page asks for them.
    fetched = re.compile(r"""<(?!a )\w[^>]* (?:src|href)=["']?(?:https?:)?//|class="mermaid|component="source""")
    assert [page.name for page in tmp_path.rglob("*.html") if fetched.search(page.read_text(encoding="utf-8"))] == []


def test_broken_links_fail_the_build(tmp_path: Path) -> None:
    for name in ("docs/site", "tests/golden"):
        (tmp_path / name).mkdir(parents=True)
    shutil.copy(ROOT / "docs" / "site" / "hooks.py", tmp_path / "docs" / "site")
    settings = (ROOT / "mkdocs.yml").read_text(encoding="utf-8").partition("\nnav:")[0]
    (tmp_path / "mkdocs.yml").write_text(settings)
    for name in ("CHANGELOG.md", "CONTRIBUTING.md", "tests/golden/README.md", "docs/map.md"):
        (tmp_path / name).write_text("# Title\n")
    (tmp_path / "README.md").write_text("[a](docs/map.md#title) [b](docs/map.md#nowhere) [c](gone.py)\n")
    built = build(tmp_path, tmp_path / "site")
    warnings = [line for line in built.stderr.splitlines() if line.startswith("WARNING")]
    assert built.returncode == 1
    assert sorted(re.findall(r"contains a link '(.*?)'", "\n".join(warnings))) == ["gone.py", "map.md#nowhere"]
