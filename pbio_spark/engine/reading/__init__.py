"""Records -> Arrow batches of one schema. `planner` decides how, on the driver; tasks run its plan.

Planning:

    request          `ReadRequest`: what a reader asks for
    planner          `ReadPlanner`: a request and formats -> a plan
    planning         the planner's steps
    doubts           where a column may not mean what the reader takes it for
    names            renamed columns, and columns that a schema lacks
    plan             `ReadPlan`, which tasks get

In a task:

    parts       a part of a file -> batches, by the next modules
    small_files the same for the files of a task, whose small ones are decoded together
    walking     finds the records in its bytes
    decoders    the decoder of each format, one for all that are decoded alike
    prefilter   decodes the columns of a predicate first
    batches     chunks -> batches, bad records by mode
    compared    holds batches back until their blocks have matched their checksums
    pooled      the same for many files and tables at once
    counters    the bytes that were read and the records that were left out
    null_check  nulls where a schema allows none
    char_check  plain chars of C structs whose values depend on the machine
    binary      records as binary values, both ways
    ranges      the least and greatest values of blocks, which file indexes record
"""
