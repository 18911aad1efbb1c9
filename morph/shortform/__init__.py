"""The short form of a transform: only what changes is written, and a complete program is made of it.

expressions  a user's expression -> its text and the fields that it names
factors      two units -> the linear function between them
numbers      the text of a conversion between numbers
writer       what fills each field -> E-code
fills        `changes` and `upgrade` -> what fills each field
inverse      a transform -> the program towards the newer version
division     the mistake of dividing integers for a floating-point field
"""
