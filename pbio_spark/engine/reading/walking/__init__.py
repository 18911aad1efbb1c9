"""Where the records are in the bytes of a file.

sweep       long runs of records, read and decoded in the cache; `sweep_loop` is its kernel, and `bounds` are its tests
walk        the compiled walk over the items of a file: where its records are
chunks      a part of a file -> chunks of records in memory, whatever their formats
whole_file  its short cut for a small file without a fault
raw         the same for raw records: C structs without headers; `raw_unpacking` makes records of their formats
ulog        the same for ULog files, which declare their structs; `ulog_walk` is their kernel
raw_frames  the same for framed logs; `raw_walk` and `raw_expressions` compile their walk, on the driver
raw_short   fills up their records that are shorter than their structs
raw_lengths tries other readings of their lengths, for a hint
raw_repeats the size at which the bytes of a log repeat
chunkers    chooses among these
"""
