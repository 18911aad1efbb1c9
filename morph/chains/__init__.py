"""Turns the plan of a format into a *chain*: programs that run in a row, each on the output of the one before.

A plan says which steps each column needs. For the columns that cannot be decoded directly, a `RecordRoute`
(`record_route`) goes through four stages:

1. Drop the nested fields that the programs only pass on, to save time in compiling (`narrowing`).
2. Put the routes of the columns into one chain (`assembly`).
3. If a program of the reader follows, give enumerations and decimals the numbers that it expects (`renumbering`).
4. Cut each program down to the statements that the columns need (`steps`), and trace which nulls of its input make
   which results null (`nulls`; in hand-written code, `null_flags`). A program that would lose the nulls of
   elements is rewritten (`nullable_variants`). A value that a program cannot carry ends the record (`checks`).

Before that, `unknown_names` and `unfit_decimals` put the reader's defaults into the programs. A column that is
decoded directly has the same checks as two bounds (`stored_range`).

Say that version 2 has replaced `area` and `metres`:

>>> from ecode.types import FLOAT64, Field, Pointer, record
>>> from morph.chains.assembly import assemble_chain
>>> from morph.chains.record_route import NamedProgram, RecordRoute
>>> from morph.chains.steps import route_to_steps
>>> from morph.history import History
>>> from morph.planning.planner import FormatPlanner
>>> from morph.planning.reader import ReaderSpec
>>> from morph.transforms import Transform, TransformGraph
>>> old = record("plot", [Field("area", FLOAT64), Field("metres", FLOAT64)])
>>> new = record("plot", [Field("side", FLOAT64), Field("km", FLOAT64)])
>>> step = Transform("v2", "v1", "{\\n    old.area = new.side * new.side;\\n    old.metres = new.km * 1000;\\n}")
>>> graph = TransformGraph({"v1": old, "v2": new}, [step])
>>> plan = FormatPlanner(History(graph), ReaderSpec(read=("v1", "v2"))).plan("v2").plan
>>> route = RecordRoute(plan=plan, steps={step: NamedProgram("v2 -> v1", graph.program(step))})

The chain for `area` has one program. It no longer computes `metres`. If a sender stores `side` with nulls, of which
the step knows nothing, then `area` is null with it:

>>> from morph.analysis.assignments import program_to_writes
>>> stored = record("plot", [Field("side", Pointer(FLOAT64)), Field("km", FLOAT64)])
>>> (running,) = route_to_steps(stored, assemble_chain(route, [("area",)]), ["area"], fills_columns=True)
>>> running.name, [write.path for write in program_to_writes(running.program.checked)]
('v2 -> v1', [('area',)])
>>> [cause.path for cause in running.absences["area",]]
[('side',)]
"""
