"""Reading a growing folder as a stream.

stat            the identity of a file object, and whether it may have changed
samples         short digests of a few records
digest          a digest of what was read of a file
indexed         the digests that sidecar indexes and summaries have
packed_offsets  many files -> few bytes
progress        the offsets of a stream
outcomes        the table that says what an existing file is to the stream
ties            the read files that an existing one may be, by its path or name
sample_index    the same by its samples
comparer        reads files to compare them
matching        files that were read <-> existing files
likeness        which records a file shares with a read one
kinship         the outcome for a file that matching has not found
arrivals        the files that wait, or repeat records; `arrival_doubts` reports them
moved_records   the last records of a read file at other places
overwrite_notes what an overwrite has replaced, as its writer notes it
overwrites      the files that have replaced read ones, by these notes
held_records    the files whose last record is held back
forgotten       the vanished files that are not expected back
archives        a log that is being compressed beside its original
queue           whose turn it is, under a limit
advance         how far one file can be read now
zero_tails      a walk up to the zeros of a preallocated file
struct_watch    the zeros, the text and the other structs that a walk over a C log passes
kept_headers    the header that each log has of a list
torn_logs       torn C logs, and those of another struct
struct_doubts   the doubts about all these
walks           `advance` as work for a thread or an executor, by the file's index if it has one
backlog         many such walks at once
folders         the files of a stream's paths at one moment
meanings        what the columns have meant at an offset
omissions       the files that `maxFileAge` leaves out, and the records that a header does not count
checkpoint      the committed offsets in Spark's checkpoint
status          how far each existing file has been delivered
follower        from one offset to the next
stream          the same in JSON, and the tasks that read between two offsets
"""
