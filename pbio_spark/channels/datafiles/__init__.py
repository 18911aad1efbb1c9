"""Data files: encoded events, and a footer with ranges of values, by which readers with a filter skip blocks.

prepared        `Prepared`: encoded events with their groups
writer          these -> a data file, and back
sums            the checksums of a file, which its commit has
footer          `Footer`, and its bytes
footer_builder  events being published, or an existing file -> a footer
"""
