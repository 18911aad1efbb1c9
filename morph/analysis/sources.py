"""`ValueSources`: the assignments whose values a variable may hold where it is read, and the places that those read.

>>> import ecode
>>> tree = ecode.compile("{ int i = 1, j; i = 2; if (j) i = 3; j = i; i = 4; }", [], None).checked
>>> (read,) = (node for node in walk(tree.body) if isinstance(node, Local) and node.at == 41)
>>> [assignment.value.value for assignment in ValueSources(tree.body).find_assignments(read)]
[2, 3]
"""

from __future__ import annotations

from collections.abc import Iterator

from ecode.typed import (
    Assign,
    Choice,
    CompoundAssign,
    Goto,
    If,
    Local,
    Logical,
    Loop,
    Place,
    Read,
    Statement,
    Typed,
    Variable,
    children,
    root,
    walk,
)

type Assignment = Assign | CompoundAssign
type _Held = dict[Variable, dict[int, Assignment]]
"""For each variable, its assignments by their offsets. Branches share these dictionaries, so none is changed."""


class ValueSources:
    """Follows the variables of a program once, in the order of its statements."""

    def __init__(self, body: Statement) -> None:
        self.body = body
        self.has_goto = any(isinstance(node, Goto) for node in walk(body))
        self._found: dict[tuple[int, Variable], dict[int, Assignment]] = {}
        self._follow(body, _list_held(body) if self.has_goto else {})

    def find_assignments(self, read: Local) -> list[Assignment]:
        return [one for _, one in sorted(self._found.get((read.at, read.variable), {}).items())]

    def list_values(self, value: Typed) -> Iterator[Typed]:
        """List a value, and the assignments that reach it by way of variables."""
        values, followed = [value], set[int]()
        for given in values:  # grows while it is walked
            yield given
            for base in (base for place in _list_read(given) if isinstance(base := root(place), Local)):
                values += (one for one in self.find_assignments(base) if one.at not in followed)
                followed.update(one.at for one in self.find_assignments(base))

    def list_places(self, value: Typed) -> list[Place]:
        """List the places of records that a value reads, also by way of variables."""
        places = (place for given in self.list_values(value) for place in _list_read(given))
        return [place for place in places if not isinstance(root(place), Local)]

    def _follow(self, node: Typed | None, held: _Held) -> _Held:
        match node:
            case None:
                return held
            case Local(variable=variable):
                self._found[node.at, variable] = held.get(variable, {})
            case If() | Choice():
                held = self._follow(node.condition, held)
                return _merge(self._follow(node.then, held), self._follow(node.otherwise, held))
            case Logical():
                held = self._follow(node.left, held)
                return _merge(held, self._follow(node.right, held))
            case Loop():  # a round may end after any of its assignments
                held = _merge(held, _list_held(node))
                for part in children(node):
                    self._follow(part, held)
                return held
        for child in children(node):
            held = self._follow(child, held)
        if isinstance(node, Assign | CompoundAssign) and isinstance(base := root(node.place), Local):
            own = {base.variable: {node.at: node}}
            return held | own if base is node.place and not self.has_goto else _merge(held, own)
        return held


def _list_read(value: Typed) -> Iterator[Place]:
    return (node.place for node in walk(value) if isinstance(node, Read | CompoundAssign))


def _list_held(node: Typed) -> _Held:
    held: _Held = {}
    for part in walk(node):
        if isinstance(part, Assign | CompoundAssign) and isinstance(base := root(part.place), Local):
            held.setdefault(base.variable, {})[part.at] = part
    return held


def _merge(first: _Held, second: _Held) -> _Held:
    return first | {variable: first.get(variable, {}) | own for variable, own in second.items()}
