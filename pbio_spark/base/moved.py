"""Keeps the import paths of earlier releases working, for programs and for their pickles.

An old path gives the very module that the new one gives, so a class is never loaded twice:

>>> from pbio_spark.gateways.config import text_to_config
>>> text_to_config.__module__
'pbio_spark.connectors.gateways.config'

Installed jars name `pbio_spark.spark.adapter.relay`, which needs an entry here if it ever moves.
"""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import TYPE_CHECKING, cast

if TYPE_CHECKING:
    from importlib.abc import Loader

_PREFIX = "pbio_spark."

MOVED = {
    "bp5": "connectors.bp5",
    "c_parser": "formats.c_parser",
    "c_sender": "connectors.c_sender",
    "columns": "engine.columns",
    "doubts": "base.doubts",
    "errors": "base.errors",
    "extras": "base.extras",
    "formats.versioning": "versioning",
    "gateways": "connectors.gateways",
    "hints": "base.remedies",
    "kafka": "connectors.kafka",
    "keywords": "base.keywords",
    "markup": "base.markup",
    "name_clashes": "base.name_clashes",
    "options": "tables.options",
    "pushdown": "engine.pushdown",
    "quantities": "base.quantities",
    "reading": "engine.reading",
    "source": "spark",
    "tables.channels": "channels.table",
    "text": "base.text",
    "values": "engine.values",
    "versioning.choice": "versioning.rows.choice",
    "versioning.copied_types": "versioning.rows.copied_types",
    "versioning.evidence": "versioning.rows.evidence",
    "versioning.forks": "versioning.names.forks",
    "versioning.history": "versioning.known",
    "versioning.tags": "versioning.rows.tags",
    "versions": "base.stored_formats",
    "wire.hints": "wire.indexes",
}
"""The new path of each old one. The modules of a package have moved with it."""


def find_new_name(name: str) -> str | None:
    """Return the present name of a module, or None if it has not moved."""
    for old, new in MOVED.items() if name.startswith(_PREFIX) else ():
        if f"{name}.".startswith(f"{_PREFIX}{old}."):
            return _PREFIX + new + name.removeprefix(_PREFIX + old)
    return None


class MovedModules:
    """A finder and loader. It must come first in `sys.meta_path`, or Python would load a submodule anew."""

    def find_spec(self, name: str, _path: object = None, _target: object = None) -> ModuleSpec | None:
        new_name = find_new_name(name)
        if new_name is None or find_spec(new_name) is None:
            return None
        return ModuleSpec(name, cast("Loader", self))

    def create_module(self, _spec: ModuleSpec) -> None:
        """Python makes an empty module, which `exec_module` replaces."""

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(str(find_new_name(module.__name__)))
