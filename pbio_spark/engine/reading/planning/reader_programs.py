"""The reader's `filter` and `transform`: E-code checked against the type that it sees."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

import ecode
from ecode.defaults import shown_default
from ecode.support.remedies import recall_hint
from ecode.typed import StringPointer, walk
from ecode.types import Default, Record
from morph.in_place import in_place
from morph.units import path_to_column, record_to_fields
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.reading.planning.input_type import record_to_seen
from pbio_spark.engine.reading.request import PARAMETERS, STATE, BoundRequest
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import ITEM

_EMPTY = re.compile(r"\s*\{(\s|/\*([^*]|\*(?!/))*\*/|//[^\n]*\n)*\}\s*")
"""A program of nothing but comments. There is at most one way to match a text: else each comment doubles the work."""


def reject_empty_filter(what: str, source: str) -> None:
    """Raise PBIO_BAD_PROGRAM for a filter that is empty: it is E-code, and keeps nothing.

    >>> reject_empty_filter("transform", "{}")
    """
    if what in ("filter", "dequeue", "where") and isinstance(source, str) and _EMPTY.fullmatch(source):
        hint = "leave it out to keep everything, or return a condition: { return input.x > 1; }"
        raise PbioError("PBIO_BAD_PROGRAM", f"the {what} is empty, which keeps nothing", hint=hint)


def check_filter(source: str, record: Record) -> None:
    """Check a reader's filter against a wanted record type, before there are records. Raises PBIO_BAD_PROGRAM."""
    _program("filter", source, record_to_seen(record, {}, _defaults(record)), [], BoundRequest())


@dataclass(frozen=True, slots=True)
class ReaderPrograms:
    """The filter and the transform of the reader; `seen` and `defaults` as in `RecordRoute`."""

    seen: Record | None
    defaults: Mapping[str, Default]
    filter: ecode.Program | None = None
    transform: ecode.Program | None = None

    def check_state(self, form: Format, request: BoundRequest) -> None:
        """Raise PBIO_BAD_PROGRAM if a program keeps state between records that have no order."""
        for name, program in (("filter", self.filter), ("transform", self.transform)):
            if program is not None and program.statics and not request.context.ordered:
                raise PbioError(
                    "PBIO_BAD_PROGRAM",
                    f"the {name} keeps state ({', '.join(program.statics)}), but the records of a read have no order",
                    format=form.name,
                    hint="keep state in Spark",
                )


def compile_reader_programs(
    request: BoundRequest,
    wanted: Record | None,
    aliases: Mapping[str, str],
    defaults: Mapping[str, Default],
    inherited: tuple[tuple[str, Default], ...],
) -> ReaderPrograms:
    """The filter and the transform for records that have reached a wanted type, and have `inherited` some defaults from
    the versions on the way. Raises PBIO_BAD_PROGRAM."""
    filling = (_defaults(wanted) if wanted is not None else {}) | dict(inherited)
    seen = request.input_type if request.input_type is not None and not request.reader.types else wanted
    if seen is None:
        return ReaderPrograms(None, filling)
    seen = record_to_seen(seen, aliases, {**filling, **defaults})
    keep = make = None
    more = (
        (PARAMETERS, request.context.parameters, ecode.Mode.PARAM),
        (STATE, request.context.state, ecode.Mode.STATE),
    )
    params = [ecode.Param(name, type_, mode) for name, type_, mode in more if type_ is not None]
    if request.filter is not None:
        keep = _program("filter", request.filter, seen, params, request)
    if request.transform is not None and request.context.output is not None:
        output = ecode.Param("output", request.context.output, ecode.Mode.OUT)
        make = _program("transform", request.transform, seen, [*params, output], request, optional=True)
    return ReaderPrograms(seen, filling, keep, make)


def _program(
    what: str,
    source: str,
    seen: Record,
    params: list[ecode.Param],
    request: BoundRequest,
    *,
    optional: bool = False,
) -> ecode.Program:
    """A program of the caller's; where its result is optional, one without any passes every record.

    It sees numbers where the columns show numbers. One that goes to them by their pointers itself sees the pointers,
    also where `*x` could be the first character of a string that it would see in place.
    """
    reject_empty_filter(what, source)
    plain = in_place(seen)
    limits = ecode.Limits() if request.context.work is None else ecode.Limits(budget=request.context.work)
    compiled = partial(ecode.compile, functions=request.context.functions, limits=limits)
    reason: ecode.EcodeError | None = None
    for record in (plain,) if plain == seen else (plain, seen):
        given = [ecode.Param("input", record), *params]
        for returns in ((None,), ()) if optional else ((),):
            try:
                program = compiled(source, given, *returns)
            except ecode.EcodeError as error:
                reason = reason or (error if not returns else None)
                continue
            if record is plain and plain != seen and (spelled := _characters(program)):
                with suppress(ecode.EcodeError):
                    other = compiled(source, [ecode.Param("input", seen), *params], *returns)
                    return other if _characters(other) < spelled else program
            return program
    assert reason is not None
    text = f"the {what} does not compile: {reason.summary}"
    raise PbioError("PBIO_BAD_PROGRAM", text, hint=recall_hint(reason) or None) from reason


def _characters(program: ecode.Program) -> int:
    """How often a program reads a string character by character."""
    return sum(isinstance(node, StringPointer) for node in walk(program.typed.body))


def _defaults(record: Record) -> dict[str, Default]:
    """The defaults of a type's fields at any depth, by the paths of their columns."""
    if all(field.notes.default is None for struct in record.structs for field in struct.fields):
        return {}
    fields = record_to_fields(record)
    return {
        ".".join(path_to_column(record, path)): shown_default(field)
        for path, field in fields.items()
        if field.notes.default is not None and fields.get(path[:-1], field).notes.logical != ITEM
    }
