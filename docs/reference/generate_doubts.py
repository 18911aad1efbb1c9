"""Writes docs/reference/doubts.md from the table in `pbio_spark.base.doubt_kinds`."""

from __future__ import annotations

from pbio_spark.base.doubt_kinds import DoubtKind, DoubtRow, DoubtSubject

OPENING = """\
# Doubts

A *doubt* is a suspicion that a right job can also raise. It is an error, which comes before the rows are stored or
delivered, and its hint says how to settle it. [`strict=false`](versions.md#setting-strict) makes warnings of all
doubts, for a first look at damaged data. Here a sender has dropped `fee` and added `price`, without `evolve`:

```python
import pbio_spark as pbio

old = {"trip": {"id": "int32", "fee": "float64"}}
with pbio.open_writer("trips.ffs", {"trip": {"id": "int32", "price": "float64"}}) as writer:
    writer.write({"id": 1, "price": 4.0})

try:
    pbio.read_arrow("trips.ffs", readerFormat=old)
except pbio.PbioError as error:
    print(error.code)
print(*pbio.read("trips.ffs", readerFormat=old, transforms=[{"changes": {"fee": "price"}}]))
```

```text
PBIO_SPLIT_COLUMN
{'id': 1, 'fee': 4.0}
```

A column that the query does not select raises no doubt, where the source can see that. Nor does an expression in
`transforms` that no selected column takes. A job that would have to guess a version has no doubt, but
[an error that no option turns off](versions.md#the-six-rules)."""

INTRODUCTIONS = {
    DoubtSubject.READING: "See [when a column would be null](../versions.md#when-a-column-would-be-null) and "
    "[stored schemas](streams.md#stored-schemas).",
    DoubtSubject.STEPS: "An *entry* is [one step in the option `transforms`](versions.md#entries-of-transforms). See "
    "also [expressions](versions.md#expressions) and [warnings about code](../code.md#warnings-about-code).",
    DoubtSubject.STREAMS: "See [batches and restarts](streams.md#batches-and-restarts).",
    DoubtSubject.FOLDERS: "See [subfolders](spark.md#subfolders).",
    DoubtSubject.ARRIVALS: "See [the rules of completeness](completeness.md), and those of "
    "[C logs in a stream](c-logs.md#in-a-stream).",
    DoubtSubject.C_LOGS: "See [the machine that wrote the log](../c-logs.md#the-machine-that-wrote-the-log) and "
    "[a wrong header](c-logs.md#a-wrong-header-or-machine).",
    DoubtSubject.CHANNELS: "See [the rules of completeness](completeness.md#channels-and-connectors).",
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
