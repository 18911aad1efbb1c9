"""Compiles the route of a format into a converter, whose shape depends on the programs that must run.

no column needs a program       Converter
transforms compute columns      ProgramConverter of one group, with all other columns `beside` it
the reader has a filter         FilterConverter around either of those
the reader has a transform      ProgramConverter with everything in one kernel, including the filter
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

import ecode
from ecode import Mode, Param
from ecode.columns import BatchProgram
from ecode.support.remedies import recall_hint
from ecode.types import Record
from morph.chains.assembly import assemble_chain
from morph.chains.checks import make_room
from morph.chains.narrowing import narrow
from morph.chains.record_route import RecordRoute
from morph.chains.steps import ChainStep, route_to_steps, with_presence
from morph.effects import programs_to_effects, unwritten_paths
from morph.refusals import declare_types
from morph.units import Path
from pbio_spark.base.errors import PbioError
from pbio_spark.engine.columns.decode.compiled import SharedPlans
from pbio_spark.engine.columns.decode.converter import Converter
from pbio_spark.engine.columns.programs.arguments import samples_of, with_samples
from pbio_spark.engine.columns.programs.binding import WireBinding
from pbio_spark.engine.columns.programs.converter import AnyConverter, FilterConverter, ProgramConverter
from pbio_spark.engine.columns.programs.direct import ColumnGroup, split_columns
from pbio_spark.engine.columns.programs.excluded import NOTHING_EXCLUDED
from pbio_spark.engine.columns.programs.filter_bounds import program_to_block_filter
from pbio_spark.engine.columns.programs.inputs import hops_before, prepare_program, reporting_gaps
from pbio_spark.engine.columns.programs.output import ProgramOutput
from pbio_spark.engine.columns.programs.pipeline import FILTER, TRANSFORM, Programs
from pbio_spark.engine.columns.programs.stored_text import adapt_steps
from pbio_spark.formats import Format
from pbio_spark.formats.arrow.mapping import ColumnSpec
from pbio_spark.formats.arrow.names import Names


def route_to_converter(
    form: Format, route: RecordRoute, spec: ColumnSpec, shared: SharedPlans, *, fused: bool
) -> AnyConverter:
    """Compile a route. Direct columns get fused kernels on request, or if those are in the cache.

    Raises what `format_to_plan` raises, PBIO_INCOMPATIBLE_TYPE, and ecode.NotCompilable if the programs of the
    route are too much for one kernel.
    """
    try:
        inner = None if route.transform is not None else _compile_columns(form, route, spec, shared, fused=fused)
        if inner is not None and route.filter is None:
            return inner
        return _compile_reader(form, route, spec, inner)
    except ecode.ParameterError as error:
        raise PbioError(
            "PBIO_INCOMPATIBLE_TYPE", error.message, format=form.name, hint=recall_hint(error) or None
        ) from error


def _compile_reader(
    form: Format, route: RecordRoute, spec: ColumnSpec, inner: Converter | ProgramConverter | None
) -> FilterConverter | ProgramConverter:
    """Put the reader's filter before `inner`. Without `inner`, the reader's transform makes the columns."""
    if inner is not None:
        programs, _ = _reader_pipeline(form, route, {FILTER: route.filter}, spec)
        return FilterConverter(inner, programs, route.text, route.target)
    assert route.transform is not None
    programs, made = _reader_pipeline(form, route, {FILTER: route.filter, TRANSFORM: route.transform}, spec)
    output = ProgramOutput(made, route.fill(spec))
    return _validated(ProgramConverter(programs, output, route.text, route.target))


def _compile_columns(
    form: Format, route: RecordRoute, spec: ColumnSpec, shared: SharedPlans, *, fused: bool
) -> Converter | ProgramConverter:
    """Compile the converter of the columns, which runs transforms only for those that they compute."""
    columns = split_columns(form, route, spec)
    direct = Converter(form, shared.compiled(columns.plan, fused=fused), route.text, route.target)
    if not columns.computed:
        return direct
    first, *others = (_compile_group(form, route, group) for group in columns.computed)
    beside: tuple[Converter | ProgramConverter, ...] = (*others, direct) if columns.plan.schema else tuple(others)
    return replace(first, beside=beside, schema=spec.schema, resized=route.plan.resized if route.plan else frozenset())


@reporting_gaps()
def _compile_group(form: Format, route: RecordRoute, group: ColumnGroup) -> ProgramConverter:
    """Compile the statements of a route's transforms that one group of columns needs."""
    route = assemble_chain(narrow(route, group.fields), group.fields)
    fields = {path[0] for path in group.fields}
    assert route.reached is not None
    steps = route_to_steps(form.record, route, fields, fills_columns=True, parts=group.leaves)
    output_type = _output_type(steps[-1].program)  # This may be a nullable variant of the type reached.
    steps, presence = with_presence(steps, fields)
    unwritten = unwritten_paths(programs_to_effects(route.programs), route.reached)
    output = ProgramOutput(output_type, group.spec, unwritten, presence, route.plan.made_maps if route.plan else ())
    programs = _compile_pipeline(form, steps, len(steps), group.spec.presentation.codec, {}, has_output=True)
    return _validated(ProgramConverter(programs, output, route.text, route.target, is_optional=group.is_optional))


