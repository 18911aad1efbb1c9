"""PBIO/FFS record streams in Spark: records of any machine and any version of the sender, as one DataFrame.

    >>> import pbio_spark as pbio
    >>> load = pbio.parse_record({"Load": {"host": "string", "load": "float64"}})
    >>> sparc = pbio.Format.of(load, machine="sparc")
    >>> pbio.decode(sparc, pbio.encode(sparc, {"host": "a", "load": 0.5}))
    {'host': 'a', 'load': 0.5}

This module exports all that a program needs (docs/reference/api.md); deeper modules may move. Each name is loaded at
its first use, which keeps the import light.

The core reads and writes files. Each of its packages imports only those before it:

    base        errors, doubts, and the other small things that all packages need
    storage     local disks, object stores and HDFS
    formats     the layout and the type of a sender's records, and the steps to their older versions
    wire        files and records in plain Python: the oracle for everything compiled
    versioning  which version a name, a column or some rows are
    engine      MaxMatch plans a read, and generated kernels turn records into Arrow columns and back
    tables      the options, and the `Table` that Spark, Python and the command line read; writing folders

These parts stand on the core:

    channels    typed streams of events, durable or live, for any number of writers and readers
    connectors  BP5, Kafka, the gateways, and senders in C
    spark       the data sources "pbio" and "bp5"; with `functions`, the only code that knows Spark
    explore     `describe`, and pictures of versions and channels
    testing     hypothesis strategies of formats and records
    cli         the `pbio` command
"""

# A thread that outlives the main one could no longer import this. Its hook before a fork must also run after that of
# channels.lifetime, since a commit may need its lock.
import concurrent.futures.thread  # noqa: F401
import sys
from importlib import import_module
from importlib.util import find_spec
from typing import TYPE_CHECKING

from pbio_spark.base.moved import MOVED, MovedModules
from pbio_spark.base.name_clashes import refuse_foreign_packages

refuse_foreign_packages()

from ecode.support.exports import lazy_exports  # noqa: E402
from pbio_spark.base.text import prepare_logs  # noqa: E402

__version__ = "2.0.0.dev0"

