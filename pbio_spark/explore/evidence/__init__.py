"""What the values of records say about changes that nobody declared.

samples      some records of a version
series       one field in each version, as stored and as read
profiles     a sample -> the nulls, quantiles and frequent values of each field
scales       the factor between the values of two fields
findings     renames, jumps and markers, with their evidence
repairs      the findings that remain after a step of the option `transforms`
suggestions  findings -> entries of the option `transforms`
"""
