"""C headers -> formats, with the layout that a compiler gives a struct on a machine.

header     `CHeader`: a header and what to take from it; `CStruct`: the result
front_end  a header -> its declarations, by libclang
standard   the headers of the C library, as far as layouts need them
units      the comment of a member -> its unit
structs    a declared struct -> a format
unpacking  bit fields and members of a union, which no format can express -> ordinary fields
"""
