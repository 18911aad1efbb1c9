"""A format -> one C99 header that writes its records, without a library and without allocation.

header      the text: structs, assertions of their layout, the format, functions
own_struct  a struct that the user's header declares -> the sender's
names       any name -> an identifier, any text -> a comment
library     the names that the C library takes
nodes       the table by which `runtime.h` walks a record
runtime.h   the part that all headers share
"""

from pbio_spark.connectors.c_sender.header import format_to_header as format_to_header
