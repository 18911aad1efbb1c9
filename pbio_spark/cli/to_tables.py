"""`pbio convert --all`: a folder with a Parquet table for each record name."""

from __future__ import annotations

import os
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq

from ecode.support.remedies import Remedies, recall_hint
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.cli.console import progress_bar, report, track
from pbio_spark.tables.files.by_name import read_by_name
from pbio_spark.tables.options.from_python import options_of, options_to_strings
from pbio_spark.tables.options.options import Scope
from pbio_spark.tables.options.parse import locations_of

BUFFERED = 256 << 20
"""The bytes of rows that wait in memory; beyond them, the largest table gets another file."""
_COLUMN_BYTES, _LONGEST = 512, 200
"""What a column of a batch takes beside its values, and the most bytes in the name of a folder."""


def write_tables(paths: Sequence[str], options: Mapping[str, Any], target: Path, *, skip_bad: bool) -> Counter[str]:
    """The folder appears when it is complete. Returns the rows of each name. Raises PBIO_PATH_EXISTS.

    With `skip_bad`, a name whose versions make no table is reported and left out.
    """
    if target.exists() and (not target.is_dir() or any(target.iterdir())):
        raise PbioError("PBIO_PATH_EXISTS", "the path already exists", file=str(target), hint="name a new folder")
    located, parsed = locations_of(paths, options_to_strings(options)), options_of(options, Scope.READ, (), paths[0])
    rows, parts = Counter[str](), Counter[str]()
    with TemporaryDirectory(".partial", ".", target.parent) as staging, progress_bar() as bar:
        (root := Path(staging, "tables")).mkdir()
        task = bar.add_task("writing", total=None)
        on_refusal = _report_table if skip_bad else _stop_at_table
        batches = read_by_name(located, parsed, partial(track, bar), on_refusal)
        for name, table in _gather(batches):
            (folder := root / _name_folder(name)).mkdir(exist_ok=name in parts)
            repeated = [field.name for field in table.schema if not pa.types.is_floating(field.type)]
            pq.write_table(table, folder / f"part-{parts[name]:05}.parquet", use_dictionary=repeated)
            parts[name] += 1
            rows[name] += len(table)
            bar.update(task, description=f"{rows.total():,} rows written")
        os.replace(root, target)
    return rows


def _report_table(name: str, error: PbioError) -> None:
    error.reason = f"the table {name!r} is left out: {error.reason}"
    report(error)


def _stop_at_table(name: str, error: PbioError) -> None:
    error.hint = Remedies(spell_hint(recall_hint(error) or ""), f"--skip-bad converts the tables other than {name!r}")
    raise error


def _gather(batches: Iterable[tuple[str, pa.RecordBatch]]) -> Iterator[tuple[str, pa.Table]]:
    waiting, sizes = defaultdict[str, list[pa.RecordBatch]](list), Counter[str]()
    for name, batch in batches:
        waiting[name].append(batch)
        sizes[name] += batch.get_total_buffer_size() + _COLUMN_BYTES * batch.num_columns
        if sizes.total() > BUFFERED:
            del sizes[largest := max(sizes, key=sizes.__getitem__)]
            yield largest, pa.Table.from_batches(waiting.pop(largest))
    yield from ((name, pa.Table.from_batches(own)) for name, own in waiting.items())


def _name_folder(name: str) -> str:
    """Nothing in it is a path, a glob, a partition or hidden.

    >>> _name_folder("gps_2"), _name_folder("../a=*")
    ('gps_2', '%2E.%2Fa%3D%2A')
    """
    text = re.sub(r"^[._]|[^\w. -]", lambda match: "".join(f"%{byte:02X}" for byte in os.fsencode(match[0])), name)
    is_fitting = 0 < len(text.encode()) <= _LONGEST
    return text if is_fitting else f"{text[: _LONGEST // 4]}~{sha256(text.encode()).hexdigest()[:16]}"
