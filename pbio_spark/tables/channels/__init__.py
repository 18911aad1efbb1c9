"""The log of a channel space -> the parts that tasks read.

log       options -> a follower of the log of the named channels
plan      events -> partitions -> batches
follower  from one offset of a stream to the next
"""
