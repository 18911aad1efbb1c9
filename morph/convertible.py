"""The deprecated home of `morph.field_fits`."""

from morph.comparison.convertible import CONVERTIBLE, SAME_KIND, field_fits

__all__ = ["field_fits", "CONVERTIBLE", "SAME_KIND"]
