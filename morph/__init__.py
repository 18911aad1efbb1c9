"""MaxMatch: which record type a record can reach, by which transforms, and why.

    >>> from ecode.types import FLOAT64, INT32, Field, record
    >>> from morph import Transform, TransformGraph, resolve
    >>> old = record("reading", [Field("id", INT32), Field("celsius", FLOAT64)])
    >>> new = record("reading", [Field("id", INT32), Field("kelvin", FLOAT64)])
    >>> back = Transform("v2", "v1", "{ old.id = new.id; old.celsius = new.kelvin - 273.15; }")
    >>> answer = resolve("v2", {"wanted": old}, TransformGraph({"v1": old, "v2": new}, [back]))
    >>> answer.reached, answer.comparison.is_perfect
    ('v1', True)

From the smallest question to the largest:

    errors         errors and problems
    type_names     the names of types in messages
    graphs         searches in directed graphs
    units          the units of fields, and whether two are one; `spellings` reads them, `measures` sizes them
    policy         thresholds, weights, limits; those of the paper and of FFS
    comparison     how well one record type can replace another: Algorithm 1
    field_map      which field fills which, defaults, dropped fields
    grafts         a record type with fields of others
    twins          record types that differ only in how they store nulls; `in_place` is how programs see them
    refusals       how a generated program ends a record; `places` is the text of its fields
    effects        what transforms do to each field; from `analysis` and `linear`
    shortform      a program from what changes, and its inverse
    stored_steps   repairs of the programs that formats store
    transforms     E-code between formats, as a graph
    suspects       what probably gives a wrong value in a user's code
    meanings       when two fields mean the same
    grouping       which formats are one version (`versions`), and share a type (`shapes`)
    history        the versions in a graph, their numbers and their steps
    resolution     an answer, as a value; `explain` shows it
    matcher        MaxMatch: the best pair of two sets of record types; reads, `maxmatch` and `resolve` share it
    evolution      how record types change: edits, renames, lineages, scores
    planning       how each format fills a reader's columns; every read goes through it
    compatibility  what old readers lose by that plan
    chains         the programs that run for some columns of a plan
    resolver       the public route finder, `resolve`; no read goes through it
    deprecated     what only programs for earlier releases use, with `deprecation`

The package knows record types and E-code, but no bytes, no Arrow and no Spark. This module imports its exports at first
use, so that policies and answers stay light.
"""

from typing import TYPE_CHECKING

from ecode.support.exports import lazy_exports

if TYPE_CHECKING:
    from morph.comparison.convertible import field_fits as field_fits
    from morph.comparison.differences import Comparison as Comparison
    from morph.comparison.differences import compare as compare
    from morph.comparison.differences import diff as diff
    from morph.comparison.differences import mismatch_ratio as mismatch_ratio
    from morph.comparison.differences import weight as weight
    from morph.deprecated import answer_from_json as answer_from_json
    from morph.deprecated import policy_named as policy_named
    from morph.errors import MorphError as MorphError
    from morph.errors import Problem as Problem
    from morph.evolution.edits import EditScript as EditScript
    from morph.evolution.edits import edit_script as edit_script
    from morph.evolution.lineages import Lineage as Lineage
    from morph.evolution.lineages import lineage as lineage
    from morph.evolution.renames import suspected_renames as suspected_renames
    from morph.evolution.score_matrix import Scores as Scores
    from morph.evolution.score_matrix import scores as scores
    from morph.field_map import FieldSource as FieldSource
    from morph.field_map import StructMap as StructMap
    from morph.field_map import map_fields as map_fields
    from morph.matcher import maxmatch as maxmatch
    from morph.policy import FFS as FFS
    from morph.policy import PAPER as PAPER
    from morph.policy import Criterion as Criterion
    from morph.policy import Policy as Policy
    from morph.policy import Rule as Rule
    from morph.resolution import Candidate as Candidate
    from morph.resolution import Rejection as Rejection
    from morph.resolution import Resolution as Resolution
    from morph.resolver import Resolver as Resolver
    from morph.resolver import resolve as resolve
    from morph.transforms import Key as Key
    from morph.transforms import Route as Route
    from morph.transforms import Transform as Transform
    from morph.transforms import TransformGraph as TransformGraph
    from morph.transforms import compile_transform as compile_transform
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
