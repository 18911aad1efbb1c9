"""Files of records as a table: files -> splits -> batches.

table          `FileTable`
by_name        a table for each record name
listing        paths -> files
unfinished     files that unfinished writes hide
subfolders     the doubt about folders that a read does not enter
partitions     `k=v` folders -> columns
folder_types   their types, in the names of written files
chunking       a file -> the walk over its records
indexing       files -> what is known without decoding: formats, places to split
summaries      the same from the summaries of folders
raw            the same for files of raw records
struct_fit     which structs fit the bytes of a log
header_choice  the header that a log gets of a list
accepted       the option `acceptDoubts`
record_sizes   the doubt about logs whose bytes repeat at another size
record_lengths samples of framed logs, for the doubt about a wrong struct
length_readings the other reading of its lengths that a framed log fits
ulog           the same for ULog files
planning       files -> splits and schema
skipping       blocks that a filter excludes, by file indexes
splits         splits -> batches
prefetch       the objects of splits, requested ahead
format_lookup  formats that a file index lacks
changed        files that are not the planned ones any more
"""
