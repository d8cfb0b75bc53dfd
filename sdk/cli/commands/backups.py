"""`konik backups` stores a cluster's backups in a directory or a bucket, and keeps the latest ones."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer
from rich.filesize import decimal

from konik.sdk.admin import backup_locations
from konik.sdk.admin.backup import take_backup
from konik.sdk.cli.backup_progress import Transfers
from konik.sdk.cli.commands.backup import describe_backup
from konik.sdk.cli.connection import Certificates, Server, ask

app = typer.Typer(
    no_args_is_help=True,
    add_completion=False,
    help="Keep the latest backups of a cluster in a directory or an object store.\n\n"
    "Write a bucket as s3://BUCKET/PREFIX, and configure it with the standard S3 variables: "
    "AWS_ENDPOINT_URL, AWS_REGION, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY. Run `konik backups take` on a timer.",
)

Place = Annotated[
    str, typer.Argument(metavar="PLACE", help="A directory or s3://BUCKET/PREFIX, used only by this cluster.")
]


@app.command()
def take(
    place: Place,
    keep: Annotated[int, typer.Option(min=1, help="How many backups to keep. Older ones are deleted.")] = 14,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Take a backup of a running cluster. An upload to a bucket is read back and compared."""
    kept, name = backup_locations.place(place), backup_locations.name_at(datetime.now(UTC))
    with (
        Transfers("a checkpoint") as transfers,
        kept.new(name, transfers.phase("uploading"), transfers.phase("verifying")) as file,
    ):
        receiving = transfers.phase("receiving")
        taken = ask(
            server,
            certificates,
            lambda client: take_backup(client, file, progress=receiving, on_failover=transfers.note),
        )
        size = decimal(file.stat().st_size)
    typer.echo(f"{name}: {describe_backup(taken)}, {size}")
    # The new backup always stays, even if a wrong clock has given others later names.
    for old in backup_locations.too_many([other for other in kept.names() if other != name], keep - 1):
        kept.remove(old)
        typer.echo(f"{old}: deleted")


@app.command(name="list")
def list_backups(place: Place) -> None:
    """List the backups, oldest first."""
    names = backup_locations.place(place).names()
    if not names:
        typer.echo(f"there are no backups in {place}", err=True)
    for name in names:
        typer.echo(name)


@app.command()
def fetch(
    place: Place,
    file: Annotated[Path, typer.Argument(dir_okay=False, help="The file to write, for `konik restore`.")],
    name: Annotated[str | None, typer.Option(help="The backup's name (default: the latest).")] = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")] = False,
) -> None:
    """Copy a backup into a file."""
    kept = backup_locations.place(place)
    names = kept.names()
    if name is None and not names:
        raise backup_locations.NotStored(f"there is no backup in {place}")
    if name is not None and name not in names:
        raise backup_locations.NotStored(f"there is no {name} in {place}; `konik backups list` lists the backups")
    with Transfers("the first bytes") as transfers:
        kept.fetch(name or names[-1], file, transfers.phase("downloading"), replace=force)
    typer.echo(f"{file}: {name or names[-1]}")
