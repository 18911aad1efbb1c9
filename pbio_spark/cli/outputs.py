"""Where a command writes a file by itself."""

import os

from pbio_spark.base.errors import PathNotFoundError, PbioError
from pbio_spark.storage.locations import is_local, locate


def local_output(output: str) -> str:
    """The absolute path of an output that must be on the local disk.

    Raises PBIO_BAD_PATH for other file systems, and PBIO_PATH_NOT_FOUND without the folder above.
    """
    fs, target = locate(output)
    if not is_local(fs):
        raise PbioError(
            "PBIO_BAD_PATH",
            "the output must be on the local disk",
            file=output,
            hint="write a local file and copy it, or write tables with Spark",
        )
    folder = os.path.dirname(target)
    if folder and not os.path.isdir(folder):
        raise PathNotFoundError(
            "PBIO_PATH_NOT_FOUND", "the output's folder does not exist", file=folder, hint="make it first"
        )
    return target
