"""The folder at `pbio.schemaLocation`: `_schema-0.json`, `_schema-1.json` and so on, of which the last one counts.

Each is created whole, and only if it is new. So neither a kill nor another query can lose a column.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from pbio_spark.base.errors import PbioError
from pbio_spark.storage.atomic import CREATING_STORES, create_file, may_create
from pbio_spark.storage.errors import into_what_is_there, translated
from pbio_spark.storage.files import list_names, make_folder, opened_in
from pbio_spark.storage.locations import full_path, locate
from pbio_spark.tables.stored_schema.schema import StoredSchema, json_to_schema, schema_to_json


def update_schema(location: str, change: Callable[[StoredSchema], StoredSchema]) -> StoredSchema:
    """Store what a function makes of the stored schema, which is empty at first. It runs again if another is faster.

    Raises PBIO_CANNOT_CREATE, and what `json_to_schema` and `create_file` raise.
    """
    fs, folder = locate(location, use_listings_cache=False)
    if not may_create(fs):
        hint = f"keep the schema {CREATING_STORES}"
        reason = "this file system cannot create a file only if it is new"
        raise PbioError("PBIO_CANNOT_CREATE", reason, file=location, hint=hint)
    with into_what_is_there(location), translated(folder, fs):
        while True:
            names = (re.fullmatch(r"_schema-(0|[1-9]\d*)\.json", name) for name in list_names(fs, folder))
            last, stored = max((int(name[1]) for name in names if name), default=-1), StoredSchema()
            if last >= 0:
                with opened_in(fs, path := f"{folder}/_schema-{last}.json") as source:
                    try:
                        stored = json_to_schema(source.read())
                    except PbioError as error:
                        raise error.at(file=full_path(fs, path)) from None
            if (changed := change(stored)) == stored:
                return stored
            make_folder(fs, folder)
            if create_file(fs, f"{folder}/_schema-{last + 1}.json", [schema_to_json(changed)]):
                return changed
