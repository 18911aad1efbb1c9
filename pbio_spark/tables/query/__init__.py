"""What the options of a query ask for.

request  options -> a `ReadRequest` and a `Catalogue`
schema   the formats of the input -> the wanted ones, and their columns
"""
