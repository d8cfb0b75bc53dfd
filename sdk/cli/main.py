"""The console script `konik`.

Commands of other packages come from the entry-point group `konik.commands` and are imported only when they are used, so
that `konik status` starts fast, and works where no server is installed.
"""

import io
import os
import platform
import sys
from collections.abc import Callable, Sequence
from difflib import get_close_matches
from importlib.metadata import EntryPoint, entry_points, version
from typing import Annotated, Any

import typer
from typer.core import TyperGroup
from typer.main import get_command as command_of

from konik.sdk.cli.arguments import prepared
from konik.sdk.cli.commands.administrator import administrator
from konik.sdk.cli.commands.audit import audit
from konik.sdk.cli.commands.backup import app as backups
from konik.sdk.cli.commands.backup import backup
from konik.sdk.cli.commands.bulk import app as bulk
from konik.sdk.cli.commands.compact import compact
from konik.sdk.cli.commands.control import abort, delete, fail, pause, rescue, resume, terminate
from konik.sdk.cli.commands.deploy import deploy, graph, rollback, undeploy
from konik.sdk.cli.commands.export import app as export
from konik.sdk.cli.commands.find import call, count, get, search
from konik.sdk.cli.commands.forms import answer, assign
from konik.sdk.cli.commands.health import health
from konik.sdk.cli.commands.incidents import app as incidents
from konik.sdk.cli.commands.incidents import steps
from konik.sdk.cli.commands.limit import app as limit
from konik.sdk.cli.commands.member import app as member
from konik.sdk.cli.commands.member import leader_app as leader
from konik.sdk.cli.commands.migrate import migrate
from konik.sdk.cli.commands.new import new
from konik.sdk.cli.commands.objects import app as objects
from konik.sdk.cli.commands.outcomes import events, request, result, variables
from konik.sdk.cli.commands.partition import app as partition
from konik.sdk.cli.commands.partition import rebalance
from konik.sdk.cli.commands.queue import app as queue
from konik.sdk.cli.commands.repair import rewind, set_variables
from konik.sdk.cli.commands.retention import app as retention
from konik.sdk.cli.commands.runs import list_runs, tail
from konik.sdk.cli.commands.schedule import app as schedule
from konik.sdk.cli.commands.schema import schema
from konik.sdk.cli.commands.show import record_run, show
from konik.sdk.cli.commands.start import interrupt, rerun, send, start
from konik.sdk.cli.commands.status import status
from konik.sdk.cli.commands.subscription import app as subscription
from konik.sdk.cli.commands.worker import worker
from konik.sdk.cli.errors import in_one_line
from konik.sdk.cli.overview import write_overview

GROUP = "konik.commands"
INSTALL = "run pip install '.[server]' in a clone of Konik"
ON_WINDOWS = "the server does not run on Windows; use WSL or a container"

ALIASES: dict[str, Callable[..., None]] = {"run": start, "retry": rerun, "complete": answer, "stop": pause}
"""Released names that keep working. Neither the help nor a message shows them."""

_VERBS_OF_OTHER_ENGINES = {
    "cancel": "abort",
    "describe": "show",
    "kill": "terminate",
    "query": "request",
    "reset": "rewind",
    "signal": "send",
    "update": "request",
}
"""They are only suggested, because the commands do not mean exactly the same."""


class Commands(TyperGroup):
    """The SDK's commands, followed by those of other installed packages."""

    def main(self, args: Sequence[str] | None = None, *rest: Any, **extra: Any) -> Any:
        arguments = list(sys.argv[1:] if args is None else args)
        with in_one_line(arguments):
            arguments = prepared(self, arguments)
            extra.update(prog_name="konik", standalone_mode=False)
            sys.exit(super().main(arguments, *rest, **extra))

    def list_commands(self, ctx: Any) -> list[str]:
        return [*super().list_commands(ctx), *sorted(found.name for found in entry_points(group=GROUP))]

    def format_commands(self, ctx: Any, formatter: Any) -> None:
        names = [name for name in self.list_commands(ctx) if name not in ALIASES]
        write_overview(formatter, names, lambda name: self.get_command(ctx, name).short_help)

    def resolve_command(self, ctx: Any, args: list[str]) -> Any:
        names = [name for name in self.list_commands(ctx) if name not in ALIASES]
        meant = _VERBS_OF_OTHER_ENGINES.get(args[0], args[0])
        if args[0] not in (*names, *ALIASES) and (similar := get_close_matches(meant, names, n=1)):
            ctx.fail(f"No such command {args[0]!r}. Did you mean {similar[0]!r}?")
        return super().resolve_command(ctx, args)

    def get_command(self, ctx: Any, cmd_name: str) -> Any:
        own = super().get_command(ctx, cmd_name)
        if own is not None:
            return _summarised(own)
        found = entry_points(group=GROUP, name=cmd_name)
        return _summarised(_load(next(iter(found)))) if found else None


def _summarised(command: Any) -> Any:
    """Lists a command with its whole first sentence. Typer would truncate it to one line."""
    first_paragraph = " ".join((command.help or "").partition("\n\n")[0].split())
    command.short_help = first_paragraph.partition(". ")[0].removesuffix(".") + "."
    for each in getattr(command, "commands", {}).values():
        _summarised(each)
    return command


def _load(found: EntryPoint) -> Any:
    """Loads the command of an entry point, which is a Typer application or a function."""
    try:
        target: typer.Typer | Callable[..., Any] = found.load()
    except ImportError as missing:
        target = _unavailable(found.name, missing)
    if not isinstance(target, typer.Typer):
        single = typer.Typer(add_completion=False)
        single.command(found.name)(target)
        target = single
    target.rich_markup_mode = None
    command = command_of(target)
    command.name = found.name
    return command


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
app.command()(status)
app.command()(health)
app.command()(new)
app.command()(graph)
app.command()(schema)
app.command()(deploy)
app.command()(worker)
app.command()(migrate)
app.command()(rollback)
app.command()(undeploy)
app.command()(start)
app.command()(result)
app.command()(variables)
app.command()(send)
app.command()(interrupt)
app.command()(request)
app.command()(answer)
app.command()(assign)
app.command("list")(list_runs)
app.command()(tail)
app.command()(steps)
app.command()(events)
app.command()(show)
app.command("record")(record_run)
app.command()(abort)
app.command()(terminate)
app.command()(pause)
app.command()(resume)
app.command()(rescue)
app.command()(fail)
app.command("set")(set_variables)
app.command()(rewind)
app.command()(rerun)
app.command()(delete)
app.command()(get)
app.command()(search)
app.command()(count)
app.command()(call)
app.command()(backup)
app.command()(audit)
app.command()(administrator)
app.command()(rebalance)
app.command()(compact)
for alias, function in ALIASES.items():
    app.command(alias, hidden=True)(function)
app.add_typer(backups, name="backups")
app.add_typer(bulk, name="bulk")
app.add_typer(retention, name="retention")
app.add_typer(export, name="export")
app.add_typer(incidents, name="incidents")
app.add_typer(leader, name="leader")
app.add_typer(limit, name="limit")
app.add_typer(objects, name="objects")
app.add_typer(subscription, name="subscription")
app.add_typer(member, name="member")
app.add_typer(partition, name="partition")
app.add_typer(queue, name="queue")
app.add_typer(schedule, name="schedule")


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
