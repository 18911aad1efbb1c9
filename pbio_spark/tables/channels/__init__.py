"""Channels as a table.

table     `ChannelTable`
log       options -> a follower of the log of the named channels
tasks     events -> tasks -> batches
follower  from one offset of a stream to the next
backlog   how far a stream is behind
"""
