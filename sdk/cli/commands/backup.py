"""`konik backup` writes the state of a running cluster to a file."""

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer
from rich.filesize import decimal

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.sdk.admin.backup import take_backup
from konik.sdk.cli.backup_progress import Transfers
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.errors import UsageError


def backup(
    file: Annotated[Path, typer.Argument(help="The file to write. It is named FILE.part until it is complete.")],
    server: Server = None,
    certificates: Certificates = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")] = False,
) -> None:
    """Take a backup of a running cluster.

    The backup contains everything that was acknowledged before the command started, and the cluster keeps serving. The
    first server that can make a backup provides it. `konik restore` creates the nodes of a new cluster from it. The
    exit code is 1 if the backup fails.
    """
    if file.is_dir():
        raise UsageError(f"{file} is a directory; name a file, or run `konik backups take {file}`")
    with Transfers("a checkpoint") as transfers:
        receiving = transfers.phase("receiving")
        taken = ask(
            server,
            certificates,
            lambda client: take_backup(client, file, replace=force, progress=receiving, on_failover=transfers.note),
        )
    typer.echo(f"{file}: {describe_backup(taken)}, {decimal(file.stat().st_size)}")


def describe_backup(taken: BackupDescription) -> str:
    """Describes a backup in one line."""
    time = datetime.fromtimestamp(taken.time_ms / 1000, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")
    extent = f"at entry {taken.index} of term {taken.term}"
    if taken.partitions:
        extent = f"with {len(taken.partitions)} partitions"
    return f"cluster {taken.cluster_id} {extent}, {time}, from {taken.node}"
