"""What the options of a query ask for.

request       options -> a `ReadRequest` and a `Catalogue`
reader_types  the names in `readerFormat`, which a stream fixes
left_fields   the stored fields that a read's version lacks
schema        the formats of the input -> the wanted ones, and their columns
"""
