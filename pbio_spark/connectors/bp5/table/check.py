"""Everything that reading a dataset shows to be wrong with it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

import pyarrow as pa

from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.folder import DatasetFolder
from pbio_spark.connectors.bp5.meta.index import Step
from pbio_spark.connectors.bp5.rows.contents import content_to_column, read_content
from pbio_spark.connectors.bp5.rows.plan import Bp5ReadPlan, ColumnOf, DatasetPart
from pbio_spark.connectors.bp5.rows.survey import Survey, columns_of, survey
from pbio_spark.connectors.bp5.table.scan import Scanned


def problems(scanned: Scanned, each: Callable[[Sequence[Step]], Iterable[Step]]) -> Iterator[PbioError]:
    """Read every variable of every step, and report what fails.

    Args:
        each: passes the steps through, for a progress bar.
    """
    dataset = scanned.dataset
    yield from (error for error in (dataset.index.damage, dataset.formats.damage) if error is not None)
    steps = dataset.steps
    flatten = dataset.index.header.flatten
    with DatasetFolder(dataset.path) as folder:
        for step in each(steps[:1] if flatten else steps):
            some = steps if flatten else (step,)
            surveyed = survey(dataset, folder, some, strict=False)
            yield from {str(error): error for error in surveyed.errors}.values()
            if not surveyed.errors:
                yield from _of_step(surveyed, folder, some)


def _of_step(surveyed: Survey, folder: DatasetFolder, steps: Sequence[Step]) -> Iterator[PbioError]:
    located = surveyed.dataset.locate(folder, steps)
    for name in surveyed.types:
        try:
            (field,) = columns_of([surveyed], [name], "decimal", scaled=False)
            wanted = Bp5ReadPlan(pa.schema([field]), (ColumnOf(field.name, name),))
            content = read_content(surveyed.dataset, located, name)
            content_to_column(
                content, wanted.columns[0], wanted, DatasetPart(surveyed.dataset, tuple(steps)), folder, steps
            )
        except PbioError as error:
            yield error
