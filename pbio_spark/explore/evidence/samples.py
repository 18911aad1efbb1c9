"""`Profiler`: the profiles of a version's fields, from a bounded and seeded sample of its records."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any, cast

import pyarrow as pa

from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown, pruned
from pbio_spark.explore.evidence.profiles import Profiles, profile_fields
from pbio_spark.explore.inventory import Inventory, Origin
from pbio_spark.formats import Format
from pbio_spark.tables.api import TableQuery, open_table, query_table
from pbio_spark.tables.base import FIRST_ROWS, Table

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
        self._profiles: dict[tuple[str, Format, tuple[Format, ...]], Profiles] = {}
        self.problems: dict[str, None] = {}

    def profile(self, formats: Sequence[Format], reader: Format, header: str = "") -> Profiles:
        """Profile the records of some formats as a reader of one format gets them, without the option `transforms`.

        Args:
            header: the label of the only C header whose logs are sampled.
        """
        if (request := (header, reader, tuple(formats))) not in self._profiles:
            sample = self._sample(formats, header, lambda form, origin: self._read_head(form, origin, reader))
            self._profiles[request] = profile_fields(reader.record, sample)
        return self._profiles[request]

    def profile_repaired(
        self, formats: Sequence[Format], reader: Format, header: str, paths: Sequence[Path]
    ) -> Profiles:
        """Profile some fields as a reader with the option `transforms` gets them. Raises what that read raises."""
        columns = list(dict.fromkeys(path[:1] for path in paths))
        known = (*self._inventory.known, reader)

        def read_head(form: Format, origin: Origin) -> Iterator[pa.RecordBatch]:
            try:
                table = open_sample(form, origin, reader, transforms=origin.options.transforms, format_bodies=known)
                query = query_table(table)
                yield from limit_to_head(read_in_turn(query, Pushdown(pruned(query.schema, columns))))
            except PbioError:
                if not any(problem.startswith(f"{origin.name}: ") for problem in self.problems):
                    raise  # Otherwise the file also fails without the option.

        return profile_fields(reader.record, self._sample(formats, header, read_head))

    def _sample(
        self, formats: Sequence[Format], header: str, read_head: Callable[[Format, Origin], Iterator[pa.RecordBatch]]
    ) -> list[pa.Table]:
        draw = random.Random(0)
        origins = pick_origins(self._inventory, formats, draw, header)
        heads = (list(read_head(form, origin)) for form, origin in origins)
        tables = (pa.Table.from_batches(head) for head in heads if head)
        return [table.take(pick(len(table), RECORDS // len(origins), draw)) for table in tables]

    def _read_head(self, form: Format, origin: Origin, reader: Format) -> Iterator[pa.RecordBatch]:
        try:
            yield from limit_to_head(read_in_turn(query_table(open_sample(form, origin, reader))))
        except PbioError as error:
            self.problems[f"{origin.name}: {error.reason} [{error.code}]"] = None


def pick_origins(
    inventory: Inventory, formats: Sequence[Format], draw: random.Random, header: str = ""
) -> list[tuple[Format, Origin]]:
    origins = [(form, origin) for form in formats for origin in inventory.origins.get(form.id, ())]
    origins = [(form, origin) for form, origin in origins if header in ("", origin.header)]
    return [origins[place] for place in pick(len(origins), ORIGINS, draw)]


def open_sample(form: Format, origin: Origin, reader: Format | None, **more: Any) -> Table:
    """The records of one format in a file or a channel; `more` has further attributes of `Options`."""
    options = replace(
        origin.options,
        format_name=(form.name,),
        format_id=(form.id,),
        reader_format=() if reader is None else (reader.id.hex(),),
        format_bodies=(form,) if reader is None else (form, reader),
        transforms=(),
        on_unfilled="ignore",
        strict=SILENT,
        truncated_tail="ignore",
        scan_limit=1,
        max_batch_bytes=HEAD // 4,
    )
    return open_table([origin.path], replace(options, **more))


def read_in_turn(query: TableQuery, pushdown: Pushdown | None = None) -> Iterator[pa.RecordBatch]:
    """The batches that have rows, of which none is read ahead."""
    scan = replace(query.scan(pushdown, FIRST_ROWS), uses_threads=False)
    return (batch for batch in scan.to_reader() if batch.num_rows)


def limit_to_head(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
    size = 0
    for batch in batches:
        yield batch
        if (size := size + batch.nbytes) >= HEAD:
            return


def pick(count: int, most: int, draw: random.Random) -> list[int]:
    return sorted(draw.sample(range(count), min(count, most)))
