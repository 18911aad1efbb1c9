"""Formats: the bytes of a sender's records, and the record type that they have.

machine           machine types that records can be laid out for
body              format bodies: the bytes that describe a record type and its layout
format            `Format`: a body and its meaning
layout            record type -> format for a named machine
c                 a struct in a C header -> format
c_parser          a C or C++ header -> its structs, by libclang in a child process
spellings         a type of records in any spelling -> format
evolve            a format with a transform to an older one
history           the older formats that writers store with a format
transform_text    a transform as options and the command line spell it
record_json       record types as JSON, with Spark's type names (`spark_names`) too
json_scalars      a default of Python -> one of JSON
type_names        the type of a field, as that JSON spells it
python_types      a dataclass, a numpy dtype or a ctypes structure -> format
aliases           an annotation without its aliases and qualifiers
arrow             record types <-> the schemas of Arrow and Spark
merge             the union of versions of a record type
store             format stores: memory, a folder
open_store        the store of an address: a folder or a topic
chosen            `FILE#NAME` -> the format that it names
formats_to_graph  formats and their transforms -> the graph that MaxMatch walks
"""

from typing import TYPE_CHECKING

from ecode.support.exports import lazy_exports

# The child process of `c_parser` needs none of these, and starts faster without them.
if TYPE_CHECKING:
    from pbio_spark.formats.format import FieldLayout as FieldLayout
    from pbio_spark.formats.format import Format as Format
    from pbio_spark.formats.format import OptInfo as OptInfo
    from pbio_spark.formats.format import StructLayout as StructLayout
    from pbio_spark.formats.format import check_format as check_format
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
