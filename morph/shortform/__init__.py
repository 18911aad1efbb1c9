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
shared_counts  mends the programs that resize an array and never fill it
recovery       a stored program -> the expression of each field
recovered_fills  a stored program -> what fills each field
inner_units    mends the programs that ignore the unit of a map or a list of lists
scales         whether an expression has the scale of its field
upgrades       the inverses that are stored with a transform
storage_changes  the fields that a copy gives back, although their step is none
read_upgrades  the inverses that readers add or correct
"""
