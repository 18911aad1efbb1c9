"""Batches -> a folder of files.

job           tasks -> files for one commit
commit        all files of a batch write, or none
staging       the files that tasks wrote, and their move into the folder
sink          the batches of a stream, each once
write_format  the format to write: made from the columns, or an existing one
placement     the version that the columns are, in the history of the target
parents       the version that `to` names
folders       columns -> `k=v` folders
file          one file
masks         the encoder that switches to masks at the first null
overwrite     what an overwrite replaces
own_reads     what it keeps if it reads its own target
"""
