"""The steps of `ReadPlanner`, in order. None of them reads a record.

bind      looks up the names in a request; `own_transforms` are those of the option `transforms`
resolve   the route of each format; `reader_programs` are the reader's filter and transform, which see `input_type`
          (`time_hint` suggests transforms for times that cannot merge)
compile   units and routes -> converters, pruned for a query
unfilled  reports columns that nothing fills, by their `column_paths`; `implied_units` those with an unstated unit
"""
