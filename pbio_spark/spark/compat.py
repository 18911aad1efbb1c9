"""Everything that differs between the versions of Spark. Importing it refuses a Spark before 4.0.

before 4.2  a stream is asked for its latest offset without a start or a limit; other variables mark a worker;
            the metadata of fields does not pass through Arrow
before 4.1  no Arrow UDFs, and no class for streams that write Arrow batches; a batch without columns loses its rows
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from typing import TYPE_CHECKING, Any, cast

import pyspark

from pbio_spark.base.errors import PbioError

TESTED = ((4, 0), (4, 1), (4, 2), (4, 3))
"""The versions of Spark that `make test-sparks` runs."""
VERSION = tuple(int(part) for part in pyspark.__version__.split(".")[:2])

if VERSION < (4, 0):
    raise PbioError(
        "PBIO_SPARK_VERSION",
        f"Spark 4.0 or later is needed, since earlier ones have no Python data sources; this is {pyspark.__version__}",
        hint="upgrade Spark; or convert the files without it, with `pbio convert` or pbio_spark.read_arrow",
    )

from pyspark.sql import datasource, functions  # noqa: E402
from pyspark.sql.types import DataType, StructField, StructType  # noqa: E402

if TYPE_CHECKING:
    import pyarrow as pa
    from pyspark.sql import Column

    from pbio_spark.tables.base import Offset

__all__ = [
    "ReadAllAvailable",
    "ReadMaxBytes",
    "ReadMaxFiles",
    "ReadMaxRows",
    "SupportsTriggerAvailableNow",
    "DataSourceStreamArrowWriter",
    "for_this_spark",
    "refuse_trigger_limits",
    "refuse_empty_schema",
    "arrow_function",
    "in_worker",
    "LACKING",
]

if TYPE_CHECKING or VERSION >= (4, 2):
    from pyspark.sql.streaming.datasource import (
        ReadAllAvailable,
        ReadMaxBytes,
        ReadMaxFiles,
        ReadMaxRows,
        SupportsTriggerAvailableNow,
    )
else:
    ReadMaxBytes = ReadMaxFiles = ReadMaxRows = None  # their options are refused

    class ReadAllAvailable:
        """The only limit of these versions."""

    class SupportsTriggerAvailableNow:
        """These versions run the trigger as one batch."""


if TYPE_CHECKING or VERSION >= (4, 1):
    from pyspark.sql.datasource import DataSourceStreamArrowWriter
else:
    DataSourceStreamArrowWriter = datasource.DataSourceArrowWriter  # which gets batches in streams too


LACKING = "" if VERSION >= (4, 2) else "without the options that limit a trigger, which need 4.2"

_OF_WORKERS = (
    "SPARK_PYTHON_RUNTIME",
    *(f"PYTHON_WORKER_FACTORY_{name}" for name in ("SECRET", "SOCK_DIR", "SOCK_PATH")),
)
_TRIGGER_LIMITS = ("maxFilesPerTrigger", "maxRecordsPerTrigger", "maxStepsPerTrigger", "maxBytesPerTrigger")


def in_worker() -> bool:
    """Whether this is a Python process of Spark, which ends after an error."""
    return any(name in os.environ for name in _OF_WORKERS)


def commits_streams() -> bool:
    """Return True in the kind of worker that commits the batches of streams. It makes a writer that never writes."""
    return in_worker() and any(argument.endswith("python_streaming_sink_runner") for argument in sys.orig_argv)


def refuse_trigger_limits(options: Iterable[str]) -> None:
    """Raise PBIO_SPARK_VERSION for an option that limits micro-batches, before Spark 4.2.

    There `availableNow` runs a single batch, which a source cannot tell: a limit would end the query early.
    """
    given = {name.lower() for name in options} if VERSION < (4, 2) else ()
    for name in _TRIGGER_LIMITS:
        if name.lower() in given:
            raise PbioError(
                "PBIO_SPARK_VERSION",
                f"option {name!r} needs Spark 4.2 or later; this is {pyspark.__version__}",
                hint="leave it out: each micro-batch then reads all that is available",
            )


def refuse_empty_schema(schema: StructType) -> None:
    """Raise PBIO_SPARK_VERSION if Spark would get batches without columns, and count no rows in them."""
    if not schema.fields and VERSION < (4, 1):
        raise PbioError(
            "PBIO_SPARK_VERSION",
            f"a schema without columns needs Spark 4.1 or later; this is {pyspark.__version__}",
            hint="name at least one column",
        )


def refuse_unsigned(unsigned_long_as: str) -> None:
    """Raise PBIO_BAD_OPTION for `unsignedLongAs=unsigned`."""
    if unsigned_long_as == "unsigned":
        reason = "option 'unsignedLongAs' cannot be 'unsigned' in Spark, which has no unsigned types"
        hint = "give unsignedLongAs=decimal; or unsignedLongAs=long, if all values are below 2^63"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=hint)


def for_this_spark[C: type](cls: C) -> C:
    """Adapt a reader of streams that has the methods of Spark 4.2 to how this Spark calls it."""
    return (
        cls if VERSION >= (4, 2) else cast(C, type(cls.__name__, (_KeepsItsStart, cls), {"__module__": cls.__module__}))
    )


class _KeepsItsStart(datasource.DataSourceStreamReader):
    """Remembers where the next batch starts, since Spark does not say it.

    When a query resumes, Spark first plans an empty batch at the last offset of its checkpoint. Without that call, the
    query is new. From then on, Spark logs each new offset that it gets as the end of a batch.
    """

    _start: Offset | None = None

    def latestOffset(self) -> Any:  # noqa: N802 - Spark's name
        start = self.initialOffset() if self._start is None else self._start
        self._start = super().latestOffset(start, ReadAllAvailable())
        return self._start

    def partitions(self, start: Offset, end: Offset) -> Any:
        if self._start is None:
            self._start = end
        return super().partitions(start, end)


def arrow_function(function: Callable[..., pa.Array], result: DataType, columns: Sequence[Column | str]) -> Column:
    """The column that a function of Arrow arrays makes from some columns."""
    result = _changed(result, _with_nullable_void)
    sent = _changed(result, _as_arrow_has_it)
    made = functions.arrow_udf(function, sent)(*columns) if VERSION >= (4, 1) else _past_pandas(function, sent, columns)
    return made if sent == result else made.cast(result)


def _changed(type_: DataType, change: Callable[[dict[str, Any]], dict[str, Any]]) -> DataType:
    changed = json.loads(type_.json(), object_hook=change)
    return StructField.fromJson({"name": "", "type": changed, "nullable": True}).dataType


def _with_nullable_void(type_: dict[str, Any]) -> dict[str, Any]:
    """Spark says that `array()` holds no nulls, which Arrow cannot say of its type null."""
    return type_ | {"containsNull": True} if type_.get("elementType") == "void" else type_


def _as_arrow_has_it(type_: dict[str, Any]) -> dict[str, Any]:
    """A UDF must declare the type that Spark derives from Arrow's: one kind of interval; before 4.2, no metadata."""
    for key in ("type", "elementType", "keyType", "valueType"):
        if isinstance(type_.get(key), str) and type_[key].startswith("interval "):
            type_[key] = "interval day to second"
    return type_ | {"metadata": {}} if "metadata" in type_ and VERSION < (4, 2) else type_


