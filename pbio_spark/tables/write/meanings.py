"""`check_meanings`: the type of some columns may make them a version in which a name means something else."""

from __future__ import annotations

import logging
from collections.abc import Sequence

import pyarrow as pa

from morph.effects import Copy
from morph.planning.binding import Wishes
from morph.planning.planner import FormatPlanner
from morph.units import Path, record_to_fields
from pbio_spark.errors import PbioError
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.claims import list_claims
from pbio_spark.formats.known_versions import KnownVersions

log = logging.getLogger("pbio_spark.source")

_REMEDY = "read the rows, or create the table, as one version, such as with readerFormat=latest"


def check_meanings(
    schema: pa.Schema, form: Format, held: Sequence[Format], there: Sequence[Format], *, replaces_all: bool
) -> None:
    """Raise PBIO_CANNOT_MERGE if a column would not read back as the version that it claims. Warn where that is only
    possible: it claims none, or its history goes with the replaced files.

    Args:
        held: the formats that the target describes; `there` are those with records.
    """
    known = KnownVersions((*held, form))
    if not known.has_steps:
        return
    claims = {path: key for path, key in list_claims(schema) if bytes.fromhex(key) in known.by_id}
    fields = record_to_fields(form.record)
    claimed = [path for path in fields if path[:1] in claims]
    for path in _find_changed(claimed, form, known, Wishes(columns=form.record, kept=tuple(claims.items()))):
        reason = (
            f"the column {'.'.join(path)!r} has its meaning in {known.history.labels[claims[path[:1]]]}, but together "
            "the columns are a version that gives it another"
        )
        if not replaces_all:
            raise PbioError("PBIO_CANNOT_MERGE", reason, format=form.name, field=f"$.{'.'.join(path)}", hint=_REMEDY)
        log.warning("%s, which it takes if files of that version come again; %s", reason, _REMEDY)
    table = Wishes(read=tuple(read.id.hex() for read in there), is_inferring=True)
    unstated = [path for path, field in fields.items() if path[:1] not in claims and not field.notes.units]
    for path in _find_changed(unstated, form, known, table):
        log.warning(
            "the column %r is written as %s, but has another meaning in a read without readerFormat. If its values "
            "come from such a read, %s; otherwise confirm the version with the option transforms",
            ".".join(path),
            known.history.labels[form.id.hex()],
            _REMEDY,
        )


def _find_changed(paths: Sequence[Path], form: Format, known: KnownVersions, wishes: Wishes) -> list[Path]:
    """Those of some fields of a format whose columns would not show them as they are."""
    sources = FormatPlanner(known.history, wishes).plan(form.id.hex()).plan.foreign if paths else {}
    return [path for path in paths if path in sources and sources[path].effect != Copy(path)]
