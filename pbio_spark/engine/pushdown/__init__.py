"""What a query needs of a table: some columns of the rows that meet a predicate. Files, channels and BP5 share it.

predicates  the one type of predicates
sql         SQL text -> a predicate
binding     a predicate -> one in the names and types of a schema
statistics  min/max statistics, and the blocks in which a predicate may hold
pruning     `Pushdown`: the columns to decode, and decoded batches -> the rows and columns of the result
"""
