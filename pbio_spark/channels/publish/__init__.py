"""From a producer's events to a commit, in this order:

submission   a producer's events, as submitted
task         the rows of one task among many -> submissions of a data file's size
shared       the submissions of threads that publish at the same time -> one commit
encoding     the events of a live channel's handle -> records, as `prepare` has chosen once
prepare      submissions -> batches of encoded events
row_versions for that: the version that rows without a format mean
tagged       for that: what becomes of columns that were read as another version
records      the same for records that others have encoded
grouping     for both: rows of any channels and producers -> their groups
admission    for both: whether the events reach their channel's type
group_commit the publications of several processes or threads -> one commit
publisher    batches -> one commit, tried until it is made
deduplicate  for each attempt: what the log already has
draft        for each attempt: the data files and the commit
packed       batches, and what is derived from them -> a data file
delivery     waits until the subscribers of a publication have it
"""
