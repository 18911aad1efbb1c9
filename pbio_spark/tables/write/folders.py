"""Columns that become `k=v` folders in writing: the partition columns."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Self

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.values.python_rows import check_years
from pbio_spark.storage.locations import full_path, locate
from pbio_spark.tables.files.folder_types import name_to_types, types_to_note
from pbio_spark.tables.files.listing import NULL_PARTITION, ListedFile, strip_partitions, unescape_name
from pbio_spark.tables.files.partitions import partition_schema, partition_value

_ESCAPED = {*map(chr, range(32)), *"\"#%'*/:=?\\\x7f{[]^"}
"""The characters that Spark escapes in the names of folders, and NUL, which no name can have."""


@dataclass(frozen=True, slots=True)
class FolderColumns:
    """The columns of a schema that become folders.

    Attributes:
        names: names of the folders, outermost first, as the user wrote them.
        columns: the columns with their values; names may differ in case.
        rest: the schema of the other columns.
        spellings: the existing folders at each depth, such as `month=01/day=03`, and each of their names alone, such as
            `day=03`, by the name that their values would get.
    """

    names: tuple[str, ...]
    columns: tuple[pa.Field, ...]
    rest: pa.Schema
    spellings: Mapping[str, Sequence[str]]

    @classmethod
    def of(cls, schema: pa.Schema, wanted: Sequence[str]) -> Self:
        """Raises PBIO_BAD_OPTION if a column does not exist, is named twice or cannot be a folder, or none is left."""
        columns = tuple(_column(schema, name) for name in wanted)
        if len(set(columns)) < len(columns):
            raise _refusal(",".join(wanted), "a column is named twice", "leave one out")
        rest = pa.schema([field for field in schema if field not in columns])
        if wanted and not len(rest):
            raise _refusal(",".join(wanted), "the records would have no column left", "leave one out")
        return cls(tuple(wanted), columns, rest, {})

    def make_note(self, path: str, files: Sequence[ListedFile]) -> str:
        """For the names of files, so that readers know the types of the columns.

        A path that is a partition itself keeps the types that its files note for the folders above them.
        """
        return types_to_note((*_find_outer_types(path, files), *(column.type for column in self.columns)))

    def with_spellings(self, files: Iterable[str]) -> Self:
        """The same columns, whose rows go to the folders of some files if these have their values."""
        spellings: dict[str, dict[str, None]] = {}
        for path in sorted({tuple(file.split("/")[-1 - len(self.names) : -1]) for file in files}):
            plain = list(map(_normalize, path, self.columns))
            for end in range(1, len(plain) + 1):
                spellings.setdefault("/".join(plain[:end]), {})["/".join(path[:end])] = None
                spellings.setdefault(plain[end - 1], {})[path[end - 1]] = None
        return replace(self, spellings={folder: list(names) for folder, names in spellings.items()})

    def refuse_merged(self, replaced: Collection[str], path: str) -> None:
        """Raise PBIO_BAD_PARTITIONS if two of the folders that an overwrite replaces, as `a=1/b=2`, have one value."""
        first: dict[str, str] = {}
        for folder in sorted(replaced):
            if (other := first.setdefault(self._normalize(folder), folder)) != folder:
                reason = f"the folders {other} and {folder} have one value, so the overwrite would replace both"
                hint = "read and write the column as a string; or, if they are one value, give them one name"
                raise PbioError("PBIO_BAD_PARTITIONS", reason, file=path, hint=hint)

    def list_spellings(self, folder: str) -> Sequence[str]:
        """All folders with the values of one, as `a=1/b=2`."""
        return self.spellings.get(self._normalize(folder), [folder])

    def _normalize(self, folder: str) -> str:
        return "/".join(map(_normalize, folder.split("/"), self.columns))

    def _respell(self, folder: str) -> str:
        """A folder as it exists, or else with each name as it exists elsewhere: two names would make a text column."""
        if spellings := self.spellings.get(folder):
            return folder if folder in spellings else spellings[0]
        parent, _, name = folder.rpartition("/")
        return f"{self._respell(parent)}/{self._respell(name)}" if parent else folder

    def refuse_other_types(self, files: Sequence[ListedFile], path: str) -> None:
        """Raise PBIO_BAD_PARTITIONS if a column is a number or a date, but the existing folders' values are not.

        A string column fits any folder names.
        """
        there = partition_schema(files)
        for name, column in zip(self.names, self.columns, strict=True):
            type_ = column.type
            if pa.types.is_string(type_) or not any(dict(file.partition).get(name) for file in files):
                continue
            known = there.field(name).type
            if pa.types.is_date(type_) != pa.types.is_date(known) or pa.types.is_string(known):
                raise PbioError(
                    "PBIO_BAD_PARTITIONS",
                    f"the column {name} is of type {type_}, but its folders are of type {known}: both would be read as "
                    "strings",
                    file=path,
                    hint="cast the column to a string if that is intended",
                )

    def of_nulls(self) -> str:
        """The folder of rows that have a null in each of the columns."""
        return "".join(f"{_escape(name)}={NULL_PARTITION}/" for name in self.names)

    def divide(self, batch: pa.RecordBatch) -> Iterator[tuple[str, pa.RecordBatch]]:
        """The rows of a batch by their folder (`a=1/b=x/`, empty without partition columns), in their order."""
        if not self.names:
            yield "", batch
            return
        levels = [
            _folder_names(name, batch.column(column.name))
            for name, column in zip(self.names, self.columns, strict=True)
        ]
        folders = pc.binary_join_element_wise(*levels, "")
        coded = folders.dictionary_encode()
        codes, rest = coded.indices.to_numpy(zero_copy_only=False), batch.select(self.rest.names)
        for code, folder in enumerate(coded.dictionary.to_pylist()):
            rows = np.nonzero(codes == code)[0]
            yield f"{self._respell(folder[:-1])}/", rest if len(rows) == batch.num_rows else rest.take(pa.array(rows))


def _column(schema: pa.Schema, name: str) -> pa.Field:
    """The column that becomes folders. Raises PBIO_BAD_OPTION."""
    same = [field for field in schema if field.name == name] or [
        field for field in schema if field.name.lower() == name.lower()
    ]
    if len(same) != 1:
        raise _refusal(
            name, "several columns have this name" if same else "unknown column", did_you_mean(name, schema.names)
        )
    type_ = same[0].type
    if not (pa.types.is_integer(type_) or pa.types.is_string(type_) or pa.types.is_date(type_)):
        raise _refusal(name, f"values of type {type_} cannot be folder names", "cast it to a string")
    return same[0]


def _normalize(level: str, column: pa.Field) -> str:
    """The name of a folder as its value gives it, in the type of a column."""
    name, equals, text = level.partition("=")
    if text != NULL_PARTITION:
        value = unescape_name(text)
        with suppress(PbioError):  # no value of this type
            value = partition_value(value, column, level).cast(pa.string()).as_py()
        text = _escape(value)
    return f"{_escape(unescape_name(name))}{equals}{text}"


def _folder_names(name: str, column: pa.Array) -> pa.Array:
    coded = column.dictionary_encode()
    check_years(coded.dictionary, name)
    values = coded.dictionary.cast(pa.string()).to_pylist()
    names = pa.array(
        [f"{_escape(name)}={_escape(value) if value is not None else NULL_PARTITION}/" for value in values], pa.string()
    )
    null = f"{_escape(name)}={NULL_PARTITION}/"
    return pc.fill_null(names.take(coded.indices), null)


def _escape(text: str) -> str:
    """
    >>> _escape("a/b=c")
    'a%2Fb%3Dc'
    """
    if text == NULL_PARTITION:
        return f"%5F{text[1:]}"
    return "".join(f"%{ord(char):02X}" if char in _ESCAPED else char for char in text)


def _refusal(name: str, reason: str, hint: str) -> PbioError:
    return PbioError("PBIO_BAD_OPTION", f"option 'partitionColumns' cannot be {name!r}: {reason}", hint=hint or None)


def _find_outer_types(path: str, files: Sequence[ListedFile]) -> tuple[pa.DataType | None, ...]:
    """The types of the `k=v` folders with which a path ends, as the first of its files notes them that has any."""
    root = full_path(*locate(path)).rstrip("/")
    if not (depth := root.removeprefix(strip_partitions(root)).count("/")):
        return ()
    unknown = (None,) * depth
    for file in files:
        types, inner = name_to_types(file.path), file.path.count("/") - root.count("/") - 1
        if len(types) > inner:
            return (*unknown, *types[: len(types) - inner])[-depth:]
    return unknown
