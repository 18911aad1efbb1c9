"""Records -> Arrow batches of one schema. `planner` decides how, on the driver; tasks run its plan.

Planning:

    request          `ReadRequest`: what a reader asks for
    planner          `ReadPlanner`: a request and formats -> a plan
    catalogue        the known formats, and the names of their types; `version_names` are `latest` and `name@N`
    bind             looks up the names in a request
    resolve          the plan of one format (`morph.planning`), with its programs
    reader_programs  the reader's filter and transform; `input_type` is what they see
    compile          routes -> converters
    unfilled         reports columns that nothing fills; `column_paths` finds them
    names            renamed columns, and columns that a schema lacks
    plan             `ReadPlan`, which tasks get

In a task:

    parts       a part of a file -> batches, by the next modules
    sweep       long runs of records, read and decoded in the cache; `bounds` are its tests
    walk        the compiled walk over the items of a file: where its records are
    chunks      a part of a file -> chunks of records in memory, whatever their formats
    raw         the same for raw records: C structs without headers; `raw_unpacking` makes records of their formats
    ulog        the same for ULog files, which declare their structs
    raw_frames  the same for framed logs; `raw_walk` and `raw_expressions` compile their walk, on the driver
    chunkers    chooses among these
    decoders    the decoder of each format, one for all that are decoded alike
    prefilter   decodes the columns of a predicate first
    batches     chunks -> batches, bad records by mode
    counters    the bytes that were read and the records that were left out
    null_check  nulls where a schema allows none
    binary      records as binary values, both ways
    ranges      the least and greatest values of blocks, which file indexes record
"""
