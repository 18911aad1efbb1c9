"""How the records of each format fill a reader's columns (docs/versions.md).

reader    what a reader has stated
binding   each column -> a field of one version, once for a query; an unlinked type -> its nearest version
passages  the routes from a format to its relatives, with their effects
sources   a bound column -> where it gets its values
pins      the same for columns that are bound for good; the fields that they do not determine
plans     the result for one format
scoring   MaxMatch's verdict on it; `written` is the part of a type that is filled
planner   all these in turn
"""
