"""`konik retention` shows and sets how long finished runs are kept, and applies that to earlier runs."""

import math
import shlex
from typing import Annotated, Any, Final

import typer
from rich.table import Table
from rich.text import Text

from konik.api.inputs.quantities import parse_seconds
from konik.api.pb.retention_pb2 import Retention
from konik.sdk.cli.arguments import Yes
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.output import Format, Output, print_all, printable
from konik.sdk.cli.previews import CountOnly, approved, counted
from konik.sdk.cli.progress import progress_lines
from konik.sdk.cli.spec_names import current_spec, spec_name
from konik.sdk.cli.values import duration
from konik.sdk.client.async_client import Client
from konik.sdk.resources import retention

app = typer.Typer(no_args_is_help=True, add_completion=False, help="Manage how long finished runs and jobs are kept.")

Workflow = Annotated[str | None, typer.Argument(help="The name of a workflow or task.")]
Default = Annotated[bool, typer.Option("--default", help="The tenant's default, for all that declare no retention.")]

_SOURCES: Final = {
    Retention.BUILT_IN: "built-in",
    Retention.TENANT: "default",
    Retention.CODE: "code",
    Retention.OVERRIDE: "override",
}


@app.command("list")
def list_(output: Output = Format.TABLE, server: Server = None, certificates: Certificates = None) -> None:
    """List the retention of each workflow and job, and where it comes from."""

    async def read(client: Client) -> dict[str, Retention]:
        return {name: await retention.get(client, name) for name in ["", *await retention.names(client)]}

    found = ask_cluster(server, certificates, read)
    if found[""].source == Retention.BUILT_IN:
        del found[""]
    print_all(output, map(_as_dict, found, found.values(), strict=True), lambda: _table(found))


@app.command("set")
def set_(
    keep: Annotated[str, typer.Option(metavar="DURATION", help="How long after its end, such as 30d, or `forever`.")],
    workflow: Workflow = None,
    default: Default = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Set the retention of the runs that finish from now on. With a name, it overrides the code of all versions."""
    _put(workflow, default, _parsed(keep), server, certificates)


@app.command()
def reset(
    workflow: Workflow = None, default: Default = False, server: Server = None, certificates: Certificates = None
) -> None:
    """Remove an override or the default, for the runs that finish from now on."""
    _put(workflow, default, None, server, certificates)


@app.command()
def apply(
    workflow: Annotated[str | None, typer.Argument(help="The name of a workflow or task (default: all).")] = None,
    dry_run: CountOnly = False,
    yes: Yes = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Give the runs that have already finished the listed retention, after showing how many that deletes.

    The cluster does the work, and continues after Ctrl-C. `konik bulk cancel` stops it.
    """
    if workflow is not None and not workflow.strip():
        raise UsageError("the name is empty; leave it out to apply the retention of every workflow and job")
    previews = ask_cluster(server, certificates, lambda client: _previews(client, workflow))
    if not previews:
        typer.echo("all finished runs have their current retention")
        return
    for operation, changed, expired in previews:
        kept = f"{counted(changed.total)} to be kept {_period(operation.retention)}"
        deletes = f"deletes up to {expired:,} of them now" if expired else "deletes none now"
        typer.echo(printable(f"{operation.wf_spec_name}: {kept}; this {deletes}"))
    runs, expired = counted(sum(each.changed.total for each in previews)), sum(each.expired for each in previews)
    deletion = f", and permanently delete up to {expired:,} of them now, with their awaited children" if expired else ""
    if approved(f"change the retention of {runs}{deletion}", yes=yes, dry_run=dry_run):
        applying = progress_lines("applying the retention")
        ask_cluster(server, certificates, lambda client: retention.apply(client, previews, applying))
        typer.echo(f"changed the retention of {runs}")


async def _previews(client: Client, workflow: str | None) -> list[retention.Preview]:
    names = await retention.names(client) if workflow is None else [await spec_name(client, workflow)]
    found = [await retention.preview(client, name, progress_lines(f"reading {name}")) for name in names]
    previews = [each for each in found if each.changed.total]
    if workflow is not None and not previews:
        await current_spec(client, workflow)  # Raises if it is misspelt.
    return previews


def _put(
    workflow: str | None, default: bool, new: Retention | None, server: Server, certificates: Certificates
) -> None:
    if default == bool(workflow):
        raise UsageError("give either the name of a workflow or task, or --default")

    async def put(client: Client) -> Retention:
        await retention.put(client, name := await spec_name(client, workflow), new)
        return await retention.get(client, name)

    period = _period(ask_cluster(server, certificates, put))
    if workflow:
        typer.echo(printable(f"runs of {workflow} that finish from now on are kept {period}"))
    elif new is None:
        typer.echo("the tenant has no default for the runs that finish from now on")
    else:
        typer.echo(f"runs and jobs that finish from now on are kept {period} by default")
    command = shlex.join(filter(None, ("konik", "retention", "apply", workflow)))
    typer.echo(printable(f"for those that have already finished, run `{command}`"))


def _parsed(text: str) -> Retention:
    if text.lower().replace(" ", "") == "forever":
        return Retention()
    if not any(each.isalpha() or each == ":" for each in text):  # Days that were read as seconds would lose data.
        raise UsageError(f"--keep {text} has no unit; write a duration such as 30d or 12h, or `forever`")
    with as_usage_error(ValueError, about="--keep"):
        return Retention(seconds=math.ceil(parse_seconds(text)))


def _period(kept: Retention) -> str:
    return f"for {duration(kept.seconds)}" if kept.HasField("seconds") else "for ever"


def _as_dict(name: str, kept: Retention) -> dict[str, Any]:
    seconds = kept.seconds if kept.HasField("seconds") else None
    return {"workflow": name or None, "seconds": seconds, "source": _SOURCES[kept.source]}


def _table(found: dict[str, Retention]) -> Table:
    table = Table("workflow", "kept", "source")
    for name, kept in found.items():
        table.add_row(Text(name or "(default)"), _period(kept), _SOURCES[kept.source])
    return table
