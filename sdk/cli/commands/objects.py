"""`konik objects` maintains the object store of files and `Stored` values."""

from contextlib import suppress
from datetime import timedelta
from functools import partial
from typing import Annotated

import typer

from konik.api.inputs.quantities import parse_seconds
from konik.objectstore import mounts
from konik.objectstore.names import HOUR_S
from konik.objectstore.stores import Directory
from konik.sdk.cli.arguments import Yes, confirmed, duration
from konik.sdk.cli.connection import Certificates, Server, ask, ask_cluster, until_sigterm
from konik.sdk.cli.errors import UsageError, as_usage_error
from konik.sdk.cli.output import log_to_stderr
from konik.sdk.cli.servers import client_settings
from konik.sdk.client.async_client import Client
from konik.sdk.client.collector import KEEP_UNUSED, MIN_AGE, check_periods, collect_objects
from konik.sdk.client.object_handover import cluster_name, hand_over
from konik.sdk.client.tenant_watch import for_every_tenant
from konik.sdk.values import settings

app = typer.Typer(no_args_is_help=True, add_completion=False, help="Maintain the object store of Stored values.")


@app.command()
def collect(
    min_age: Annotated[str, typer.Option(help="At least 10m, from the end of the hour of an object's writing.")] = (
        f"{MIN_AGE.days}d"
    ),
    keep_unused: Annotated[
        float | None,
        duration(
            least_bare_s=HOUR_S,
            help=f"How long an unused object stays, which must outlast your backups (default: {KEEP_UNUSED.days}d).",
        ),
    ] = None,
    all_tenants: Annotated[bool, typer.Option("--all-tenants", help="Follow every tenant, also later ones.")] = False,
    once: Annotated[bool, typer.Option("--once", help="Make one pass and exit.")] = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Remove the objects in KONIK_OBJECTS that no run, schedule or event of the tenant can use any more."""
    with as_usage_error(ValueError, OverflowError, about="--min-age"):
        age = timedelta(seconds=parse_seconds(min_age))
    with as_usage_error(OverflowError, about="--keep-unused"):
        keep = KEEP_UNUSED if keep_unused is None else timedelta(seconds=keep_unused)
    check_periods(age, keep)
    if all_tenants and once:
        raise UsageError("--once makes a pass over one tenant. Leave out --all-tenants, and set LHC_TENANT_ID")
    if all_tenants:
        settings.store()  # Without a location, the collectors of all tenants would fail for ever.
    collector = partial(collect_objects, min_age=age, keep_unused=keep, follow=not once)

    def client_of(tenant: str) -> Client:
        return Client(**(client_settings(server, certificates) | {"tenant": tenant}))

    log_to_stderr("INFO", "%(asctime)s %(message)s")
    with suppress(KeyboardInterrupt):
        if all_tenants:
            ask(server, certificates, lambda client: until_sigterm(for_every_tenant(client, client_of, collector)))
        elif once:
            count = ask_cluster(server, certificates, collector)
            typer.echo(f"removed {count} object{'' if count == 1 else 's'}")
        else:
            ask_cluster(server, certificates, lambda client: until_sigterm(collector(client)))


@app.command()
def accept(yes: Yes = False) -> None:
    """Let the nodes use the directory in KONIK_OBJECTS in place of the one that they have used at that path.

    A node refuses files while its directory is missing. Run this only for a new store, and never while a mount is
    missing, because the nodes would then write to their own disks.
    """
    store = settings.store()
    if not isinstance(store, Directory):
        raise UsageError(f"{store} is a bucket, which the nodes use without this command")
    if not yes and not confirmed(f"Nodes will write files to {store} as it is mounted now. Continue?"):
        raise typer.Exit(1)
    mounts.accept(store)
    typer.echo(f"the nodes now accept {store}")


@app.command("take-over")
def take_over(yes: Yes = False, server: Server = None, certificates: Certificates = None) -> None:
    """Let only this cluster collect the objects in KONIK_OBJECTS, for all tenants.

    A restored or recovered cluster removes nothing until then. Never run this for a drill: its collector would remove
    the objects of the live cluster.
    """
    name = ask_cluster(server, certificates, cluster_name)
    store = settings.store()
    if not yes and not confirmed(f"Objects in {store} that cluster {name} does not use will be removed. Continue?"):
        raise typer.Exit(1)
    ask_cluster(server, certificates, lambda client: hand_over(client, store))
    typer.echo(f"{store} now belongs to cluster {name}")
