"""Gives the programs of a compiled converter their parameters, their state and the results of sampled services.

Converters are immutable, so each `with_` function returns a copy. Nothing is compiled again.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from copy import deepcopy
from dataclasses import replace
from typing import Any

from ecode.outcome import Statics
from pbio_spark.engine.columns.decode.converter import Converter
from pbio_spark.engine.columns.programs.converter import AnyConverter, FilterConverter
from pbio_spark.engine.columns.programs.pipeline import Programs


def with_parameters(converter: AnyConverter, block: Mapping[str, Any]) -> AnyConverter:
    """Return the converter with other values in the parameter block of its programs.

    Args:
        block: plain values by field (see `ecode.semantics.values`). What it leaves out is zero, and a size field the
            length of its array.

    Raises:
        ecode.ParameterError: a value does not fit its field, or there is no such field.
    """
    return _with_programs(converter, lambda programs: programs.with_block(block))


def with_state(converter: AnyConverter, statics: Statics) -> AnyConverter:
    """Return a converter whose programs read their state from a dict, and update it in place.

    Each record changes the state once, in order. After `decode`, the dict reflects the records that were returned, and
    none that were left for the next call. A record on which a program traps changes nothing. A record that turns out
    bad after its program ran does, for example if its string is not text. If reading fails, the dict may reflect a
    batch that nobody got, so keep a copy.

    Args:
        statics: the values by name (see `statics_of`); a missing one has its initial value. Converters of several
            formats may share the dict, if they decode one after another.
    """
    if isinstance(converter, Converter):
        return converter
    return replace(converter, programs=replace(converter.programs, statics=statics))


def with_samples(converter: AnyConverter, samples: Mapping[str, float]) -> AnyConverter:
    """Return the converter with other results of its sampled services (see `ecode.Function.is_sampled`).

    Decoding raises ecode.ParameterError where one is missing.
    """
    return _with_programs(converter, lambda programs: replace(programs, samples=samples))


def _with_programs(converter: AnyConverter, change: Callable[[Programs], Programs]) -> AnyConverter:
    if isinstance(converter, Converter):
        return converter
    if isinstance(converter, FilterConverter):
        inner = _with_programs(converter.inner, change)
        assert not isinstance(inner, FilterConverter)
        converter = replace(converter, inner=inner)
    return replace(converter, programs=change(converter.programs))


def samples_of(converter: AnyConverter) -> frozenset[str]:
    """Return the sampled services that a converter's programs call."""
    if isinstance(converter, Converter):
        return frozenset()
    inner = samples_of(converter.inner) if isinstance(converter, FilterConverter) else frozenset()
    return inner | converter.programs.program.event.samples.keys()


def statics_of(converter: AnyConverter) -> Statics:
    """Return the state of a converter's programs before the first record: static variables, and the record `state`.

    Where there are both a filter and a transform, their static variables are `filter.n` and `transform.n`.
    """
    return {} if isinstance(converter, Converter) else deepcopy(dict(converter.programs.initial))
