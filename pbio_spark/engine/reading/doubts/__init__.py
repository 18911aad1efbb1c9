"""The checks of a read: where a column may not mean what the reader takes it for, or would lose its values.

query          `ReadQuery`: the columns that a query needs, the versions that they are bound to, and their names
report         runs all checks for a plan
entries        spells a step as an entry of `transforms`, for hints

These find errors:

meanings       a column that has had two meanings, of which the reader has named neither
gaps           a format that fits two versions, lies on a circle of steps, or lacks an ancestor
flaws          a column that needs a stored step which cannot run
steps          two programs for one step, and an entry of `transforms` that loses to a stored step
links          an entry without `from` and `to` that copies a column past a change of its meaning
unlinked       a column that passes by name between two histories, past such a change
lost_values    a field that a record has, and that would arrive as null

These find doubts, which `base.doubts` reports:

reader_splits  a field of `readerFormat` that a sender has renamed without a step
assumed        a column that passes by name, although the steps keep only some of its values
expressions    likely mistakes in steps, as far as the query's columns take those expressions
stored         those of a stored step, with the entry of `transforms` that corrects them
code           the reader's own programs
"""
