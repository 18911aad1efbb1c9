"""C headers -> formats, with the layout that a compiler gives a struct on a machine.

header     `CHeader`: a header and what to take from it; `CStruct`: the result
front_end  a header -> the declaration of its struct, from `c_parser`
structs    a declared struct -> a format
unpacking  bit fields and members of a union, which no format can express -> ordinary fields
wide_text  arrays of wide characters -> their text in UTF-8
members    where each member lies in the bytes of its struct
bracket_units  the units in the brackets of comments, and whether two conflict
spans      which bytes of a struct hold numbers of what size
null_masks a struct -> one whose members are null in records that lack them
"""
