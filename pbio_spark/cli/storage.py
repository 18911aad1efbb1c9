"""The flag `--storage`, which every command takes: the options `storage.*` of the data source."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import wraps
from typing import Annotated, Any

import typer

from pbio_spark.storage.locations import default_arguments
from pbio_spark.storage.settings import STORAGE, to_arguments

HELP = "An argument for the file system of URLs, as the option storage.KEY; may be repeated."
_FLAG = Annotated[list[str] | None, typer.Option("--storage", metavar="KEY=VALUE", help=HELP)]


def add_storage_flag(app: typer.Typer) -> None:
    """Give the flag to all commands of an application and of its groups."""
    for command in app.registered_commands:
        assert command.callback is not None
        command.callback = _with_flag(command.callback)
    for group in app.registered_groups:
        assert group.typer_instance is not None
        add_storage_flag(group.typer_instance)


def _with_flag(command: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(command)
    def run(storage: list[str] | None = None, **given: Any) -> Any:
        pairs = [text.partition("=") for text in storage or ()]
        if not all(key and sign for key, sign, _ in pairs):  # it may be a secret, and is not quoted
            raise typer.BadParameter("--storage takes KEY=VALUE, such as endpoint_url=https://host:9000")
        options = {f"{STORAGE}.{key.removeprefix(f'{STORAGE}.')}": value for key, _, value in pairs}
        with default_arguments(to_arguments(options)):
            return command(**given)

    own = list(inspect.signature(command, eval_str=True).parameters.values())
    own.append(inspect.Parameter("storage", inspect.Parameter.KEYWORD_ONLY, default=None, annotation=_FLAG))
    vars(run).update(__signature__=inspect.Signature(own))
    run.__annotations__ = {parameter.name: parameter.annotation for parameter in own}
    return run
