"""Every `konik` command, by the words that call it."""

from collections.abc import Iterator
from typing import Any

from typer.main import get_command

from konik.sdk.cli.main import app

KONIK = get_command(app)


def commands(command: Any, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Every command that does something, with the words that call it."""
    if not hasattr(command, "list_commands"):
        yield path, command
        return
    for name in command.list_commands(None):
        yield from commands(command.get_command(None, name), (*path, name))


COMMANDS = dict(commands(KONIK))
