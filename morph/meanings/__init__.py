"""Decides when two fields mean the same.

Where a step computes a field, its values pass by name only if the steps are shown to change nothing.

table     `MeaningTable`: each field of each version as a linear function of a root
links     the fields that one step is proven to copy, scale or convert
trials    tries a claim that the links do not prove, on sample values
descents  runs steps on such values, which `morph.analysis.samples` gives
frozen    the guesses of release 1.5.0, which decide IDs and numbers
"""
