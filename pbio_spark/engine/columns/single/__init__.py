"""One record through the kernels of a converter, in buffers that are prepared once, and from there to Python's values.

    converter  `SingleConverter`: the kernels of a converter, called in turn
    stored     the kernels of a plan with their buffers: the twin of `decode.runner` and `decode.assemble`
    computed   the output of programs: the twin of `programs.output`
    text       `RowText`: the function that makes a row of buffers

Nothing here reports an error. A record that is not plainly good is left to the decoder of batches.
"""
