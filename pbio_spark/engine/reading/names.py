"""The names of columns: aliases, and columns of a format that a schema lacks."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

import pyarrow as pa

from ecode.support.escaping import valid_text
from ecode.support.remedies import Remedies, Remedy
from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.base.remedies import spell_hint
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.nesting import list_parts, with_parts
from pbio_spark.formats.arrow.schema import Presentation, record_to_arrow

log = logging.getLogger("pbio_spark.columns")


def renamed(schema: pa.Schema, aliases: Mapping[str, str]) -> pa.Schema:
    """Columns under the names that aliases give them."""
    new = {(*path.split(".")[:-1], field): path.split(".")[-1] for path, field in aliases.items()}

    def rename(fields: list[pa.Field], path: tuple[str, ...]) -> Iterator[pa.Field]:
        for field in fields:
            name = new.get((*path, field.name), field.name)
            # An existing column of that name takes the values of the other one.
            if not any(other.name.lower() == name.lower() for other in fields if other is not field):
                yield field.with_name(name).with_type(inside(field.type, (*path, name)))
            elif name == field.name:
                yield field

    def inside(arrow: pa.DataType, path: tuple[str, ...]) -> pa.DataType:
        return with_parts(arrow, rename(list_parts(arrow), path))

    return pa.schema(list(rename(list(schema), ()))) if new else schema


def is_mentioned(text: str, name: str) -> bool:
    """Whether some text may name a column."""
    return re.search(rf"(?<!\w){re.escape(name)}(?!\w)", text, re.IGNORECASE) is not None


def new_columns(paths: Iterable[Path]) -> PbioError:
    return PbioError(
        "PBIO_NEW_COLUMNS",
        f"the columns of the stream differ from those of this query in: {', '.join('.'.join(path) for path in paths)}",
        hint="run the job again from load(), with the same checkpoint: it then has the right ones, and no row is lost",
    )


def warn_of_dropped(paths: Sequence[Path]) -> None:
    """Warn of the columns that a stream had before its restart, and now lacks."""
    if paths:
        names = ", ".join(repr(".".join(path)) for path in paths)
        hint = Remedy("The option {pbio.schemaLocation} keeps all columns")
        log.warning("the stream no longer has these columns: %s. %s", names, spell_hint(hint))


def refuse_unplanned_columns(
    file: str, form: Format, schema: pa.Schema, presentation: Presentation, aliases: Mapping[str, str]
) -> None:
    """Raise PBIO_LEFT_OUT if a format that planning has not seen has columns which the inferred schema lacks."""
    try:
        columns = renamed(record_to_arrow(form.record, presentation), aliases)
        beyond = list(_beyond(columns, schema, ""))
    except PbioError:  # such a field cannot be a column, and is left out anyway
        beyond = [field.name for field in form.record.fields if valid_text(field.name) not in schema.names]
    if beyond:
        raise PbioError(
            "PBIO_LEFT_OUT",
            f"the file has fields that the query's columns lack, because planning stopped before them: "
            f"{valid_text(', '.join(beyond))}",
            file=file,
            format=form.name,
            hint=Remedies(
                Remedy("give {scanLimit}=1000t, so that planning walks all files"),
                "run `pbio index` on them once",
                Remedy("name the columns with {schema}"),
                by="; or ",
            ),
        )


def _beyond(fields: Iterable[pa.Field], known: Iterable[pa.Field], path: str) -> Iterator[str]:
    """The paths of columns that are not known."""
    types = {field.name: field.type for field in known}
    for field in fields:
        if field.name not in types:
            yield path + field.name
            continue
        if parts := list_parts(types[field.name]):
            yield from _beyond(list_parts(field.type), parts, f"{path}{field.name}.")
