"""The short form of a transform: only what changes is written, and a complete program is made of it.

expressions    a user's expression -> its text and the fields that it names
factors        two units -> the linear function between them
numbers        the text of a conversion between numbers
decimals       the same for decimals of more than 18 digits
terms          operators that give exact results in C
exact          a user's expression -> one that gives the value that was meant
writer         what fills each field -> E-code
fills          `changes` and `upgrade` -> what fills each field
inverse        a transform -> the program towards the newer version
unfilled_arrays  the arrays that a program resizes and never fills
recovery       a stored program -> the expression of each field
recovered_fills  a stored program -> what fills each field
scales         whether an expression has the scale of its field
upgrades       the inverses that are stored with a transform
storage_changes  the fields that a copy gives back, although their step is none
"""
