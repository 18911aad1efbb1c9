"""The public surface of the release that is imported: each name, command, option and error code with its facts."""

import enum
import inspect
import json
import re
import tomllib
from collections import ChainMap
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import typer.main

import pbio_spark
from pbio_spark.formats.c.header import CLists
from pbio_spark.tables.options import keywords

PACKAGES = ("pbio_spark", "ecode", "morph")
TREE = Path(pbio_spark.__file__).parents[1]
REQUIRED = "requires "
"""Begins the only facts that a later release may drop, and may not add."""


def public_names():
    """What the packages export, and what the manual and the notebooks import from anywhere."""
    exporting = filter(find_spec, (*PACKAGES, "pbio_spark.functions", "pbio_spark.testing"))
    names = {f"{module}:{name}" for module in exporting for name in import_module(module).__all__}
    for page in (TREE / "README.md", *TREE.glob("docs/**/*.md"), *TREE.glob("notebooks/*.ipynb")):
        text = page.read_text("utf-8")
        for module, listed in re.findall(rf"from ((?:{'|'.join(PACKAGES)})[\w.]*) import (\w+(?:, \w+)*)", text):
            names |= {f"{module}:{name}" for name in listed.split(", ")}
        names |= {f"pbio_spark.explore:{name}" for name in re.findall(r"\bexplore\.(\w+)\(", text)}
    return names


def signature_facts(thing):
    is_ours = str(getattr(thing, "__module__", "")).startswith(PACKAGES)
    if not (is_ours and callable(thing)) or isinstance(thing, enum.EnumType):
        return
    if thing.__init__ is Exception.__init__:  # Python has no signature for it
        return
    for place, one in enumerate(inspect.signature(thing).parameters.values()):
        if keys := re.fullmatch(r"Unpack\[(\w+)\]", str(one.annotation)):
            homes = (vars(inspect.getmodule(home)) for home in (pbio_spark.Modulator, CLists, keywords, thing))
            yield from ChainMap(*homes)[keys[1]].__annotations__
        if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            yield one.kind.description
        elif one.name != "self":
            if one.kind != one.POSITIONAL_ONLY:
                yield one.name
            if one.kind != one.KEYWORD_ONLY:
                yield f"{one.name} at {place}"
            if one.default is one.empty:
                yield REQUIRED + one.name
            elif (type(one.default) in (bool, int, float) or isinstance(one.default, str)) and " " not in str(
                one.default
            ):
                yield f"{one.name}={one.default}"


def name_facts(name):
    module, _, attribute = name.partition(":")
    try:
        thing = getattr(__import__(module, fromlist=[attribute]), attribute)
    except ImportError, AttributeError:
        return
    is_exported = module in PACKAGES and attribute in import_module(module).__all__
    yield name, ["exported"] * is_exported + [*signature_facts(thing)]
    if attribute == "PbioDataSource":  # Only Spark uses its members.
        return
    for base in inspect.getmro(thing) if inspect.isclass(thing) else ():
        for member in {*vars(base), *inspect.get_annotations(base)}:
            if base.__module__.startswith(PACKAGES) and not member.startswith("_"):
                yield f"{name}.{member}", [*signature_facts(getattr(thing, member, None))]


def command_facts(words, command):
    facts, place = [], 0
    for one in command.params:
        is_argument = one.param_type_name == "argument"
        flags = [f"argument {(place := place + 1)}"] if is_argument else [*one.opts, *one.secondary_opts]
        facts += flags + [REQUIRED + flags[0]] * one.required
    yield f"command {words}", facts
    for verb, below in getattr(command, "commands", {}).items():
        yield from command_facts(f"{words} {verb}", below)


def option_facts():
    """From the generated page, since the table in the code moves between releases."""
    (page,) = TREE.glob("docs/**/options.md")
    for line in page.read_text("utf-8").splitlines():
        if line.startswith("| `"):
            name, _, default, values, applies = (cell.strip() for cell in line.split("|")[1:-1])
            words = re.findall(r"`(\w+)`", values) if values.startswith("`") else []
            facts = words + [f"default {default.strip('`')}"] * bool(default)
            of_pbio, _, of_bp5 = applies.partition("bp5: ")
            for scopes, which in ((of_pbio, ""), (of_bp5, " of BP5 folders, format `bp5`")):
                for scope in re.findall(r"\w+", scopes):
                    yield f"option {name.strip('`')} ({scope}{which})", facts


def surface(names):
    project = tomllib.loads((TREE / "pyproject.toml").read_text())["project"]
    found = {"extras": sorted(project["optional-dependencies"]), **dict(option_facts())}
    for name in names:
        found.update(name_facts(name))
    for program, entry in project["scripts"].items():
        found.update(command_facts(program, typer.main.get_command(import_module(entry.partition(":")[0]).app)))
    return found | {f"error {code}": [] for package in PACKAGES for code in import_module(f"{package}.errors").CODES}


if __name__ == "__main__":
    lines = (f"{json.dumps(name)}: {json.dumps(facts)}" for name, facts in sorted(surface(public_names()).items()))
    print("{", ",\n".join(lines), "}", sep="\n")
