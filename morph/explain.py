"""`Explanation`: an answer of MaxMatch in a few lines, as text and as HTML for notebooks."""

from __future__ import annotations

import html
from collections.abc import Iterator
from typing import NamedTuple

from ecode.support.escaping import printable
from morph.comparison.differences import Comparison
from morph.field_map import StructMap

FIELDS_SHOWN = 8
"""Names of fields on one line."""

HEADERS = (" ", "wanted", "from", "transforms", "diff", "Mr", "")


class Explanation(NamedTuple):
    """The headline, a table of candidates (a star marks the winner), and where the fields come from and go."""

    headline: str
    rows: list[tuple[str, ...]]
    remarks: list[str]
    problems: list[str]

    def to_text(self) -> str:
        rows = [HEADERS, *self.rows] if self.rows else []
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        table = ("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
        return "\n  ".join([*map(printable, (self.headline, *table, *self.remarks)), *self.problems])

    def to_html(self) -> str:
        rows = "".join(_html_row("td", row) for row in self.rows)
        headline, *remarks = (f"<p>{html.escape(line)}</p>" for line in (self.headline, *self.remarks, *self.problems))
        return "".join((headline, rows and f"<table>{_html_row('th', HEADERS)}{rows}</table>", *remarks))


def _html_row(tag: str, cells: tuple[str, ...]) -> str:
    return "<tr>" + "".join(f"<{tag}>{html.escape(cell)}</{tag}>" for cell in cells) + "</tr>"


def describe(comparison: Comparison) -> str:
    """A comparison in words.

    >>> describe(Comparison(0, 0, 3)), describe(Comparison(2, 1, 3))
    ('a perfect match', 'diff 2, Mr 0.33 (1 of 3)')
    """
    if comparison.is_perfect:
        return "a perfect match"
    ratio = f"Mr {comparison.mismatch_ratio:.2f} ({comparison.missing:g} of {comparison.weight:g})"
    return f"diff {comparison.diff:g}, {ratio}"


def describe_fields(maps: tuple[StructMap, ...], unwritten: tuple[str, ...]) -> Iterator[str]:
    absent = [
        (_path(maps, number, source.name), source.default)
        for number, map_ in enumerate(maps)
        for source in map_.fields
        if not source.is_present
    ]
    dropped = [_path(maps, number, name) for number, map_ in enumerate(maps) for name in map_.dropped]
    for what, names in (
        ("by default", [f"{path} = {default!r}" for path, default in absent if default is not None]),
        ("null", [path for path, default in absent if default is None]),
        ("null, because no transform writes it", list(unwritten)),
        ("not wanted", dropped),
    ):
        if names:
            more = f" and {len(names) - FIELDS_SHOWN} more" if len(names) > FIELDS_SHOWN else ""
            yield f"{what}: {', '.join(names[:FIELDS_SHOWN])}{more}"


def _path(maps: tuple[StructMap, ...], number: int, name: str) -> str:
    """The name of a field; an inner structure's field gets the structure's name in front."""
    return f"{maps[number].wanted}.{name}" if number else name
