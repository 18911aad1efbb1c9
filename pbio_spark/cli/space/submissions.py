"""Files of JSON lines and of records -> submissions to a channel, a batch at a time."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from itertools import groupby

import pyarrow as pa

from morph import Rejection
from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.channels import WHOLE, Channel, Submission, stored_format
from pbio_spark.cli.console import each_file, expand, opened, scanner_of
from pbio_spark.cli.formats import FoundFormats
from pbio_spark.cli.from_json import BATCH_BYTES, is_lines, lines_of, lines_to_records
from pbio_spark.engine.reading.parts import read_batches
from pbio_spark.engine.reading.plan import FilePart, ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import BatchLimits, ReadRequest, Selection
from pbio_spark.engine.values.python_rows import batch_to_rows, time_to_text
from pbio_spark.engine.values.rows import rows_to_batch
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.metadata import check_written_units
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.merge import merge
from pbio_spark.wire import Item, ItemKind


def files_to_submissions(paths: Sequence[str], channel: Channel, said: Submission) -> Iterator[Submission]:
    """The events of files, with the producer and the time of `said`, and numbers that count up from its."""
    number = said.sequence
    units: dict[Path, str] = {}
    yield said  # its options are checked even if there are no events
    for path in paths:
        batches: Iterator[tuple[pa.RecordBatch, Format]]
        if path == "-" or is_lines(path):
            batches = _lines(path, channel)
        else:
            batches = _records(list(expand([path])), channel, units)
        for batch, form in batches:
            yield replace(said, events=batch, format=form, sequence=number)
            number = None if number is None else number + batch.num_rows


def _lines(path: str, channel: Channel) -> Iterator[tuple[pa.RecordBatch, Format]]:
    """JSON lines, each in the version of the channel's type whose fields it names."""
    info, lines = channel.info, iter(lines_of([path]))
    versions = channel.space.preparer.row_versions(info, channel.binding)
    runs = (
        groupby(lines, lambda line: versions.of_keys(versions.list_keys(line.row)))
        if info.earlier
        else [(channel.format, lines)]
    )
    return ((batch, version) for version, run in runs for batch, _ in lines_to_records(run, version))


def _records(paths: list[str], channel: Channel, units: dict[Path, str]) -> Iterator[tuple[pa.RecordBatch, Format]]:
    """The records of files, and the format to publish them in.

    A format that reaches the channel's type by its transforms stays; the fields of others fill the channel's own.
    """
    found, own = FoundFormats(), channel.format
    each_file(paths, found.add)
    known = list(found.formats.values())
    used = [form for form in known if found.records[form.id]]
    if len(names := {form.name for form in used}) > 1:
        reason = f"the files hold formats of several names: {', '.join(sorted(names))}"
        raise PbioError("PBIO_SEVERAL_FORMATS", reason, hint="publish files with records of one name")
    kept = {form.id: form for form in used if _store_route(form, known, channel)}

    @cache
    def plan_of(form: Format | None) -> ReadPlan:
        coming = [one for one in used if kept.get(one.id) == form] or [own]
        schema = record_to_arrow(merge(one.record for one in coming))
        if form is None:
            check_written_units(schema, own.record, units)
        request = ReadRequest(Selection(schema), limits=BatchLimits(most_bytes=BATCH_BYTES))
        return ReadPlanner(request).plan(InputSummary(coming, known))

    for path in paths:
        with scanner_of(path) as scanner, opened(path) as file:
            records = (item for item in scanner.items() if item.kind is ItemKind.DATA)
            for form, run in groupby(records, lambda item: kept.get(item.format_id)):
                for batch in read_batches(plan_of(form), _part(path, run), file):
                    yield (batch, form) if form else (rows_to_batch(batch_to_rows(batch, time_to_text), own), own)


def _part(path: str, records: Iterator[Item]) -> FilePart:
    first = next(records)
    return FilePart(path, first.offset, (deque(records, 1) or [first])[0].end, first.ordinal)


def _store_route(form: Format, known: Sequence[Format], channel: Channel) -> bool:
    """Whether a format fills an earlier version of a channel's type, or transforms lead it to the current one.

    The space gets the formats on their way.
    """
    own, store = channel.format, channel.space.formats
    for version in (own, *(stored_format(key, store) for key in reversed(channel.info.earlier))):
        request = ReadRequest(reader_types=(version,), policy=WHOLE)
        route = ReadPlanner.among(request, [version, *known], store).resolve(form)
        if not isinstance(route, Rejection):
            passed = {key for hop in route.hops for key in (hop.source, hop.target)}
            for prior in known:
                if prior.id.hex() in passed:
                    store.put(prior)
            return bool(passed) or version != own
    return False
