"""The console script `konik`.

A command is imported only when it is used, so that `konik` starts fast, and works where no server is installed. The
SDK's commands are in `catalogue.py`, and those of other packages in the entry-point group `konik.commands`.
"""

import io
import os
import platform
import sys
from collections.abc import Mapping, Sequence
from difflib import get_close_matches
from functools import cache
from importlib.metadata import EntryPoint, entry_points, version
from typing import Annotated, Any, override

import typer
from typer.core import TyperGroup
from typer.main import get_command as command_of
from typer.main import get_group

from konik.sdk.cli.arguments import prepared
from konik.sdk.cli.catalogue import COMMANDS, Definition, load
from konik.sdk.cli.errors import in_one_line
from konik.sdk.cli.overview import write_overview

GROUP = "konik.commands"
INSTALL = "run pip install '.[server]' in a clone of Konik"
ON_WINDOWS = "the server does not run on Windows; use WSL or a container"

_VERBS_OF_OTHER_ENGINES = {
    "cancel": "abort",
    "complete": "answer",
    "describe": "show",
    "kill": "terminate",
    "query": "request",
    "reset": "rewind",
    "retry": "rerun",
    "run": "start",
    "signal": "send",
    "stop": "pause",
    "update": "request",
}
"""They are only suggested, because the commands do not mean exactly the same."""


class Commands(TyperGroup):
    """The SDK's commands, followed by those of other installed packages."""

    @override
    def main(self, args: Sequence[str] | None = None, *rest: Any, **extra: Any) -> Any:
        arguments = list(sys.argv[1:] if args is None else args)
        with in_one_line(arguments):
            arguments = prepared(self, arguments)
            extra.update(prog_name="konik", standalone_mode=False)
            sys.exit(super().main(arguments, *rest, **extra))

    @override
    def list_commands(self, ctx: Any) -> list[str]:
        return [*COMMANDS, "version", *sorted(other_commands())]

    @override
    def format_commands(self, ctx: Any, formatter: Any) -> None:
        write_overview(formatter, self.list_commands(ctx))

    @override
    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        if self.get_command(ctx, args[0]) is None:
            meant = _VERBS_OF_OTHER_ENGINES.get(args[0], args[0])
            if similar := get_close_matches(meant, self.list_commands(ctx), n=1):
                ctx.fail(f"No such command {args[0]!r}. Did you mean {similar[0]!r}?")
        return super().resolve_command(ctx, args)

    @override
    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        if cmd_name not in self.commands and (definition := load(cmd_name)):
            self.commands[cmd_name] = _built(cmd_name, definition)
        if cmd_name in self.commands:
            return _summarised(self.commands[cmd_name])
        return _of_other_package(cmd_name)


def _built(name: str, definition: Definition) -> Any:
    """Builds one of the SDK's commands. Typer does that only for a whole application."""
    parent = typer.Typer(add_completion=False, rich_markup_mode=None, suggest_commands=False)
    if isinstance(definition, typer.Typer):
        parent.add_typer(definition, name=name)
    else:
        parent.command(name)(definition)
    return get_group(parent).commands[name]


def _summarised(command: Any) -> Any:
    """Lists a command with its whole first sentence. Typer would truncate it to one line."""
    first_paragraph = " ".join((command.help or "").partition("\n\n")[0].split())
    command.short_help = first_paragraph.partition(". ")[0].removesuffix(".") + "."
    for each in getattr(command, "commands", {}).values():
        _summarised(each)
    return command


@cache
def other_commands() -> Mapping[str, EntryPoint]:
    """Returns the commands of other packages. The search reads a file of every installed package."""
    return {found.name: found for found in entry_points(group=GROUP)}


def _of_other_package(name: str) -> Any:
    """Loads the command of an entry point, or returns None if there is none of this name."""
    if (found := other_commands().get(name)) is None:
        return None
    try:
        target: Definition = found.load()
    except ImportError as missing:
        target = _unavailable(name, missing)
    if not isinstance(target, typer.Typer):
        single = typer.Typer(add_completion=False)
        single.command(name)(target)
        target = single
    target.rich_markup_mode = None
    command = command_of(target)
    command.name = name
    return _summarised(command)


def _unavailable(name: str, missing: ImportError) -> typer.Typer:
    """Returns a stand-in for a command that cannot be imported. It prints the reason, with any arguments."""
    stand_in = typer.Typer(add_completion=False)
    advice = ON_WINDOWS if platform.system() == "Windows" else INSTALL

    @stand_in.command(
        name,
        help=f"Not installed here: {advice}.",
        context_settings={"ignore_unknown_options": True, "allow_extra_args": True},
    )
    def explain() -> None:
        typer.echo(f"konik {name} needs the server's packages: {advice} ({missing})", err=True)
        raise typer.Exit(1)

    return stand_in


app = typer.Typer(
    cls=Commands,
    no_args_is_help=True,
    suggest_commands=False,  # Typer would suggest aliases, and no command of another package.
    rich_markup_mode=None,  # Plain help. Rich reads `[server]` as markup, and shows `<bool>` beside flags.
    context_settings={"help_option_names": ["--help", "-h"], "max_content_width": 120},
    help="Konik runs durable workflows. `konik COMMAND --help` explains a command.",
)


@app.command("version")
def show_version() -> None:
    """Print the installed version of Konik."""
    typer.echo(version("konik"))


def _on_version(requested: bool) -> None:
    if requested:
        show_version()
        raise typer.Exit


@app.callback()
def options(
    _: Annotated[
        bool, typer.Option("--version", callback=_on_version, is_eager=True, help="Print the version and exit.")
    ] = False,
) -> None:
    pass


def main() -> None:
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper):
            # Windows encodes a pipe in a legacy code page, in which most characters would raise an error.
            is_chosen = stream.isatty() or "PYTHONIOENCODING" in os.environ
            stream.reconfigure(encoding=stream.encoding if is_chosen else "utf-8", errors="backslashreplace")
    app()
