"""The pages of the manual and their code blocks, for the tests that run them."""

from __future__ import annotations

import re
from pathlib import Path

from tests.conftest import ROOT

DOCS = ROOT / "docs"
README = ROOT / "README.md"
EXAMPLES = ROOT / "tests" / "pages" / "examples"
"""Longer scenarios, which run as the pages do."""
PROSE = [README, ROOT / "CONTRIBUTING.md", *sorted(DOCS.rglob("*.md"))]


def blocks(page: Path, *sections: str) -> list[tuple[str, str]]:
    """The language and the text of each block, in the whole page or in some sections. The opening one is ""."""
    text = page.read_text(encoding="utf-8")
    if sections:
        by_title = dict(part.split("\n", 1) for part in f"\n{text}".split("\n## "))
        text = "\n".join(by_title[title] for title in sections)
    return re.findall(r"^ *```(\w*)\n(.*?)^ *```$", text, re.DOTALL | re.MULTILINE)


def code(page: str | Path, language: str, *sections: str) -> str:
    """All blocks of a language, joined. A relative path of a page starts in `docs`."""
    return "".join(text for marked, text in blocks(DOCS / page, *sections) if marked == language)


def printed_lines(output: str) -> list[str]:
    """Output as a page shows it, where the empty lines after Spark's tables do not count."""
    return [line.rstrip() for line in output.splitlines() if line.strip()]
