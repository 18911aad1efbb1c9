"""What docs/reference/errors.md says beside the meanings of the codes."""

SYMPTOMS = """\
## Troubleshooting

Run `pbio doctor [PATH]` first: it finds most faults of an installation. For slow queries, see [speed](../speed.md).

| symptom | remedy |
| --- | --- |
| `Java gateway process exited`, `JAVA_HOME is not set` | Install Java 25. `scripts/find-java.sh` prints a \
`JAVA_HOME`, and installs Java if it may. |
| `getSubject is not supported` | Spark 4.0 and 4.1 fail on Java 25. Set `JAVA_HOME` to Java 17 or 21. |
| `ImportError` from `ecode` or `morph` | Another project has that name. Use a virtual environment without it. |
| `ModuleNotFoundError` in a worker | Workers run another Python. Call `spark_session()`, set `PYSPARK_PYTHON` or \
`spark.pyspark.python`, or [ship an environment](../operating.md#shipping-the-environment). |
| `Python worker failed to connect back`, `CANNOT_OPEN_SOCKET` | The machine was too busy. Start the query again. |
| `BrokenPipeError`, `EOFError` while a query stops, or after an idle minute | They are Spark's, and harmless. |
| `UNSUPPORTED_DATA_SOURCE_SAVE_MODE`, `The provided partitioning or clustering columns do not match` | Call \
`register(spark)`, or [do without the adapter](spark.md#without-the-adapter). |
| A DataFrame or view lacks new rows | It keeps its files. Load again, run `REFRESH TABLE`, or use a table or stream. |
| Under Connect, `PBIO_NO_PATH` in `foreachBatch`, or `Stream '/artifacts/...' was not found` | Spark loses a client's \
jars. Put the file of `pbio jar` on the server's class path, and do not call `register`. |
| Under Connect, a long `JVM stacktrace` | Set `spark.sql.connect.serverStacktrace.enabled=false`. |
| You need more than an error's last line, `raised at:` | Workers log the traceback at `DEBUG`. Since Spark 4.1, set \
`spark.sql.pyspark.worker.logging.enabled=true`, and read `spark.tvf.python_worker_logs()`. |

### `DATA_SOURCE_NOT_FOUND: pbio`

Call `pbio_spark.register(spark)`; on a Connect server, install the package and restart. Spark looks for sources once
per JVM. It misses this one if it runs another Python, if the package came later or by `--py-files`, if another
`pyspark_*` module fails to import, or if its worker takes more than 10 seconds to start.

Outside Connect, the error also appears when a new thread writes. Activate the session in the thread first:

```python
spark.createDataFrame([(0,)], "n INT")  # runs nothing
spark.range(3).write.format("pbio").mode("append").save("/data/readings")
```"""

REMEDIES = {
    "PBIO_BAD_ITEM": "Lenient modes and `--skip-bad` resume at the next indexed place and log the loss, of which "
    "`PERMISSIVE` makes a row. Use `resync=true` only for corrupt files, since bytes in a record can look like items. "
    "After a gap of unknown length, `ordinal` is null.",
    "PBIO_BAD_OFFSET": "After restoring a space, use a new checkpoint; with `subscriber`, the query resumes. "
    "Spark's file sink then needs a new folder too.",
    "PBIO_BAD_PATH": "Look for an unset variable; name the working directory by its full path. In a bucket, copy "
    "objects such as `a//b` and `a/./b` to other keys.",
    "PBIO_CANNOT_MERGE": "[Give the changes](../versions.md#records-without-a-transform), or choose a `formatId`.",
    "PBIO_CHANNEL_SPACE": "Give the option `channel`, and write plain files elsewhere.",
    "PBIO_CHECKSUM": "This fails in every `mode`; `ignoreCorruptFiles` skips the rest of the task's part, and "
    "`checksums=false` reads the file as it is. See [Checksums](operating.md#checksums).",
    "PBIO_DELETED_ROWS": "Read the table with `deltalake` or Spark. To convert the file as it is, copy it elsewhere.",
    "PBIO_EVENTS_GONE": '`failOnDataLoss=false` continues. `keep="subscribed"` with `subscriber` prevents removal.',
    "PBIO_NOT_EMPTY": "An overwrite is also refused if old records would remain. Choose another folder.",
    "PBIO_NO_PATH": "For a table, call `register(spark)`, or [give the path](spark.md#without-the-adapter).",
    "PBIO_OTHER_BATCH": "Nothing was written. Usually the checkpoint is outdated: restore it with the table and the "
    "stored schema from one backup, or renew all three. A query into a channel may start a new one from the first "
    "missing row, or with `sequenceColumn` from any earlier one. If a query with `rand()` or `uuid()` failed just "
    "after its commit, run it once with `failOnDataLoss=false`. If you have changed the query since a crash, run the "
    "earlier one once.",
    "PBIO_OUT_OF_ORDER": "Nothing was published. Repartition by producer, and sort within partitions.",
    "PBIO_REJECTED": "The hint suggests [a transform](../versions.md#reading-as-your-own-type).",
    "PBIO_SEVERAL_FORMATS": "Choose one with `formatName`; `pbio formats FOLDER` lists them.",
    "PBIO_TRUNCATED": "`truncatedTail=ignore` reads the complete records.",
    "PBIO_USE_A_CHANNEL": "Write to a disk or a bucket, or use `foreachBatch`, which may repeat a batch.",
}
