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

PAGES = {
    "README.md": "index.md",
    "CHANGELOG.md": "changelog.md",
    "CONTRIBUTING.md": "contributing.md",
    "tests/golden/README.md": "conformance.md",
}
"""By the path in the repository, that in the site."""
LINK = re.compile(r"(?<=\]\()[^)#:\s]+(?=[)#])")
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
            text = "\n\n".join(map(_cell, json.loads(text)["cells"]))
        text = LINK.sub(lambda found, source=source: moved(found[0], source), text)
        if file := files.get_file_from_path(place):
            files.remove(file)
        files.append(File.generated(config, place, content=text))


def on_page_content(content: str, **_: Any) -> str:
    """Mark the cells of tables that hold sentences."""

    def marked(cell: re.Match[str]) -> str:
        is_prose = len(re.sub(r"<[^>]*>", "", cell[1])) >= PROSE
        return f'<td class="prose">{cell[1]}</td>' if is_prose else cell[0]

    return re.sub(r"<td>(.*?)</td>", marked, content)


def _cell(cell: dict[str, Any]) -> str:
    source = "".join(cell["source"])
    if cell["cell_type"] != "code":
        return source
    return "\n\n".join([f"```python\n{source}\n```", *map(_output, cell["outputs"])])


def _output(output: dict[str, Any]) -> str:
    data = {kind: "".join(value) for kind, value in output.get("data", {}).items()}
    if "image/png" in data:
        return f'<img alt="A picture that the code draws" src="data:image/png;base64,{data["image/png"].strip()}">'
    text = data.get("text/plain") or "".join(output.get("text", ()))
    return f"<pre><code>{html.escape(text.rstrip())}</code></pre>"
