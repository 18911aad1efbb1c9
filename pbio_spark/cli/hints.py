"""Hints in the words of a command: it spells an option as its own flag, and lacks any option that has no flag."""

from __future__ import annotations

from typing import Any

import typer
from typer.core import TyperCommand

from ecode.support.remedies import EntryOptions
from pbio_spark.base.doubts import STRICT_VARIABLE
from pbio_spark.base.remedies import hints_for

_OTHER_FLAGS = {
    "formatName": "--name",
    "recursiveFieldMaxDepth": "--depth",
    "mode=DROPMALFORMED": "--skip-bad",
    "fail_on_loss": "--fail-on-loss",
    "subscription_id": "--producer",
}
"""The flags that are not named after their options."""


class HintingCommand(TyperCommand):
    """A command whose errors and warnings name only its own flags."""

    def invoke(self, ctx: Any) -> Any:
        with hints_for(EntryOptions(self.spell_option, "in Python or Spark", is_shell=True)):
            return super().invoke(ctx)

    def spell_option(self, option: str) -> str | None:
        """The flag for an option, such as --reader-format for readerFormat; None if the command has none."""
        flags = {flag for parameter in self.params for flag in (*parameter.opts, *parameter.secondary_opts)}
        if "--option" in flags:  # It takes the options of its data source by their names.
            return None if option == "schema" else option
        if option == "strict":
            return STRICT_VARIABLE
        words = "".join(f"-{letter.lower()}" if letter.isupper() else letter for letter in option)
        flag = _OTHER_FLAGS.get(option, f"--{words}")
        return flag if flag in flags else None


def spell_hints_as_flags(app: typer.Typer) -> None:
    """Make all commands of an application and of its groups spell their hints."""
    for command in app.registered_commands:
        command.cls = HintingCommand
    for group in app.registered_groups:
        assert group.typer_instance is not None
        spell_hints_as_flags(group.typer_instance)
