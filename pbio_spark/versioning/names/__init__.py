"""What a name such as `trip@2` or `latest` means, and whether that meaning lasts.

What it means:

    lookup        any name -> a format, by the next three modules
    numbers       `trip@2`
    ends          `latest` and `oldest`
    record_types  a type that is spelled out, as JSON or as a class
    reader_types  the entries of `readerFormat` -> the types that a reader gets
    write_labels  the sources in which a writer looks a number up

Whether it lasts:

    stability     a number or `oldest` that may mean another version than a job was written for
    forks         a new format that would move a number, or share it
    spaces        both of these among the channels of a space
    renames       records that `formatName` misses under their new name
"""
