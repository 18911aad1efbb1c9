"""Columns: record bytes <-> Arrow record batches, by kernels generated per format and schema.

numbers   which number may become which Arrow type
lossless  lossless conversion of values
defaults  the values of columns that no field fills
arrays    buffers -> Arrow arrays of names and text
decode    record bytes -> Arrow arrays
encode    Arrow batches -> record bytes
encoders  one encoder for all formats of equal shape
programs  E-code between records and rows: transforms and filters
rows      rows -> records
row_encoder  few rows -> records, without Arrow
row_decoder  and back, for a format's own type
single    one record through any converter, without Arrow
checksums  the CRC-32 of each of many records

Other packages use only the names that this module exports, each imported at its first use.
"""

from typing import TYPE_CHECKING

from ecode.support.exports import lazy_exports

if TYPE_CHECKING:
    from morph.chains.record_route import RecordRoute as RecordRoute
    from morph.chains.steps import Hop as Hop
    from pbio_spark.engine.columns.arrays import take_rows as take_rows
    from pbio_spark.engine.columns.checksums import checksum_kernel as checksum_kernel
    from pbio_spark.engine.columns.checksums import record_checksums as record_checksums
    from pbio_spark.engine.columns.decode.capacity import RoomError as RoomError
    from pbio_spark.engine.columns.decode.compiled import CompiledPlan as CompiledPlan
    from pbio_spark.engine.columns.decode.compiled import SharedPlans as SharedPlans
    from pbio_spark.engine.columns.decode.converter import Converter as Converter
    from pbio_spark.engine.columns.decode.decoded import AnyDecoder as AnyDecoder
    from pbio_spark.engine.columns.decode.decoded import Decoded as Decoded
    from pbio_spark.engine.columns.decode.decoded import Int64s as Int64s
    from pbio_spark.engine.columns.decode.decoded import rows_of as rows_of
    from pbio_spark.engine.columns.decode.decoder import Decoder as Decoder
    from pbio_spark.engine.columns.decode.explain import ASK_FOR_NUMBERS as ASK_FOR_NUMBERS
    from pbio_spark.engine.columns.decode.explain import explain as explain
    from pbio_spark.engine.columns.decode.one_call import OneCallDecoder as OneCallDecoder
    from pbio_spark.engine.columns.decode.plan import Absent as Absent
    from pbio_spark.engine.columns.decode.plan import Deref as Deref
    from pbio_spark.engine.columns.decode.plan import Items as Items
    from pbio_spark.engine.columns.decode.plan import Masked as Masked
    from pbio_spark.engine.columns.decode.plan import Node as Node
    from pbio_spark.engine.columns.decode.plan import Plan as Plan
    from pbio_spark.engine.columns.decode.plan import Scalar as Scalar
    from pbio_spark.engine.columns.decode.plan import Structure as Structure
    from pbio_spark.engine.columns.decode.plan import number_at as number_at
    from pbio_spark.engine.columns.decode.plan import slot_at as slot_at
    from pbio_spark.engine.columns.decode.planner import format_to_plan as format_to_plan
    from pbio_spark.engine.columns.decode.steps import PADDING as PADDING
    from pbio_spark.engine.columns.decode.steps import KernelCall as KernelCall
    from pbio_spark.engine.columns.decode.steps import Stepper as Stepper
    from pbio_spark.engine.columns.decode.steps import Steps as Steps
    from pbio_spark.engine.columns.decode.steps import WalkCall as WalkCall
    from pbio_spark.engine.columns.decode.steps import chain_steppers as chain_steppers
    from pbio_spark.engine.columns.decode.symbols import schema_to_symbols as schema_to_symbols
    from pbio_spark.engine.columns.encode.encoder import Encoded as Encoded
    from pbio_spark.engine.columns.encode.encoder import Encoder as Encoder
    from pbio_spark.engine.columns.encode.encoder import RecordBuffer as RecordBuffer
    from pbio_spark.engine.columns.encode.encoder import format_to_encoder as format_to_encoder
    from pbio_spark.engine.columns.encode.null_value import BLANK as BLANK
    from pbio_spark.engine.columns.encode.null_value import NullValue as NullValue
    from pbio_spark.engine.columns.encode.null_value import null_replacement as null_replacement
    from pbio_spark.engine.columns.encode.one_call import OneCallEncoder as OneCallEncoder
    from pbio_spark.engine.columns.encode.planner import format_to_encode_plan as format_to_encode_plan
    from pbio_spark.engine.columns.encode.unreadable import check_readable as check_readable
    from pbio_spark.engine.columns.encoders import Encoders as Encoders
    from pbio_spark.engine.columns.lossless import exactly as exactly
    from pbio_spark.engine.columns.lossless import text_to_number as text_to_number
    from pbio_spark.engine.columns.numbers import field_to_conversion as field_to_conversion
    from pbio_spark.engine.columns.programs.arguments import samples_of as samples_of
    from pbio_spark.engine.columns.programs.arguments import statics_of as statics_of
    from pbio_spark.engine.columns.programs.arguments import with_parameters as with_parameters
    from pbio_spark.engine.columns.programs.arguments import with_samples as with_samples
    from pbio_spark.engine.columns.programs.arguments import with_state as with_state
    from pbio_spark.engine.columns.programs.compile import route_to_converter as route_to_converter
    from pbio_spark.engine.columns.programs.converter import AnyConverter as AnyConverter
    from pbio_spark.engine.columns.programs.converter import FilterConverter as FilterConverter
    from pbio_spark.engine.columns.programs.converter import ProgramConverter as ProgramConverter
    from pbio_spark.engine.columns.programs.decoders import FilterDecoder as FilterDecoder
    from pbio_spark.engine.columns.programs.decoders import ProgramDecoder as ProgramDecoder
    from pbio_spark.engine.columns.programs.direct import split_columns as split_columns
    from pbio_spark.engine.columns.programs.excluded import NOTHING_EXCLUDED as NOTHING_EXCLUDED
    from pbio_spark.engine.columns.programs.excluded import BlockFilter as BlockFilter
    from pbio_spark.engine.columns.programs.inputs import hops_before as hops_before
    from pbio_spark.engine.columns.programs.inputs import prepare_program as prepare_program
    from pbio_spark.engine.columns.programs.multi_filter import decode_apart as decode_apart
    from pbio_spark.engine.columns.programs.multi_filter import find_selector as find_selector
    from pbio_spark.engine.columns.programs.multi_filter import runs_apart as runs_apart
    from pbio_spark.engine.columns.programs.multi_filter import select_apart as select_apart
    from pbio_spark.engine.columns.programs.multi_filter import select_together as select_together
    from pbio_spark.engine.columns.programs.query_predicate import stored_predicate as stored_predicate
    from pbio_spark.engine.columns.row_decoder import RowDecoder as RowDecoder
    from pbio_spark.engine.columns.row_decoder import format_to_item_check as format_to_item_check
    from pbio_spark.engine.columns.row_decoder import format_to_row_decoder as format_to_row_decoder
    from pbio_spark.engine.columns.row_encoder import RowEncoder as RowEncoder
    from pbio_spark.engine.columns.row_encoder import format_to_row_encoder as format_to_row_encoder
    from pbio_spark.engine.columns.rows import Rows as Rows
    from pbio_spark.engine.columns.rows import RowWriter as RowWriter
    from pbio_spark.engine.columns.rows import check_rows as check_rows
    from pbio_spark.engine.columns.rows import columns_to_batch as columns_to_batch
    from pbio_spark.engine.columns.rows import rows_to_batch as rows_to_batch
    from pbio_spark.engine.columns.rows import with_row as with_row
    from pbio_spark.engine.columns.single.converter import Item as Item
    from pbio_spark.engine.columns.single.converter import SingleConverter as SingleConverter
    from pbio_spark.engine.columns.single.converter import one_by_one as one_by_one
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
