"""What the options of a query ask for.

request       options -> a `ReadRequest` and a `Catalogue`
reader_types  the names in `readerFormat`, which a stream fixes
schema        the formats of the input -> the wanted ones, and their columns
"""
