"""Local disks and object stores, through fsspec.

paths    from a path to a file system, and from there to folders and open files
globs    globs as in Hadoop
disk     files that appear whole, and file system failures as PbioErrors
buckets  object stores: paths that name no file, and what to do about their failures
written  a file being written
spaces   whether a path is inside a channel space
"""
