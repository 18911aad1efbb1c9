"""Finds what is suspect in the code that a user gives. Nothing here changes a program.

find        the suspects of a text, a program or a step, each with its place
copies      copies between enumerations with other numbers, or decimals of other scales
unit_flow   follows the stated units of fields through expressions and assignments
quantities  products of units, and whether one is the unit of a field
"""
