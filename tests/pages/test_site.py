"""The site that `make docs` builds: its links are checked, it has a search index, and it needs no other host."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.explore.browser import open_browser
from tests.test_layers import ROOT

pytestmark = pytest.mark.more


def build(root: Path, site: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "mkdocs", "build", "--site-dir", str(site)]
    return subprocess.run(command, cwd=root, capture_output=True, text=True, check=False)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("site")
    built = build(ROOT, folder)
    assert built.returncode == 0, built.stderr
    return folder


def test_the_site_is_whole(site: Path) -> None:
    index = json.loads((site / "search" / "search_index.json").read_text(encoding="utf-8"))
    assert "reference/options.html#raw-c-structs" in {
        one["location"] for one in index["docs"] if "cHeader" in one["text"]
    }
    assert "data:image/png" in (site / "notebooks" / "01-evolving-formats.html").read_text(encoding="utf-8")
    assert (site / "repository" / "Makefile.txt").read_bytes() == (ROOT / "Makefile").read_bytes()
    # The theme fetches a script for diagrams, and figures about a repository, if a page asks for them.
    fetched = re.compile(r"""<(?!a )\w[^>]* (?:src|href)=["']?(?:https?:)?//|class="mermaid|component="source""")
    assert [page.name for page in site.rglob("*.html") if fetched.search(page.read_text(encoding="utf-8"))] == []


def test_from_disk_a_notebook_has_its_report_and_the_search_finds(site: Path) -> None:
    with open_browser() as browser:
        page, requested = browser.new_page(), []
        page.set_default_timeout(0)  # no limit
        page.on("request", lambda request: requested.append(request.url))
        page.goto((site / "notebooks" / "01-evolving-formats.html").as_uri())
        assert page.locator(".matrix td.rejected").count() == 4
        page.locator(".matrix td.rejected").nth(1).click()
        assert "weather@1 read as weather@3" in " ".join(page.inner_text(".why").split())
        assert page.locator(".md-search__input").is_visible()
        page.locator(".md-search__input").press_sequentially("cHeader")
        page.wait_for_selector(".md-search-result__link[href*='c-logs.html']")
    assert [url for url in requested if not url.startswith("file:")] == []


@pytest.mark.parametrize("words", ["struct", "big endian"])
def test_the_search_finds_the_guide_to_c_logs_first(site: Path, words: str) -> None:
    with open_browser() as browser:
        page = browser.new_page()
        page.set_default_timeout(0)  # no limit
        page.goto(f"{(site / 'index.html').as_uri()}?q={words}")
        first = page.wait_for_selector(".md-search-result__link").evaluate("link => link.href")
    assert first.startswith((site / "c-logs.html").as_uri())


def test_broken_links_fail_the_build(tmp_path: Path) -> None:
    for name in ("docs/site", "tests/golden"):
        (tmp_path / name).mkdir(parents=True)
    shutil.copy(ROOT / "docs" / "site" / "hooks.py", tmp_path / "docs" / "site")
    settings = (ROOT / "mkdocs.yml").read_text(encoding="utf-8").partition("\nnav:")[0]
    (tmp_path / "mkdocs.yml").write_text(settings)
    for name in ("CHANGELOG.md", "CONTRIBUTING.md", "tests/golden/README.md", "docs/spark.md"):
        (tmp_path / name).write_text("# Title\n")
    (tmp_path / "README.md").write_text("[a](docs/spark.md#title) [b](docs/spark.md#nowhere) [c](gone.py)\n")
    built = build(tmp_path, tmp_path / "site")
    warnings = [line for line in built.stderr.splitlines() if line.startswith("WARNING")]
    assert built.returncode == 1
    assert sorted(re.findall(r"contains a link '(.*?)'", "\n".join(warnings))) == ["gone.py", "spark.md#nowhere"]
