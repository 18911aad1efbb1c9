"""What every other package needs. Nothing here knows records.

errors            `PbioError`, with a stable code and the facts that locate the problem
doubts            warnings about what a value means, which `strict` makes errors
remedies          which entry spells the options in hints: Spark, Python, a command or a stream
checkpoint_hints  what to restore or renew together with a checkpoint
row_errors        the row that an error is about
stored_formats    the version of each format that this package stores
plugins           what the core takes from channels and connectors
moved             the import paths of earlier releases
forks             locks that are free in a forked child
extras            optional libraries, and what to install if one is missing
keywords          the names of options in Python calls: their spellings and typos
option_values     the one validator of their values
encodings         the names of the encodings of text
quantities        sizes and durations, as users write them
text, markup      untrusted text made harmless, for terminals and for HTML
url_secrets       the passwords and signatures in URLs, which no message shows
name_clashes      other projects' packages called `ecode` or `morph`
"""
