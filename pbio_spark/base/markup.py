"""HTML in which every plain string is text."""

from __future__ import annotations

from collections.abc import Iterable
from html import escape
from typing import TypeAlias

from pbio_spark.base.text import printable


class Markup(str):
    """HTML that is inserted as it is."""

    __slots__ = ()


Content: TypeAlias = "str | Iterable[Content] | None"


def tag(name: str, *content: Content, **attributes: object) -> Markup:
    """An element; classes follow its name after dots, and an attribute that is None is left out.

    >>> print(tag("p.note", "a < b", tag("b", "!"), data_n='"'))
    <p class="note" data-n="&quot;">a &lt; b<b>!</b></p>
    """
    name, *classes = name.split(".")
    given = {"class": " ".join(classes) or None, **attributes}
    said = "".join(
        f' {key.replace("_", "-")}="{_text(str(value))}"' for key, value in given.items() if value is not None
    )
    return Markup(f"<{name}{said}>{joined(content)}</{name}>")


def joined(content: Content) -> Markup:
    if isinstance(content, str):
        return content if isinstance(content, Markup) else Markup(_text(content))
    return Markup("".join(map(joined, content or ())))


def _text(text: str) -> str:
    return escape(printable(text))


def counted(number: int, noun: str) -> str:
    """
    >>> counted(1, "file"), counted(1200, "record")
    ('1 file', '1,200 records')
    """
    return f"{number:,} {noun}{'s' * (number != 1)}"


def folded(items: list[Markup], shown: int, noun: str, box: str, *, shows_first: bool = False) -> Markup:
    """The last items or the first, beside a fold with the others if these are more than a few."""
    if len(items) <= shown + 2:
        return tag(box, items)
    summary = tag("summary", counted(len(items) - shown, f"more {noun}"))
    if shows_first:
        return tag("div", tag(box, items[:shown]), tag("details.fold", summary, tag(box, items[shown:])))
    return tag("div", tag("details.fold", summary, tag(box, items[:-shown])), tag(box, items[-shown:]))


def to_table(headers: Iterable[Content], rows: Iterable[Iterable[Content]]) -> Markup:
    """A table in the style of the notebook that shows it."""
    body = (tag("tr", (tag("td", cell) for cell in row)) for row in rows)
    return tag("table", tag("thead", tag("tr", (tag("th", header) for header in headers))), tag("tbody", body))


def to_output(*content: Content) -> str:
    """The output of a notebook's cell. Without these classes, Jupyter typesets what stands between two dollar signs."""
    return str(tag("div.tex2jax_ignore.mathjax_ignore", content, style="overflow-x: auto"))
