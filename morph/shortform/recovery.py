"""Recovers the expressions of a stored step from the syntax tree of its program.

A format stores only the program, not the `changes` that it was generated from. Reports, hints and the rewriting of a
step for nulls all get their expressions here.

>>> from ecode.types import INT32, Array, Field, record
>>> from morph.transforms import compile_transform
>>> both = record("r", [Field("n", INT32), Field("v", Array(INT32, (3,)))])
>>> text = '''{
...     long i0;
...     old.n = new.n * new.n;
...     for (i0 = 0; i0 < 3; i0++) old.v[i0] = new.v[i0] + new.n;
... }'''
>>> program = compile_transform(text, both, both)
>>> recover_expressions(program)
{('n',): 'new.n * new.n', ('v',): 'new.v + new.n'}
>>> {path: assignment.spell_short() for path, assignment in find_outermost(program).items()}
{('n',): 'n * n'}
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property, lru_cache
from itertools import pairwise, takewhile

from ecode import Program
from ecode.analysis.slices import written_paths
from ecode.passes.written_fields import field_path
from ecode.syntax import tree as syntax
from ecode.syntax.lexer import Lexeme, Lexer
from ecode.syntax.text_to_syntax import text_to_syntax
from ecode.typed import Assign, Block, CompoundAssign, CopyRecord, Evaluate, If, Logical, Loop, Structs, Typed, walk
from ecode.typed.walking import innermost_field, is_of_output
from morph.analysis.assignments import is_refusal, program_to_writes
from morph.analysis.marks import find_marked, find_nulled, find_tested
from morph.analysis.pointees import Pointing, without_pointees
from morph.analysis.slots import list_prefixes
from morph.refusals import MISFIT, OVERFLOW, TRAP
from morph.shortform.expressions import NotExpressibleError
from morph.units import Path, overlaps

WRITTEN_BY_HAND = "the program fills it by hand, or together with other fields"


@dataclass(frozen=True)
class Assignment:
    """A statement `target = value;` of a program."""

    node: syntax.Assign
    program: Program

    @cached_property
    def tokens(self) -> list[Lexeme]:
        """The tokens of the value."""
        lexer = Lexer(self.program.source, self.program.type_names, self.program.limits.nesting)
        lexer.position = self.node.at + len("=")
        return list(takewhile(lambda token: token.kind != ";", lexer.rest()))

    @property
    def line(self) -> str:
        """The line of the program that has the `=`."""
        source = self.program.source
        return source[source.rfind("\n", 0, self.node.at) + 1 :].partition("\n")[0]

    @property
    def looks_generated(self) -> bool:
        """Whether it is laid out as the writer of steps does it: nothing but a comment follows it on its line."""
        ending = f"= {self.spell()};"
        return "\n" not in ending and self.program.source.startswith((f"{ending}\n", f"{ending}  // "), self.node.at)

    @property
    def reads_variable(self) -> bool:
        """Whether the value names a variable of the program."""
        names = {token.text for token in self.tokens if token.kind == "NAME"}
        items = _walk_statements(_parse(self.program))
        declarations = (item for item in items if isinstance(item, syntax.Declaration))
        return any(one.declarator.name in names for declaration in declarations for one in declaration.declarators)

    def spell(self, without: Iterable[Lexeme] = ()) -> str:
        """Return the value as it is written, without some of its tokens."""
        start = self.tokens[0].at
        end = self.tokens[-1].at + len(self.tokens[-1].text)
        pieces = []
        for token in sorted(without, key=lambda token: token.at):
            pieces.append(self.program.source[start : token.at])
            start = token.at + len(token.text)
        return "".join(pieces) + self.program.source[start:end]

    def spell_short(self) -> str:
        """Return the value with `x` for `new.x`, as `changes` have it."""
        prefixes = []
        for name, dot in pairwise(self.tokens):
            if (name.kind, name.text, dot.kind) == ("NAME", "new", "."):
                prefixes += [name, dot]
        return self.spell(without=prefixes)

    def spell_elementwise(self) -> str:
        """Return the value with `new.x` for both `new.x[i0]` and `(*new.x)`."""
        tokens = self.tokens
        accesses = []
        for number, (first, second) in enumerate(pairwise(tokens)):
            if first.kind == "[" and _is_counter(second.text) and tokens[number + 2].kind == "]":
                accesses += tokens[number : number + 3]
            elif (first.kind, second.kind) == ("(", "*"):
                bracket = next(token for token in tokens[number + 2 :] if token.kind in ("(", ")"))
                if bracket.kind == ")":
                    accesses += [first, second, bracket]
        return self.spell(without=accesses)


def find_outermost(program: Program, *, enters_blocks: bool = False) -> dict[Path, Assignment]:
    """Find the assignments to fields of `old` outside all loops and branches. `count_writes` tells of other writes.

    Args:
        enters_blocks: whether inner blocks count, such as the one that holds a user's code in a generated program.
    """
    assignments = {}
    statements = list(_parse(program).items)
    for statement in statements:  # grows while it is walked
        if enters_blocks and isinstance(statement, syntax.Block):
            statements += statement.items
        assignment = _to_assignment(statement, program)
        if assignment is not None and (path := node_to_path(assignment.node.target, "old")):
            assignments[path] = assignment
    return assignments


def remove_fields(program: Program, fields: Collection[Path]) -> str:
    """Return the text of a generated program without the statements that write some fields.

    Raises NotExpressibleError if one of these also gives another field its value.
    """
    text, structs = program.source, program.checked.structs
    body = without_pointees(program.checked.body)
    statements = body.statements if isinstance(body, Block) else (body,)
    end = text.rindex("\n}")
    for statement in reversed(statements):  # each begins a line
        start = text.rindex("\n", 0, statement.at)
        paths = [path for node in walk(statement) for path in written_paths(node, structs)]
        paths += [field_path(statement.place)] if isinstance(statement, Pointing) else []
        if any(overlaps(path, fields) for path in paths if path):
            if not all(set(list_prefixes(path)).intersection(fields) for path in _list_filled(statement, structs)):
                raise NotExpressibleError(WRITTEN_BY_HAND)
            text = text[:start] + text[end:]
        end = start
    return text


def _list_filled(statement: Typed, structs: Structs) -> Iterator[Path]:
    """List the fields that a statement assigns, other than counts and the marks of nulls."""
    for node in walk(statement):
        if isinstance(node, Assign | CompoundAssign | CopyRecord) and is_of_output(node.place):
            part = innermost_field(node.place)
            field = part and structs[part.struct].find(part.name)
            if not (part and field and (field.notes.hidden or field.name in structs[part.struct].controls)):
                yield field_path(node.place)


def count_writes(program: Program) -> Counter[Path]:
    """Count the places that write each field, apart from those that only pass on a null."""
    return Counter(write.path for write in program_to_writes(program.checked) if write.null_with is None)


def node_to_path(node: syntax.Expression, parameter: str) -> Path:
    """Return the path in `parameter.a.b`. It is empty for any other expression."""
    path: Path = ()
    while isinstance(node, syntax.Member):
        path = (node.name, *path)
        node = node.record
    return path if isinstance(node, syntax.Name) and node.name == parameter else ()


@lru_cache(maxsize=64)
def recover_expressions(program: Program) -> Mapping[Path, str]:
    """Recover the expression of each field that one assignment fills, in all elements and wherever its inputs are."""
    statements = {statement.at: statement for statement in _walk_statements(_parse(program))}
    jumps = syntax.Return | syntax.Goto | syntax.Break | syntax.Continue
    if any(isinstance(statement, jumps) for statement in statements.values()):
        return {}
    texts: dict[Path, str] = {}
    for path, text in _list_writes(without_pointees(program.checked.body), program, statements):
        texts[path] = "" if path in texts else text
    return {path: text for path, text in texts.items() if text}


@lru_cache(maxsize=64)
def _parse(program: Program) -> syntax.Block:
    return text_to_syntax(program.source, program.type_names, program.limits).body


def _walk_statements(node: syntax.Node) -> Iterator[syntax.Node]:
    yield node
    children: Iterable[syntax.Node | None] = ()
    match node:
        case syntax.Block():
            children = node.items
        case syntax.If():
            children = node.then, node.otherwise
        case syntax.Ifs():
            children = *node.alternatives, node.otherwise
        case syntax.Loop(body=body) | syntax.Label(statement=body):
            children = (body,)
    for child in filter(None, children):
        yield from _walk_statements(child)


def _to_assignment(statement: syntax.Node | None, program: Program) -> Assignment | None:
    match statement:
        case syntax.ExpressionStatement(expression=syntax.Assign(op="") as node):
            return Assignment(node, program)
    return None


def _list_writes(node: Typed, program: Program, statements: Mapping[int, syntax.Node]) -> Iterator[tuple[Path, str]]:
    """List each write with its expression, which is empty if the write is not that simple.

    The typed tree knows which field is written and what tests a null. `statements` has the syntax at each offset.
    """
    structs = program.checked.structs
    match node:
        case Block():
            for part in node.statements:
                yield from _list_writes(part, program, statements)
        case Loop() if _is_generated_loop(statements.get(node.at)):
            yield from _list_writes(node.body, program, statements)
        case If() if _tests_presence(node.condition, structs) and _gives_no_value(node.otherwise, structs):
            yield from _list_writes(node.then, program, statements)
        case Evaluate(expression=Assign() as assign) if (
            assignment := _to_assignment(statements.get(node.at), program)
        ) and assignment.looks_generated:
            text = "" if _tests_null(assignment, assign.value) else assignment.spell_elementwise()
            if assignment.line.endswith(MISFIT):  # the check of the range becomes part of the expression
                text = text.replace(TRAP, OVERFLOW)
            for path in list(written_paths(assign, structs))[:1]:  # the others are arrays that it resizes
                yield path, text
        case _:
            parts = (part for part in walk(node) if not _marks_element(part, structs))
            yield from ((path, "") for part in parts for path in written_paths(part, structs))


def _marks_element(node: Typed, structs: Structs) -> bool:
    """Whether an assignment only makes an element null, as those do that pad an array."""
    return isinstance(node, Assign) and find_marked(node.place, structs) is not None


def _is_generated_loop(loop: syntax.Node | None) -> bool:
    """Whether a statement is `for (i0 = 0; i0 < bound; i0++)`, with a number or a field as its bound."""
    match loop:
        case syntax.Loop(
            start=syntax.Assign(op="", target=syntax.Name(name=counter), value=syntax.NumberLiteral(value=0)),
            condition=syntax.Binary(op="<", left=syntax.Name(name=tested), right=bound),
            step=syntax.Increment(op="+", operand=syntax.Name(name=stepped), prefix=False),
        ):
            is_bounded = isinstance(bound, syntax.NumberLiteral) or _is_plain_field(bound)
            return is_bounded and _is_counter(counter) and counter == tested == stepped
    return False


def _is_plain_field(node: syntax.Expression) -> bool:
    """Whether an expression is a field or an element. Names with spaces, which chains give to theirs, do not count."""
    match node:
        case syntax.Index(index=syntax.StringLiteral(value=name)) if b" " in name:
            return False
        case syntax.Member(record=outer) | syntax.Index(array=outer):
            return isinstance(outer, syntax.Name) or _is_plain_field(outer)
    return False


def _is_counter(name: str) -> bool:
    return name.startswith("i") and name[1:].isdecimal()


def _tests_null(assignment: Assignment, value: Typed) -> bool:
    """Whether the value itself asks if a field is null, which is written differently for each storage of nulls."""
    pairs = pairwise(token.text for token in assignment.tokens)
    if any(pair in (("!", "!"), ("present", "(")) for pair in pairs):
        return True
    structs = assignment.program.checked.structs
    return any(isinstance(part, Logical) and find_tested(part.left, structs) for part in walk(value))


def _tests_presence(condition: Typed, structs: Structs) -> bool:
    if isinstance(condition, Logical) and condition.op == "&&":
        return _tests_presence(condition.left, structs) and _tests_presence(condition.right, structs)
    return (test := find_tested(condition, structs)) is not None and test[1]


def _gives_no_value(branch: Typed | None, structs: Structs) -> bool:
    if isinstance(branch, Evaluate):
        return is_refusal(branch.expression) or find_nulled(branch.expression, structs) is not None
    return branch is None
