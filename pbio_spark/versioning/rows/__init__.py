"""Decides which version some rows are written as. The rules open no file: all that they know is in their request.

Two parts of a request are lazy, since few writes need them: the listing of the format store, and the formats of the
files beyond a sample. The maker of the request supplies both, and a test may give plain values.

A write to a folder, a file or a store calls `place_rows` with a `WriteRequest`, and gets a `Placement`:

request           the question: the columns, and what the options say
target            what the folder, file or store holds
decision          `place_rows`: runs the rules, heeds the tags, and picks the doubt
rules             `apply_rules`: the manual's table "Which version a write stores"
named             its first two rows: the writer names a version, or declares a step
steps             the result of a declared step
parents           the parent of a declared step, and whether the step was taken before
fitting           its next rows: the tags or the fields decide
brought_history   whether the chosen version may bring its history to the target
plain_type        its last rows: nothing decides
heeded_tags       what happens if the answer of the rules contradicts a tag
copies            how later versions join the plain records that a copy has left
candidates        compares the columns with versions
casts             gives columns the types of their version
placement         the answer, and the formats in which its rows are stored

These find the doubts of such a write:

placement_doubts  which of the next three apply, if the writer names no version
checks            the rows may be taken for another version
disturbance       the write would change what the stored rows mean
losses            the rows lose a history or a unit
number_checks     a number such as `trip@2` may move
tag_checks        a tag contradicts the version that is written

Channels have their own rules, and share these parts:

evidence          what rows say about their version
choice            `choose_version`: the versions that this evidence leaves
tags              whether the tags of columns conflict with a version
copied_types      the types of the columns that a step only copies
"""
