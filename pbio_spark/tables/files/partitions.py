"""The values of `k=v` folders -> columns, typed as Spark types them.

A column whose values are all integers is an int, a long or a decimal; all numbers make a double, all dates a date.
Anything else is text, as are numbers that a double cannot distinguish. With `.schema()` the user decides the type, and
a value that does not fit it is an error.
"""

from __future__ import annotations

import logging
import math
import re
from collections.abc import Iterable, Sequence
from datetime import date
from decimal import Decimal
from typing import TypeAlias

import numpy as np
import pyarrow as pa

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.engine.columns import exactly, text_to_number
from pbio_spark.engine.pushdown.predicates import FALSE, TRUE, Path, Predicate, conditions
from pbio_spark.engine.pushdown.pruning import assuming
from pbio_spark.formats.arrow.type_names import name_column_type
from pbio_spark.tables.files.listing import ListedFile

_INTEGER = re.compile(r"[+-]?\d{1,38}", re.ASCII)
_NUMBER = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?", re.ASCII)
_DATE = re.compile(r"\d{4}-\d{2}-\d{2}")
_LOSES_SPELLING = re.compile(r"\+.*|-?0\d.*|-?\d*\.\d+0|\d+[eE]\d+", re.ASCII)
"""What no program prints for a number, and so may be a code or a version: `+49`, `02134`, `1.10`, `12e3`."""
_TIME_UNIT = re.compile("year|month|week|day|hour|minute|second", re.IGNORECASE)
"""In the name of a folder such as `month=01`, whose zero only pads."""

_IN_GIVEN_SCHEMA = "give a schema in which the column is a string"
_IN_QUERY = Remedies(
    Remedy("give {partitionTypeInference}=false"),
    Remedy("make the column a string in {schema}"),
    by=", or ",
)
_IN_STORED_SCHEMA = Remedy(
    'change its "type" to "string" in the last file at {pbio.schemaLocation}, and start a new target'
)

_Folders: TypeAlias = tuple[tuple[str, str | None], ...]

log = logging.getLogger("pbio_spark.source")


def folder_names(files: Sequence[ListedFile]) -> list[str]:
    """The names of the `k=v` folders that contain the files, the outermost first."""
    return [name for name, _ in files[0].partition] if files else []


def partition_schema(files: Sequence[ListedFile], infers_types: bool = True) -> pa.Schema:
    """The columns of the folders that contain the files, in the order of the folders."""
    if not files:
        return pa.schema([])
    if not infers_types:
        return pa.schema([(name, pa.string()) for name, _ in files[0].partition])
    return pa.schema(
        [
            (name, _type_of(value for file in files for key, value in file.partition if key == name))
            for name, _ in files[0].partition
        ]
    )


def infer_partition_columns(files: Sequence[ListedFile], infers_types: bool) -> pa.Schema:
    """`partition_schema` for a query, with a warning where a number does not keep the name of its folder."""
    schema = partition_schema(files, infers_types)
    FolderSpellings(schema, is_inferred=True).check(file.partition for file in files)
    return schema


class FolderSpellings:
    """Warns if a column of numbers loses what the names of folders say: `1.1` and `1.10` merge, and `02134` is 2134.

    Args:
        is_inferred: whether the folders gave the types. A user who states a number expects to lose its spelling.
        is_stored: whether the types are kept at `pbio.schemaLocation`.
    """

    def __init__(self, schema: pa.Schema, *, is_inferred: bool, is_stored: bool = False) -> None:
        self._numbers = {column.name.lower() for column in schema if _is_number(column.type)}
        self._is_inferred = is_inferred
        self._remedy = _IN_STORED_SCHEMA if is_stored else _IN_QUERY if is_inferred else _IN_GIVEN_SCHEMA
        self._spellings: dict[tuple[str, Decimal], str] = {}
        self._merged: set[str] = set()
        self._changed: set[str] = set()

    def remember(self, partitions: Iterable[_Folders]) -> None:
        """Note the folders that earlier runs have read."""
        for name, text in self._list_numbers(partitions):
            self._spellings.setdefault((name, Decimal(text)), text)

    def check(self, partitions: Iterable[_Folders]) -> None:
        """Warn of the folders of some files; for each column at most once of a merge, and once of a lost spelling."""
        folders = self._list_numbers(partitions)
        for name, text in folders:
            other = self._spellings.setdefault((name, Decimal(text)), text)
            if other != text and name not in self._merged:
                self._merged.add(name)
                message = "the folders %s=%s and %s=%s are read as one number; to keep them apart, %s"
                log.warning(message, name, other, name, text, spell_hint(self._remedy))
        for name, text in folders if self._is_inferred else ():
            if loses_spelling(name, text) and name not in self._merged | self._changed:
                self._changed.add(name)
                number = int(text) if _INTEGER.fullmatch(text) else float(text)
                message = "the folder %s=%s is read as the number %s; to keep its text, %s"
                log.warning(message, name, text, number, spell_hint(self._remedy))

    def _list_numbers(self, partitions: Iterable[_Folders]) -> list[tuple[str, str]]:
        folders = {(name, text) for partition in set(partitions) for name, text in partition if text}
        return sorted((name, text) for name, text in folders if name.lower() in self._numbers and _is_decimal(text))


def loses_spelling(name: str, text: str) -> bool:
    """Whether the folder `name=text` may say more than the number that it is read as."""
    is_padded_time = len(text) == 2 and _TIME_UNIT.search(name)
    return bool(_LOSES_SPELLING.fullmatch(text)) and not is_padded_time


