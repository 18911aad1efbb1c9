"""The doubts about a stored step that gives a number another scale, unit or name.

A file keeps its program, so the hint is an entry of `transforms` that replaces the step by a corrected one.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

from ecode.support.remedies import Remedies, Remedy
from morph.effects import effect_at
from morph.errors import MorphError
from morph.shortform.recovery import recover_expressions
from morph.suspects.find import Suspect, check_values, check_zeros, correct_expression, correct_program
from morph.transforms import BY_NAME, Transform, TransformGraph, find_stored_program
from morph.units import Path, overlaps
from pbio_spark.engine.reading.doubts.query import ReadQuery
from pbio_spark.engine.reading.doubts.steps import spell_entry, spell_own_version, with_other_entries
from pbio_spark.engine.reading.request import StepDoubt
from pbio_spark.formats.suspects import suspects_to_doubts

_CAST = re.compile(r"\((?:unsigned )?(?:char|short|int|long|float|double)\)")


def find_stored_doubts(query: ReadQuery, taken: Transform) -> Iterator[StepDoubt]:
    """Give the doubts about a step that a query takes in either direction, whichever columns it needs."""
    graph = query.planner.history.graph
    step = taken.invert() if taken.is_derived else taken
    if step.ecode == BY_NAME:
        return
    with suppress(MorphError):  # a route that needs the program reports it
        program = graph.program(step)
        # Where readers mend a program, they may write its statements again without a cast.
        stored = check_values("its program", find_stored_program(graph, step))
        doubted = {concern.field for suspect in stored for concern in suspect.concerns}
        found = check_values("its program", program) if stored else ()
        suspects = [one for one in found if not one.concerns or doubted.intersection(c.field for c in one.concerns)]
        suspects += () if taken.is_derived else check_zeros("its program", find_stored_program(graph, step))
        ecode, upgrade = correct_program(program, suspects), dict(step.upgrade)
        if upgrade and (taken.is_derived or suspects):  # an entry that replaces the step corrects both directions
            inverse = graph.program(step.invert())
            paths = (tuple(name.split(".")) for name in upgrade)
            given = [path for path in paths if not _undoes_cast(graph, step, path, doubted)]
            for suspect in check_values("its upgrade", inverse):
                if concerns := [
                    one._replace(is_upgrade=True) for one in suspect.concerns if overlaps(one.field, given)
                ]:
                    meant = correct_expression(inverse, suspect, concerns[0].field, "old")
                    upgrade |= {".".join(concerns[0].field): meant} if meant else {}
                    suspects += [suspect._replace(concerns=tuple(concerns))] * taken.is_derived
        entry = {"ecode": ecode, "upgrade": upgrade} if upgrade else {"ecode": ecode}
        for suspect in suspects:
            context = f"in the stored step from {query.label(step.source)} to {query.label(step.target)}, "
            (doubt,) = suspects_to_doubts([suspect._replace(hint=_spell_hint(query, step, suspect, entry))], context)
            yield StepDoubt(step, suspect.concerns, doubt)


def _undoes_cast(graph: TransformGraph, step: Transform, path: Path, doubted: set[Path]) -> bool:
    """Whether the upgrade of a field reads what the step has cast. `evolve` stores the inverse of such an order."""
    expressions = recover_expressions(find_stored_program(graph, step))
    sources = effect_at(graph.effects((step.invert(),)), path).sources
    return any(_CAST.search(expressions.get(source, "")) for source in sources - doubted)


def _spell_hint(query: ReadQuery, step: Transform, suspect: Suspect, entry: Mapping[str, object]) -> str:
    if not query.plan.wording.has_options:
        accept = "if the step is right, open the space with strict=False, or set PBIO_STRICT=false"
        return f"{spell_own_version(query)}; or, {accept}"
    advice = suspect.hint if suspect.correction is None else suspect.correction.hint
    how = "which has that line" if suspect.correction else "with that correction"
    replacement = Remedy("to replace the step, give {transforms}={}, {}", spell_entry(query, (step,), entry), how)
    return Remedies(
        advice,
        with_other_entries(query, replacement),
        "or read each record in its own version",
        Remedy("or, if the step is right, give {strict}=false"),
        by="; ",
    )
