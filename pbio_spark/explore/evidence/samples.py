"""`Profiler`: the profiles of a version's fields, from a bounded and seeded sample of its records."""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, cast

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.explore.evidence.profiles import Profiles, profile_fields
from pbio_spark.explore.inventory import Inventory, Origin
from pbio_spark.formats import Format
from pbio_spark.tables.api import TableQuery, open_table, query_table
from pbio_spark.tables.base import Table

ORIGINS, RECORDS = 8, 4096
"""From how many files or channels a sample comes, and how many records it has at most."""
HEAD = 4 << 20
"""The bytes of columns that are decoded of each."""
SILENT = cast("bool", "silent")
"""For `strict`, as in `ReadRequest`: a sample is no reader, and has no doubts."""


class Profiler:
    """`problems` says why a sample is incomplete."""

    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory
        self._profiles: dict[tuple[Format, ...], Profiles] = {}
        self.problems: dict[str, None] = {}

    def profile(self, formats: Sequence[Format], reader: Format) -> Profiles:
        """The records of some formats, as a reader of one format gets them."""
        if (request := (reader, *formats)) not in self._profiles:
            draw = random.Random(0)
            origins = pick_origins(self._inventory, formats, draw)
            heads = (list(self._read_head(form, origin, reader)) for form, origin in origins)
            tables = (pa.Table.from_batches(head) for head in heads if head)
            sample = [table.take(pick(len(table), RECORDS // len(origins), draw)) for table in tables]
            self._profiles[request] = profile_fields(reader.record, sample)
        return self._profiles[request]

    def _read_head(self, form: Format, origin: Origin, reader: Format) -> Iterator[pa.RecordBatch]:
        try:
            yield from limit_to_head(read_in_turn(query_table(open_sample(form, origin, reader))))
        except PbioError as error:
            self.problems[f"{origin.name}: {error.reason} [{error.code}]"] = None


def pick_origins(inventory: Inventory, formats: Sequence[Format], draw: random.Random) -> list[tuple[Format, Origin]]:
    origins = [(form, origin) for form in formats for origin in inventory.origins.get(form.id, ())]
    return [origins[place] for place in pick(len(origins), ORIGINS, draw)]


def open_sample(form: Format, origin: Origin, reader: Format | None, **more: Any) -> Table:
    """The records of one format in a file or a channel; `more` has further attributes of `Options`."""
    options = replace(
        origin.options,
        format_name=(form.name,),
        format_id=(form.id,),
        reader_format=() if reader is None else (reader.id.hex(),),
        format_bodies=(form,) if reader is None else (form, reader),
        on_unfilled="ignore",
        strict=SILENT,
        truncated_tail="ignore",
        scan_limit=1,
        max_batch_bytes=HEAD // 4,
    )
    return open_table([origin.path], replace(options, **more))


def read_in_turn(query: TableQuery, pushdown: Pushdown | None = None) -> Iterator[pa.RecordBatch]:
    """The batches that have rows, of which none is read ahead."""
    scan = replace(query.scan(pushdown, is_limited=True), uses_threads=False)
    return (batch for batch in scan.to_reader() if batch.num_rows)


def limit_to_head(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    size = 0
    for batch in batches:
        yield batch
        if (size := size + batch.nbytes) >= HEAD:
            return


def pick(count: int, most: int, draw: random.Random) -> list[int]:
    return sorted(draw.sample(range(count), min(count, most)))
