"""Other projects have packages called `ecode` and `morph` too, which may shadow or overwrite this project's.

This module imports neither of them, since it runs when they may be the wrong ones.
"""

from __future__ import annotations

import json
import shlex
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from importlib.metadata import Distribution

PACKAGES = ("ecode", "morph")

_PROJECT = "pbio-spark"
_MARK = b"ecode.support.exports"
"""What the `__init__` of both packages imports. The name is in their bytecode too, which a zip file may hold."""


class NameClash(NamedTuple):
    """What is wrong with one of the packages, and what to do."""

    reason: str
    hint: str


def refuse_foreign_packages() -> None:
    """Raise ImportError unless `import ecode` and `import morph` find ours. The command `pbio` exits instead."""
    for package in PACKAGES:
        if not _is_ours(package) and (clash := find_clash(package)) is not None:
            if Path(sys.argv[0] if sys.argv else "").name == "pbio":
                raise SystemExit(f"[PBIO_BAD_SETUP] {clash.reason}\n  hint: {clash.hint}")
            raise ImportError(f"[PBIO_BAD_SETUP] {clash.reason}; {clash.hint}", name=package)


def find_clash(package: str) -> NameClash | None:
    """Whether a package is not ours, or shares its files with another project. Reads all installed metadata."""
    home, spec = Path(__file__).parents[2] / package, find_spec(package)
    origin = Path(spec.origin) if spec is not None and spec.origin else None
    is_shadowed = origin is not None and origin.parent != home and not _is_ours(package)
    owner = _find_owner(origin if origin is not None and is_shadowed else home / "__init__.py")
    apart = "" if owner is None else f"use a virtual environment without {owner}, or run: pip uninstall {owner}"
    whose = "another project" if owner is None else f"the project {owner!r}"
    if is_shadowed:
        hint = apart or "rename it, or take its folder out of PYTHONPATH and the working directory"
        return NameClash(f"{origin}, of {whose}, shadows the package {package!r} of {_PROJECT}", hint)
    if _is_ours(package) and owner is None:
        return None
    hint = f"{apart} && {_reinstall_command()}" if apart else _reinstall_command()
    if _is_ours(package):
        return NameClash(f"{_PROJECT} has overwritten the package {package!r} of {whose}, in {home}", hint)
    harm = "removed" if origin is None else "overwritten"
    return NameClash(f"{whose} has {harm} the package {package!r} of {_PROJECT}, in {home}", hint)


def _is_ours(package: str) -> bool:
    """Whether importing the name would run our `__init__.py`, from a folder or a zip file."""
    spec = find_spec(package)
    if spec is None or spec.origin is None:
        return False
    read = getattr(spec.loader, "get_data", None)  # an import hook may lack it; then nothing speaks against the package
    return read is None or _MARK in read(spec.origin)


def _find_owner(file: Path) -> str | None:
    """The other installed project that lists a file as its own."""
    from importlib.metadata import distributions

    def owns(project: Distribution) -> bool:
        root = Path(str(project.locate_file("")))
        return file.is_relative_to(root) and f"\n{file.relative_to(root)}," in f"\n{project.read_text('RECORD')}"

    return next((project.name for project in distributions() if owns(project) and project.name != _PROJECT), None)


def _reinstall_command() -> str:
    """With the wheel, the checkout or the repository that pip has noted, if it has."""
    from importlib.metadata import distributions

    notes = (project.read_text("direct_url.json") for project in distributions(name=_PROJECT))
    origin = json.loads(next(notes, None) or "{}")
    source = origin.get("url", "WHEEL_OR_CHECKOUT")
    if repository := origin.get("vcs_info"):
        source = f"{repository['vcs']}+{source}@{repository['commit_id']}"
    return f"pip install --force-reinstall --no-deps {shlex.quote(source)}"
