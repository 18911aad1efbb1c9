"""The deprecated home of `morph.field_fits`."""

from morph.comparison.convertible import field_fits
from morph.policy import CONVERTIBLE, SAME_KIND

__all__ = ["field_fits", "CONVERTIBLE", "SAME_KIND"]
