"""The bytes of each format, eight in a row."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from pbio_spark.base.markup import Markup, counted, tag
from pbio_spark.explore.html.versions import machine_text
from pbio_spark.explore.survey import ByteSpan, FormatSurvey, spans_of
from pbio_spark.formats import Format

ROW = 8


def layouts(survey: FormatSurvey) -> Markup:
    kinds = (("value", "value"), ("pointer", "pointer to data after the structure"), ("padding", "padding"))
    key = tag("div.key", (tag("span", tag(f"i.{kind}"), text) for kind, text in kinds))
    cards = [_card(version.label, form) for version, form in survey.formats()]
    note = tag("p.note", "Eight bytes in a row, after the header of the record.")
    return tag("details.fold", tag("summary", counted(len(cards), "format")), note, key, tag("div.cards", cards))


def _card(label: str, form: Format) -> Markup:
    parts = [tag("div", tag("b", label), tag("span.soft", f" {machine_text(form)}"))]
    for name, spans in spans_of(form).items():
        padding = sum(span.size for span in spans if span.field is None)
        size = counted(form.struct(name).record_length, "byte") + f", {padding:,} of padding" * bool(padding)
        parts.append(tag("div.soft.size", size) if name == form.name else tag("div.soft.inner", f"{name}: {size}"))
        parts.append(tag("div.bytes", _cells(spans)))
    return tag("div", parts)


def _cells(spans: Sequence[ByteSpan]) -> Iterator[Markup]:
    """The offset of each row, and the pieces of fields in it. The whole rows of one field are drawn as one."""
    for span in spans:
        end = span.offset + span.size
        inner = (min(-(-span.offset // ROW) * ROW, end), max(end // ROW * ROW, span.offset))
        cuts = sorted({span.offset, *inner, end})
        pieces = [(start, min(stop - start, ROW)) for start, stop in pairwise(cuts)]
        widest = max(pieces, key=lambda piece: piece[1], default=None)
        kind = "padding" if span.field is None else "pointer" if span.is_pointer else "value"
        what = "padding" if span.field is None else f"{span.field}: {span.type}"
        for piece in pieces:
            start, width = piece
            if start % ROW == 0:
                yield tag("span.offset", f"{start:,}")
            detail = f"{span.type} · {span.size:,} bytes" if span.size > ROW else span.type
            text = [tag("code", span.field), tag("small", detail)] if piece is widest else tag("code.soft", span.field)
            title = f"{what}, {counted(span.size, 'byte')} at offset {span.offset:,}"
            yield tag(f"span.{kind}", text if span.field else None, style=f"grid-column:span {width}", title=title)
