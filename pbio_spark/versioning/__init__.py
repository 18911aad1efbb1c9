"""Decides which version a name, a column or some rows are. Reads, writes to folders and channels all ask here.

A format may carry *steps*: programs that convert its records to an older format. Steps link formats into a *history*
of versions, such as `trip@1` in km and `trip@2` in metres. `morph` builds such a history from record types. This
package chooses the formats that count, and answers a job's questions about them. It opens no file itself: it asks
only the format store, and a supplier of a folder's formats, that it is given.

Each module imports only those below it:

    rows          the version in which some rows are written
    columns       what the columns of a read or a stream mean
    names         what `trip@2` or `latest` means, and whether that lasts
    lineage       `ChannelVersions`: the types that a channel has had, as one history
    catalogue     `Catalogue`: all formats that one job knows, and the named sets of them
    inheritance   gives a new format the steps of its version
    renaming      copies a history under another record name
    known         `KnownVersions`: one such set, as versions with their numbers and meanings
    implied       the steps that nobody declared, but that the order of a channel's types implies
    schema_names  the two names, `record` and `event`, of a type that is made of a schema
    origins       the versions from which the plain records of a folder were copied
"""
