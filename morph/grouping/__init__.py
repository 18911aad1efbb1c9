"""Groups the formats of a graph into versions (`morph.versions`), for `morph.history` to number.

Stored data and users' programs name versions by these numbers, so the answers of this package must never change.

facts    what is known of each format beforehand: its parents, and the formats that look like it
order    the order in which formats get their versions, from the oldest on
finder   the rules that give each format its version
results  joins the results of one step that differ only in a unit which one of them leaves out
"""
