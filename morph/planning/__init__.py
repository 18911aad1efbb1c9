"""Decides where each of a reader's columns gets its values, for the records of each format (docs/versions.md).

A *step* is a transform between two versions, and a *route* is a sequence of steps. Planning has four stages:

1. Find the route from the format to each related version (`routes`).
2. Bind each column to a field of one of these versions, which fixes its meaning (`binding`).
3. Compose the steps to that version. Their effect on the field is the column's source (`sources`).
4. If the reader names types, do stages 2 and 3 for each, and let MaxMatch choose one (`type_match`, `type_choice`).

Say that `length` is in metres in version 1 and in centimetres in version 2, and that a table has records of both:

>>> from ecode.types import FLOAT64, Field, record
>>> from morph.history import History
>>> from morph.planning.planner import FormatPlanner
>>> from morph.planning.reader import ReaderSpec
>>> from morph.transforms import Transform, TransformGraph
>>> old = record("way", [Field("length", FLOAT64)])
>>> new = record("way", [Field("length", FLOAT64), Field("slope", FLOAT64)])
>>> step = Transform("v2", "v1", "old.length = new.length / 100;")
>>> history = History(TransformGraph({"v1": old, "v2": new}, [step]))
>>> decision = FormatPlanner(history, ReaderSpec(read=("v1", "v2"))).plan("v2")

Each column is bound to the oldest version that has its field. So records of version 2 take the step for `length` alone:

>>> for path, source in decision.plan.sources.items():
...     version = decision.binding.references[path]
...     print(f"{path[0]} of {version.key}: {source.effect}; steps: {len(source.route)}")
length of v1: 0.01 * length; steps: 1
slope of v2: a copy of slope; steps: 0

`planner` runs the stages. Its input is in `reader`, and its result in `format_plan`. The other modules serve them:

joining        finds the nearest version for a type that no step links
bypass         compares passing a field by name with running its steps
flaws          finds the steps that must not run
rollbacks      shortens the routes that return to an earlier type
conflicts      reports formats that disagree about a step
columns        matches columns with fields by name and kind
null_room      lets a reader's lists and maps have the nulls that records may bring
padded         finds the arrays that steps pad with nulls
partial_types  takes the fields that a route leaves empty out of a type
scoring        turns MaxMatch's verdict into an answer, and explains a rejection
pins           replaces stages 2 and 3 for a stored schema, whose columns have fixed types (`capacity`)
new_fields     finds the fields that a stored schema lacks
"""
