"""Lines of JSON <-> dicts."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, BinaryIO, NamedTuple

from ecode.support.json_text import parse_json
from ecode.support.remedies import recall_hint
from ecode.support.text import TextError, read_lines
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.values.rules import value_to_json
from pbio_spark.wire.jsonl import without_controls


class JsonLine(NamedTuple):
    """The object of a line, with the file, the number of the line from 1, and its length. Fractions are decimals."""

    file: str
    number: int
    length: int
    row: dict[str, Any]


def read_json_lines(source: BinaryIO, name: str) -> Iterator[JsonLine]:
    """The lines of a file, without blank ones. Raises PBIO_BAD_VALUE."""
    try:
        for number, line in enumerate(read_lines(source), 1):
            if line.isspace():
                continue
            try:
                row = parse_json(line, exact=True)
                if not isinstance(row, dict):
                    raise ValueError("expected one JSON object on each line")
            except ValueError as error:
                hint = (
                    recall_hint(error)
                    if isinstance(error, TextError)
                    else 'give one object in each line, such as {"x": 1}'
                )
                raise TextError(f"line {number} is not the JSON of a record: {error}", hint) from None
            yield JsonLine(name, number, len(line), row)
    except TextError as error:
        raise PbioError("PBIO_BAD_VALUE", str(error), file=name, hint=recall_hint(error)) from None


def row_to_line(row: Any) -> str:
    """A line of strict JSON, which is safe to show on a terminal."""
    return without_controls(json.dumps(value_to_json(row), ensure_ascii=False, allow_nan=False))
