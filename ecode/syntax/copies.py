"""A short cut around the parser for programs that only copy fields, of which a long history has hundreds,
and a wide type thousands of lines."""

from __future__ import annotations

import re
from collections.abc import Collection

from ecode.syntax import tree as syntax
from ecode.syntax.lexer import KEYWORDS

_FIELD = r"([A-Za-z_]\w*)\.([A-Za-z_]\w*)"
_COPY = re.compile(rf"\s*{_FIELD} (=) {_FIELD};", re.ASCII)
_IF_PRESENT = re.compile(rf"\s*(if) \((present)\({_FIELD}\)\)", re.ASCII)
_ELSE_UNSET = re.compile(rf"\s*else (unset)\({_FIELD}\);", re.ASCII)
_END = re.compile(r"\s*\}", re.ASCII)


def parse_copies(source: str, type_names: Collection[str]) -> syntax.Block | None:
    """What the parser makes of a block of two kinds of statements; None for any other text.

    They are `a.b = c.d;` and `if (present(c.d)) a.b = c.d; else unset(a.b);`.
    """
    reserved = {*KEYWORDS, "union", *type_names}
    statements, position = list[syntax.Statement](), 1
    while True:
        guard = _IF_PRESENT.match(source, position)
        copy = _COPY.match(source, guard.end() if guard else position)
        if copy is None or not reserved.isdisjoint(copy.group(1, 4)):
            break
        assign = syntax.Assign(copy.start(3), 3, "", _to_member(copy, 1), _to_member(copy, 4))
        statement: syntax.Statement = syntax.ExpressionStatement(assign.at, 4, assign)
        position = copy.end()
        if guard:
            unset = _ELSE_UNSET.match(source, position)
            if unset is None or not reserved.isdisjoint((*guard.group(2, 3), *unset.group(1, 2))):
                return None
            otherwise = syntax.ExpressionStatement(unset.start(1), 4, _to_call(unset, 1))
            statement, position = syntax.If(guard.start(1), 5, _to_call(guard, 2), statement, otherwise), unset.end()
        statements.append(statement)
    if not (statements and source[0] == "{" and _END.fullmatch(source, position)):
        return None
    return syntax.Block(0, 1 + max(statement.depth for statement in statements), tuple(statements), len(source) - 1)


def _to_member(found: re.Match[str], group: int) -> syntax.Member:
    record = syntax.Name(found.start(group), 1, found[group])
    return syntax.Member(found.start(group + 1), 2, record, found[group + 1])


def _to_call(found: re.Match[str], group: int) -> syntax.Call:
    function = syntax.Name(found.start(group), 1, found[group])
    return syntax.Call(function.at, 3, function, (_to_member(found, group + 1),))
