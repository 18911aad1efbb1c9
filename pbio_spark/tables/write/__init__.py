"""Batches -> a folder of files.

job           tasks -> files for one commit
commit        all files of a batch write, or none
staging       the files that tasks wrote, and their move into the folder
sink          the batches of a stream, each once
rules         which version the rows are: `place_rows`, for every entry
precedence    for that: the five rules, in their order
copies        for that: later versions join the plain records that an earlier one left
target        what the folder, file or store holds
write_format  the option `writeFormat`
steps         the option `transforms`
candidates    the versions that the columns can be
doubts        what a write would do to meanings
losses        the doubt about a history or a unit that a write loses
numbers       the doubts about numbers that a write uses or moves
placement     the answer, and its formats
casts         columns -> the types of their version
folders       columns -> `k=v` folders
file          one file
encoder       rows -> records, with masks from the first null on
overwrite     what an overwrite replaces
own_reads     what it keeps if it reads its own target
"""
