"""Places the rows of a write for which no version was chosen.

They are stored as their *plain type*: the names, types and units of their columns. It has no *step*, which is a program
that converts a version to an older one. An append has two exceptions:

- Readers take a plain type for the earliest version in the folder that has that type. If that version has steps, the
  rows are stored as that version, so that they carry its steps on.
- Pandas makes floats of integers that have a null. Such a column becomes an integer again if the folder has it as one,
  unless the folder's versions disagree on what the columns mean.

For example, `node@2` has renamed `load` to `share`. A column `heat` is a plain type. A column `share` is `node@2` in an
append, and a plain type in an overwrite. The `model` of the answer is the version's format, or None:

>>> import pyarrow as pa
>>> from pbio_spark.formats import Format
>>> from pbio_spark.formats.evolve import evolve
>>> from pbio_spark.versioning.rows.target import WriteTarget
>>> first = Format.of({"node": {"load": "float64"}})
>>> second = evolve(first, {"node": {"share": "float64"}}, changes={"load": "share"})
>>> def place(column, mode):
...     folder = WriteTarget(mode, described=(first, second), stored=(first, second))
...     request = WriteRequest(pa.schema({column: pa.float64()}), folder, check_encodable=lambda form, schema: None)
...     return place_as_plain_type(request).model
>>> place("heat", WriteMode.APPEND), place("share", WriteMode.APPEND) == second, place("share", WriteMode.REPLACE_ALL)
(None, True, None)
"""

from __future__ import annotations

from pbio_spark.formats.arrow.mapping import NOTHING
from pbio_spark.formats.arrow.written import columns_to_record
from pbio_spark.formats.spellings import DEFAULT_NAME
from pbio_spark.versioning.rows.placement import Placement
from pbio_spark.versioning.rows.request import WriteRequest
from pbio_spark.versioning.rows.target import WriteMode


def place_as_plain_type(request: WriteRequest) -> Placement:
    """Place the rows in the type of their columns, or in the version that readers would take that type for."""
    name = request.record_name or DEFAULT_NAME
    if request.target.mode is not WriteMode.APPEND:
        return Placement(request.schema, name)
    columns = request.compare_untagged(name, request.target.described_versions)
    version = columns.known.history.find_version(columns_to_record(request.schema, name, request.nulls))
    if version is not None and version.parents:
        return columns.place_as(version)
    # Pandas turns integers with nulls into floats: the `gaps`. They are turned back, unless the versions differ in
    # meaning, since an integer type could then make the rows one of them by accident.
    gaps = NOTHING if request.gaps and columns.find_ambiguity(columns.versions) else request.gaps
    return Placement(columns.close_gaps(gaps, columns.versions), name)
