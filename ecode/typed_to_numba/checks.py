"""Drops the checks of indexes that an earlier one has made. LLVM would too, but only after numba has compiled them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

_ASSIGNMENT = re.compile(r"([\w, ()]+?) (?:[-+*/%&|^]*|<<|>>)= ")
_CHECK_LINES = 4
"""Of `Emitter.trap_index`."""


def drop_repeated_checks(lines: Sequence[str]) -> Iterator[str]:
    """A check of variables holds to the end of its block, until one of them is assigned or a loop begins."""
    passed: dict[str, int] = {}
    number, opens_block = 0, False
    while number < len(lines):
        text = lines[number].lstrip()
        indent = len(lines[number]) - len(text)
        assigned = _list_names(match[1]) if (match := _ASSIGNMENT.match(text)) else set()
        passed = {
            check: depth
            for check, depth in passed.items()
            if depth <= indent and not text.startswith(("for ", "while ")) and assigned.isdisjoint(_list_names(check))
        }
        following = "".join(lines[number + 1 : number + 2]).lstrip()
        if text.startswith("if ") and "load_" not in text and following.startswith("store_int64(trap_values + "):
            if text in passed:
                yield from [" " * indent + "pass"] * opens_block
                number, opens_block = number + _CHECK_LINES, False
                continue
            passed[text] = indent
        yield lines[number]
        number, opens_block = number + 1, opens_block if text.startswith("#") else text.endswith(":")


def _list_names(text: str) -> set[str]:
    return set(re.findall(r"\w+", text))
