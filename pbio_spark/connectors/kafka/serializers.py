"""Dicts <-> records for programs that use Kafka's clients: callables as confluent-kafka and kafka-python take them.

>>> from ecode.types import INT32, Field, record
>>> from pbio_spark.formats.store import MemoryStore
>>> formats = MemoryStore()
>>> serialize = PbioSerializer(record("ping", [Field("n", INT32)]), formats)
>>> deserialize = PbioDeserializer(formats)
>>> deserialize(serialize({"n": 7}))
{'n': 7}
>>> deserialize(None) is serialize(None) is None
True
"""

from __future__ import annotations

import os
import threading
from collections.abc import Iterable, Mapping
from functools import cached_property
from typing import Any, TypeAlias

import pyarrow as pa
from cachetools import FIFOCache

from ecode.support.remedies import recall_hint
from ecode.types import Record
from morph import Rejection
from morph.units import NO_UNITS
from pbio_spark.base.errors import PbioError
from pbio_spark.base.keywords import check_init_keywords
from pbio_spark.base.quantities import Duration
from pbio_spark.connectors.kafka.settings import NO_SETTINGS
from pbio_spark.connectors.kafka.stores import format_of_record
from pbio_spark.engine.columns import RowWriter, SingleConverter, format_to_item_check, with_row
from pbio_spark.engine.reading.batches import MODE_HINT
from pbio_spark.engine.reading.binary import ValueReader
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.engine.values.python_rows import sound_rows
from pbio_spark.engine.values.record_to_row import Shown
from pbio_spark.engine.values.units import record_to_mapper
from pbio_spark.formats import Format
from pbio_spark.formats.history import prior_ids, with_history
from pbio_spark.formats.open_store import to_store
from pbio_spark.formats.spellings import (
    RecordType,
    is_label,
    is_spelling,
    type_to_format,
    type_to_reader_type,
    with_schema_nulls,
)
from pbio_spark.formats.store import FormatStore
from pbio_spark.storage.settings import with_storage_options
from pbio_spark.versioning.names.lookup import resolve_label
from pbio_spark.versioning.names.spaces import check_in_store
from pbio_spark.wire import DATA_ITEM, ITEM_HEAD, decode, encode
from pbio_spark.wire.container import legible_id

AnyStore: TypeAlias = "FormatStore | str | os.PathLike[str]"
"""A store, or the address of one: a folder, or `kafka://host:port/topic`."""

MOST_FORMATS = 1000
"""How many compiled formats a deserialiser caches."""


@check_init_keywords
class PbioSerializer:
    """Dicts of one type -> records, for `value.serializer` or `key.serializer` of a `SerializingProducer`.

    The constructor stores the format, so that no record arrives before its format.

    Attributes:
        format: of the records.

    Args:
        type: the format; a type in any spelling, which gets this machine's layout; or `name@version` in the store.
        store: where readers find the format.
        beside: more formats for the store; the `history` of the format is stored anyway.
        settings: of the client, for a store in Kafka, as Spark names them without `kafka.`.
        storage_options: arguments for the file system of a URL, as in pandas.

    Raises PBIO_BAD_TYPE, PBIO_FORMAT_CONFLICT, and what the store raises.
    """

    def __init__(
        self,
        type: RecordType,  # noqa: A002 - as elsewhere
        store: AnyStore,
        *,
        beside: Iterable[Format] = (),
        settings: Mapping[str, str] = NO_SETTINGS,
        storage_options: Mapping[str, Any] | None = None,
    ) -> None:
        _check_type(type)
        formats = to_store(with_storage_options(store, storage_options), settings)
        self.format = type_to_format(_resolve(type, formats))
        for form in (*beside, self.format):
            formats.put(form)
        self._writer = None if _shown(self.format) is None else RowWriter(self.format)

    def __call__(self, value: Any, context: object = None) -> bytes | None:
        """The record of a dict, whose values are as tables show them, or of an instance of a dataclass; None for None.

        Raises what `RecordWriter.write` raises.
        """
        if value is None:
            return None
        if self._writer is None:
            return encode(self.format, dict(record_to_mapper(self.format.record)(value)))
        try:
            return self._writer.records([value])[0]
        except PbioError as error:
            refused = with_row(error, [value])
            if row := refused._row:
                refused.reason = f"the value {row.problem}" if row.is_subject else row.problem
            raise refused from None


