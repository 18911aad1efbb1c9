"""What streams need besides events.

stream_subscriber  the progress of a stream over many channels, under one name
catch_up_follower  the log for a stream with its own code, from before the sources had it
eager_stream       a stream's own code at the sources
"""
