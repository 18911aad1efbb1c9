"""The same inputs through every entry of the product, by public names only.

inputs          what is stored, the options it is read with, and the columns and rows or the error code that are right
entries         the ways to read: Spark, Python, the command line, a subscription, `from_pbio`
test_matrix     every input through every entry; the differences that are meant, and the known failures
test_writers    every writer stores the history of a format
test_spellings  every spelling of a type, wherever one is asked for
"""
