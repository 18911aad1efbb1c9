"""The doubts of a read: where a column may not mean what the reader takes it for. `base.doubts` reports them.

query        `ReadQuery`: the columns that a query needs, the versions that they are bound to, and the names of those
meanings     a column that has had two meanings, of which the reader has named neither
assumed      a column that passes by name, although the steps keep only some of its values
arrays       a fixed array that a step pads with zeros, or cuts in passing
steps        two programs for one step, and an entry of `transforms` that loses to a stored step
links        an entry without `from` and `to` that copies a column past a change of its meaning
unlinked     a column that passes by name between two histories, past such a change
reader_splits  a field of `readerFormat` that a sender has renamed without a step
expressions  likely mistakes in `transforms`, as far as the query's columns take those expressions
code         the reader's own programs
entries      spells a step as an entry of `transforms`, for hints
report       finds all of these for a plan, and reports each once
"""
