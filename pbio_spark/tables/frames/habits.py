"""Errors for what users of pandas, Polars and Spark try first on a scan. Each names the call that does the job."""

from __future__ import annotations

from typing import TYPE_CHECKING

_CALLS = {
    "columns": "scan.schema.names",
    "dtypes": "scan.schema.types",
    "shape": "(scan.count(), len(scan.schema))",
    "len": "scan.count()",
    "collect": "scan.to_polars().collect()",
    "show": "print(scan.head().to_pandas())",
    "select": 'pbio.scan(path, columns=["x"])',
    "filter": 'pbio.scan(path, predicate="x > 3")',
    "limit": "scan.head(n)",
    "toPandas": "scan.to_pandas()",
    "to_parquet": "pyarrow.parquet.write_table(scan.to_arrow(), file)",
    "printSchema": "scan.schema",
    "collect_schema": "scan.schema",
}
_OTHERWISE = "for the methods of a data frame, use scan.to_pandas() or scan.to_polars()"


class HabitHints:
    """Gives a scan these errors, but no attribute that `hasattr` or a type checker would find.

    `len(scan)` keeps Python's own error. Any `__len__` would make a scan `Sized`, and programs would then ask for it.
    """

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            reason = f"{type(self).__name__!r} object has no attribute {name!r}"
            hint = f"use {_CALLS[name]}" if name in _CALLS else _OTHERWISE
            # Libraries ask for private names to see whether they are there.
            raise AttributeError(reason if name.startswith("_") else f"{reason}; {hint}")
