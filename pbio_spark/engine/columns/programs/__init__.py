"""Decodes records whose way to columns leads through E-code.

A `RecordRoute` names that E-code: first the transforms between versions, then the reader's filter and transform. The
aim is to run as little of it as possible, directly on the bytes of the records. Here are two records and a filter:

>>> import ecode
>>> from pbio_spark.formats import Format
>>> from pbio_spark.formats.layout import record_to_format
>>> from pbio_spark.wire import encode
>>> trade = record_to_format(Format.of({"trade": {"id": "int32", "price": "int32"}}).record, "be32")
>>> trades = [{"id": 1, "price": 3}, {"id": 2, "price": 9}]
>>> records = b"".join(encode(trade, values)[trade.header_size :] for values in trades)
>>> print(records.hex(" ", 4))
00000001 00000003 00000002 00000009

id       price    id       price

>>> expensive = ecode.compile("{ return input.price > 5; }", [ecode.Param("input", trade.record)])

On the driver, `compile` turns the route into a `converter`:

1. `direct` splits the columns. Those that transforms only copy or scale go to a plain decoder (`tracing`). The others
   form groups, one for each chain of transforms.
2. Each group gets a `pipeline`: its programs as one kernel. The reader's programs get another, which starts with the
   transforms that they need (`inputs`).
3. The first program of a pipeline loads its fields from the record's bytes (`binding`, `wire_record`). If
   their text is not UTF-8, `stored_text` has adapted the programs to it.

>>> import pyarrow as pa
>>> from pbio_spark.engine.columns import RecordRoute, SharedPlans, route_to_converter
>>> from pbio_spark.formats.arrow.mapping import ColumnSpec
>>> columns = ColumnSpec(pa.schema([("id", pa.int32())]))
>>> converter = route_to_converter(trade, RecordRoute(filter=expensive), columns, SharedPlans(), fused=False)
>>> type(converter).__name__, type(converter.inner).__name__
('FilterConverter', 'Converter')

On an executor, the converter's `decoders` handle each batch:

4. The filter runs first, and only the records that it keeps are decoded.
5. `output` turns what a pipeline wrote into Arrow arrays, and `joining` puts the groups and the direct columns
   together.
6. A *trap* is a program's failure on one record. It makes the record bad (`traps`), unless a later column of a
   stored schema has the value (`recovery`).

>>> import numpy as np
>>> memory = np.frombuffer(records, np.uint8)
>>> starts = memory.ctypes.data + np.array([0, 8])
>>> decoded = converter.decoder().decode(starts, starts + 8)
>>> decoded.batch.to_pydict(), decoded.refused.tolist()
({'id': [2]}, [True, False])

Before step 4, min/max statistics may rule out whole blocks of a file (`excluded`, with `filter_bounds`,
`query_predicate` and `scaling`). Channels give programs their parameters and state through `arguments`, and run many
filters at once through `multi_filter`.
"""
