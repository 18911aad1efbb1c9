"""The Python workers of our sources, as the operating system sees them."""

from contextlib import suppress

import psutil

OF_TASKS = "pyspark.worker"


def find_scan_files(process):
    """The files that a JVM or a worker has open for its scans."""
    with suppress(psutil.Error):
        return [file.path for file in process.open_files() if "/pbio-scan-" in file.path]
    return []


def find_workers(kind=None):
    """The workers below this process, without the daemons that fork them. `kind` is the module that they run."""
    found = set()
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):
            command = process.cmdline()
            is_worker = "pyspark.daemon" in command and process.parent().cmdline() == command
            if is_worker and kind in (None, command[-1]) and "PBIO_SPARK_WORKER" in process.environ():
                found.add(process)
    return found
