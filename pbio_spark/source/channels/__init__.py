"""Publishing Spark's tables and streams to channels.

writer  tasks' files -> one commit, of a batch or of a micro-batch
"""
