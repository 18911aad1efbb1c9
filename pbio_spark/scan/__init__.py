"""Files -> splits -> batches, for Spark, `read_arrow` and the command line.

listing      paths -> files
partitions   `k=v` folders -> columns
outlines     files -> what is known without decoding: formats, places to split
raw          the same for files of raw records
query        options and formats -> what a query wants
planning     files -> splits and schema
tasks        how many tasks read them, and what each reads
skipping     blocks that a filter excludes, by outlines
splits       splits -> batches
earlier      formats that an outline lacks
changed      files that are not the planned ones any more
python_rows  records as rows of Python values
follower     what a stream needs of its input
follow       a growing folder, from one offset of a stream to the next
channels     the same steps for the log of a channel space
bp5          the same steps for BP5 folders
"""
