"""A replayed batch whose formats have other IDs than at first, as after an upgrade that changed their transforms.

Each event begins with the ID of its format, so the digest of a batch depends on it.
"""

from __future__ import annotations

import numpy as np
import pyarrow as pa

from pbio_spark.channels.commits.contents import Contents, contents_of
from pbio_spark.channels.commits.groups import Groups
from pbio_spark.channels.datafiles.prepared import Prepared
from pbio_spark.channels.types import stored_format
from pbio_spark.columns import Encoded
from pbio_spark.formats import Format
from pbio_spark.formats.store import FormatStore
from pbio_spark.wire import ITEM_HEAD


def contents_as_published(events: Prepared, published: Groups, store: FormatStore) -> Contents:
    """The contents of events, had they the ID of the published format with the same type and layout."""
    rows = published.rows[np.isin(published.rows["channel"], events.groups.rows["channel"])]
    formats = [stored_format(published.formats[number], store) for number in np.unique(rows["format"])]
    alike = [form for form in formats if _describe_layout(form) == _describe_layout(events.format)]
    encoded = _with_id(events.encoded, alike[0].id) if alike and events.format not in alike else events.encoded
    return contents_of(encoded, events.groups)


def _describe_layout(form: Format) -> object:
    return form.record, form.machine, form.offsets(), len(form.id)


def _with_id(encoded: Encoded, format_id: bytes) -> Encoded:
    items = np.frombuffer(encoded.buffer, np.uint8).copy()
    for place, byte in enumerate(format_id, ITEM_HEAD):
        items[encoded.offsets[:-1] + place] = byte
    return Encoded(pa.py_buffer(items), encoded.offsets)
