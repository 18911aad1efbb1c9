"""Decides which version some rows are written as. It opens no file: all that it knows is in its request.

The terms of this package:

    step         a stored program that converts a version to an older one, its *parent*
    tag          the metadata by which a read notes the version of a column
    plain tag    that of a channel that was read without a number or ID; a new folder does not get its history
    plain type   only the names, types and units of some columns, without a step
    extension    a version with further or wider fields; it takes no number, and its `stem` is the numbered version
    copy         a folder of plain records whose files note their *origin*, the version that each column was read as
    target       the folder, file or store that is written to

A write calls `place_rows` with a `WriteRequest`, and gets a `Placement`. That is one pass:

1. Gather the evidence.

    request          the columns, and what the options say
    target           what the target holds
    tags             the versions that the columns were read as

2. Choose.

    decision         `place_rows`: the order of the pass
    named            the writer names a version
    steps            the writer declares a step
    taken_steps      whether that step exists already
    unnamed          the tags or the fields decide
    candidates       compares the columns with versions

3. Check. A check raises or returns, and never changes the choice.

    meaning_checks   readers would take the new rows in another meaning
    history_checks   the write would replace or renumber the target's history
    copies           the rows contradict the origin of a copy

4. Cast.

    placement        the answer, and the formats in which its rows are stored
    casts            gives columns the types of their version
    copied_types     the types of the columns that a step only copies

Channels have their own rules. They share `tags`, `copied_types`, and the choice among versions in `evidence` and
`choice`.
"""
