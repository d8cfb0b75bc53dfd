"""`konik objects` maintains the object store of `Stored` values."""

from contextlib import suppress
from datetime import timedelta
from typing import Annotated

import typer

from konik.api.inputs.quantities import parse_seconds
from konik.sdk.cli.connection import Certificates, Server, ask_cluster
from konik.sdk.cli.errors import as_usage_error
from konik.sdk.cli.output import log_to_stderr
from konik.sdk.client.collector import MIN_AGE, collect_objects

app = typer.Typer(no_args_is_help=True, add_completion=False, help="Maintain the object store of Stored values.")


@app.command()
def collect(
    min_age: Annotated[str, typer.Option(help="At least 10m, from the end of the hour of an object's writing.")] = (
        f"{MIN_AGE.days}d"
    ),
    once: Annotated[bool, typer.Option("--once", help="Make one pass and exit.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Remove the objects in KONIK_OBJECTS that no run, schedule or event of the tenant can use any more."""
    with as_usage_error(ValueError, OverflowError, about="--min-age"):
        age = timedelta(seconds=parse_seconds(min_age))
    log_to_stderr("INFO", "%(asctime)s %(message)s")
    with suppress(KeyboardInterrupt):
        count = ask_cluster(server, certificates, lambda client: collect_objects(client, min_age=age, follow=not once))
        typer.echo(f"removed {count} object{'' if count == 1 else 's'}")
