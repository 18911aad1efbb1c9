"""The stages of `ReadPlanner`, in order. None of them reads a record; `summary` is what they know of the input.

bind      looks up the names in a request; `own_transforms` are those of the option `transforms`
match     settles the units, and gets the route of each format from the `router`, which runs MaxMatch;
          `reader_programs` are the reader's filter and transform, which see `input_type`
compile   makes a converter of each route
check     reports doubts, and the columns that nothing fills (`unfilled`, `column_paths`); `implied_units` finds those
          that are converted to a unit which nobody has stated
prune     drops the columns and rows that a query does not need

`table_type` infers the columns if the reader names none. `entry_hints` suggests transforms for formats that are
rejected or do not merge, and `time_hint` for the times of earlier releases.
"""
