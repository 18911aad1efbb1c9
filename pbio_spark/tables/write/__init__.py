"""Batches -> a folder of files.

job           tasks -> one commit: complete files or none
write_format  the format to write: made from the columns, or an existing one
folders       columns -> `k=v` folders
file          one file
overwrite     what an overwrite replaces
"""
