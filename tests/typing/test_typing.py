"""The types of the public surface, as a user's mypy sees them."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from mypy import api

from docs.reference.generate_keywords import KEYWORDS, keywords
from tests.pages.manual import DOCS, blocks

SURFACE = Path(__file__).parent / "surface.py"


@pytest.mark.more
def test_types_are_what_the_comments_say() -> None:
    out, problems, _ = api.run(["--strict", str(SURFACE)])
    assert not problems
    revealed = {
        int(line): said for line, said in re.findall(r"surface\.py:(\d+): note: Revealed type is \"(.*)\"", out)
    }
    expected = {
        number: line.partition("  # ")[2]
        for number, line in enumerate(SURFACE.read_text(encoding="utf-8").splitlines(), 1)
        if line.startswith("reveal_type")
    }
    assert revealed == expected, out
    assert "error:" not in out


def test_the_types_of_options_follow_their_table() -> None:
    assert KEYWORDS.read_text(encoding="utf-8") == keywords(), "run `make docs`"


@pytest.mark.more
def test_editors_see_the_options_of_each_call(tmp_path: Path) -> None:
    program = "import pbio_spark as p\nreveal_type(p.scan)\nreveal_type(p.read_arrow)\nreveal_type(p.write)"
    (path := tmp_path / "calls.py").write_text(program)
    signatures = re.findall("Revealed type is (.*)", api.run(["--strict", str(path)])[0])
    offered = [set(re.findall("readerFormat|partitionColumns|maxFilesPerTrigger", text)) for text in signatures]
    assert offered == [{"readerFormat"}, {"readerFormat"}, {"partitionColumns"}]


@pytest.mark.more
def test_the_options_that_the_manual_shows_pass(tmp_path: Path) -> None:
    for number, page in enumerate([DOCS.parent / "README.md", *DOCS.glob("*.md"), *DOCS.glob("reference/*.md")]):
        code = "\n".join(text for language, text in blocks(page) if language == "python")
        (tmp_path / f"{page.stem.replace('-', '_')}_{number}.py").write_text(code, "utf-8")
    out, problems, status = api.run(["--strict", str(tmp_path)])
    assert status < 2, out + problems  # The pages are not typed, so other findings are expected.
    calls = "scan|read|read_arrow|read_batches|read_bp5|write|open_writer|describe|subscribe|ChannelSpace"
    findings = re.findall(rf'.*error: .*"(?:{calls})".*\[(?:arg-type|call-arg|call-overload)\]', out)
    assert not findings, "\n".join(findings)
