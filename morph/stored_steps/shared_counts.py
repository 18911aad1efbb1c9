"""Mends the programs that set the count of an array, and never fill the array.

Two arrays may share a count. A program that fills one of them sets the count, and so gives the other that many zeros.
`evolve` takes this for a write, and generates no copy of the second array. Stored programs decide IDs, so they stay as
they are, and readers add what is missing:

>>> from ecode.types import INT32, Array, Field, record
>>> from morph.transforms import Transform, TransformGraph
>>> both = record("r", [Field("n", INT32), Field("a", Array(INT32, ("n",))), Field("b", Array(INT32, ("n",)))])
>>> step = Transform("v2", "v1", "{\\n    { old.n = new.n; old.a[0] = 7; }\\n}")
>>> TransformGraph({"v1": both, "v2": both}, [step]).program(step).run({"new": {"a": [1], "b": [2]}}).outputs
{'old': {'n': 1, 'a': [7], 'b': [2]}}

An array that cannot be copied, since the newer version lacks it, it gets another count or no inverse fills it, is
declared empty: readers get null.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ecode import Mode, Program
from ecode.types import Record, Struct
from morph.analysis.assignments import Write, program_to_writes
from morph.analysis.slots import FOR_NULLABLE_TWINS, declare_empty
from morph.effects import parameter_type
from morph.linear import is_exact
from morph.shortform.unfilled_arrays import list_unfilled
from morph.shortform.writer import NO_SOURCE, ProgramDraft, Take
from morph.units import Path, field_at


def mend_written(program: Program, given_up: Collection[Path]) -> str:
    """Return the text of a written step, with a copy or a null for each such array. Raises MORPH_TOO_COMPLEX.

    Args:
        given_up: the fields that `changes` leaves null, although both versions have them.
    """
    new = parameter_type(program, Mode.IN)
    old = parameter_type(program, Mode.OUT)
    lost = list_unfilled(program)
    if not lost:
        return program.source
    writes = program_to_writes(program.checked)
    kept = (path for path in lost if field_at(new, path) and path not in given_up)
    fills = {path: Take(path) for path in kept if _copies_counts(writes, new, old, path)}
    gaps = ProgramDraft(new, old, fills, (), by_name=False).gaps
    fills = {path: fill for path, fill in fills.items() if gaps.get(path, NO_SOURCE) is NO_SOURCE}
    names = program.params[0].name, program.params[1].name
    draft = ProgramDraft(new, old, fills, (), by_name=False, names=names)
    head = FOR_NULLABLE_TWINS * program.source.startswith(FOR_NULLABLE_TWINS)
    text = head + draft.render_before(program) if fills else program.source
    return declare_empty(text, [path for path in lost if path not in fills])


def _copies_counts(writes: Sequence[Write], new: Record, old: Record, path: Path) -> bool:
    """Whether a program always gives an array the length that it has in the new record, and never another."""
    counts = [_list_counts(record, path) for record in (new, old)]
    if len(counts[0]) != len(counts[1]):
        return False
    for source, count in zip(*counts, strict=True):
        own = [write for write in writes if write.path == count]
        are_copies = all(write.source == source and is_exact(write.operations) for write in own)
        if not are_copies or not any(write.is_whole for write in own):
            return False
    return True


def _list_counts(record: Record, path: Path) -> list[Path]:
    array = field_at(record, path)
    return [] if array is None else [(*path[:-1], name) for name in sorted(Struct("", (array,)).controls)]
