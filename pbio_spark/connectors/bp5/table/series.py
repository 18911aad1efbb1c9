"""The options `species` and `mesh`: the iterations of an openPMD series, its columns, and what to read of them."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import groupby
from typing import Any

import numpy as np
import pyarrow as pa

from ecode.support.suggest import did_you_mean
from pbio_spark.base.errors import PbioError
from pbio_spark.base.text import printable
from pbio_spark.connectors.bp5.dataset import Dataset
from pbio_spark.connectors.bp5.errors import is_damage, log, warn_once
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.rows.arrow.leaves import kind_to_leaf, kind_to_type
from pbio_spark.connectors.bp5.rows.openpmd.columns import Iteration, snapshot_to_iteration
from pbio_spark.connectors.bp5.rows.openpmd.series import Series, Snapshot
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan
from pbio_spark.connectors.bp5.rows.survey import agreed, merged_type
from pbio_spark.connectors.bp5.table.options import Bp5Options, free_name

Iterations = tuple[tuple[Iteration, ...], ...]
"""Those of each dataset."""


def scan_series(
    datasets: Sequence[tuple[Dataset, Sequence[Step]]], options: Bp5Options, *, is_stream: bool
) -> Iterations:
    """The iterations in some steps of datasets.

    Raises PBIO_UNFILLED for a species or mesh that none has; under FAILFAST also what is wrong with an iteration.
    """
    by_dataset, known, walked, is_series = [], set[str](), list[str](), False
    for dataset, steps in datasets:
        series = Series(dataset, options.species, options.mesh)
        with DatasetFolder(dataset.path) as folder:
            snapshots = series.walk(folder, steps)
        own = [Iteration((step,), damage=error) for step, error in series.damage]
        own += [_iteration(snapshot, dataset, options, steps[0].number if is_stream else 0) for snapshot in snapshots]
        for error in (iteration.damage for iteration in own if iteration.damage is not None):
            if options.mode == "FAILFAST" and not (options.ignore_corrupt_files and is_damage(error)):
                raise error
        by_dataset.append(tuple(own))
        walked += [dataset.path] if steps else []
        known |= series.known
        is_series = is_series or series.is_openpmd or bool(series.damage)
    if walked:
        _check_names(sorted(known), walked[0], options, is_series=is_series, is_stream=is_stream)
    return tuple(by_dataset)


def _iteration(snapshot: Snapshot, dataset: Dataset, options: Bp5Options, delivered: int) -> Iteration:
    """The columns of an iteration, or its damage. A stream has delivered so many steps."""
    try:
        if snapshot.steps[0].number < delivered:
            reason, hint = "it continues after the stream has read it", "read the series with spark.read"
            raise PbioError("PBIO_UNSUPPORTED_BP5", reason, hint=hint)
        unit_si, offsets = options.apply_unit_si, options.apply_position_offset
        return snapshot_to_iteration(snapshot, dataset, is_mesh=bool(options.mesh), unit_si=unit_si, offsets=offsets)
    except PbioError as error:
        error.reason = f"iteration {snapshot.number}: {error.reason}"
        return Iteration(snapshot.steps, damage=error.at(file=dataset.path))


def _check_names(known: list[str], path: str, options: Bp5Options, *, is_series: bool, is_stream: bool) -> None:
    what, listed = ("mesh", [name for name in known if "/" not in name]) if options.mesh else ("species", known)
    for name in options.mesh or (options.species or "",):
        if name in known:
            continue
        reason = f"no iteration has the {what} {name!r}"
        hint = f"{did_you_mean(name, known)} the series has: {', '.join(listed) or 'none'}".strip()
        if not is_series:
            reason, hint = "not an openPMD series: the attribute /openPMD is missing", f"leave the option {what} out"
        action = options.on_unfilled or ("warn" if is_stream else "fail")
        if action == "fail":
            raise PbioError("PBIO_UNFILLED", reason, file=path, hint=hint)
        warning = printable(f"{reason}; {hint}")
        if action == "warn" and is_stream:
            warn_once(warning, "PBIO_UNFILLED")
        elif action == "warn":
            log.warning(warning, extra={"code": "PBIO_UNFILLED"})


def with_free_names(iterations: Iterations, asked: Collection[str]) -> Iterations:
    """Iterations whose added columns give way to records of the same names."""
    taken = {name.lower() for iteration in _each(iterations) for name in iteration.records}
    added = {name for iteration in _each(iterations) for name in iteration.added}
    names = {name: free_name(name, taken, asked) for name in added}
    return tuple(tuple(iteration.renamed(names) for iteration in some) for some in iterations)


def series_kinds(iterations: Iterations) -> dict[str, list[np.dtype[Any]]]:
    """By column, in their order, the numpy types of its values. Those of empty iterations count only alone."""
    filled = [iteration for iteration in _each(iterations) if all(iteration.shape)]
    kinds: dict[str, list[np.dtype[Any]]] = {}
    for some in (filled, [iteration for iteration in _each(iterations) if not all(iteration.shape)]):
        known = set(kinds)
        for name, kind in dict.fromkeys(
            [(n, origin.kind) for iteration in some for n, origin in iteration.columns.items()]
        ):
            if name not in known:
                kinds.setdefault(name, []).append(kind)
    records = {name for iteration in _each(iterations) for name in iteration.records}
    return {name: kinds[name] for name in [*(name for name in kinds if name not in records), *sorted(records)]}


def series_fields(iterations: Iterations, options: Bp5Options, path: str) -> list[pa.Field]:
    """All columns of a series. Raises PBIO_CANNOT_MERGE."""
    fields, filled = [], [iteration for iteration in _each(iterations) if all(iteration.shape)]
    for name, kinds in series_kinds(iterations).items():
        type_ = None
        for kind in kinds:
            type_ = merged_type(type_, kind_to_type(kind, options.unsigned_long_as), name, path)
        notes = groupby(
            iteration.notes[name] for iteration in filled if name in iteration.notes
        )  # most iterations repeat them
        fields.append(pa.field(name, type_, metadata=agreed(note for own, _ in notes for note in own.items())))
    return fields or [pa.field("iteration", pa.int64()), pa.field("time", pa.float64())]


def check_records(wanted: Bp5ReadPlan, iterations: Iterations) -> None:
    """Refuse columns whose type a record cannot have. Raises PBIO_INCOMPATIBLE_TYPE."""
    kinds = series_kinds(iterations)
    for column in wanted.columns:
        try:
            for kind in kinds.get(column.variable, ()):
                kind_to_leaf(kind, wanted.schema.field(column.name).type, wanted.unsigned_long_as)
        except PbioError as error:
            raise error.at(field=column.name) from None


def _each(iterations: Iterations) -> Iterator[Iteration]:
    return (iteration for some in iterations for iteration in some)
