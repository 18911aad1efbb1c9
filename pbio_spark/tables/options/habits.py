"""Errors for the keywords of pandas, Polars and pyarrow that resemble options with another meaning."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ecode.support.remedies import Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import fold_name
from pbio_spark.tables.options.options import Scope

_FIRST_ROWS = "use pbio.scan(path).head(n)"
_SET_INDEX = "use pbio.scan(path).to_pandas().set_index(column)"

_OF_READS = {
    "nrows": _FIRST_ROWS,
    "limit": _FIRST_ROWS,
    "includefilepaths": Remedy("give {metadataColumn}=origin for a column with the file of each row"),
    "filters": Remedy("give the condition as SQL, such as {predicate}={}", "x > 3"),
    "index": _SET_INDEX,
    "indexcol": _SET_INDEX,
    "version": Remedy("name a version with {readerFormat}, such as {readerFormat}=latest"),
}
"""The hint for each keyword, by its folded name."""
_MODES = (
    'pbio.write adds rows with mode="append", and replaces them with mode="overwrite"; '
    "pbio.open_writer replaces a file, unless you give append=True"
)
"""It fits both calls and each value of the keyword: `overwrite=False` must not be told to overwrite."""
_OF_WRITES = dict.fromkeys(("append", "overwrite", "mode"), _MODES)


def refuse_habits(options: Mapping[str, Any], scope: Scope) -> None:
    """Raise PBIO_UNKNOWN_OPTION or PBIO_BAD_OPTION for such a keyword of a Python call."""
    hints = _OF_READS if scope is Scope.READ else _OF_WRITES
    for name, value in options.items():
        folded = fold_name(name)
        if folded in hints:
            raise PbioError("PBIO_UNKNOWN_OPTION", f"unknown option {name!r} for {scope}", hint=hints[folded])
        if folded == "index" and isinstance(value, bool):
            reason = f"option 'index' cannot be {value}: it is about the indexes of files, not the index of a frame"
            frame = "frame.reset_index()" if value else "frame.reset_index(drop=True)"
            raise PbioError("PBIO_BAD_OPTION", reason, hint=f"leave it out, and write {frame}")
