"""From text to the syntax tree: the program as written, with no names resolved.

lexer           text -> tokens
builder         lark's reductions -> nodes, one method for each rule of `ecode.lark`
tables          lark's tables, from the private cache
parser          the lexer, the builder, and the errors with their carets
copies          the same, quickly, for programs that only copy fields
text_to_syntax  the entry, which chooses between those two
tree            the nodes
mentions        the fields of a parameter that a program names
suspects        warnings about text that C reads otherwise than it looks
foreign         hints for the words of Python and SQL
"""
