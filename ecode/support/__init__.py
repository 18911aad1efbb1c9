"""Utilities that are not E-code. They live here because `ecode` is the lowest of the three packages that use them.

caching     properties that are computed once, and that a fork cannot block
escaping    makes untrusted text printable
exports     imports the names of a package at their first use
json_text   reads JSON, and refuses what it would misread
literals    the values of options as Python spells them
pipe        serves commands whose reader may go away
remedies    hints that name options, which each entry spells in its own way
signals     steps that Ctrl-C cannot divide
suggest     finds the word that a user may have meant
recoding    text from one codec to another
text        reads files of text in their encoding
tracebacks  shows errors without the frames of this project
"""
