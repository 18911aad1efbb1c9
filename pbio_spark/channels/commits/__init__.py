"""The contents of one commit.

checked      the values that stored JSON may hold
commit       a commit, and the changes that it may make
commit_json  commit <-> JSON
derivation   how a channel is derived, and blocks of parameters
groups       where the events of a commit are, as columns
contents     a summary of a batch in a few bytes
"""
