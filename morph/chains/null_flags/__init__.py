"""Keeps the nulls that hand-written code computes with (docs/internals/decisions/nulls.md).

E-code reads a null as zero. Readers therefore rewrite the code, so that each value that may be null has a *flag*: an
expression that says whether it is. If a record may lack `celsius`:

    output.f = input.celsius * 1.8 + 32;    ->    !present(input.celsius) ? unset(output.f) : output.f = ...;
    if (input.celsius > 50) ...             ->    if (!present(input.celsius) ? 1 / 0 : input.celsius > 50) ...

`keeping.keep_nulls` is the entry. `statements` and `expressions` rewrite the tree, and `places` knows where a null is
found and where one can be stored. `optional_terms` finds the few nulls that count as zero.
`room` then adds the marks that the record types lack. In a step, `morph.handwritten` tells such code from the
statements that `changes` generate, whose nulls `chains.nulls` traces without flags.
"""
