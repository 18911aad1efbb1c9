"""Finds what is suspect in the code that a user gives. Nothing here changes a program.

find          the suspects of a text, a program or a step, each with its place
rescaled      decimals and times that a program takes for numbers of another scale
constants     constants that it takes for their stored numbers
renumbered    numbers of an enumeration that get another name
quotients     divisions of integers that become a float
other_units   fields that get a value in another unit than they state
zeros         fixed arrays in which a step may leave zeros
program_flow  follows values through the variables, branches and loops of a program
unit_flow     follows the stated units of fields through expressions and assignments
quantities    products of units, and whether one is the unit of a field
lines         quotes a program, and spells its corrections
"""
