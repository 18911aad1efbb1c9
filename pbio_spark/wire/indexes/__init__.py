"""What else says where the items of a file are: checked against the items, never trusted.

index    FFS's index blocks, interleaved with the items
sidecar  file indexes of files, kept beside them
summary  file indexes of all files of a folder, kept in it
ranges   what values the records of a block hold, part of a file index
"""
