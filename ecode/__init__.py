"""E-code: a small C-like language in which receivers of events say what the source should do for them.

    >>> import ecode
    >>> from ecode.types import FLOAT64, Field, record
    >>> stock = record("stock", [Field("price", FLOAT64)])
    >>> program = ecode.compile("{ return input.price > 75.0; }", [ecode.Param("input", stock)])
    >>> program.run({"input": {"price": 76.5}}).returned
    1

How a program is processed, in order:

    types            record types: what parameters look like
    defaults         what a program reads for a field that a record lacks
    environment      what a host hands to a program: parameters, functions, constants
    library          what every program may call: mathematics, strings, attribute lists
    syntax           text -> syntax tree
    syntax_to_typed  syntax tree -> typed tree (`typed`)
    passes           checks and rewrites of the typed tree
    analysis         what can be known before a program runs: whether it ends, what it costs
    interpreter      runs the typed tree: the oracle
    typed_to_numba   typed tree -> the text of a kernel
    native           text -> machine code
    columns          programs over batches of columns
    program          `compile` and `Program`, which tie all of this together
    in_a_row         what programs that run one after another share
    cli              the `ecode` command

All of it uses `semantics` (what C does), `outcome` (what a call leaves), `limits` and `errors`. `support` has the
utilities that `morph` and `pbio_spark` use too.

Record types (`types`) and kernels (`native`) live here although they are not E-code: `morph` and `pbio_spark` use both,
and this package is the one below them (design.md section 3).
"""

from typing import TYPE_CHECKING

from ecode.support.exports import lazy_exports

if TYPE_CHECKING:
    from ecode.analysis.source import check_source as check_source
    from ecode.environment import Function as Function
    from ecode.environment import Mode as Mode
    from ecode.environment import Param as Param
    from ecode.environment import service as service
    from ecode.errors import CompileError as CompileError
    from ecode.errors import CostError as CostError
    from ecode.errors import Diagnostic as Diagnostic
    from ecode.errors import EcodeError as EcodeError
    from ecode.errors import NotCompilable as NotCompilable
    from ecode.errors import ParameterError as ParameterError
    from ecode.errors import Trap as Trap
    from ecode.errors import TrapKind as TrapKind
    from ecode.interpreter.row import Row as Row
    from ecode.interpreter.row import RowOutcome as RowOutcome
    from ecode.library import PRINTF as PRINTF
    from ecode.limits import Limits as Limits
    from ecode.outcome import Keep as Keep
    from ecode.outcome import Outcome as Outcome
    from ecode.outcome import Statics as Statics
    from ecode.program import Program as Program
    from ecode.program import compile as compile  # noqa: A004
else:
    __all__, __getattr__, __dir__ = lazy_exports(__name__)
