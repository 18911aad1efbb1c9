"""Files and records as FFS writes them, in plain Python: the oracle for everything compiled.

Reading goes down this list, writing goes up:

    window      bytes by position, of a file or a buffer
    container   the items of a file: comments, formats, records, index blocks
    resync      where reading continues after damage
    indexes     index blocks and sidecar indexes: where items are, checked against them
    checksums   those with which a file ends
    block_check compares them while the file is read
    holes       whether zeros are damage, or wait for their writer
    attributes  attribute lists, which an index attaches to records
    header      the header of a record
    images      the values of a format in memory
    decode      record bytes -> values
    encode      values -> record bytes
    writer      `FileWriter`, and `ItemWriter` beneath all writers of files
    foreign     what bytes may be that are not a record
    jsonl       items as lines of JSON
"""

from pbio_spark.wire.attributes import Attribute as Attribute
from pbio_spark.wire.attributes import attribute as attribute
from pbio_spark.wire.attributes import attributes_from_bytes as attributes_from_bytes
from pbio_spark.wire.attributes import attributes_to_bytes as attributes_to_bytes
from pbio_spark.wire.container import DATA_ITEM as DATA_ITEM
from pbio_spark.wire.container import ITEM_HEAD as ITEM_HEAD
from pbio_spark.wire.container import MAGIC as MAGIC
from pbio_spark.wire.container import Item as Item
from pbio_spark.wire.container import ItemKind as ItemKind
from pbio_spark.wire.container import Scanner as Scanner
from pbio_spark.wire.container import TruncatedError as TruncatedError
from pbio_spark.wire.container import refuse_bp_folder as refuse_bp_folder
from pbio_spark.wire.decode import EXPANSION_LIMIT as EXPANSION_LIMIT
from pbio_spark.wire.decode import EXPANSION_ROOM as EXPANSION_ROOM
from pbio_spark.wire.decode import VALUE_COST as VALUE_COST
from pbio_spark.wire.decode import decode as decode
from pbio_spark.wire.decode import room_of as room_of
from pbio_spark.wire.encode import encode as encode
from pbio_spark.wire.indexes.index import IndexBlock as IndexBlock
from pbio_spark.wire.indexes.index import IndexCheck as IndexCheck
from pbio_spark.wire.indexes.index import read_block as read_block
from pbio_spark.wire.jsonl import items_to_json as items_to_json
from pbio_spark.wire.jsonl import record_to_json as record_to_json
from pbio_spark.wire.writer import FileWriter as FileWriter
