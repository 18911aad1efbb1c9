"""The values of `k=v` folders -> columns, in the types that they were written with, or else as Spark types them.

A column whose values are all integers is an int, a long or a decimal; all numbers make a double, all dates a date.
Anything else is text, as are numbers that a double cannot distinguish, and two names of one number. With `.schema()`
the user decides the type, and a value that does not fit it, or that two names share, is an error.
"""

from __future__ import annotations

import logging
import math
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import date
from itertools import compress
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
from pbio_spark.tables.files.folder_types import is_of_earlier_release, name_to_types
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
    folders, columns = set(_list_folders(files)), []
    has_earlier = bool(folders) and any(is_of_earlier_release(file.path) for file in files)
    for name, _ in files[0].partition:
        own = {(text, noted) for key, text, noted in folders if key == name}
        if has_earlier and not any(noted == pa.string() and loses_spelling(name, text or "") for text, noted in own):
            own = {(text, None) for text, _ in own}  # An append keeps the type that the table's readers have had.
        columns.append((name, _type_of(own)))
    return pa.schema(columns)


def _list_folders(files: Iterable[ListedFile]) -> Iterator[tuple[str, str | None, pa.DataType | None]]:
    """The name and the value of the folders of some files, each with the type that a file in it notes."""
    for partition, types in {(file.partition, name_to_types(file.path)) for file in files if file.partition}:
        noted = (*(None,) * len(partition), *types)[-len(partition) :]
        yield from ((name, text, type_) for (name, text), type_ in zip(partition, noted, strict=True))


def infer_partition_columns(files: Sequence[ListedFile], infers_types: bool) -> pa.Schema:
    """`partition_schema` for a query, with a warning where a number does not keep the name of its folder."""
    schema = partition_schema(files, infers_types)
    FolderSpellings(schema, is_inferred=True).check_texts(files)
    return schema


class FolderSpellings:
    """Sees that the columns keep what the names of folders say: `1.1` and `1.10` would merge, and `02134` is 2134.

    Args:
        is_inferred: whether the folders gave the types. A user who states a number expects to lose its spelling.
        is_stored: whether the types are kept at `pbio.schemaLocation`.
    """

    def __init__(self, schema: pa.Schema, *, is_inferred: bool, is_stored: bool = False) -> None:
        self._columns = {column.name.lower(): column for column in schema if column.type != pa.string()}
        self._is_inferred = is_inferred
        self._remedy = _IN_STORED_SCHEMA if is_stored else _IN_QUERY if is_inferred else _IN_GIVEN_SCHEMA
        self._spellings: dict[tuple[str, str], str] = {}
        """By a column and the text of a value, which tells -0.0 from 0.0, the name of its first folder."""
        self._changed: set[str] = set()

    def remember(self, partitions: Iterable[_Folders]) -> None:
        """Note the folders that earlier runs have read."""
        for name, text, value in self._list_values(partitions):
            self._spellings.setdefault((name, str(value)), text)

    def check(self, partitions: Iterable[_Folders]) -> None:
        """Raise PBIO_BAD_PARTITIONS if one of some folders has the value of another name, now or earlier."""
        for name, text, value in self._list_values(partitions):
            if (other := self._spellings.setdefault((name, str(value)), text)) != text:
                type_ = name_column_type(value.type)
                reason = f"the folders {name}={other} and {name}={text} would be one value of type {type_}"
                hint = Remedies(self._remedy, "if they are one value, give them one name", by="; or, ")
                raise PbioError("PBIO_BAD_PARTITIONS", reason, field=f"$.{name}", hint=hint)

    def check_texts(self, files: Iterable[ListedFile]) -> None:
        """Warn, once for each column, of a folder whose inferred number loses its spelling.

        Raises PBIO_BAD_PARTITIONS if that folder was written as text, which a stream's earlier files did not tell.
        """
        folders = {folder for folder in _list_folders(files) if folder[1]} if self._is_inferred else ()
        for name, text, noted in sorted(folders, key=str):
            column = self._columns.get(name.lower())
            if not (text and column is not None and _is_number(column.type) and loses_spelling(name, text)):
                continue
            if noted == pa.string():
                reason = f"the folder {name}={text} was written as text, which a number would not keep"
                raise PbioError("PBIO_BAD_PARTITIONS", reason, field=f"$.{name}", hint=self._remedy)
            if noted is None and name not in self._changed and _NUMBER.fullmatch(text):
                self._changed.add(name)
                number = int(text) if _INTEGER.fullmatch(text) else float(text)
                message = "the folder %s=%s is read as the number %s; to keep its text, %s"
                log.warning(message, name, text, number, spell_hint(self._remedy))

    def _list_values(self, partitions: Iterable[_Folders]) -> Iterator[tuple[str, str, pa.Scalar]]:
        folders = {(name, text) for partition in set(partitions) for name, text in partition if text}
        for name, text in sorted(folder for folder in folders if folder[0].lower() in self._columns):
            if (value := _find_value(text, self._columns[name.lower()].type)) is not None:
                yield name, text, value


def refuse_merged_folders(files: Iterable[ListedFile], schema: pa.Schema, predicate: Predicate) -> None:
    """Raise PBIO_BAD_PARTITIONS if a batch would read two folders as one value of its columns."""
    distinct = list({file.partition: file for file in files}.values())
    read = compress(distinct, may_have_rows(distinct, predicate, schema))
    FolderSpellings(schema, is_inferred=False).check(file.partition for file in read)


def loses_spelling(name: str, text: str) -> bool:
    """Whether the folder `name=text` may say more than the number that it is read as."""
    is_padded_time = len(text) == 2 and _TIME_UNIT.search(name)
    return bool(_LOSES_SPELLING.fullmatch(text)) and not is_padded_time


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


def _find_value(text: str, type_: pa.DataType) -> pa.Scalar | None:
    """None if the type cannot hold it."""
    with suppress(PbioError):
        return partition_value(text, pa.field("", type_), "")
    return None


def _type_of(folders: Collection[tuple[str | None, pa.DataType | None]]) -> pa.DataType:
    """The type of a column, from the values of its folders and the types that their files note."""
    types = {_find_own_type(text, noted) for text, noted in folders if text is not None}
    values = {text for text, _ in folders if text is not None}
    type_ = _join_types(types or {noted for _, noted in folders if noted is not None}, values)
    return pa.string() if _is_number(type_) and len(set(map(_to_exact, values))) < len(values) else type_


def _find_own_type(text: str, noted: pa.DataType | None) -> pa.DataType:
    """The noted type, unless the file has been moved to a folder whose value is not of that type."""
    if noted is not None and pa.types.is_integer(noted) and _INTEGER.fullmatch(text):
        fits = -(1 << noted.bit_width - 1) <= int(text) < 1 << noted.bit_width - 1
        return noted if fits else _narrowest(text)
    return noted if noted == pa.string() else _narrowest(text)


def _to_exact(text: str) -> int | float:
    return int(text) if _INTEGER.fullmatch(text) else float(text)


def _join_types(types: set[pa.DataType], values: Collection[str]) -> pa.DataType:
    if pa.string() in types:
        return pa.string()
    if len(types) == 1:
        return types.pop()
    if types and all(map(pa.types.is_integer, types)):
        return max(types, key=lambda type_: type_.bit_width)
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


_DIGITS = {pa.int8(): 3, pa.int16(): 5, pa.int32(): 10, pa.int64(): 19}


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
