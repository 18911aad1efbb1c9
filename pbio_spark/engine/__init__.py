"""Turns records into Arrow columns and back. Each package imports only those before it.

values    Python and JSON <-> Arrow, by one table of rules
pushdown  predicates, min/max statistics, and the pruning of columns
columns   the kernels of one format: record bytes <-> Arrow record batches
reading   the read planner, which runs MaxMatch on the driver, and what tasks do with its plan
"""
