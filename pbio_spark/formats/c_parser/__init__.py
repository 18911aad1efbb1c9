"""A C or C++ header -> its structs as plain values, laid out by libclang in a child process.

declarations  `CSource`: a header and its compiler; `Declarations`: the result
process       the child process, its limits, and the results that are remembered
front_end     the ways in which a header is tried: as C or C++, with the system's headers or built-in ones
compiler      one way -> a translation unit without errors
doubts        what is not understood in a header, and would change a layout
cursors       a translation unit -> plain values
targets       the flags for a target, and what clang knows of one
standard      the headers of the C and C++ libraries, as far as layouts need them
standard_cpp  those with templates: traits, limits, durations and time points
counted_by    the attribute of a flexible array -> the member that counts it
units         the comment of a member, or the period of a duration -> its unit

Only `declarations`, `process` and `targets` are for the parent. The child imports nothing else of the package but
`errors`, so that it starts quickly.
"""
