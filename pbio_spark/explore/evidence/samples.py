"""`Profiler`: the profiles of a version's fields, from a bounded and seeded sample of its records."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import cast

import pyarrow as pa

from pbio_spark.errors import PbioError
from pbio_spark.explore.evidence.profiles import Profiles, profile_fields
from pbio_spark.explore.inventory import Inventory, Origin
from pbio_spark.formats import Format
from pbio_spark.tables.api import open_table, query_table

ORIGINS, RECORDS = 8, 4096
"""From how many files or channels a sample comes, and how many records it has at most."""
HEAD = 4 << 20
"""The bytes of columns that are decoded of each."""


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
            origins = [(form, origin) for form in formats for origin in self._inventory.origins.get(form.id, ())]
            origins = [origins[place] for place in _pick(len(origins), ORIGINS, draw)]
            heads = (list(self._read_head(form, origin, reader)) for form, origin in origins)
            tables = (pa.Table.from_batches(head) for head in heads if head)
            sample = [table.take(_pick(len(table), RECORDS // len(origins), draw)) for table in tables]
            self._profiles[request] = profile_fields(reader.record, sample)
        return self._profiles[request]

    def _read_head(self, form: Format, origin: Origin, reader: Format) -> Iterator[pa.RecordBatch]:
        size = 0
        options = replace(
            origin.options,
            format_name=(form.name,),
            format_id=(form.id,),
            reader_format=(reader.id.hex(),),
            format_bodies=(form, reader),
            on_unfilled="ignore",
            strict=cast("bool", "silent"),  # as in `ReadRequest`: a sample is no reader, and has no doubts
            truncated_tail="ignore",
            scan_limit=1,
            max_batch_bytes=HEAD // 4,
        )
        try:
            scan = query_table(open_table([origin.path], options)).scan()
            for batch in replace(scan, uses_threads=False).to_reader():
                if batch.num_rows:
                    yield batch
                if (size := size + batch.nbytes) >= HEAD:
                    return
        except PbioError as error:
            self.problems[f"{origin.name}: {error.reason} [{error.code}]"] = None


def _pick(count: int, most: int, draw: random.Random) -> list[int]:
    return sorted(draw.sample(range(count), min(count, most)))
