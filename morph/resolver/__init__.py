"""`resolve`, the public route finder: which wanted type a record of a format can reach, and by which transforms.

No read comes here. A read fills each column by its own route (`morph.planning`), whereas `resolve` answers with one
route that the caller can run. Both have `morph.matcher` choose among their candidates.

>>> from ecode.types import INT32, Field, record
>>> from morph.transforms import Transform, TransformGraph
>>> old = record("load", [Field("average", INT32)])
>>> new = record("load", [Field("total", INT32), Field("cpus", INT32)])
>>> back = Transform("v2", "v1", "{ old.average = new.total / new.cpus; }")
>>> print(resolve("v2", {"mine": old}, TransformGraph({"v1": old, "v2": new}, [back])).explain())
load v2 reaches mine through v1: a perfect match
     wanted  from  transforms  diff  Mr
  *  mine    v1    1           0     0.00  perfect
     mine    v2    0           2     1.00  Mr over the threshold

resolver  `resolve` and `Resolver`, which ask the three others
paper     Algorithm 2 of *Morphable Messaging*: the search over written transforms
as_read   takes the route of a read instead, where the steps of a history do better
ffs_rule  the choice of the FFS library, for the policy `FFS`
"""

from morph.resolver.resolver import Resolver as Resolver
from morph.resolver.resolver import resolve as resolve
