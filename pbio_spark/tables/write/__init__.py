"""Batches -> a folder of files.

job           tasks -> files for one commit
commit        all files of a batch write, or none
staging       the files that tasks wrote, and their move into the folder
sink          the batches of a stream, each once
target        reads what the folder or file holds
write_format  the option `writeFormat`
request       options -> the request from which `versioning.rows` decides the version
folders       columns -> `k=v` folders
file          one file
encoder       rows -> records, with masks from the first null on
overwrite     what an overwrite replaces
own_reads     what it keeps if it reads its own target
unread        what it must not erase then
"""
