"""Hooks of MkDocs that bring what is outside `docs` into the site, so that the repository's own links work there.

The README and its neighbours become pages, and so do the notebooks. Any other file that a page links to is copied as
text. A link to nothing stays as it is, and fails the build.
"""

from __future__ import annotations

import html
import json
import posixpath
import re
from pathlib import Path
from typing import Any

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

PAGES = {
    "README.md": "index.md",
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "tests/golden/README.md": "conformance.md",
}
"""By the path in the repository, that in the site."""
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=[)#])")
FRAMES = """<style>
.dataframe { border: 0; border-collapse: collapse; font-size: 13px; }
.dataframe :is(th, td) { padding: 3px 12px; border: 0; text-align: right; }
.dataframe tr { border-bottom: 1px solid var(--md-typeset-table-color); }
</style>"""
"""The style of the tables of pandas, which otherwise a notebook supplies."""
RARELY_SOUGHT = ("internals/", "faults.md", "changelog.md", "conformance.md")
"""The beginnings of the paths of these pages in the site."""
PROSE = 70
"""The characters from which a cell of a table needs a wide column."""


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Add the pages and files from outside `docs`, and point all links to their places in the site."""
    root = Path(config.docs_dir).parent
    notebooks = {f"notebooks/{path.name}": f"notebooks/{path.stem}.md" for path in root.glob("notebooks/*.ipynb")}
    pages = PAGES | notebooks | {f"docs/{file.src_uri}": file.src_uri for file in files.documentation_pages()}

    def moved(link: str, source: str) -> str:
        target = posixpath.normpath(posixpath.join(posixpath.dirname(source), link))
        if not (root / target).is_file():
            return link
        place = pages.get(target, target.removeprefix("docs/"))
        if place == target and target not in pages:
            place = f"repository/{target}.txt"
            if files.get_file_from_path(place) is None:
                files.append(File.generated(config, place, abs_src_path=str(root / target)))
        return posixpath.relpath(place, posixpath.dirname(pages[source]) or ".")

    for source, place in pages.items():
        text = (root / source).read_text(encoding="utf-8")
        if source in notebooks:
            text = "\n\n".join(map(_cell_to_markdown, json.loads(text)["cells"]))
        text = LINK.sub(lambda found, source=source: moved(found[0], source), text)
        if file := files.get_file_from_path(place):
            files.remove(file)
        files.append(File.generated(config, place, content=text))


def on_page_markdown(markdown: str, page: Page, **_: Any) -> str:
    """Let the search rank the pages that few users need below the others."""
    if page.file.src_uri.startswith(RARELY_SOUGHT):
        page.meta["search"] = {"boost": 0.25}
    return markdown


def on_page_content(content: str, **_: Any) -> str:
    """Mark the cells of tables that hold sentences."""

    def marked(cell: re.Match[str]) -> str:
        is_prose = len(re.sub(r"<[^>]*>", "", cell[1])) >= PROSE
        return f'<td class="prose">{cell[1]}</td>' if is_prose else cell[0]

    return re.sub(r"<td>(.*?)</td>", marked, content)


def _cell_to_markdown(cell: dict[str, Any]) -> str:
    source = "".join(cell["source"])
    if cell["cell_type"] != "code":
        return source
    outputs = (f'<div class="output" data-search-exclude>{_output_to_html(shown)}</div>' for shown in cell["outputs"])
    return "\n\n".join([f"```python\n{source}\n```", *outputs])


def _output_to_html(output: dict[str, Any]) -> str:
    data = {kind: "".join(value) for kind, value in output.get("data", {}).items()}
    if "image/png" in data:
        return f'<img alt="A picture that the code draws" src="data:image/png;base64,{data["image/png"].strip()}">'
    if "text/html" in data:
        # In a shadow tree, the theme's styles do not reach the output, nor the output's the page.
        return f'<div><template shadowrootmode="open">{FRAMES}{data["text/html"]}</template></div>'
    text = data.get("text/plain") or "".join(output.get("text", ()))
    return f"<pre><samp>{html.escape(text.rstrip())}</samp></pre>"
