"""The table of formats, and the steps between versions."""

from __future__ import annotations

from textwrap import dedent

from morph.evolution.changes import OF_MEANING, ChangeKind, FieldChange
from pbio_spark.base.markup import Markup, counted, folded, joined, tag
from pbio_spark.base.text import size_text
from pbio_spark.explore.steps import VersionStep
from pbio_spark.explore.survey import FormatSurvey
from pbio_spark.formats import Format

_ROWS, _STEPS = 8, 6
"""How many are not folded."""
_BREAKING = (ChangeKind.REMOVED, ChangeKind.RENAMED, ChangeKind.UNWRITTEN, ChangeKind.UNIT, *OF_MEANING)


def machine_text(form: Format) -> str:
    return f"{form.byte_order}-endian, {8 * form.pointer_size}-bit"


def versions(survey: FormatSurvey) -> Markup:
    found = survey.inventory
    most = max(found.records.values(), default=0)
    # Of a long table, the newest versions of each record type show at first.
    newest = {one.key for family in survey.families for one in family[-max(_ROWS // len(survey.families), 1) :]}
    rows, shown, before = [], [], None
    for version, form in survey.formats():
        records, places = found.records[form.id], found.name_origins(form.id)
        bar = tag("span.bar", style=f"width:{max(100 * records / most, 1):.0f}%") if records else None
        counts = (
            tag("td.number", f"{records:,}"),
            tag("td.share.wide", bar),
            tag("td.number", size_text(found.sizes[form.id])),
            tag("td.wide.place", places[:1], tag("span.soft", f" +{len(places) - 1:,}") if places[1:] else None),
        )
        cells = (
            tag("th.soft" if version is before else "th", version.label, scope="row"),
            tag("td", form.machine, tag("span.soft.wide.gloss", machine_text(form))),
            counts if most else None,
            tag("td.wide.soft" if most else "td.soft", tag("code", form.id.hex())),
        )
        rows.append(tag("tr", cells))
        shown += rows[-1:] if version.key in newest else []
        before = version
    counts = (tag("th.number", "Records"), tag("th.wide"), tag("th.number", "Bytes"), tag("th.wide", "Found in"))
    identity = tag("th.wide" if most else "th", "Format ID")
    head = tag("tr", tag("th", "Version"), tag("th", "Machine"), counts if most else None, identity)
    if len(rows) <= 2 * max(_ROWS, len(shown)):
        return tag("div.scroll", tag("table.formats", tag("thead", head), tag("tbody", rows)))
    first, last = (tag("table.formats", tag("thead", head), tag("tbody", some)) for some in (rows, shown))
    summary = tag("summary", f"All {len(rows):,} formats, not only the newest")
    return joined([tag("details.fold.all", summary, tag("div.scroll", first)), tag("div.scroll", last)])


def changes(survey: FormatSurvey) -> Markup:
    if not survey.steps:
        return tag("p.note", "Each record type has one version.")
    note = "A transform fills the old version from the new one, as its formulas say. Without one, a rename is a guess."
    if not all(step.is_linked for step in survey.steps):
        is_store = set(survey.inventory.places) == {"format store"}
        order = "of their IDs, since a store keeps no other" if is_store else "of their appearance"
        note += f" Versions without a transform are in the order {order}."
    steps = [_step(survey, step) for step in survey.steps]
    return joined([tag("p.note", note), folded(steps, _STEPS, "step", "div.steps")])


def _step(survey: FormatSurvey, step: VersionStep) -> Markup:
    old = f"@{step.old.version}" if step.old.name == step.new.name else step.old.label
    name = tag("div.name", tag("b", step.new.label), " ", tag("div.soft", f"since {old}"))
    ordered = sorted(
        step.list_shown(), key=lambda change: (change.kind not in _BREAKING, change.kind is ChangeKind.ADDED)
    )
    listed = [joined(_change(step, change)) for change in ordered]
    said = (
        folded(listed, _ROWS, "change", "div.changes", shows_first=True)
        if listed
        else tag("div.soft", "The same fields")
    )
    if (transform := step.transform) is None:
        return tag("div.step", name, said, tag("div.soft", "No transform"))
    first, *rest = transform.ecode.strip().expandtabs(4).split("\n")
    lines = [first, *dedent("\n".join(rest)).splitlines()]
    code = tag("pre", map(_code_line, lines))
    flaw = survey.flaw_of(transform)
    summary = tag("summary", f"Transform to {old}", tag("span.soft", f" · {counted(len(lines), 'line')}"))
    bridge = tag("details", summary, code, open="" if flaw else None)
    return tag(
        "div.step", name, said, tag("div", bridge, tag("div.ink.rejected", f"Not used: {flaw}") if flaw else None)
    )


def _code_line(line: str) -> Markup:
    """A line that is too long continues below, further in than it began."""
    indent = len(line) - len(line.lstrip(" "))
    return tag("span", line, Markup("\n"), style=f"--indent:{indent + 2}ch")


def _change(step: VersionStep, change: FieldChange) -> list[Markup]:
    colour = {ChangeKind.ADDED: "complete", ChangeKind.REMOVED: "rejected"}.get(change.kind, "lossy")
    is_formula = change.kind in OF_MEANING
    field = tag(
        "span", tag("code", ".".join(change.path)), " ", tag("code" if is_formula else "code.soft", step.detail(change))
    )
    return [tag(f"span.chip.{colour}", str(change.kind)), field]
