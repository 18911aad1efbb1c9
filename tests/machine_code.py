"""Which tests read small inputs by machine code.

The product runs the kernels for a small input as plain Python, because compiling them would take longer. Tests read in
the same way. The exceptions compile for any input, so that machine code is tested on small inputs too:

* the tests of the folders in `FOLDERS`, which also read the golden files;
* those with the marker `machine_code`, such as the first seed of each model;
* all tests, if `PBIO_MACHINE_CODE` or `PBIO_LONG` is set.

This concerns only the process of the test. Spark's workers and other children always read as users do.
"""

import os
from pathlib import Path

import pytest

from ecode.native import lazy
from tests.selection import LONG

FOLDERS = [Path(__file__).with_name(name) for name in ("ecode", "engine", "ffs", "guarded")]
EVERYWHERE = LONG or bool(os.environ.get("PBIO_MACHINE_CODE"))

PRODUCT_THRESHOLD = lazy.FEW_BYTES


@pytest.hookimpl(tryfirst=True)  # so that the test's fixtures read in the same way
def pytest_runtest_setup(item):
    is_in_folder = any(map(item.path.is_relative_to, FOLDERS))
    compiles_all = EVERYWHERE or is_in_folder or item.get_closest_marker("machine_code")
    lazy.FEW_BYTES = 0 if compiles_all else PRODUCT_THRESHOLD
