"""Columns: record bytes <-> Arrow record batches, by kernels generated per format and schema.

numbers   which number may become which Arrow type
lossless  lossless conversion of values
defaults  the values of columns that no field fills
decode    record bytes -> Arrow arrays
encode    Arrow batches -> record bytes
encoders  one encoder for all formats of equal shape
programs  E-code between records and rows: transforms and filters
files     files -> batches of one schema, bad records by mode
rows      rows -> records
row_encoder  few rows -> records, without Arrow
row_decoder  and back
values    records as binary values, both ways
checksums  the CRC-32 of each of many records

Other packages use only the names that this module exports, each imported at its first use.
"""

from typing import TYPE_CHECKING

from ecode.exports import lazy_exports

if TYPE_CHECKING:
    from pbio_spark.columns.checksums import checksum_kernel as checksum_kernel
    from pbio_spark.columns.checksums import record_checksums as record_checksums
    from pbio_spark.columns.decode.converter import Converter as Converter
    from pbio_spark.columns.decode.converter import Decoded as Decoded
    from pbio_spark.columns.decode.planner import format_to_plan as format_to_plan
    from pbio_spark.columns.decode.symbols import schema_to_symbols as schema_to_symbols
    from pbio_spark.columns.encode.encoder import Encoded as Encoded
    from pbio_spark.columns.encode.encoder import Encoder as Encoder
    from pbio_spark.columns.encode.encoder import RecordBuffer as RecordBuffer
    from pbio_spark.columns.encode.encoder import format_to_encoder as format_to_encoder
    from pbio_spark.columns.encode.null_value import BLANK as BLANK
    from pbio_spark.columns.encode.null_value import NullValue as NullValue
    from pbio_spark.columns.encode.null_value import null_replacement as null_replacement
    from pbio_spark.columns.encoders import Encoders as Encoders
    from pbio_spark.columns.files.batches import MODE_HINT as MODE_HINT
    from pbio_spark.columns.files.batches import BatchMaker as BatchMaker
    from pbio_spark.columns.files.chunks import UNKNOWN_FORMAT as UNKNOWN_FORMAT
    from pbio_spark.columns.files.chunks import Chunk as Chunk
    from pbio_spark.columns.files.chunks import Chunker as Chunker
    from pbio_spark.columns.files.chunks import Resumption as Resumption
    from pbio_spark.columns.files.compile import plan_read as plan_read
    from pbio_spark.columns.files.compile import plan_to_excluding as plan_to_excluding
    from pbio_spark.columns.files.compile import route_of as route_of
    from pbio_spark.columns.files.compile import with_converters as with_converters
    from pbio_spark.columns.files.compile import with_pushdown as with_pushdown
    from pbio_spark.columns.files.compile import with_units as with_units
    from pbio_spark.columns.files.names import renamed as renamed
    from pbio_spark.columns.files.plan import CORRUPT_TYPE as CORRUPT_TYPE
    from pbio_spark.columns.files.plan import METADATA_TYPE as METADATA_TYPE
    from pbio_spark.columns.files.plan import BatchLimits as BatchLimits
    from pbio_spark.columns.files.plan import ErrorPolicy as ErrorPolicy
    from pbio_spark.columns.files.plan import FilePart as FilePart
    from pbio_spark.columns.files.plan import ReadPlan as ReadPlan
    from pbio_spark.columns.files.plan import Selection as Selection
    from pbio_spark.columns.files.ranges import RangeFinder as RangeFinder
    from pbio_spark.columns.files.ranges import RangeMaker as RangeMaker
    from pbio_spark.columns.files.ranges import limited as limited
    from pbio_spark.columns.files.ranges import ranges_kernel as ranges_kernel
    from pbio_spark.columns.files.raw import SIZE_HINT as SIZE_HINT
    from pbio_spark.columns.files.raw import TAIL_HINT as TAIL_HINT
    from pbio_spark.columns.files.raw import RawChunker as RawChunker
    from pbio_spark.columns.files.raw import RawLayout as RawLayout
    from pbio_spark.columns.files.raw import check_raw as check_raw
    from pbio_spark.columns.files.read import read_batches as read_batches
    from pbio_spark.columns.files.walk import DATA_ITEM as DATA_ITEM
    from pbio_spark.columns.files.walk import ITEM_HEAD as ITEM_HEAD
    from pbio_spark.columns.files.walk import Stop as Stop
    from pbio_spark.columns.files.walk import Walker as Walker
    from pbio_spark.columns.lossless import exactly as exactly
    from pbio_spark.columns.lossless import text_to_number as text_to_number
    from pbio_spark.columns.numbers import field_to_conversion as field_to_conversion
    from pbio_spark.columns.programs.converter import AnyConverter as AnyConverter
    from pbio_spark.columns.programs.converter import FilterConverter as FilterConverter
    from pbio_spark.columns.programs.converter import FilterDecoder as FilterDecoder
    from pbio_spark.columns.programs.converter import ProgramConverter as ProgramConverter
    from pbio_spark.columns.programs.converter import samples_of as samples_of
    from pbio_spark.columns.programs.converter import statics_of as statics_of
    from pbio_spark.columns.programs.converter import with_parameters as with_parameters
    from pbio_spark.columns.programs.converter import with_samples as with_samples
    from pbio_spark.columns.programs.converter import with_state as with_state
    from pbio_spark.columns.programs.excluded import Excluding as Excluding
    from pbio_spark.columns.programs.routes import PARAMETERS as PARAMETERS
    from pbio_spark.columns.programs.routes import STATE as STATE
    from pbio_spark.columns.programs.routes import RecordRoute as RecordRoute
    from pbio_spark.columns.programs.routes import Request as Request
    from pbio_spark.columns.programs.routes import check_filter as check_filter
    from pbio_spark.columns.programs.routes import check_says_something as check_says_something
    from pbio_spark.columns.programs.routes import find_route as find_route
    from pbio_spark.columns.programs.routes import records_to_targets as records_to_targets
    from pbio_spark.columns.programs.routes import rejection_to_error as rejection_to_error
    from pbio_spark.columns.programs.together import decode_apart as decode_apart
    from pbio_spark.columns.programs.together import one_by_one as one_by_one
    from pbio_spark.columns.programs.together import runs_apart as runs_apart
    from pbio_spark.columns.programs.together import select_apart as select_apart
    from pbio_spark.columns.programs.together import select_together as select_together
    from pbio_spark.columns.programs.unfilled import NAMES_SHOWN as NAMES_SHOWN
    from pbio_spark.columns.programs.unfilled import converter_to_unfilled as converter_to_unfilled
    from pbio_spark.columns.programs.unfilled import first_mistake as first_mistake
    from pbio_spark.columns.programs.unfilled import is_below as is_below
    from pbio_spark.columns.programs.unfilled import listed as listed
    from pbio_spark.columns.programs.unfilled import names_at as names_at
    from pbio_spark.columns.programs.unfilled import schema_to_paths as schema_to_paths
    from pbio_spark.columns.programs.unfilled import struct_at as struct_at
    from pbio_spark.columns.programs.unfilled import suggestion as suggestion
    from pbio_spark.columns.row_decoder import RowDecoder as RowDecoder
    from pbio_spark.columns.row_decoder import format_to_row_decoder as format_to_row_decoder
    from pbio_spark.columns.row_encoder import RowEncoder as RowEncoder
    from pbio_spark.columns.row_encoder import format_to_row_encoder as format_to_row_encoder
    from pbio_spark.columns.rows import Rows as Rows
    from pbio_spark.columns.rows import RowWriter as RowWriter
    from pbio_spark.columns.rows import check_rows as check_rows
    from pbio_spark.columns.rows import columns_to_batch as columns_to_batch
    from pbio_spark.columns.rows import rows_to_batch as rows_to_batch
    from pbio_spark.columns.rows import with_row as with_row
    from pbio_spark.columns.values import ValueReader as ValueReader
    from pbio_spark.columns.values import structs_to_values as structs_to_values
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
