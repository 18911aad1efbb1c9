"""A replayed batch whose formats have other IDs than at first, as after an upgrade that changed their transforms.

Each event begins with the ID of its format, so the digest of a batch depends on it. A stream whose stored schema
has grown meanwhile also replays its batch with more fields, and one whose columns are tagged may replay it as their
version.
"""

from __future__ import annotations

import io
from contextlib import suppress

import numpy as np
import pyarrow as pa

from morph.units import record_to_leaves
from pbio_spark.base.errors import PbioError
from pbio_spark.channels.commits.contents import Contents, contents_of
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.engine.columns import Encoded, format_to_encoder
from pbio_spark.engine.reading.parts import read_batches
from pbio_spark.engine.reading.plan import FilePart
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest, Selection
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.schema import record_to_arrow
from pbio_spark.formats.store import FormatStore, stored_format
from pbio_spark.wire import ITEM_HEAD


def contents_as_published(events: Prepared, published: Groups, store: FormatStore) -> Contents:
    """The contents of events, had they the published format with the same layout, or with no further fields."""
    rows = published.rows[np.isin(published.rows["channel"], events.groups.rows["channel"])]
    formats = [stored_format(published.formats[number], store) for number in np.unique(rows["format"])]
    alike = [form for form in formats if _describe_layout(form) == _describe_layout(events.format)]
    encoded = _with_id(events.encoded, alike[0].id) if alike and events.format not in alike else events.encoded
    fields = record_to_leaves(events.format.record).keys()
    if not alike and (fewer := [form for form in formats if record_to_leaves(form.record).keys() <= fields]):
        with suppress(PbioError):  # then they are other events
            encoded = _encode_as(events, fewer[0])
    return contents_of(encoded, events.groups)


def _encode_as(events: Prepared, form: Format) -> Encoded:
    plan = ReadPlanner(ReadRequest(Selection(record_to_arrow(form.record)))).plan(InputSummary([events.format]))
    data = b"".join((b"\0", events.encoded.buffer))  # a part never begins where a file has its magic
    rows = pa.concat_batches(list(read_batches(plan, FilePart("the events", 1, len(data)), io.BytesIO(data))))
    return format_to_encoder(form, rows.schema, wrap=True).encode(rows)


def _describe_layout(form: Format) -> object:
    return form.record, form.machine, form.offsets(), len(form.id)


def _with_id(encoded: Encoded, format_id: bytes) -> Encoded:
    items = np.frombuffer(encoded.buffer, np.uint8).copy()
    for place, byte in enumerate(format_id, ITEM_HEAD):
        items[encoded.offsets[:-1] + place] = byte
    return Encoded(pa.py_buffer(items), encoded.offsets)
