"""The model of versions that folders and channels share.

history       `KnownVersions`: formats as versions, and whether a field has changed its meaning between two of them
implied       the steps that nobody declared, but that the order of a channel's types implies
schema_names  the two names, `record` and `event`, of a type that is made from a schema
evidence      what rows say about their version: their fields, units and version tags
choice        `choose_version`: the version of some rows, or the reason why there is none
tags          whether the version tags of columns conflict with the version in which they would be stored
varying       the columns of a read that differ between versions
forks         whether a new format would change what a number means
copied_types  the types of the columns that a writer's step only copies
origins       the versions from which the plain records of a folder were copied
"""