def _is_decimal(text: str) -> bool:
    """Whether a text is a number whose exponent `Decimal` can hold."""
    return bool(_NUMBER.fullmatch(text)) and len(text.lower().partition("e")[2]) < 10


def may_have_rows(files: Iterable[ListedFile], predicate: Predicate, schema: pa.Schema) -> list[bool]:
    """For each file, whether the values of its folders let a row meet a predicate that is bound to a schema.

    Raises what `partition_value` raises.
    """
    tested = {condition.path[0].lower(): schema.field(condition.path[0]) for condition in conditions(predicate)}
    known: dict[object, bool] = {}

    def decide(file: ListedFile) -> bool:
        if file.partition not in known:
            folders = ((tested[name.lower()], text) for name, text in file.partition if name.lower() in tested)
            values: dict[Path, pa.Scalar] = {
                (folder.name,): partition_value(text, folder, file.path) for folder, text in folders
            }
            known[file.partition] = assuming(predicate, values) != FALSE
        return known[file.partition]

    return list(map(decide, files))


def with_tested_folders(
    schema: pa.Schema, files: Sequence[ListedFile], predicate: Predicate | None, infers_types: bool
) -> pa.Schema:
    """A schema with the columns of folders that only a predicate names."""
    tested = {condition.path[0].lower() for condition in conditions(predicate or TRUE)} - {
        name.lower() for name in schema.names
    }
    return (
        pa.schema(
            [*schema, *(column for column in partition_schema(files, infers_types) if column.name.lower() in tested)]
        )
        if tested
        else schema
    )


def partition_values(file: ListedFile, names: Iterable[str], schema: pa.Schema) -> tuple[pa.Scalar, ...]:
    """The values of some columns of a schema, by a file's folders. Raises what `partition_value` raises."""
    values = {name.lower(): value for name, value in file.partition}
    return tuple(partition_value(values[name.lower()], schema.field(name), file.path) for name in names)


def partition_value(text: str | None, field: pa.Field, path: str) -> pa.Scalar:
    """The value of one folder as the column's type. Raises PBIO_BAD_PARTITIONS if it does not fit."""
    try:
        if text is not None and _is_number(field.type):
            return _number(text, field.type)
        return pa.scalar(text, pa.string()).cast(field.type)
    except pa.ArrowInvalid, pa.ArrowNotImplementedError, ValueError:
        raise PbioError(
            "PBIO_BAD_PARTITIONS",
            f"the folder {field.name}={text} does not have a value of type {name_column_type(field.type)}",
            file=path,
            hint=Remedy(
                "give the column {} its type with {schema}, or in the last file at {pbio.schemaLocation}", field.name
            ),
        ) from None


def _type_of(names: Iterable[str | None]) -> pa.DataType:
    values = {name for name in names if name is not None}
    types = {_narrowest(value) for value in values}
    if len(types) == 1:
        return types.pop()
    if types == {pa.int32(), pa.int64()}:
        return pa.int64()
    if pa.float64() in types:
        return pa.float64() if all(_NUMBER.fullmatch(value) and _is_double(value) for value in values) else pa.string()
    digits = [_DIGITS.get(type_) or (type_.precision if pa.types.is_decimal(type_) else 0) for type_ in types]
    return pa.decimal128(max(digits), 0) if digits and all(digits) else pa.string()


def _narrowest(value: str) -> pa.DataType:
    if _INTEGER.fullmatch(value):
        bits = int(value).bit_length() if int(value) >= 0 else (-int(value) - 1).bit_length()
        return pa.int32() if bits < 32 else pa.int64() if bits < 64 else pa.decimal128(len(str(abs(int(value)))), 0)
    if _NUMBER.fullmatch(value):
        return pa.float64() if _is_double(value) else pa.string()
    if _DATE.fullmatch(value) and _is_date(value):
        return pa.date32()
    return pa.string()


_DIGITS = {pa.int32(): 10, pa.int64(): 19}


def _is_number(type_: pa.DataType) -> bool:
    types = pa.types
    return bool(types.is_integer(type_) or types.is_floating(type_) or types.is_decimal128(type_))


def _number(text: str, type_: pa.DataType) -> pa.Scalar:
    """The number in a string, as a type; ValueError if the type cannot represent it.

    A fraction becomes the float that prints the same digits, since 0.1 has no exact one.
    """
    if pa.types.is_floating(type_):
        value = float(text)
        with np.errstate(over="ignore"):
            narrow = value if type_.bit_width == 64 else float(str(np.float32(value)))
        if math.isfinite(value) and not (math.isfinite(narrow) and _says(text, narrow)):
            raise ValueError(text)
        return pa.scalar(value, type_)
    number = exactly(*text_to_number(text), type_)
    if number is None:
        raise ValueError(text)
    if pa.types.is_decimal128(type_):
        unscaled = int(number).to_bytes(16, "little", signed=True)
        return pa.Array.from_buffers(type_, 1, [None, pa.py_buffer(unscaled)])[0]
    return pa.scalar(number, type_)


def _is_double(text: str) -> bool:
    """Whether a double represents the number in a string, digit by digit."""
    return math.isfinite(float(text)) and _says(text, float(text))


def _says(text: str, value: float) -> bool:
    number, scale = text_to_number(text)
    other, others = text_to_number(repr(value))
    return bool(number * 10**others == other * 10**scale)


def _is_date(value: str) -> bool:
    try:
        date.fromisoformat(value)
    except ValueError:
        return False
    return True
