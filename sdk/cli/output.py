"""Prints results as tables for people, or as JSON or YAML for programs. Text from runs cannot control the terminal."""

import json
import logging
import sys
import time
from collections.abc import Callable, Iterable
from enum import StrEnum
from typing import Annotated, Any, assert_never, override

import typer
from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message
from rich.console import Console, ConsoleOptions, RenderableType
from rich.live import Live
from rich.segment import Segment
from rich.text import Text
lazy import yaml

from konik.api.inputs.escapes import CONTROL
from konik.api.inputs.escapes import printable as printable

REFRESH_S = 1.0
"""The refresh interval of --watch."""

PIPE_COLUMNS = 10_000

COLOURS = {
    "COMPLETED": "green",
    "RUNNING": "cyan",
    "EXCEPTION": "yellow",
    "ERROR": "red",
    "HALTED": "magenta",
    "HELD": "red",
}

LINE_EVERY_S = 2.0
"""How often progress is printed when standard error is not a terminal."""


def is_terminal() -> bool:
    """Whether a person reads standard output."""
    return sys.stdout.isatty()


class _LogFormatter(logging.Formatter):
    @override
    def format(self, record: logging.LogRecord) -> str:
        return printable(super().format(record))


def log_to_stderr(level: str, form: str = "%(asctime)s %(levelname)s %(name)s: %(message)s") -> None:
    """Configures logging, unless the user's modules have. It also escapes what tasks and libraries log."""
    handler = logging.StreamHandler()
    handler.setFormatter(_LogFormatter(form))
    logging.basicConfig(level=level, handlers=[handler])


class Format(StrEnum):
    TABLE = "table"
    JSON = "json"
    YAML = "yaml"


Output = Annotated[
    Format,
    typer.Option("--output", "-o", case_sensitive=False, help="The output format. Use json or yaml in scripts."),
]
Watch = Annotated[bool, typer.Option("--watch", "-w", help="Refresh the output until Ctrl-C.")]


class _Console(Console):
    """Escapes control characters in every string that it prints, also in the cells of a table."""

    @override
    def render_str(self, text: str, **options: Any) -> Text:
        return super().render_str(printable(text), **options)

    @override
    def render(self, renderable: RenderableType, options: ConsoleOptions | None = None) -> Iterable[Segment]:
        if isinstance(renderable, Text) and (escaped := printable(renderable.plain)) != renderable.plain:
            renderable = Text(escaped, renderable.style, end=renderable.end)
        return super().render(renderable, options)


def console() -> Console:
    """Returns a console for standard output. In a pipe it neither folds nor cuts cells, so that `grep` finds them."""
    return _Console(highlight=False, emoji=False, width=None if sys.stdout.isatty() else PIPE_COLUMNS)


def status_text(status: str) -> str:
    """Returns a status for people. JSON and YAML keep the API's HALTED and HALTING."""
    return status.replace("HALT", "PAUS")


def coloured(status: str) -> str:
    """Returns a run's or step's status in rich's markup."""
    return f"[{COLOURS.get(status, 'white')}]{status_text(status)}[/]"


def as_dict(found: Message) -> dict[str, Any]:
    """Converts a message to a dict with its proto field names, including fields that are 0 or empty."""
    read: dict[str, Any] = MessageToDict(
        found, preserving_proto_field_name=True, always_print_fields_with_no_presence=True
    )
    return read


def print_one(output: Format, found: dict[str, Any], table: Callable[[], RenderableType]) -> None:
    """Prints one object."""
    match output:
        case Format.TABLE:
            console().print(table())
        case Format.JSON:
            typer.echo(json.dumps(found, indent=2))
        case Format.YAML:
            typer.echo(_yaml(found), nl=False)
        case _:
            assert_never(output)


def print_all(output: Format, found: Iterable[dict[str, Any]], table: Callable[[], RenderableType]) -> None:
    """Prints a list: an object per line in JSON, a document for each in YAML."""
    match output:
        case Format.TABLE:
            console().print(table())
        case Format.JSON:
            for each in found:
                typer.echo(json.dumps(each))
        case Format.YAML:
            typer.echo("---\n".join(map(_yaml, found)), nl=False)
        case _:
            assert_never(output)


def print_note(line: str) -> None:
    typer.echo(printable(line), err=True)


def _yaml(found: dict[str, Any]) -> str:
    written: str = yaml.safe_dump(found, sort_keys=False, allow_unicode=True)
    return yaml.safe_dump(found, sort_keys=False) if CONTROL.search(written) else written


def watch(look: Callable[[], RenderableType]) -> None:
    """Redraws the result of `look` until Ctrl-C."""
    with Live(look(), console=console(), auto_refresh=False) as live:
        try:
            while True:
                time.sleep(REFRESH_S)
                live.update(look(), refresh=True)
        except KeyboardInterrupt:
            return
