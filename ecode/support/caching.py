"""`cached_property` without a lock, as Python has it from version 3.12 on.

Python 3.11 gives each such property one lock for all instances of its class. A child that is forked while another
thread computes the property would wait for that lock forever.
"""

import functools
import sys
from contextlib import nullcontext
from typing import TYPE_CHECKING

__all__ = ["cached_property"]

if TYPE_CHECKING or sys.version_info >= (3, 12):
    from functools import cached_property
else:

    class cached_property(functools.cached_property):  # noqa: N801
        def __init__(self, func: object) -> None:
            super().__init__(func)
            self.lock = nullcontext()
