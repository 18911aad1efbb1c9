"""The pages of the manual and their code blocks, for the tests that run them."""

from __future__ import annotations

import doctest
import io
import re
from contextlib import redirect_stdout
from itertools import pairwise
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


def assert_shown(output: str, shown: str) -> None:
    """The output is what a page shows, where `...` stands for any text."""
    output, shown = ("\n".join(printed_lines(text)) for text in (output, shown))
    assert doctest.OutputChecker().check_output(shown, output, doctest.ELLIPSIS), f"{output}\n\nis shown as\n\n{shown}"


def run_examples(found: list[tuple[str, str]], names: dict | None = None) -> dict:
    """Run the `python` blocks in order, and return their variables.

    Each must print what the `text` block after it shows, or nothing if it has none."""
    names = {} if names is None else names
    for (language, example), (next_language, shown) in pairwise([*found, ("", "")]):
        if language == "python":
            with redirect_stdout(io.StringIO()) as output:
                exec(example, names)
            assert_shown(output.getvalue(), shown if next_language == "text" else "")
    return names
