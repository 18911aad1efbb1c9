"""`Decoders`: the converter of each format in a file, and one decoder for all formats that are decoded alike."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

from morph import Rejection
from pbio_spark.engine.columns import AnyDecoder, Plan, SharedPlans
from pbio_spark.engine.pushdown.predicates import TRUE
from pbio_spark.engine.reading.plan import ReadPlan
from pbio_spark.engine.reading.prefilter import PrefilterDecoder
from pbio_spark.engine.reading.walking.bounds import predicate_to_bounds
from pbio_spark.engine.reading.walking.sweep import Lane
from pbio_spark.formats import Format

if TYPE_CHECKING:
    from ecode.outcome import Statics
    from pbio_spark.engine.columns import AnyConverter

KeptDecoders: TypeAlias = dict[tuple[int, ...], AnyDecoder]
"""Decoders by the identities of their converters' parts. They must not outlive those converters."""


class Decoders:
    """The decoders of one file's records, by the number of their format; made when the first record needs them."""

    def __init__(self, plan: ReadPlan, name: str, kept: KeptDecoders | None = None) -> None:
        """
        Args:
            name: of the file.
            kept: the decoders of the plan's converters that earlier files have made; this one adds to them.
        """
        self._plan, self._name = plan, name
        self._converters: dict[int, AnyConverter | Rejection] = {}
        self._own: KeptDecoders = {}
        self._shared: SharedPlans | None = None
        self.is_ordered = plan.selection.request is not None and plan.selection.request.context.ordered
        self._kept = self._own if kept is None or self.is_ordered else kept  # State begins anew in each file.
        converters = (converter for converter in plan.converters.values() if not isinstance(converter, Rejection))
        given = (converter.programs.statics for converter in converters if converter.programs)
        self._state: Statics = next((statics for statics in given if statics is not None), {})

    def find(self, number: int, form: Format) -> AnyDecoder | Rejection:
        """The decoder of a format, which other formats may share. Raises what `compile_converter` raises."""
        converter = self._converters.get(number)
        if converter is None:
            converter = self._converters[number] = self._converter(form)
        if isinstance(converter, Rejection):
            return converter
        is_planned = converter is self._plan.converters.get(form.id)
        stages = self._plan.prefilters.get(form.id, ()) if is_planned else ()
        key = (*converter.sharing_key, *(id(stage.compiled) for stage in stages))
        decoder = self._own.get(key) or self._kept.get(key)
        if decoder is None:
            decoder = converter.decoder(self._plan.limits.most_bytes)
            decoder = PrefilterDecoder(stages, decoder) if stages else decoder
            (self._kept if is_planned else self._own)[key] = decoder
        return decoder

    def find_lane(self, number: int, form: Format) -> Lane | None:
        """For a format that can be swept, unless prefilters would spare more. It compiles nothing."""
        plan = self._plan
        converter = self._converters.get(number) or plan.find_converter(form)
        if isinstance(converter, Rejection | None):
            return None
        key, decoder = form.id, self.find(number, form)
        assert not isinstance(decoder, Rejection)
        predicate = plan.pushdown.predicate if plan.pushdown is not None and key in plan.stored else TRUE
        bounds = () if converter.plan is None else tuple(predicate_to_bounds(predicate, converter.plan))
        is_prefiltered = not bounds and any(stage.is_ahead for stage in plan.prefilters.get(key, ()))
        return None if is_prefiltered or decoder.find_stepper() is None else Lane(decoder, bounds)

    def rejection(self, number: int) -> Rejection | None:
        """Why records of a format reach no wanted type; None if they do, or none has been met."""
        converter = self._converters.get(number)
        return converter if isinstance(converter, Rejection) else None

    def plan(self, number: int) -> Plan | None:
        """The plan of the columns of a format that no program computes, if any record of it has been met."""
        converter = self._converters.get(number)
        return None if converter is None or isinstance(converter, Rejection) else converter.direct_plan

    def route(self, number: int) -> str | None:
        """How records of a format are read; None if none has been."""
        converter = self._converters.get(number)
        return None if converter is None or isinstance(converter, Rejection) else converter.route

    def target(self, number: int) -> str | None:
        """The wanted type that records of a format reach; None if none has been read, or none is wanted by name."""
        converter = self._converters.get(number)
        return None if converter is None or isinstance(converter, Rejection) else converter.target

    def _converter(self, form: Format) -> AnyConverter | Rejection:
        plan = self._plan
        planned = plan.converters.get(form.id)
        converter = planned if isinstance(planned, Rejection) else plan.find_converter(form)
        if converter is None:
            from pbio_spark.engine.reading.planner import plan_in_task  # which most tasks never need

            self._plan, converter, self._shared = plan_in_task(plan, form, self._name, self._shared)
        if isinstance(converter, Rejection) or converter.programs is None:
            return converter
        if self.is_ordered and converter.programs.statics is None:
            from pbio_spark.engine.columns import with_state  # It loads the compiler of E-code.

            # One state for records of all formats.
            converter = with_state(converter, self._state)
        return converter
