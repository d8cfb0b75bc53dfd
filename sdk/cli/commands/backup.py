"""`konik backup` writes a cluster's state to a file, and `konik backups` keeps such files in a directory or bucket."""

import threading
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Self

import typer
from rich.console import Console
from rich.filesize import decimal
from rich.progress import BarColumn, DownloadColumn, Progress, TextColumn
from rich.text import Text

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.sdk.admin import backup_locations
from konik.sdk.admin.backup import OnProgress, take_backup
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import Format, Output, print_all, printable
from konik.sdk.transport.buckets import looks_like_url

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

QUIET_S = 2.0
"""A command that ends sooner shows no progress."""

LINE_EVERY_S = 10.0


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
    if looks_like_url(str(file)):
        raise UsageError(f"{file} looks like a URL; name a file, or run `konik backups take s3://BUCKET/PREFIX`")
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
def list_backups(place: Place, output: Output = Format.TABLE) -> None:
    """List the backups, oldest first."""
    names = backup_locations.place(place).names()
    if not names:
        typer.echo(f"there are no backups in {place}", err=True)
    if names:
        print_all(output, ({"name": name} for name in names), lambda: Text("\n".join(names)))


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


class Transfers:
    """A context manager around consecutive transfers. It draws from a thread, because the transfers may block."""

    def __init__(self, waiting_for: str) -> None:
        self._console = Console(stderr=True, highlight=False)
        columns = (TextColumn("{task.description}"), BarColumn(), DownloadColumn())
        self._bar = Progress(*columns, console=self._console, transient=True)
        self._task = self._bar.add_task(f"waiting for {waiting_for}", total=None)
        self._finished = threading.Event()
        self._thread = threading.Thread(target=self._show, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._finished.set()
        self._thread.join()

    def phase(self, name: str) -> OnProgress:
        """The callback for one transfer, such as "uploading"."""
        return lambda done, total: self._bar.update(self._task, description=name, completed=done, total=total)

    def note(self, line: str) -> None:
        """Prints a line above the progress."""
        self._console.print(printable(line), markup=False, emoji=False, soft_wrap=True)

    def _show(self) -> None:
        if self._finished.wait(QUIET_S):
            return
        if self._console.is_terminal:
            with self._bar:
                self._finished.wait()
            return
        while not self._finished.is_set():
            (task,) = self._bar.tasks
            amount = "" if task.total is None else f": {decimal(int(task.completed))} of {decimal(int(task.total))}"
            self._console.print(task.description + amount)
            self._finished.wait(LINE_EVERY_S)