if TYPE_CHECKING:
    from ecode.support.tracebacks import CodedError as CodedError
    from ecode.types import BOOLEAN as BOOLEAN
    from ecode.types import CHAR as CHAR
    from ecode.types import ENUMERATION as ENUMERATION
    from ecode.types import FLOAT32 as FLOAT32
    from ecode.types import FLOAT64 as FLOAT64
    from ecode.types import INT8 as INT8
    from ecode.types import INT16 as INT16
    from ecode.types import INT32 as INT32
    from ecode.types import INT64 as INT64
    from ecode.types import STRING as STRING
    from ecode.types import UINT8 as UINT8
    from ecode.types import UINT16 as UINT16
    from ecode.types import UINT32 as UINT32
    from ecode.types import UINT64 as UINT64
    from ecode.types import Array as Array
    from ecode.types import Field as Field
    from ecode.types import Notes as Notes
    from ecode.types import Pointer as Pointer
    from ecode.types import Record as Record
    from ecode.types import Ref as Ref
    from ecode.types import Struct as Struct
    from ecode.types import record as record
    from pbio_spark import explore as explore
    from pbio_spark import testing as testing
    from pbio_spark.base.errors import PbioError as PbioError
    from pbio_spark.channels import Channel as Channel
    from pbio_spark.channels import ChannelSpace as ChannelSpace
    from pbio_spark.channels import Columns as Columns
    from pbio_spark.channels import DerivationReport as DerivationReport
    from pbio_spark.channels import DerivationVersion as DerivationVersion
    from pbio_spark.channels import EagerSubscription as EagerSubscription
    from pbio_spark.channels import Event as Event
    from pbio_spark.channels import Gap as Gap
    from pbio_spark.channels import LiveSubscription as LiveSubscription
    from pbio_spark.channels import LiveTcp as LiveTcp
    from pbio_spark.channels import Modulator as Modulator
    from pbio_spark.channels import NotDeliveredError as NotDeliveredError
    from pbio_spark.channels import NotStoredError as NotStoredError
    from pbio_spark.channels import Position as Position
    from pbio_spark.channels import Recording as Recording
    from pbio_spark.channels import Sender as Sender
    from pbio_spark.channels import Source as Source
    from pbio_spark.channels import Submission as Submission
    from pbio_spark.channels import Subscription as Subscription
    from pbio_spark.channels import derivations_to_arrow as derivations_to_arrow
    from pbio_spark.connectors.bp5.table.api import read_bp5 as read_bp5
    from pbio_spark.connectors.bp5.table.api import read_bp5_batches as read_bp5_batches
    from pbio_spark.connectors.gateways.evpath import ThinGateway as ThinGateway
    from pbio_spark.connectors.gateways.evpath import ThinSender as ThinSender
    from pbio_spark.connectors.gateways.evpath import ThinSettings as ThinSettings
    from pbio_spark.connectors.gateways.grid import GridConsumer as GridConsumer
    from pbio_spark.connectors.gateways.grid import GridEvent as GridEvent
    from pbio_spark.connectors.gateways.grid import GridProducer as GridProducer
    from pbio_spark.connectors.kafka.serializers import PbioDeserializer as PbioDeserializer
    from pbio_spark.connectors.kafka.serializers import PbioSerializer as PbioSerializer
    from pbio_spark.connectors.kafka.store import KafkaStore as KafkaStore
    from pbio_spark.explore.description import FormatDescription as FormatDescription
    from pbio_spark.explore.description import describe as describe
    from pbio_spark.formats.evolve import evolve as evolve
    from pbio_spark.formats.format import Format as Format
    from pbio_spark.formats.formats_to_graph import formats_to_graph as formats_to_graph
    from pbio_spark.formats.machine import MACHINES as MACHINES
    from pbio_spark.formats.machine import Machine as Machine
    from pbio_spark.formats.record_json import parse_record as parse_record
    from pbio_spark.formats.record_json import record_to_json as record_to_json
    from pbio_spark.formats.store import FolderStore as FolderStore
    from pbio_spark.formats.store import MemoryStore as MemoryStore
    from pbio_spark.functions import format_id_of as format_id_of
    from pbio_spark.functions import from_pbio as from_pbio
    from pbio_spark.functions import schema_of_pbio as schema_of_pbio
    from pbio_spark.functions import to_pbio as to_pbio
    from pbio_spark.spark.dispatch import dispatch as dispatch
    from pbio_spark.spark.session import register as register
    from pbio_spark.spark.session import spark_session as spark_session
    from pbio_spark.tables.api import read as read
    from pbio_spark.tables.api import read_arrow as read_arrow
    from pbio_spark.tables.api import read_batches as read_batches
    from pbio_spark.tables.api import read_formats as read_formats
    from pbio_spark.tables.frames.lazy import LazyTable as LazyTable
    from pbio_spark.tables.frames.lazy import scan as scan
    from pbio_spark.tables.frames.write import write as write
    from pbio_spark.tables.write.record_writer import RecordWriter as RecordWriter
    from pbio_spark.tables.write.record_writer import open_writer as open_writer
    from pbio_spark.wire.decode import decode as decode
    from pbio_spark.wire.encode import encode as encode
    from pbio_spark.wire.writer import FileWriter as FileWriter
else:
    prepare_logs()
    sys.meta_path.insert(0, MovedModules())
    __all__, _exported, __dir__ = lazy_exports(__name__)
    _SPARK = ("spark_session", "register", "from_pbio", "to_pbio", "schema_of_pbio", "format_id_of")
    _CALLS_FOR_HABITS = {
        "read_pandas": "pbio.scan(path).to_pandas()",
        "read_polars": "pbio.scan(path).to_polars().collect()",
        "read_table": "pbio.read_arrow(path)",
        "read_pbio": "pbio.scan(path).to_pandas()",
        "scan_pbio": "pbio.scan(path).to_polars()",
    }

    # `from pbio_spark import *` exports what is installed.
    for _library, _names in (("pyspark", _SPARK), ("hypothesis", ("testing",))):
        if find_spec(_library) is None:
            for _name in _names:
                __all__.remove(_name)

    def __getattr__(name):
        if name in MOVED:
            return import_module(f"{__name__}.{name}")
        if name in _CALLS_FOR_HABITS:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}; use {_CALLS_FOR_HABITS[name]}")
        if name in _SPARK:
            from pbio_spark.base.extras import require

            require("pyspark", "spark")
        return _exported(name)
