"""A survey as HTML, for notebooks and as a page. It loads nothing, and takes its ink and paper from what surrounds it.

findings  changes that nobody declared, with pictures of the values
versions  the table of formats, and the steps between versions
headers   the header that each C log got
values    the values of the fields that changed, as stored and as read
matrix    who can read whom, with an explanation for each cell
layouts   the bytes of each format
"""

from __future__ import annotations

from base64 import b64encode
from hashlib import sha256
from importlib.resources import files

from pbio_spark.base.markup import Markup, counted, joined, tag
from pbio_spark.base.text import size_text
from pbio_spark.explore import palette
from pbio_spark.explore.html.findings import findings
from pbio_spark.explore.html.headers import headers
from pbio_spark.explore.html.layouts import layouts
from pbio_spark.explore.html.matrix import readers
from pbio_spark.explore.html.values import values
from pbio_spark.explore.html.versions import changes, versions
from pbio_spark.explore.survey import FormatSurvey

SECTIONS = {
    "findings": ("Findings", findings),
    "versions": ("Versions", versions),
    "headers": ("Headers of the logs", headers),
    "changes": ("What changed", changes),
    "values": ("Values", values),
    "readers": ("Who can read whom", readers),
    "layouts": ("Bytes on each machine", layouts),
}
_PROBLEMS = 20
_ROOT = "div.pbio.tex2jax_ignore.mathjax_ignore"
"""Without these classes, Jupyter typesets what stands between two dollar signs."""
_PAGE = f"""
:root {{ color-scheme: light dark; color: {palette.INK}; background: {palette.PAPER}; }}
@media (prefers-color-scheme: dark) {{ :root {{ color: #e3e7ee; background: #14171c; }} }}
body {{ max-width: 1160px; margin: 0 auto; padding: clamp(16px, 4vw, 48px) clamp(16px, 3vw, 32px) 64px; }}
"""


def for_notebook(survey: FormatSurvey, part: str | None = None) -> str:
    """All sections, or one."""
    content = _all(survey, is_page=False) if part is None else SECTIONS[part][1](survey)
    script = tag("script", _asset("report.js")) if part in (None, "readers") else None
    return str(joined([tag("style", Markup(palette.CSS), _asset("report.css")), tag(_ROOT, content), script]))


def page(survey: FormatSurvey) -> str:
    """A document that may run its own script and load nothing."""
    script = _asset("report.js")
    digest = b64encode(sha256(script.encode()).digest()).decode()
    policy = f"default-src 'none'; style-src 'unsafe-inline'; script-src 'sha256-{digest}'"
    head = Markup(
        '<meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">'
        f'<meta http-equiv="Content-Security-Policy" content="{policy}">'
    )
    title = tag("title", f"Formats in {survey.title}" if survey.title else "Formats")
    style = tag("style", Markup(_PAGE + palette.CSS), _asset("report.css"))
    body = tag("body", tag("main", tag(_ROOT, _all(survey, is_page=True))), tag("script", script))
    return f"<!doctype html>\n{tag('html', tag('head', head, title, style), body, lang='en')}\n"


def _asset(name: str) -> Markup:
    return Markup(files(__name__).joinpath(name).read_text(encoding="utf-8"))


def _all(survey: FormatSurvey, *, is_page: bool) -> list[Markup]:
    heading = "h2.heading" if is_page else "div.heading"  # a notebook has its own outline
    title = tag("h1.title", tag("span.soft", "Formats in "), survey.title) if is_page and survey.title else None
    shown = {name: section for name, section in SECTIONS.items() if name != "headers" or survey.inventory.headers}
    links = tag("nav", (tag("a", text, href=f"#{name}") for name, (text, _) in shown.items())) if is_page else None
    sections = [
        tag("section", tag(heading, text), draw(survey), id=name if is_page else None)
        for name, (text, draw) in shown.items()
    ]
    return [tag("header", title, _figures(survey), _problems(survey), links), *sections]


def _figures(survey: FormatSurvey) -> Markup:
    found = survey.inventory
    figures = [
        counted(sum(map(len, survey.families)), "version"),
        counted(len({form.machine for form in found.formats.values()}), "machine"),
    ]
    if found.records or set(+found.places) != {"format store"}:
        figures += [counted(found.records.total(), "record"), size_text(found.sizes.total())]
    figures += [counted(number, kind) for kind, number in found.places.items()]
    pairs = (figure.split(" ", 1) for figure in figures)
    return tag("div.figures", (tag("span", tag("b", number), " ", noun) for number, noun in pairs))


def _problems(survey: FormatSurvey) -> Markup | None:
    found = survey.problems
    if not found:
        return None
    more = [f"and {len(found) - _PROBLEMS:,} more"] if len(found) > _PROBLEMS else []
    lines = (tag("div", line) for line in (*found[:_PROBLEMS], *more))
    return tag("div.problems", tag("b", "This description is incomplete"), lines)
