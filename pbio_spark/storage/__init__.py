"""Local disks, object stores and HDFS, through fsspec.

locations  from a path to its file system
local_disk the file system of local paths
settings   the options `storage.*` and the default file system, bound to a path
hadoop     Hadoop's settings as arguments of file systems
site_files Hadoop's `core-site.xml` and `hdfs-site.xml`
hdfs       the clients of HDFS
identity   which arguments are one identity, and when the ambient one has changed
reconnect  objects that hold a file system for longer than its credentials last
secrets    which options are credentials, and what errors must not quote
errors     what a disk or a store raises, as PbioErrors
version    which file a name leads to, and in which state
listing    what is at a path, in a folder, and above it
globs      globs as in Hadoop
codecs     zstd, LZ4, gzip, bzip2 and xz: one frame
archives   the compressed files and archives that are not read
views      a file made of pieces of memory
compressed compressed files as the plain files that they hold
pool       the one bounded pool for requests
buckets    the requests that are made of an object store
zonal      the objects of GCS that grow
multipart  the requests that make one object of several parts
download   an object as a file to read
upload     an object as a file to write
growing    a file on a disk as one writer sees it
files      opening, moving and removing
atomic     files that appear whole: exclusive creation, and replacement
clock      the age of a file by its file system's clock
sharing    the errors for a local path that driver and executors do not share
pickling   faster pickles of the descriptions of files
backoff    waiting between attempts
"""
