"""Optional libraries: `require` imports one, and `install_hint` says how to install it."""

from __future__ import annotations

import importlib
import shlex
from types import ModuleType

from pbio_spark.base.errors import PbioError

EXTRAS = {
    "spark": ("pyspark>=4.0.5", "pandas>=3.1"),
    "connect": ("pyspark[connect]>=4.0.5",),
    "s3": ("s3fs>=2026.9",),
    "azure": ("adlfs>=2026.8", "azure-storage-blob>=12.31"),
    "gcs": ("gcsfs>=2026.12",),
    "hdfs": ("hdfs-native>=0.14.7",),
    "viz": ("matplotlib>=3.11", "pandas>=3.1"),
    "polars": ("polars>=2.2", "cloudpickle>=3.1.2"),
    "duckdb": ("duckdb>=2.0",),
    "bp5": ("blosc2>=4.18", "zfpy>=1.0.1"),
    "c": ("libclang>=18.1.1",),
    "kafka": ("confluent-kafka>=2.16",),
    "testing": ("hypothesis>=6.179",),
}
"""The extras of pyproject.toml, to which a test holds this table. A zip for `--py-files` has no metadata to ask."""


def install_hint(extra: str) -> str:
    """The command that installs the libraries of an extra. It does not name this package, which no index has.

    >>> install_hint("c")
    "pip install 'libclang>=18.1.1'"
    """
    return shlex.join(("pip", "install", *EXTRAS[extra]))


def require(module: str, extra: str) -> ModuleType:
    """The module, which an optional extra installs. Raises PBIO_MISSING_EXTRA.

    >>> require("no_such_library", "viz")
    Traceback (most recent call last):
    pbio_spark.base.errors.PbioError: [PBIO_MISSING_EXTRA] no_such_library is not installed
      hint: pip install 'matplotlib>=3.11' 'pandas>=3.1'
    """
    try:
        return importlib.import_module(module)
    except ImportError:
        raise PbioError("PBIO_MISSING_EXTRA", f"{module} is not installed", hint=install_hint(extra)) from None
