"""The exports of a package, each imported at its first use.

A package lists each name once, in the form that type checkers take for an export:

    if TYPE_CHECKING:
        from morph.policy import Policy as Policy
    else:
        __all__, __getattr__, __dir__ = lazy_exports(__name__)
"""

import ast
import gc
import pkgutil
import sys
from collections.abc import Callable
from importlib import import_module
from types import ModuleType


def lazy_exports(package: str) -> tuple[list[str], Callable[[str], object], Callable[[], list[str]]]:
    """`__all__`, `__getattr__` and `__dir__` of a package, from the imports under its `if TYPE_CHECKING`."""
    source = ast.parse(pkgutil.get_data(package, "__init__.py") or b"")  # which also reads a zip file
    block = next(statement for statement in source.body if isinstance(statement, ast.If))
    imports = [statement for statement in block.body if isinstance(statement, ast.ImportFrom)]
    homes = {alias.name: str(statement.module) for statement in imports for alias in statement.names}
    exported = list(homes)

    def find(name: str) -> object:
        if name not in homes:
            from ecode.support.suggest import no_attribute  # which loads difflib

            raise no_attribute(package, name, exported)
        if homes[name] == package:
            return import_module(f"{package}.{name}")
        return getattr(_import_uncollected(homes[name]), name)

    return exported, find, lambda: sorted({*vars(sys.modules[package]), *exported})


def _import_uncollected(name: str) -> ModuleType:
    """Importing makes many objects and no garbage."""
    if name in sys.modules or not gc.isenabled():
        return import_module(name)
    gc.disable()
    try:
        return import_module(name)
    finally:
        gc.enable()
