"""Delta and Iceberg. `in_spark.py` and `slow.py` need a session with both, which `test_session.py` starts."""
