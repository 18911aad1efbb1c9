"""A folder for the `PYTHONPATH` of Spark's processes.

sitecustomize  spares them compiling PySpark
"""
