"""The typed tree: names are resolved, every expression has its type, every conversion is a node.

    places.py       variables, and where a value lives: a variable, a parameter's field, an element, a pointer's target
    expressions.py  what computes a value
    statements.py   what a program does, and the program
    walking.py      walking and rewriting the tree; questions about its places

An engine needs no typing rule: both operands of `Arithmetic` and `Compare` have one type, and an assigned value has the
type of its place.
"""

from ecode.typed.expressions import AddressOf as AddressOf
from ecode.typed.expressions import Arithmetic as Arithmetic
from ecode.typed.expressions import Assign as Assign
from ecode.typed.expressions import Call as Call
from ecode.typed.expressions import Character as Character
from ecode.typed.expressions import Choice as Choice
from ecode.typed.expressions import Compare as Compare
from ecode.typed.expressions import CompoundAssign as CompoundAssign
from ecode.typed.expressions import Constant as Constant
from ecode.typed.expressions import Convert as Convert
from ecode.typed.expressions import CopyRecord as CopyRecord
from ecode.typed.expressions import Expression as Expression
from ecode.typed.expressions import Invert as Invert
from ecode.typed.expressions import Logical as Logical
from ecode.typed.expressions import Negate as Negate
from ecode.typed.expressions import Not as Not
from ecode.typed.expressions import PointerAdd as PointerAdd
from ecode.typed.expressions import PointerDifference as PointerDifference
from ecode.typed.expressions import Present as Present
from ecode.typed.expressions import Read as Read
from ecode.typed.expressions import Sequence as Sequence
from ecode.typed.expressions import StringPointer as StringPointer
from ecode.typed.expressions import Unset as Unset
from ecode.typed.places import ATTR_LIST as ATTR_LIST
from ecode.typed.places import Element as Element
from ecode.typed.places import FieldOf as FieldOf
from ecode.typed.places import Local as Local
from ecode.typed.places import Opaque as Opaque
from ecode.typed.places import Parameter as Parameter
from ecode.typed.places import Place as Place
from ecode.typed.places import Structs as Structs
from ecode.typed.places import Target as Target
from ecode.typed.places import Typed as Typed
from ecode.typed.places import ValueType as ValueType
from ecode.typed.places import Variable as Variable
from ecode.typed.statements import Block as Block
from ecode.typed.statements import Break as Break
from ecode.typed.statements import Continue as Continue
from ecode.typed.statements import Counted as Counted
from ecode.typed.statements import Declare as Declare
from ecode.typed.statements import Evaluate as Evaluate
from ecode.typed.statements import Goto as Goto
from ecode.typed.statements import If as If
from ecode.typed.statements import Jump as Jump
from ecode.typed.statements import Label as Label
from ecode.typed.statements import Loop as Loop
from ecode.typed.statements import Return as Return
from ecode.typed.statements import StateMachine as StateMachine
from ecode.typed.statements import Statement as Statement
from ecode.typed.statements import TypedProgram as TypedProgram
from ecode.typed.walking import children as children
from ecode.typed.walking import is_of_input as is_of_input
from ecode.typed.walking import place_text as place_text
from ecode.typed.walking import pointed_variables as pointed_variables
from ecode.typed.walking import rewritten as rewritten
from ecode.typed.walking import root as root
from ecode.typed.walking import static_path as static_path
from ecode.typed.walking import value_text as value_text
from ecode.typed.walking import walk as walk
