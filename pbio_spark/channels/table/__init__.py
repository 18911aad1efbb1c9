"""Channels as a table.

table     `ChannelTable`
log       options -> a follower of the log of the named channels
tasks     events -> tasks -> batches
follower  from one offset of a stream to the next
kept_types, unbound_offsets
          what an offset says that the columns mean
former_code
          the offsets of a stream that has had a modulator
backlog   how far a stream is behind
"""
