"""A row for each particle of a species, or for each cell of a mesh, of an openPMD series.

series   steps -> the record components of each iteration, whatever the encoding
columns  record components -> the columns of an iteration, with units, offsets and coordinates
rows     an iteration -> its rows
"""
