"""Instances of dataclasses, ctypes structures and structured dtypes -> mappings."""

from __future__ import annotations

import ctypes
import dataclasses
import sys
from typing import Any

import numpy as np

from pbio_spark.formats.python_types import STRUCTURES, ctypes_fields


def as_mapping(value: Any) -> Any:
    """The fields of an instance of a dataclass, a ctypes structure or a structured dtype; any other value itself."""
    if type(value) is dict or isinstance(value, type):
        return value
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, STRUCTURES):
        return {name: _member(getattr(value, name), type_) for name, type_, *_ in ctypes_fields(type(value))}
    is_one = isinstance(value, np.void) or (isinstance(value, np.ndarray) and not value.ndim)
    if is_one and value.dtype.names is not None:
        return {name: value[name][()] if isinstance(value, np.ndarray) else value[name] for name in value.dtype.names}
    return value


def is_text_array(class_: type) -> bool:
    """Whether it is an array in which pandas keeps text, as in the cells of `groupby(...).unique()`."""
    pandas = sys.modules.get("pandas")
    return pandas is not None and issubclass(class_, pandas.arrays.ArrowStringArray | pandas.arrays.StringArray)


def of_text_array(value: Any) -> Any:
    """Such an array as a list, with None for what is missing; any other value itself."""
    return value.to_numpy(object, na_value=None).tolist() if is_text_array(type(value)) else value


def _member(value: Any, type_: type) -> Any:
    """A single `char` is a number, as it is in a table."""
    return ord(value) if type_ is ctypes.c_char else of_ctypes(value)


def of_ctypes(value: Any) -> Any:
    """An array of ctypes as a list or as text, a number of ctypes as a number; any other value itself."""
    if isinstance(value, ctypes.Array) and not hasattr(value, "value"):
        return [of_ctypes(item) for item in value]
    return value.value if isinstance(value, ctypes.Array | ctypes._SimpleCData) else value
