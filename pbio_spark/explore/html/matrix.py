"""Who can read whom. Explanations share most lines, so each line stands once, and a cell has their numbers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from morph.evolution.lineages import Relative
from pbio_spark.base.markup import Markup, counted, joined, tag
from pbio_spark.explore.axes import shortened
from pbio_spark.explore.readings import Reading, ReadOutcome
from pbio_spark.explore.survey import FormatSurvey

MEANINGS = {
    ReadOutcome.COMPLETE: "Every field of the reader gets its value.",
    ReadOutcome.LOSSY: "The records arrive, but some values are missing or may not fit.",
    ReadOutcome.REJECTED: "The reader refuses the records.",
}
_WORDS, _SIGNS = 5, 16
"""The most versions of a matrix whose cells have words, and of one whose cells have signs."""
_NAMES = 40
"""The most fields in one list."""


def readers(survey: FormatSurvey) -> Markup:
    matrices = [(family, rows) for family, rows in survey.matrices if len(family) > 1]
    if not matrices:
        return tag("p.note", "Each record type has one version, which its readers get complete.")
    note = "A row is the version that was written, a column the one that a reader asks for. Select a cell to see why."
    return joined([tag("p.note", note), (_matrix(family, rows) for family, rows in matrices)])


def _matrix(family: Sequence[Relative], rows: Sequence[Sequence[Reading]]) -> Markup:
    names = list(dict.fromkeys(one.name for one in family))
    size = "words" if len(family) <= _WORDS else "signs" if len(family) <= _SIGNS else "dense"
    labels = [f"@{one.version}" if len(names) == 1 else shortened(one.label, 12) for one in family]
    every = 1 if size != "dense" else 5 if len(family) <= 40 else 10
    labels = [text if number % every == 0 or number == 1 else "" for number, text in enumerate(labels, 1)]
    # The first to see: the newest records that some reader does not get complete.
    cells = [one for row in reversed(rows) for one in row]
    chosen = next((one for one in cells if one.outcome is not ReadOutcome.COMPLETE), cells[0])
    lines: dict[Markup, int] = {}

    def cell(one: Reading) -> Markup:
        why = " ".join(str(lines.setdefault(line, len(lines))) for line in _explanation(one))
        hops = tag("small", counted(len(one.route), "transform")) if one.route else None
        same = one.writer == one.reader
        return tag(
            f"td.{one.outcome}{'.same' * same}",
            ["same" if same else str(one.outcome), hops] if size == "words" else None,
            title=f"{one.writer} read as {one.reader}: {one.outcome}",
            data_why=why,
            tabindex=0 if one is chosen else None,
            aria_selected="true" if one is chosen else None,
        )

    heads = [tag("span", text, title=one.label) for text, one in zip(labels, family, strict=True)]
    top = tag("tr", tag("th"), (tag("th", head, scope="col") for head in heads))
    body = [tag("tr", tag("th", head, scope="row"), map(cell, row)) for head, row in zip(heads, rows, strict=True)]
    kind = f"table.matrix.{size}{'.named' * (len(names) > 1)}"
    grid = tag(kind, tag("thead", top), tag("tbody", body), role="grid", style=f"--n:{len(family)}")
    axes = tag("div.axes", tag("span.across", "Read as"), tag("span.down", "Written as"), tag("div.scroll", grid))
    times = Counter(one.outcome for one in cells if one.writer != one.reader)
    keys = (tag("span", tag(f"i.{one}"), str(one), tag("span.soft", f" {times[one]:,}")) for one in ReadOutcome)
    left = tag("div.left", tag("b", ", ".join(names)), axes, tag("div.key", keys))
    # The cells of a dense matrix are too small for a finger.
    menus = [_menu("Written as", family, chosen.writer), _menu("Read as", family, chosen.reader)]
    why = tag("div.why", _explanation(chosen), aria_live="polite")
    panel = tag("div.beside", tag("div.menus", menus) if size == "dense" else None, why)
    return tag(f"div.readers.of-{size}", left, panel, tag("div.lines", lines, hidden=""))


def _menu(text: str, family: Sequence[Relative], chosen: str) -> Markup:
    options = (tag("option", one.label, selected="" if one.label == chosen else None) for one in family)
    return tag("label", tag("span.soft", text), tag("select", options))


def _explanation(one: Reading) -> Iterator[Markup]:
    yield tag("span.who", tag("b", one.writer), tag("span.soft", " read as "))
    yield tag("b.who", one.reader)
    yield tag("div.outcome", tag(f"span.chip.{one.outcome}", str(one.outcome)), " ", MEANINGS[one.outcome])
    yield tag("div.topic", "Why")
    yield tag("div", f"{one.why[:1].upper()}{one.why[1:]}.")
    if one.remedy:
        yield tag("div.topic", "Remedy")
        yield tag("div", f"{one.remedy[:1].upper()}{one.remedy[1:]}.")
        if "transform" in one.remedy:
            yield tag("div.soft", "A reader gives a transform in the option ", tag("code", "transforms"), ".")
    if one.route:
        route = (one.writer, *one.route)
        yield tag("div.topic", "Route")
        yield tag("div", " → ".join(route if len(route) <= 4 else (*route[:2], "…", route[-1])))
    if one.lost:
        yield tag("div.topic", "Would be lost" if one.outcome is ReadOutcome.REJECTED else "Lost")
        yield from (tag("div.loss", tag("code", path), " ", tag("span.soft", how)) for path, how in one.lost[:_NAMES])
        if one.lost[_NAMES:]:
            yield tag("div.soft", f"and {len(one.lost) - _NAMES:,} more")
    if one.ignored:
        yield tag("div.topic", "Not in the reader's version")
        yield from (tag("code.item", path) for path in one.ignored[:_NAMES])
        if one.ignored[_NAMES:]:
            yield tag("div.soft", f"and {len(one.ignored) - _NAMES:,} more")
    if one.problems:
        yield tag("div.topic", "Transforms that are not used")
        yield from (tag("div.soft", problem) for problem in one.problems)
