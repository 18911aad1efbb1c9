"""The Spark data sources "pbio" and "bp5".

session          a Spark that finds this package
datasource       `PbioDataSource`, which Spark calls
compat           everything that differs between the versions of Spark
doctor           checks of Java, Spark, the workers' Python and the adapter
table            `TableSource`, which adapts any table to Spark
adapter          the optional JVM adapter, for pushdown
hadoop           Hadoop's settings without the adapter
credentials      keeps them out of plans, the catalog and checkpoints
late_strict      `spark.pbio.strict` where only tasks can see it
reader           reading files, channels or BP5 folders as a batch
overwrite_guard  the files that a query reads, so that it cannot overwrite them
stream           reading files, channels or BP5 folders as a stream
writer           writing a folder
stream_writer    writing a stream to a folder
channel_writer   writing channels
channel_plan     the versions and encoders of a write to channels
job_notes        which versions a job has meant, so that it goes on after an evolution
bp5              the data source "bp5", for ADIOS2's BP5 folders
arrow            Spark's schemas -> Arrow's
dispatch         hands rows to the reader that they match best
gc_freeze        avoids additional garbage collection in Spark's workers
worker_site      what Spark's Python processes run at their start
errors           errors whose text begins with the reason, even through Spark
"""
