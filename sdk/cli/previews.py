"""What a command shows before it acts on many runs."""

from contextlib import AbstractContextManager
from typing import Annotated

import typer
from rich.console import Console

from konik.sdk.cli.arguments import confirmed
from konik.sdk.cli.output import is_terminal, printable

CountOnly = Annotated[bool, typer.Option("--dry-run", help="Show how many runs it would affect, and change nothing.")]


def approved(action: str, *, yes: bool, dry_run: bool) -> bool:
    """Shows an action such as "delete 3 runs", and returns whether to carry it out.

    A script that passes `yes` reads only the outcome.
    """
    action = printable(action)
    if dry_run:
        typer.echo(f"would {action}")
        return False
    if yes and is_terminal():
        typer.echo(f"about to {action}")
    return yes or confirmed(f"{action}?")


def counted(number: int, noun: str = "run") -> str:
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def spinner(text: str) -> AbstractContextManager[object]:
    """Shows on a terminal that work of unknown size is in progress."""
    return Console(stderr=True).status(text)
