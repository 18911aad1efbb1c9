"""`ScanPlanner`: the plan of each query on some files. Queries on the same files share their routes and converters."""

from __future__ import annotations

from dataclasses import replace

import pyarrow as pa

from pbio_spark.base.doubts import Doubt, resolve_strict
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.pushdown.pruning import Pushdown
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.planner import InputSummary, ReadPlanner
from pbio_spark.engine.reading.request import ReadRequest
from pbio_spark.tables.files.partitions import folder_names, with_tested_folders
from pbio_spark.tables.files.planning import FileScan
from pbio_spark.tables.query.request import options_to_catalogue, options_to_request
from pbio_spark.versioning.names.stability import FileHistories


class ScanPlanner:
    """Keeps a `ReadPlanner` for as long as only the columns and the rows of the queries differ."""

    def __init__(self) -> None:
        self._planner: ReadPlanner | None = None
        self._case: object = None
        self._reported: set[Doubt] = set()

    def __reduce__(self) -> tuple[object, ...]:
        return ScanPlanner, ()

    def plan(self, scan: FileScan, schema: pa.Schema, *, is_projection: bool, pushdown: Pushdown) -> ReadPlan:
        """The plan of reading the files of a scan, compiled and checked.

        Args:
            is_projection: the user named the columns.
            pushdown: what the query needs of them.

        Raises what `ReadPlanner.plan` raises.
        """
        options = scan.options
        schema = with_tested_folders(schema, scan.files, options.predicate, options.partition_type_inference)
        request = options_to_request(
            options, schema, is_projection=is_projection, pushdown=pushdown, folders=folder_names(scan.files)
        )
        try:
            return self._plan_request(scan, request)
        except PbioError as error:
            needed = schema if request.pushdown is None else request.pushdown.needed(schema)
            if error.code in ("PBIO_INCOMPATIBLE_TYPE", "PBIO_REJECTED") and not is_projection and needed != schema:
                # The whole table has no answer, for example because of the units of a column that the query leaves out.
                return self.plan(scan, needed, is_projection=False, pushdown=pushdown)
            if error.code != "PBIO_UNFILLED" or scan.is_whole:
                raise
            scan = scan.walked()  # expensive, but it may find a format that fills the column
            return self._plan_request(scan, replace(request, is_open=not scan.is_whole))

    def _plan_request(self, scan: FileScan, request: ReadRequest) -> ReadPlan:
        size = sum(file.size for file in scan.files)
        described = scan.described
        common = replace(request, pushdown=None)
        case = common, scan.files, scan.formats, described, resolve_strict(scan.options.strict)
        has_store = scan.options.format_store is not None  # It may have gained a version since the last query.
        planner = self._planner
        self._planner = None  # A fork or an interrupt must not leave a planner that is halfway through its work.
        if planner is None or has_store or case != self._case:
            planner = ReadPlanner(request, options_to_catalogue(scan.options), self._reported)
        planner.begin_query(request.pushdown)
        histories = FileHistories(scan.file_indexes)
        may_sweep = any(file.may_be_swept for file in scan.files)
        plan = planner.plan(InputSummary(scan.formats, described, size, files=histories, may_sweep=may_sweep))
        self._case = case
        self._planner = planner
        return plan
