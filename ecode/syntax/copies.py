"""A short cut around the parser for programs that only copy fields, of which a long history has hundreds."""

from __future__ import annotations

import re
from collections.abc import Collection

from ecode.syntax import tree as syntax
from ecode.syntax.lexer import KEYWORDS

_FIELD = r"([A-Za-z_]\w*)\.([A-Za-z_]\w*)"
_COPY = re.compile(rf"\s*{_FIELD} (=) {_FIELD};", re.ASCII)
_END = re.compile(r"\s*\}", re.ASCII)


def parse_copies(source: str, type_names: Collection[str]) -> syntax.Block | None:
    """What the parser makes of `{ a.b = c.d; ... }`; None for any other text."""
    reserved = {*KEYWORDS, "union", *type_names}
    statements, position = list[syntax.ExpressionStatement](), 1
    while (copy := _COPY.match(source, position)) and reserved.isdisjoint(copy.group(1, 4)):
        assign = syntax.Assign(copy.start(3), 3, "", _to_member(copy, 1), _to_member(copy, 4))
        statements.append(syntax.ExpressionStatement(assign.at, 4, assign))
        position = copy.end()
    is_whole = statements and source[0] == "{" and _END.fullmatch(source, position)
    return syntax.Block(0, 5, tuple(statements), len(source) - 1) if is_whole else None


def _to_member(copy: re.Match[str], group: int) -> syntax.Member:
    return syntax.Member(copy.start(group + 1), 2, syntax.Name(copy.start(group), 1, copy[group]), copy[group + 1])
