"""Names given by the user -> names of variables."""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Mapping

from ecode.support.escaping import valid_text
from ecode.support.suggest import did_you_mean, misspelled
from pbio_spark.base.errors import PbioError
from pbio_spark.connectors.bp5.table.options import Bp5Options

log = logging.getLogger("pbio_spark.source")


def resolve(
    asked: Collection[str], known: Iterable[str], options: Bp5Options, *, is_stream: bool, are_columns: bool = False
) -> dict[str, str]:
    """Requested names -> names of variables; unknown names are left out if `onUnfilled` allows it.

    By default a batch allows that only for columns of a schema, unless they look misspelled or none is a variable.

    Raises PBIO_UNFILLED, and PBIO_AMBIGUOUS_NAME for a name that matches several, none of them exactly.
    """
    variables = {valid_text(name): name for name in known}
    folded: dict[str, list[str]] = {}
    for name in variables:
        folded.setdefault(name.lower(), []).append(name)
    resolved: dict[str, str] = {}
    for name in asked:
        near = folded.get(name.lower(), [])
        if name in variables:
            resolved[name] = variables[name]
        elif len(near) == 1:
            resolved[name] = variables[near[0]]
        elif near:
            reason = f"the column {name!r} may be any of {', '.join(map(repr, near))}"
            raise PbioError("PBIO_AMBIGUOUS_NAME", reason, field=name, hint="spell it exactly as one of them")
    unread = variables.keys() - map(valid_text, resolved.values())
    for name in asked:
        if name not in resolved:
            may_come = is_stream or (are_columns and bool(resolved) and not misspelled(name, unread))
            _unfilled(name, variables, options, may_come=may_come)
    return resolved


def _unfilled(name: str, variables: Mapping[str, str], options: Bp5Options, *, may_come: bool) -> None:
    reason = f"no dataset has a variable {name!r}"
    action = options.on_unfilled or ("warn" if may_come else "fail")
    if action == "fail":
        hint = did_you_mean(name, variables) or "rows=variables lists the variables;"
        raise PbioError("PBIO_UNFILLED", reason, field=name, hint=f"{hint} onUnfilled=warn or ignore accepts it")
    if action == "warn":
        log.warning("%s", reason, extra={"code": "PBIO_UNFILLED"})