@check_init_keywords
class PbioDeserializer:
    """Records of any format that a store has -> dicts, for `value.deserializer` of a `DeserializingConsumer`.

    Without a type, a record becomes what tables show of its own format. With a type, every record becomes that type,
    directly or by the transforms that its format carries, as MaxMatch decides; fields that it lacks are None.

    Args:
        store: where formats are found.
        type: the type that every record becomes, as for `PbioSerializer`.
        settings: of the client, for a store in Kafka.
        wait: seconds to wait for a format that the store lacks.
        storage_options: arguments for the file system of a URL, as in pandas.

    Raises PBIO_BAD_TYPE, and what the store raises.
    """

    def __init__(
        self,
        store: AnyStore,
        type: RecordType | None = None,  # noqa: A002
        *,
        settings: Mapping[str, str] = NO_SETTINGS,
        wait: Duration = 0.0,
        storage_options: Mapping[str, Any] | None = None,
    ) -> None:
        if type is not None:
            _check_type(type)
        self._formats = to_store(with_storage_options(store, storage_options), settings, wait)
        wanted = None if type is None else _resolve(type, self._formats)
        self._type = None if wanted is None else with_schema_nulls(type_to_reader_type(wanted), wanted)
        self._own_formats = [wanted] if isinstance(wanted, Format) else []
        self._known: FIFOCache[bytes, tuple[Format, Shown | None]] = FIFOCache(MOST_FORMATS)
        self._readers: FIFOCache[bytes, _TypedReader] = FIFOCache(MOST_FORMATS)
        self._units = NO_UNITS
        self._first: list[Format] = []

    def __call__(self, value: bytes | None, context: Any = None) -> dict[str, Any] | None:
        """The dict of a record; None for None.

        Args:
            context: what the client says about the message; errors name its topic.

        Raises PBIO_UNKNOWN_FORMAT, PBIO_BAD_VALUE for what is not bytes, PBIO_REJECTED if the record does not reach the
        type, PBIO_BAD_RECORD and the like.
        """
        if value is None:
            return None
        if not isinstance(value, bytes | bytearray | memoryview):
            reason, hint = f"a {type(value).__name__} is not a record", "give the bytes of a message, as they came"
            raise PbioError("PBIO_BAD_VALUE", reason, hint=hint)
        value = bytes(value)
        try:
            form, shown = self._format(value)
            if self._type is None:
                values = decode(form, value, empty=shown is not None)
                return values if shown is None else shown.shown(values)
            return self._reader(form, self._type).read(value)
        except PbioError as error:
            if error.code == "PBIO_BAD_VALUE":
                error.record = None
                error.hint = recall_hint(error) or "pbio_spark.decode gives the number that is stored"
            if error.hint == MODE_HINT:
                error.hint = None  # a deserialiser has no modes
            topic = getattr(context, "topic", None)
            if topic is not None and error.file in (None, "binary value 0 of its batch"):
                error.file = f"topic {topic}"
            raise

    def _format(self, value: bytes) -> tuple[Format, Shown | None]:
        format_id = legible_id(value[:12])
        known = self._known.get(format_id)
        if known is not None:
            return known
        form = format_of_record(value, self._formats)
        self._known[format_id] = known = form, _shown(form)
        return known

    def _reader(self, form: Format, type_: Record) -> _TypedReader:
        reader = self._readers.get(form.id)
        if reader is None:
            steps = self._find_steps(form, type_)
            linked = (with_history(one, self._formats.get) for one in (form, *self._own_formats, *steps))
            versions = (version for one in linked for version in (one, *one.history))
            request = ReadRequest.of_type(next(iter(self._own_formats), type_), versions, strict=None, on_unfilled=None)
            planner = ReadPlanner.among(request, self._own_formats, self._formats)
            plan = planner.plan(InputSummary([form], steps, units=self._units, earlier=self._first))
            self._first = self._first or [form]
            self._units = plan.selection.units
            reader = self._readers[form.id] = _TypedReader(plan, form)
        return reader

    def _find_steps(self, form: Format, type_: Record) -> list[Format]:
        """If no transform links a format to the type: the twins of bare formats, in which a relay stores steps."""
        history = form, *with_history(form, self._formats.get).history
        if any(older.record == type_ for older in history) or any(form in own.history for own in self._own_formats):
            return []
        stored = list(self._formats)
        bare = {known.record for known in stored if not prior_ids(known)}
        return [known for known in stored if prior_ids(known) and known.record in bare]


class _TypedReader:
    """Records of one format -> dicts of a type. Only a record that needs columns gets them, as a bad one does."""

    def __init__(self, plan: ReadPlan, form: Format) -> None:
        self._plan, self._format, self._lock = plan, form, threading.Lock()
        self._is_whole, converter = format_to_item_check(form), plan.converters[form.id]
        single = None if isinstance(converter, Rejection) else SingleConverter(converter)
        self._convert = None if single is None else single.convert

    def __reduce__(self) -> tuple[object, ...]:
        return _TypedReader, (self._plan, self._format)

    @cached_property
    def _columns(self) -> ValueReader:
        return ValueReader(self._plan)

    def read(self, record: bytes) -> dict[str, Any]:
        item = (DATA_ITEM + len(record)).to_bytes(ITEM_HEAD) + record
        with self._lock:
            if self._convert and self._is_whole(item) and isinstance(row := self._convert(item), dict):
                return row
            structs = self._columns.read(pa.array([record], pa.binary()))
            return next(sound_rows(pa.RecordBatch.from_struct_array(structs)))


def _shown(form: Format) -> Shown | None:
    """None for a format that tables cannot show, such as a list that leads to itself: `decode` gives its values."""
    try:
        return Shown(form)
    except PbioError:
        return None


def _check_type(type_: object) -> None:
    if not (is_spelling(type_) or is_label(type_)):
        raise PbioError(
            "PBIO_BAD_TYPE",
            f"{str(type_)[:80]!r} is not a type of records",
            hint='give a Format, a dataclass, an Arrow schema, name@version, or JSON such as {"Load": {"load": '
            '"float64"}}; the arguments are PbioSerializer(type, store) and PbioDeserializer(store, type)',
        )


def _resolve(type_: RecordType, store: FormatStore) -> RecordType:
    """The format that a number or ID means, or any other type as it is. Raises PBIO_UNSTABLE_NUMBER."""
    resolved = resolve_label(type_, store)
    if isinstance(type_, str) and isinstance(resolved, Format):
        check_in_store(type_, resolved, store)
    return resolved
