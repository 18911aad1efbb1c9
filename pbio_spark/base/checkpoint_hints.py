"""What hints say about a stream's checkpoint, which fits only the table and the stored schema of its own time.

With an older or a new checkpoint alone, Spark's file sink skips batches, and other sinks get rows twice.
"""

RENEW_TOGETHER = "start again with a new checkpoint, a new table and, if the query has one, a new stored schema"

RESTORE_TOGETHER = "restore the checkpoint, the table and any stored schema from the same backup"

OF_ANOTHER_QUERY = f"the checkpoint belongs to another query: give this one its own; or {RENEW_TOGETHER}"

_START_AGAIN = f"Or, if the input is still there, {RESTORE_TOGETHER}; or {RENEW_TOGETHER}"

BEHIND_TABLE = f"put back the checkpoint that wrote the table. {_START_AGAIN}"

BEHIND_CHECKPOINT = f"put back the table that the checkpoint has written. {_START_AGAIN}"
