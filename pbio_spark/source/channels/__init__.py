"""Channels as tables and streams of Spark.

reader      reading a batch
writer      tasks' files -> one commit, of a batch or of a micro-batch
task        the data files of one task, which nothing refers to yet
background  writes data files while a task continues
"""
