"""Warnings of what a table has and records do not store, such as its index and the zones of its times."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any

import pyarrow as pa

log = logging.getLogger("pbio_spark.source.write")

_UTC = frozenset({"utc", "uct", "gmt", "universal", "zulu", "z", "+00:00", "-00:00", "+0000"})


def warn_of_index(frame: Any, level: int, target: str) -> None:
    """For a level of a pandas index that is left out. Row numbers and the copy of a column are no loss."""
    index = frame.index.get_level_values(level)
    if index.empty or (index.name is None and index.inferred_type == "integer"):
        return
    if index.name is None:
        reason = "has no name"
    elif index.to_series(index=frame.index).equals(frame[index.name]):
        return
    else:
        reason = f"is named like the column {index.name!r}"
    part, names = ("the index", '"NAME"') if frame.index.nlevels == 1 else (f"level {level} of the index", "[NAMES]")
    _warn_once(
        f"{target}: {part} ({index.dtype}) is not stored, since it {reason}; "
        f"keep it with frame.rename_axis({names}), or drop it with frame.reset_index(drop=True)"
    )


def warn_of_zones(columns: Iterable[pa.Field], target: str) -> None:
    """For the columns with times in another zone than UTC."""
    for column in columns:
        for zone in find_zones(column.type):
            if zone.lower().removeprefix("etc/") not in _UTC:
                _warn_once(
                    f"{target}: the time zone of column {column.name!r} is not stored, so reads give the same instants "
                    f"in UTC; convert them back, as with .dt.tz_convert({zone!r}) in pandas, or write them in UTC"
                )


def warn_of_encoding(place: str, column: str, type_: str) -> None:
    """For a column of a type that records lack, which its tool hands over as plain bytes or numbers."""
    _warn_once(
        f"{place}: column {column!r} holds {type_}, of which only the internal bytes or numbers are stored; "
        "cast it to text first"
    )


def warn_of_calendar(path: str, column: str) -> None:
    """For a column of a Parquet file whose old dates or times are in Spark's legacy calendar."""
    _warn_once(
        f"{path}: column {column!r} has dates before 1582 or times before 1900 in Spark's legacy calendar, which may "
        "be days off here; read the file with Spark, and write it with format('pbio')"
    )


def warn_of_partition(folder: str, column: str, number: int) -> None:
    """For a folder such as `zip=02134`, whose value is taken as a number."""
    _warn_once(
        f"column {column!r} is stored as a number, so the folder {folder} gives {number}; to keep the text, "
        "read the files with a schema, and write them with pbio.write"
    )


def warn_of_folders(column: str) -> None:
    """For files that are named one by one, or by a glob, and lie in different folders `column=...`."""
    _warn_once(f"the folders {column}=... give no column; to keep their values, name the folder that contains them")


def find_zones(type_: pa.DataType) -> Iterator[str]:
    """The time zones in a type, at any depth."""
    if isinstance(type_, pa.TimestampType) and type_.tz:
        yield type_.tz
    elif isinstance(type_, pa.DictionaryType):
        yield from find_zones(type_.value_type)
    for number in range(type_.num_fields):
        yield from find_zones(type_.field(number).type)


@lru_cache(1024)
def _warn_once(message: str) -> None:
    log.warning("%s", message)