def _past_pandas(function: Callable[..., pa.Array], result: DataType, columns: Sequence[Column | str]) -> Column:
    call = _PastPandas(function)
    given = (functions.col(column) if isinstance(column, str) else column for column in columns)
    parcel = functions.struct(*(column.alias(f"{_MARK}{n}") for n, column in enumerate(given)))
    # Spark would take the annotations of a function for pandas' types.
    made = functions.pandas_udf(lambda arrays: call(arrays), StructType().add(_MARK, result))(parcel)
    return made[_MARK].alias(function.__name__)


_MARK = "_pbio_arrow"
"""How the fields begin in structures that are not converted for pandas."""


class _PastPandas:
    """A function of Arrow arrays as a pandas UDF of Spark 4.0, from one marked structure to another.

    Values would not survive pandas: NaN becomes null there, and a long beside a null a double. So a worker that
    unpickles this has its serializer pass on marked structures as they are.
    """

    def __init__(self, function: Callable[..., pa.Array]) -> None:
        self._function = function

    def __setstate__(self, state: dict[str, Any]) -> None:
        self.__dict__.update(state)
        _pass_marked_structures()

    def __call__(self, parcel: pa.ChunkedArray) -> Any:
        """The serializer insists on a DataFrame with as many rows; the array rides along."""
        import pandas as pd

        frame = pd.DataFrame(index=pd.RangeIndex(len(parcel)))
        frame.attrs[_MARK] = self._function(*parcel.combine_chunks().flatten())
        return frame


@cache
def _pass_marked_structures() -> None:
    import pyarrow as pa
    from pyspark.sql.pandas.serializers import ArrowStreamPandasUDFSerializer as Serializer

    to_pandas, from_pandas = Serializer.arrow_to_pandas, Serializer._create_struct_array

    def is_marked(type_: pa.DataType) -> bool:
        return pa.types.is_struct(type_) and any(field.name.startswith(_MARK) for field in type_)

    def given(self: object, column: pa.ChunkedArray, *more: Any, **named: Any) -> Any:
        return column if is_marked(column.type) else to_pandas(self, column, *more, **named)

    def made(self: object, frame: Any, type_: pa.StructType, *more: Any, **named: Any) -> pa.Array:
        if not is_marked(type_):
            return from_pandas(self, frame, type_, *more, **named)
        return pa.StructArray.from_arrays([frame.attrs[_MARK]], [_MARK])

    Serializer.arrow_to_pandas, Serializer._create_struct_array = given, made
