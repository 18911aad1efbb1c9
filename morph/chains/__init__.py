"""The plan of a format -> the chain of programs that runs for some of its columns.

route        the plan with its programs
narrowing    the route without the nested fields that its programs only pass on
conform      one chain for columns that may take several routes
renumbering  enumerations and decimals in the numbers of the type that a reader's program sees
recover      a stored program, written again so that the nulls of elements pass
hops         the statements that are needed, and by `absences` the nulls that they pass on
"""
