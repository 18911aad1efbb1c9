"""What the columns of a table mean, where its records have several versions.

restart  the columns of a stream that would mean something else after a restart
splits   a sender's values that leave a column for another field, without a step that says why
"""
