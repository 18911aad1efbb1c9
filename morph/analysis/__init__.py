"""What the text of a transform shows; `morph.effects` sums it up for each field.

samples      values on which a program can be tried, and the records that hold them
slots        the places of a record type that may hold a null
marks        how a program asks for nulls, and writes them
pointees     variables that stand for what a pointer of the output leads to
assignments  the writes that copy or scale a whole field
roundings    the writes that round a linear function, and the halves by which they do it
ranges       the values that assignments to integers get before they wrap
sources      the assignments whose values a variable may hold where it is read
indexes      the values that each index can have
flow         what flows into each variable and field
dependences  what each field depends on, and which nulls empty it
"""
