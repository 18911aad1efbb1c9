"""HDFS: the URLs `hdfs://`, `viewfs://` and `webhdfs://` as file systems of fsspec.

clients      which client opens a URL
settings     Hadoop's settings as a client follows them: the user, modes, name nodes and mount tables
errors       the exceptions of HDFS's servers as OSErrors
base         what the native client and WebHDFS share: files appear whole, by a rename
process      the library hdfs-native in one process: its user, its connections, and waiting for them
environment  the variables that the library gets for the time of a call
native       HDFS's own protocol, without a JVM
web          WebHDFS
libhdfs      pyarrow's client, which starts a JVM
"""
