"""The table of the header that each C log got, with one row for all logs that got it for one reason."""

from __future__ import annotations

from collections import defaultdict

from pbio_spark.base.markup import Markup, folded, tag
from pbio_spark.explore.survey import FormatSurvey

_SHOWN = 1
"""So many logs of a row are not folded."""


def headers(survey: FormatSurvey) -> Markup:
    found = survey.inventory
    if found.raw is None or not found.headers:
        return tag("p.note", "No log has a choice of headers.")
    logs: defaultdict[tuple[str, str], list[Markup]] = defaultdict(list)
    for file, header, why in found.headers:
        logs[header, why].append(tag("div", file))
    order = ["", *(version.pattern for version in found.raw.versions)]
    rows = (
        tag(
            "tr",
            tag("th", header or tag("span.ink.rejected", "none"), scope="row"),
            tag("td", why),
            tag("td.number", f"{len(names):,}"),
            tag("td", folded(names, _SHOWN, "log", "div", shows_first=True)),
        )
        for (header, why), names in sorted(logs.items(), key=lambda item: order.index(item[0][0]))
    )
    head = tag("tr", tag("th", "Header"), tag("th", "Why"), tag("th.number", "Logs"), tag("th", "Names"))
    return tag("div.scroll", tag("table.formats", tag("thead", head), tag("tbody", rows)))
