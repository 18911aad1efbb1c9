"""Python objects that were given to Spark as options. PySpark passes only what `str` makes of them.

A dict or a list of plain values can be restored from that text. A format cannot, so the error says what to give.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from ecode.support.remedies import Remedies, Remedy
from pbio_spark.base.errors import PbioError
from pbio_spark.base.option_values import repr_to_json
from pbio_spark.engine.columns import null_replacement
from pbio_spark.tables.options import values

_OF_TYPES = (values.reader_formats, values.written_format, values.transforms, values.format_ids)
_OF_JSON = (
    *_OF_TYPES,
    *(values.names, values.services, values.aliases, values.scalars, values.weights, null_replacement),
    *(values.modulator, values.parameters, values.checksum, values.c_structs, values.c_headers),
)
"""The parsers that take JSON."""

_COLLECTION = r"[\[{]+'"
"""The start of a dict or a list that is no JSON."""
_TYPE = r"[\[(]?(<class '|(Format|Record|StructType)\()|[^\s\[{].*(\n.*\n +\+0 | \{\n)"
"""The start of a printed class, schema of Spark, `Format` or `Record`. The last two have a line for each field."""

_COLLECTION_HINT = "give JSON, which has double quotes: `json.dumps(value, default=str)`"
_TYPE_HINT = Remedies(
    "Spark passes options as text: give a format as `form.id.hex()`, another type as "
    "`pbio.record_to_json(pbio.Format.of(value).record)`, and a dict or a list as `json.dumps(value, "
    "default=lambda form: form.id.hex())`",
    Remedy(
        'If no file has the format yet, also set {formatBodies} to `",".join(f"{{f.id.hex()}}:{{f.body.hex()}}" '
        "for f in (form, *form.history))`"
    ),
    by=". ",
)


def restore_value(name: str, text: str, parse: Callable[[str], object]) -> str:
    """The text that the parser of an option expects. Raises PBIO_BAD_OPTION for an object that cannot be restored."""
    if parse not in _OF_JSON:
        return text
    text = repr_to_json(text)
    takes_types = parse in _OF_TYPES
    if re.match(_COLLECTION, text) or (takes_types and re.match(_TYPE, text)):
        reason = f"option {name!r} cannot be {text[:80]!r}: that is how Python prints an object"
        raise PbioError("PBIO_BAD_OPTION", reason, hint=_TYPE_HINT if takes_types else _COLLECTION_HINT)
    return text
