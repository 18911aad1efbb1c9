"""BP5 folders as a table.

table      `Bp5Table`
options    every option, in one table; those that mean the same as in "pbio" are shared
paths      paths, also with %T -> the folders there
scan       paths -> datasets, their content, and the possible columns
resolve    names given by the user -> names of variables
elements   rows=elements: the columns of elements
series     the options species and mesh: the iterations and columns of an openPMD series
selection  the option where -> a compiled program
fitting    whether variables fit the types of columns
units      the doubt about a column whose unit differs between runs
plan       what to read, and the parts for tasks
pruning    the variables, steps and blocks that a query does not need
api        `read_bp5`: rows without Spark
check      everything that is wrong with a dataset
follower   folders that are being written, from one offset of a stream to the next
progress   the offsets of a stream
"""
