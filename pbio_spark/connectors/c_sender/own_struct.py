"""The user's own struct -> the struct that the sender declares for its format.

The compiler copies member by member, so packing, bit fields, unions and skipped members need no code here.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping
from itertools import islice

from ecode.types import Array, Basic, Record, Ref
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.c_sender.names import comment
from pbio_spark.formats.c.header import CHeader

_MOST_STATEMENTS = 20_000
_COMMENTS = re.compile(r"/\*.*?\*/|//[^\n]*", re.DOTALL)
_GUARD = re.compile(r"\s*#\s*ifndef\s+(\w+)\s*#\s*define\s+\1\b", re.ASCII)


def include_line(header: CHeader, spelling: str) -> str:
    """What includes the header if its guard shows that nothing has. One without a guard cannot be included twice."""
    file, guard = os.path.basename(header.name), _GUARD.match(_COMMENTS.sub("", header.text))
    if guard is None or not re.fullmatch(r"[\w.+ -]+", file):
        return comment(f"Include {file}, which declares {spelling}, before this file.") + "\n"
    return f'#ifndef {guard[1]}\n#include "{file}"\n#endif\n'


def copy_statements(
    record: Record, members: Mapping[str, Mapping[str, str]], type_name: Callable[[Basic], str]
) -> list[str]:
    """The statements that fill `copy` from `*record`. Raises PBIO_UNSUPPORTED_TYPE.

    Args:
        members: by struct and field, the names in `copy`.
    """

    def statements(struct: str, target: str, source: str, loops: tuple[int | str, ...]) -> Iterator[str]:
        for field in record.struct(struct).fields:
            element, dims = (field.type.element, field.type.dims) if isinstance(field.type, Array) else (field.type, ())
            indices = "".join(f"[i{level}]" for level in range(len(loops), len(loops) + len(dims)))
            to, of = target + members[struct][field.name] + indices, source + field.name + indices
            if isinstance(element, Ref):
                yield from statements(element.name, f"{to}.", f"{of}.", (*loops, *dims))
            else:
                assert isinstance(element, Basic)
                heads = (f"for (size_t i{n} = 0; i{n} < {dim}; i{n}++) " for n, dim in enumerate((*loops, *dims)))
                yield f"{''.join(heads)}{to} = ({type_name(element)}){of};"

    lines = list(islice(statements(record.name, "copy.", "record->", ()), _MOST_STATEMENTS + 1))
    if len(lines) > _MOST_STATEMENTS:
        reason = f"the struct has more than {_MOST_STATEMENTS:,} members to copy"
        hint = "with --name, the sender declares a struct of its own"
        raise PbioError("PBIO_UNSUPPORTED_TYPE", reason, format=record.name, hint=hint)
    return lines
