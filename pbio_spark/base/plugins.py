"""What the core takes from channels and connectors, which it never imports.

A module is loaded only when an option names its kind of source or store, so a job on files loads none of them.
"""

from importlib import import_module
from typing import Any

_HOMES = {
    "ChannelTable": "pbio_spark.channels.table.table",
    "suggest_channels": "pbio_spark.channels.table.log",
    "Modulator": "pbio_spark.channels",
    "SERVICES": "pbio_spark.channels",
    "parse_address": "pbio_spark.connectors.kafka.address",
    "shared_store": "pbio_spark.connectors.kafka.store",
}


def load_plugin(name: str) -> Any:
    """Return the class, function or table of that name."""
    return getattr(import_module(_HOMES[name]), name)