def _validated(converter: ProgramConverter) -> ProgramConverter:
    """Decode an empty batch, so that impossible columns are refused on the driver and `unfilled` is known."""
    sampled = with_samples(converter, dict.fromkeys(samples_of(converter), 0.0))
    sampled.decoder().decode(np.empty(0, np.int64), np.empty(0, np.int64))
    return converter


def _reader_pipeline(
    form: Format, route: RecordRoute, programs: Mapping[str, ecode.Program | None], spec: ColumnSpec
) -> tuple[Programs, Record]:
    """Compile the reader's programs behind the transforms that they need. Return also the type that the last writes."""
    given = {name: program for name, program in programs.items() if program is not None}
    transforms = hops_before(list(given.values()), form.record, route, Names(spec.aliases))
    steps = [*transforms]
    for name, program in given.items():
        unwanted = _list_unselected(program, spec)
        steps.append(ChainStep(name, prepare_program(program, form.record, route, transforms, unwanted), {}))
    codec, has_output = spec.presentation.codec, TRANSFORM in programs
    pipeline = _compile_pipeline(
        form,
        steps,
        len(transforms),
        codec,
        spec.aliases,
        has_output=has_output,
        first_written=next(iter(given.values())),
    )
    return pipeline, _output_type(steps[-1].program)


def _list_unselected(program: ecode.Program, spec: ColumnSpec) -> list[Path]:
    """List the fields that a reader's program writes for columns that the query leaves out."""
    selected = {name.lower() for name in (*spec.schema.names, *spec.aliases.values())}
    fields = _output_type(program).fields
    return [(field.name,) for field in fields if not (field.notes.hidden or field.name.lower() in selected)]


def _compile_pipeline(
    form: Format,
    steps: Sequence[ChainStep],
    transform_count: int,
    codec: str,
    aliases: Mapping[str, str],
    *,
    has_output: bool,
    first_written: ecode.Program | None = None,
) -> Programs:
    """Compile steps into one kernel. The first `transform_count` are transforms between versions.

    Args:
        first_written: the first of the reader's programs as it is written, whose comparisons may rule out blocks.
    """
    steps = adapt_steps(steps, codec)
    names = Names(aliases)
    step_names = [step.name for step in steps]
    # The reader's aliases apply to its programs, and not to the transforms between versions.
    binding = WireBinding(form, _record_type(steps[0].program.params[0]), Names() if transform_count else names)
    # A filter and a transform may have static variables of the same name.
    needs_prefixes = FILTER in step_names and TRANSFORM in step_names
    program = BatchProgram.in_row(
        make_room([step.program for step in steps]),
        binding,
        has_output=has_output,
        morphs=transform_count,
        find=names.find,
        names=[name if needs_prefixes else "" for name in step_names],
        absences=[step.absences for step in steps],
    )
    # Statistics describe stored fields, and a program with state must see every record.
    excluding = NOTHING_EXCLUDED
    if first_written is not None and not transform_count and not program.initial:
        # Flags of nulls hide the comparisons. But an added trap must end its record whether or not blocks are skipped.
        has_traps = steps[0].program.source != first_written.source
        excluding = program_to_block_filter(steps[0].program if has_traps else first_written, form, names)
    sources = tuple(declare_types(step.program.source, _output_type(step.program)) for step in steps)
    return Programs(form, program, tuple(step_names), sources, dict(binding.texts), excluding=excluding).with_block({})


def _output_type(program: ecode.Program) -> Record:
    """Return the type that a program writes, which is that of its first parameter if it has no output."""
    return _record_type(next((p for p in program.params if p.mode is Mode.OUT), program.params[0]))


def _record_type(param: Param) -> Record:
    assert isinstance(param.type, Record)
    return param.type
