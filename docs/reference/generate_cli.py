"""docs/reference/cli.md: the commands `pbio` and `ecode`, from their help."""

from __future__ import annotations

import inspect
import re
import textwrap
from collections import Counter
from collections.abc import Iterator, Mapping
from enum import EnumType
from typing import Any, Literal, get_args, get_origin, get_type_hints

import typer

from ecode.cli import app as ecode_app
from pbio_spark.cli import app as pbio_app

INTRODUCTION = """\
# Command line

`pbio` inspects, checks and converts files, and manages channels and gateways. `ecode` checks and runs E-code. Neither
starts Spark. Each command shows the text below with `--help`.

A `FILE` may be a folder, a URL such as `s3://bucket/loads` ([storage](../operating.md#storage)), or `-` for
standard input. An option that takes a program or a type also takes `@FILE`. Every command of `pbio` takes
`--storage KEY=VALUE`, once
for each of the options `storage.KEY`.

| exit code | meaning |
| --- | --- |
| 0 | done |
| 1 | an [error](errors.md), on standard error; or a check that failed |
| 2 | wrong usage |
| 141 | the reader of the output has closed it |"""


def cli() -> str:
    """The page."""
    apps = ("pbio", pbio_app), ("ecode", ecode_app)
    commands = dict(pair for name, app in apps for pair in _list_commands(name, typer.main.get_command(app)))
    uses = Counter(row for command in commands.values() for row in _list_arguments(command))
    common = {names: meaning for (names, meaning), count in reversed(uses.most_common()) if count > 1}
    sections = (text for words, command in commands.items() for text in _sections(words, command, common))
    return "\n\n".join([INTRODUCTION, *sections, "## Common arguments", _to_table(sorted(common.items()))]) + "\n"


def _list_commands(words: str, command: Any) -> Iterator[tuple[str, Any]]:
    yield words, command
    for verb, below in sorted(getattr(command, "commands", {}).items(), key=lambda item: hasattr(item[1], "commands")):
        yield from _list_commands(f"{words} {verb}", below)


def _sections(words: str, command: Any, common: Mapping[str, str]) -> Iterator[str]:
    """The paragraphs about a command. Arguments that have their `common` meaning are only named."""
    yield f"{'##' if hasattr(command, 'commands') else '###'} `{words}`"
    for paragraph in inspect.cleandoc(command.help).split("\n\n"):
        if paragraph.startswith("\b"):  # lines that the help does not wrap
            title, _, rest = paragraph[2:].partition("\n")
            is_code = title.startswith("Example")
            yield f"```sh\n{textwrap.dedent(rest)}\n```" if is_code else f"```text\n{paragraph[2:]}\n```"
        else:
            yield _text(paragraph)
    rows = _list_arguments(command)
    if shared := [names for names, meaning in rows if common.get(names) == meaning]:
        yield f"[Common arguments](#common-arguments): {', '.join(shared)}."
    if own := [row for row in rows if row[0] not in shared]:
        yield _to_table(own)


def _list_arguments(command: Any) -> list[tuple[str, str]]:
    hints = get_type_hints(inspect.unwrap(command.callback)) if command.callback else {}
    return [_row(param, hints.get(param.name)) for param in command.params if param.help and param.name != "storage"]


def _to_table(rows: list[tuple[str, str]]) -> str:
    return "\n".join(f"| {names} | {meaning} |" for names, meaning in [("argument", "meaning"), ("---", "---"), *rows])


def _row(parameter: Any, hint: Any) -> tuple[str, str]:
    if parameter.param_type_name == "argument":
        names = [parameter.metavar or parameter.name.upper()]
    else:
        names = [*parameter.opts, *parameter.secondary_opts]
    meaning = _text(parameter.help)
    if choices := _choices(hint):
        meaning += f" One of {', '.join(f'`{choice}`' for choice in choices)}."
    if parameter.required:
        meaning += " Required."
    elif parameter.show_default and parameter.default not in (None, False, "", [], ()):
        meaning += f" Default: `{parameter.default}`."
    return ", ".join(f"`{name}`" for name in names), meaning


def _choices(hint: Any) -> list[str]:
    """The words that a parameter with this annotation takes; none if it takes any text."""
    if isinstance(hint, EnumType):
        return [member.value for member in hint.__members__.values()]
    if get_origin(hint) is Literal:
        return list(get_args(hint))
    return [choice for inner in get_args(hint) for choice in _choices(inner)]


def _text(help_: str) -> str:
    """Help as one line of Markdown, in which only backticks have a meaning."""
    parts = re.split(r"(`[^`]*`)", " ".join(help_.split()))
    parts[::2] = [re.sub(r"[*|\[\]\\]", r"\\\g<0>", part).replace("<", "&lt;") for part in parts[::2]]
    return "".join(parts)
