"""Makes a new format count as a version that is already known.

A writer often needs a format that no history has yet: the type of `load@2`, but laid out for another machine, or with
room for nulls. Such a format is *bare*, which means that it carries no *steps*, the programs that convert records to an
older version. Readers who meet only this format could not convert its records. So it inherits the steps from a
*carrier*, a format of the same version that has them:

>>> from pbio_spark.formats.evolve import evolve
>>> v1, v2 = {"load": {"n": "int32"}}, {"load": {"m": "int32"}}
>>> carrier = evolve(v1, v2, changes={"n": "m"})
>>> on_sparc = inherit_steps(Format.of(v2, "sparc"), carrier, KnownVersions.of_format(carrier))
>>> on_sparc.id == carrier.id, on_sparc.transforms == carrier.transforms
(False, True)

The first of these that applies decides what the new format gets:

1. Nothing, if its version is the first of its history.
2. A note of the *base*, if its version only adds fields to another known format; and the steps of rule 3, if any.
3. The steps of a carrier that *fits*: one that has the same type, and stores nulls in the same way.
4. Nothing, if its type alone tells readers the version.
5. The steps of another carrier, if these only copy or scale fields, and so keep nulls.
6. A new step to a carrier, which changes nothing.
"""

from __future__ import annotations

from ecode.types import Record
from morph import MorphError, compile_transform
from morph.effects import Computed, programs_to_effects
from morph.transforms import record_to_meaning
from pbio_spark.formats.format import Format
from pbio_spark.formats.history import base_id, prior_ids
from pbio_spark.versioning.known import KnownVersions


def inherit_steps(bare: Format, model: Format, known: KnownVersions) -> Format:
    """Return a format with the layout of `bare`, which readers take for the same version as `model`.

    Args:
        model: any format of the wanted version. Its type differs from that of `bare` at most in how it stores nulls.
        known: the versions among which the carriers are found.
    """
    from pbio_spark.formats.evolve import evolve, with_base, with_transforms

    carriers = known.find_carriers(model)
    if not carriers:
        return known.with_ancestors(bare)

    meaning = record_to_meaning(bare.record)  # This keeps the storage of nulls, and drops the order of fields.
    fitting = [carrier for carrier in carriers if record_to_meaning(carrier.record) == meaning]
    extended_id = base_id(fitting[0] if fitting else carriers[0])
    if extended_id is not None and extended_id in known.by_id:
        stepped = with_transforms(bare, fitting[0].transforms, ()) if fitting else bare
        return known.with_ancestors(with_base(stepped, known.by_id[extended_id]))

    if not fitting and _is_told_by_type(bare.record, model, known):
        return known.with_ancestors(bare)
    donors = fitting or [carrier for carrier in carriers if _keeps_nulls(carrier, bare.record, known)]
    if donors:
        return with_transforms(bare, donors[0].transforms, known.with_ancestors(donors[0]).history)
    return evolve(known.with_ancestors(carriers[0]), bare, changes={})


def _is_told_by_type(record: Record, model: Format, known: KnownVersions) -> bool:
    """Return True if readers take a bare type for the version of `model`, in whichever order they meet the files.

    Several versions may have one type. A bare format then counts as the earliest of them.
    """
    version = known.version_of(model)
    if version is None or known.history.find_version(record) is not version:
        return False
    return all(other is version or version in other.ancestors for other in known.history.equals_of(version))


def _keeps_nulls(carrier: Format, record: Record, known: KnownVersions) -> bool:
    """Return True if the programs of a carrier compile for a type with nulls, and only copy or scale its fields.

    A program that computes anything else from them would take the nulls for zeros.
    """
    if not known.by_id.keys() >= {*prior_ids(carrier)}:
        return False
    try:
        programs = [
            compile_transform(step.ecode, record, known.by_id[step.prior].record) for step in carrier.transforms
        ]
        effects = [effect for program in programs for effect in programs_to_effects([program]).values()]
    except MorphError:
        return False
    return not any(isinstance(effect, Computed) and effect.sources for effect in effects)
