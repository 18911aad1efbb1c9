"""Decodes the bytes of records into Arrow arrays.

A record starts with a structure of fixed size, the *base record*. A string, a dynamic array or a pointer has only a
*slot* there, which holds the offset of its data in the record, or 0 for null.

>>> from pbio_spark.formats import Format
>>> from pbio_spark.formats.layout import record_to_format
>>> from pbio_spark.wire import encode
>>> fields = {"track": {"name": "string", "n": "int32", "points": "point[n]"}, "point": {"x": "int32"}}
>>> track = record_to_format(Format.of(fields).record, "be32")
>>> record = encode(track, {"name": "abc", "points": [{"x": 7}, {"x": 9}]})[track.header_size :]
>>> print(record.hex(" ", 4))
00000010 00000002 00000018 00000000 61626300 00000000 00000007 00000009

name at  n        points   padding  "abc"    padding  x        x
byte 16           at 24

1. `planner` builds a `plan`: a tree with a *node* for each requested column, which says where its field is stored.

>>> from pbio_spark.engine.columns import format_to_plan
>>> from pbio_spark.formats.arrow.mapping import ColumnSpec
>>> from pbio_spark.formats.arrow.schema import record_to_arrow
>>> plan = format_to_plan(track, ColumnSpec(record_to_arrow(track.record)))

2. `levels` cuts the tree into flat loops. A *level* is a list of values of one type, its *instances*. Here the root
   level has all tracks of a batch, and the second level has all their points.

>>> from pbio_spark.engine.columns.decode.levels import levels_of
>>> [[type(node).__name__ for node in level.nodes] for level in levels_of(plan)]
[['Text', 'Scalar', 'Items'], ['Scalar']]

3. `generate` writes each loop as a kernel, with the statements that `fill` writes for each node. `compiled` turns the
   kernels into machine code, and a `converter` carries that to the executors.
4. `decoder` runs the levels from the root down, with a `runner` for each kernel. A kernel fills `buffers` in Arrow's
   layout, and lists the addresses of the instances of the next level. If the `capacity` that was estimated for strings
   or arrays is too small, the batch runs again.
5. `assemble` wraps the buffers as Arrow arrays.

>>> import numpy as np
>>> from pbio_spark.engine.columns import Decoder
>>> from pbio_spark.engine.columns.decode.compiled import compile_plan
>>> decoder = Decoder(compile_plan(plan, fused=False))
>>> memory = np.frombuffer(record, np.uint8)
>>> starts = np.array([memory.ctypes.data])
>>> decoder.decode(starts, starts + len(record)).batch.to_pydict()
{'name': ['abc'], 'n': [2], 'points': [[{'x': 7}, {'x': 9}]]}

Kernels never raise. They give a bad record a status other than 0 (`decoded`), and `explain` finds the reason. Here the
record ends before its second point:

>>> decoder.decode(starts, starts + 28).status.tolist()
[3]

`steps` offers step 4 to a compiled loop that reads a file piece by piece. `symbols` prepares step 1 for enumerations.
`one_call` does steps 4 and 5 of a small message in one kernel, for the plans that `ipc_layout` can lay out.
"""
