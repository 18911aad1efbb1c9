"""How record types change over time.

edits         how one record type becomes another
names         what the names of two fields have in common
renames       fields that may have changed only their names
changes       the changes of fields, and what old readers lose by them
moves         fields that go into another structure
declared      the changes that a transform shows, with their `formulas`
missing_steps formats that no step links -> the nearest version of each
objections    what names and units say against pairing two fields
suggest       such a step -> the entries of `transforms` that a hint offers
complete      `changes` and E-code beside them -> a complete program
links         a reader's `entries` without types -> steps through `waypoints`
lineages      which format can become which
score_matrix  all against all
"""
