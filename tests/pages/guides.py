"""The examples of guides that write below `build/`, for tests that share a Spark session."""

from __future__ import annotations

from pathlib import Path

from tests.pages.manual import DOCS, blocks


def blocks_in_folder(folder: Path, page: str, *sections: str) -> list[tuple[str, str]]:
    """The blocks of a page with `folder` in place of `build`, since Spark's JVM has its own working directory."""
    return [(language, text.replace("build/", f"{folder}/")) for language, text in blocks(DOCS / page, *sections)]
