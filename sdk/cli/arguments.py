"""What all commands share in their arguments: the checks before parsing, durations, and `--yes`."""

import os
import re
import typing
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated, Any, override

import typer
from typer.core import TyperGroup

from konik.api.inputs.quantities import has_unit, parse_seconds
from konik.sdk.cli.errors import UsageError

_YES = ("--yes", "-y")
Reason = Annotated[str, typer.Option(metavar="TEXT", help="The reason, for the run's history.")]
Yes = Annotated[bool, typer.Option(*_YES, help="Do not ask for confirmation.")]

_NEGATIVE = re.compile(r"-\.?\d")
"""A negative number or duration. No option starts like that."""


class ListsByDefault(TyperGroup):
    """A group of commands that runs `list` if no other is named."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        is_command = bool(args) and (args[0] in self.commands or args[0] in ctx.help_option_names)
        return super().parse_args(ctx, args if is_command else ["list", *args])


def prepared(root: Any, arguments: Sequence[str]) -> list[str]:
    """Returns the arguments with a leading `~` expanded in paths. Shells miss `--config=~/x`, and Windows all of them.

    The parser would take `-5` for an option, so the arguments from such a number on are moved behind `--`.
    A command that asks no question ignores `--yes`, so that a script need not know which commands ask.

    Raises UsageError for mistakes that the parser would accept: an empty argument, which an unset shell variable
    produces, and a repeated option, of which the parser would drop one value.
    """
    command, result, moved = root, list[str](), list[str]()
    seen: set[str] = set()
    awaited = None  # the option whose value comes next
    for index, argument in enumerate(arguments):
        _require_text(argument)
        if awaited is not None:
            result.append(_value(command, awaited, argument))
            awaited = None
        elif argument == "--":
            return [*result, "--", *moved, *arguments[index + 1 :]]
        elif argument.startswith("-") and (hasattr(command, "get_command") or not _NEGATIVE.match(argument)):
            flag, equals, value = argument.partition("=")
            option = next((each for each in command.params if flag in each.opts), None)
            if option is None and argument in _YES and not hasattr(command, "get_command"):
                continue
            if option is not None and not option.is_flag:
                if option.name in seen and not option.multiple:
                    raise UsageError(f"{flag} is given twice")
                seen.add(option.name)
                awaited = None if equals else option
                argument = f"{flag}={_value(command, option, value)}" if equals else argument
            result.append(argument)
        elif not argument.strip():
            raise UsageError("an argument is empty; is a shell variable unset?")
        elif hasattr(command, "get_command"):
            command, seen = command.get_command(None, argument), set[str]()
            if command is None:
                return [*result, *arguments[index:]]
            result.append(argument)
        else:
            positional = (each for each in command.params if each.param_type_name == "argument")
            value = os.path.expanduser(argument) if any(_is_path(command, p) for p in positional) else argument
            (moved if moved or _NEGATIVE.match(argument) else result).append(value)
    return [*result, "--", *moved] if moved and awaited is None else result


def _require_text(argument: str) -> None:
    try:
        argument.encode()
    except UnicodeEncodeError:
        if not os.path.exists(argument):
            raise UsageError(f"{ascii(argument)} is not valid UTF-8; check the terminal's encoding") from None


def _value(command: Any, option: Any, value: str) -> str:
    if not value.strip():
        raise UsageError(f"{option.opts[0]} is empty; is a shell variable unset?")
    return os.path.expanduser(value) if _is_path(command, option) else value


def _is_path(command: Any, parameter: Any) -> bool:
    annotation = typing.get_type_hints(command.callback).get(parameter.name) if command.callback else None
    return Path in (annotation, *typing.get_args(annotation)) or parameter.metavar == "PLACE"


def duration(*flags: str, help: str, least_s: float = 0, least_bare_s: float = 0) -> Any:
    """Declares an option that takes seconds or a duration such as `1h30m`: `Annotated[float, duration(help=…)]`.

    A number below `least_bare_s` needs a unit.
    """

    def parse(given: str | float) -> float:
        try:
            seconds = parse_seconds(str(given))
        except ValueError as error:
            raise typer.BadParameter(str(error)) from None
        if seconds < least_bare_s and not has_unit(str(given)):
            raise typer.BadParameter(
                f"{given} has no unit; write {seconds:g}s for seconds or {seconds:g}d for days, or use m or h"
            )
        if seconds < least_s:
            raise typer.BadParameter(f"{given} is less than {least_s:g} s")
        return seconds

    return typer.Option(*flags, parser=parse, metavar="DURATION", help=help)


def confirmed(question: str) -> bool:
    """Asks a yes-or-no question. Raises UsageError if there is no input, as in a script."""
    try:
        return typer.confirm(question)
    except typer.Abort:
        raise UsageError("cannot ask for confirmation without a terminal; add --yes") from None
