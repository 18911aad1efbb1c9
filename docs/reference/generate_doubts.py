"""Writes docs/reference/doubts.md from the table in `pbio_spark.base.doubt_kinds`."""

from __future__ import annotations

from pbio_spark.base.doubt_kinds import DoubtKind, DoubtRow, DoubtSubject

OPENING = """\
# Doubts

A *doubt* is a case in which a value may not mean what your job expects, or records may be left out. By default it is
one warning for each query, and the job goes on. `strict=true` makes some doubts errors, and `strict=all` nearly all.
The error comes before the rows are stored or delivered. Here a sender has changed from kilometres to metres, and the
read does not say which it wants:

```python
import pbio_spark as pbio

v1 = {"trip": {"length": {"type": "float64", "units": "km"}}}
v2 = pbio.evolve(v1, {"trip": {"length": {"type": "float64", "units": "m"}}}, changes={})
with pbio.open_writer("trips.ffs", v2) as writer:
    writer.write({"length": 500.0})

try:
    pbio.read_arrow("trips.ffs", readerFormat="latest", strict="all")
except pbio.PbioError as error:
    print(error.code)
print(pbio.read_arrow("trips.ffs", readerFormat="trip@1", strict="all").to_pylist())
```

```text
PBIO_TWO_MEANINGS
[{'length': 0.5}]
```

This page lists every doubt. The column *error from* says which [value of `strict`](versions.md#setting-strict)
makes it an error:

| error from | it is an error under | after an upgrade |
| --- | --- | --- |
| `true` | `strict=true` and `strict=all` | No release adds to these, so no new doubt stops a job with `strict=true`. |
| `true`† | the same, but only under `strict=all` if the change of meaning is merely *suspected* | the same |
| `all` | `strict=all` | A release may add to these. |
| never | no value; it stays a warning | |

A change of meaning is suspected if it rests only on a step that resembles a copy, a conversion or a rollback, such as
`x - 2e-12`, or on one that does not compile. Below `strict=all`, rows that fit both meanings are then stored.

A column that the query does not select raises no doubt, where the source can see that. Nor does an expression in
`transforms` that no selected column takes. The hint of each doubt spells out its remedy for the case at hand."""

INTRODUCTIONS = {
    DoubtSubject.READING: "See [when a field keeps its meaning]"
    "(../internals/versions.md#when-a-field-keeps-its-meaning), "
    "[stored schemas](streams.md#stored-schemas) and [unfilled columns](versions.md#unfilled-columns).",
    DoubtSubject.NUMBERS: "See [naming a version](../versions.md#naming-a-version) and "
    "[adding a column](../python.md#adding-a-column).",
    DoubtSubject.WRITING: "A *tag* is [the version in a column's metadata](versions.md#version-tags). For Delta and "
    "Iceberg, see [appending and merging](../lakehouse.md#appending-and-merging).",
    DoubtSubject.STEPS: "An *entry* is [one step in the option `transforms`](versions.md#entries-of-transforms). See "
    "also [expressions](versions.md#expressions) and [warnings about code](../code.md#warnings-about-code).",
    DoubtSubject.VALUES: "A doubt about a single value arises when a job reaches that value, so in Spark its warning "
    "is in an executor's log. See [what is checked](../internals/versions.md#checks-of-values).",
    DoubtSubject.STREAMS: "See [batches and restarts](streams.md#batches-and-restarts).",
    DoubtSubject.ARRIVALS: "See [the rules of completeness](completeness.md), and those of "
    "[C logs in a stream](c-logs.md#in-a-stream).",
    DoubtSubject.C_LOGS: "See [the machine that wrote the log](../c-logs.md#the-machine-that-wrote-the-log) and "
    "[a wrong header](c-logs.md#a-wrong-header-or-machine).",
    DoubtSubject.CHANNELS: "See [versions on a channel](channels.md#versions-on-a-channel) and "
    "[code and versions](code.md#code-and-versions).",
    DoubtSubject.BP5: "See [runs that differ](bp5.md#runs-that-differ).",
}
"""What stands between the heading of a group and its table."""

ROWS: list[DoubtRow] = [kind.value for kind in DoubtKind]


def doubts() -> str:
    """Return the page."""
    lines = [OPENING]
    for subject in DoubtSubject:
        lines += ["", f"## {subject.value}", "", INTRODUCTIONS[subject], ""]
        lines += ["| when | code | what settles it |", "| --- | --- | --- |"]
        for row in ROWS:
            if row.subject is subject:
                lines.append(f"| {row.situation} | `{row.code}` | {row.remedy} |")
    return "\n".join(lines) + "\n"


def link_doubts(code: str) -> str:
    """Return a sentence for the page of errors that links the groups with a code, or nothing if it is no doubt's."""
    headings = dict.fromkeys(row.subject.value for row in ROWS if row.code == code)
    links = [f"[{heading}](doubts.md#{heading.lower().replace(' ', '-')})" for heading in headings]
    return f"As a doubt, see {', '.join(links)}." if links else ""
