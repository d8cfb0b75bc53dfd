"""`konik backup` writes a cluster's state to a file, and `konik backups` keeps such files in a directory or bucket."""

import asyncio
import os
import threading
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Annotated, Self

import typer
from rich.console import Console
from rich.filesize import decimal
from rich.progress import BarColumn, Progress, TextColumn
from rich.text import Text

from konik.api.pb.cluster_pb2 import BackupDescription
from konik.api.pb.continuous_backup_pb2 import BackupReport
from konik.objectstore.buckets import looks_like_url
from konik.sdk.admin import backup_locations
from konik.sdk.admin.backup import NotBackedUp, OnProgress, take_backup
from konik.sdk.admin.backup_reports import backup_report, destination_name, send_report
from konik.sdk.admin.continuous_backup import owners
from konik.sdk.admin.continuous_backup.archiver import Archiver
from konik.sdk.admin.continuous_backup.calls import failed_verification, forget_continuous_backup
from konik.sdk.admin.continuous_backup.catalogue import NAMES, shown
from konik.sdk.admin.continuous_backup.encryption_lapses import ADVICE, lapse_in, require_plain
from konik.sdk.admin.continuous_backup.retrieval import missing_parts
from konik.sdk.admin.encryption import is_encrypted
from konik.sdk.admin.single_backups import own_backups, refusal_of
from konik.sdk.cli.arguments import duration
from konik.sdk.cli.backup_keys import AllowUnencrypted, EncryptTo, RequireEncryption, keygen, recipients_of
from konik.sdk.cli.backup_verification import verify
from konik.sdk.cli.connection import Certificates, Server, ask, until_sigterm
from konik.sdk.cli.errors import UsageError
from konik.sdk.cli.output import Format, Output, print_all, print_note, printable
from konik.sdk.client import environment
from konik.sdk.client.async_client import Client
from konik.sdk.errors import KonikError

app = typer.Typer(
    no_args_is_help=True,
    add_completion=False,
    help="Keep the latest backups of a cluster in a directory or an object store.\n\n"
    "Write a bucket as s3://BUCKET/PREFIX, and configure it with the standard S3 variables: "
    "AWS_ENDPOINT_URL, AWS_REGION, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY. Run `konik backups take` on a timer, "
    "or `konik backup PLACE --follow` as a service.",
)

Place = Annotated[
    str, typer.Argument(metavar="PLACE", help="A directory or s3://BUCKET/PREFIX, used only by this cluster.")
]
TakeOver = Annotated[
    str | None,
    typer.Option(
        metavar="CLUSTER_ID",
        help="Let the restored cluster with this cluster_id replace the one whose backups the destination holds.",
    ),
]

QUIET_S = 2.0
"""A command that ends sooner shows no progress."""

LINE_EVERY_S = 10.0

DAY_S = 86_400
KEEP_S_MIN = 60
KEEP_BARE_S_MIN = 3_600
"""`--keep 90` counts files in `konik backups take`. Here it would delete all but the last 90 seconds."""


def backup(
    destination: Annotated[
        str, typer.Argument(help="The file to write. With --follow, a directory or s3://BUCKET/PREFIX.")
    ],
    server: Server = None,
    certificates: Certificates = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")] = False,
    follow: Annotated[
        bool, typer.Option("--follow", "-f", help="Keep a continuous backup, until Ctrl-C or SIGTERM.")
    ] = False,
    keep: Annotated[
        float | None,
        duration(
            least_s=KEEP_S_MIN,
            least_bare_s=KEEP_BARE_S_MIN,
            help="With --follow: how far back times stay restorable (default: 7d).",
        ),
    ] = None,
    base_every: Annotated[
        float | None, duration(least_s=10, help="With --follow: the longest time between two bases (default: 1d).")
    ] = None,
    encrypt_to: EncryptTo = None,
    require_encryption: RequireEncryption = False,
    allow_unencrypted: AllowUnencrypted = False,
    take_over: TakeOver = None,
) -> None:
    """Take a backup of a running cluster, or keep a continuous one.

    The backup contains everything that was acknowledged before the command started, and the cluster keeps serving. The
    first server that can make a backup provides it. `konik restore` creates the nodes of a new cluster from it. The
    exit code is 1 if the backup fails.

    With --follow, the destination stays a few seconds behind the cluster, and `konik restore --to` restores any time
    that `konik backups list` shows. After a restart, the command continues where it was.
    """
    recipients = recipients_of(encrypt_to, is_required=require_encryption, may_be_plain=allow_unencrypted)
    if follow:
        if force:
            raise UsageError("--force replaces a single file, and cannot be combined with --follow")
        archiver_of = partial(
            Archiver,
            place=backup_locations.place(destination),
            destination=destination,
            recipients=recipients,
            allow_unencrypted=allow_unencrypted,
            take_over=take_over,
            keep_s=keep or 7 * DAY_S,
            base_every_s=base_every or DAY_S,
            on_stored=typer.echo,
            note=print_note,
        )
        ask(server, certificates, lambda client: _follow(archiver_of(client)))
        return
    if keep or base_every:
        raise UsageError("--keep and --base-every need --follow")
    if take_over:
        raise UsageError("--take-over needs --follow, or `konik backups take`")
    file = Path(destination)
    if looks_like_url(str(file)):
        raise UsageError(
            f"{destination} looks like a URL; name a file, add --follow, or run `konik backups take s3://BUCKET/PREFIX`"
        )
    if file.is_dir() or destination.endswith(("/", os.sep)):
        raise UsageError(f"{file} is a directory; name a file, add --follow, or run `konik backups take {file}`")
    if force and not recipients and not allow_unencrypted and file.is_file() and is_encrypted(file):
        raise backup_locations.NotStored(f"{file} is encrypted, and its replacement would not be. {ADVICE}")
    with Transfers("a checkpoint") as transfers:
        taken = ask(server, certificates, _taking(file, recipients, transfers, replace=force))
    typer.echo(f"{file}: {describe_backup(taken)}, {decimal(file.stat().st_size)}")


def _taking(
    file: Path, recipients: Sequence[str], transfers: Transfers, **options: bool
) -> Callable[[Client], Awaitable[BackupDescription]]:
    copying, receiving = transfers.phase("copying the state"), transfers.phase("receiving")
    return lambda client: take_backup(
        client, file, progress=receiving, on_failover=transfers.note, copying=copying, recipients=recipients, **options
    )


async def _follow(archiver: Archiver) -> None:
    await until_sigterm(archiver.run())
    await archiver.finish()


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
    encrypt_to: EncryptTo = None,
    require_encryption: RequireEncryption = False,
    allow_unencrypted: AllowUnencrypted = False,
    take_over: TakeOver = None,
) -> None:
    """Take a backup of a running cluster. An upload to a bucket is read back and compared."""
    recipients = recipients_of(encrypt_to, is_required=require_encryption, may_be_plain=allow_unencrypted)
    transfers = Transfers("a checkpoint")
    kept, name = backup_locations.place(place, transfers.note), backup_locations.name_at(datetime.now(UTC))

    def report(restorable_ms: int = 0, problem: str = "") -> None:
        was_encrypted = None if problem else bool(recipients)
        result = backup_report(
            BackupReport.SINGLE, place, restorable_ms=restorable_ms, problem=problem, is_encrypted=was_encrypted
        )
        ask(server, certificates, lambda client: send_report(client, result, transfers.note))

    try:
        if not recipients and not allow_unencrypted:
            require_plain(kept, is_continuous=False)
        with transfers, kept.new(name, transfers.phase("uploading"), transfers.phase("verifying")) as file:
            taken = ask(server, certificates, _taking(file, recipients, transfers, report=False))
            if (refusal := refusal_of(kept, name, taken, take_over)) is not None:
                file.unlink()
                raise backup_locations.NotStored(refusal)
            size = decimal(file.stat().st_size)
    except (backup_locations.NotStored, NotBackedUp, OSError) as error:
        # These are the failures of the destination. A cluster that did not serve the backup would not take a report.
        report(problem=str(error))
        raise
    typer.echo(f"{name}: {describe_backup(taken)}, {size}")
    report(taken.time_ms)
    # The new backup always stays, even if a wrong clock has given others later names.
    others = [other for other in kept.names() if other != name]
    if len(others) < keep:
        return
    for old in backup_locations.too_many(list(own_backups(kept, others, taken, transfers.note)), keep - 1):
        kept.remove(old)
        typer.echo(f"{old}: deleted")


@app.command(name="list")
def list_backups(
    context: typer.Context,
    place: Place,
    output: Output = Format.TABLE,
    server: Annotated[
        str | None,
        typer.Option(
            metavar="HOST:PORT,…",
            envvar=environment.SERVERS,
            help="Ask this cluster whether the last verification has failed (default: none).",
        ),
    ] = None,
    certificates: Certificates = None,
) -> None:
    """List the backups, and the times that a continuous backup can restore, oldest first.

    It reads the names of the files. `konik backups verify` checks their content.
    """
    # A wrong option is an error, but a wrong variable of the environment must not stop a listing. This calls nobody.
    sources = map(context.get_parameter_source, ("server", "certificates"))
    if any(each is not None and each.name == "COMMANDLINE" for each in sources):
        ask(server, certificates, lambda _: asyncio.sleep(0))
    kept = backup_locations.place(place)
    tenures = list(owners.tenures(kept))
    found = [{"name": name} for name in kept.names()]
    for folder, catalogue, periods in reversed(tenures):
        found += [{"from": shown(start), "to": shown(end)} for start, end in periods]
        if folder != owners.TOP and catalogue.bases:
            typer.echo(
                f"times from {shown(catalogue.bases[0])} on are those of a restored cluster, in {folder}", err=True
            )
        for line in missing_parts(catalogue):
            typer.echo(line, err=True)
    if (lapse := lapse_in(tenures[0].folder.of(kept), tenures[0].catalogue)) is not None:
        print_note(lapse)
    if server:
        _note_failed_verification(place, server, certificates)
    if not found:
        if not tenures[0].catalogue.segments:
            typer.echo(f"there are no backups in {place}", err=True)
        return
    lines = (each.get("name") or f"restorable from {each['from']} to {each['to']}" for each in found)
    print_all(output, found, lambda: Text("\n".join(lines)))


def _note_failed_verification(place: str, server: str, certificates: Certificates) -> None:
    """The listing is needed most while the cluster is down, so that is no error."""
    try:
        record = ask(server, certificates, lambda client: failed_verification(client, destination_name(place)))
    except KonikError:
        print_note("the cluster does not answer, so the result of the last verification is not known")
        return
    if record is not None:
        print_note(f"warning: the verification at {shown(record.reported_ms)} failed: {record.problem}")


@app.command()
def forget(
    place: Annotated[
        str | None, typer.Argument(help="A destination that `konik health` lists (default: all continuous backups).")
    ] = None,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Stop `konik health` from expecting backups that you have ended. No file is deleted."""
    name = "" if place is None else destination_name(place)
    ask(server, certificates, lambda client: forget_continuous_backup(client, name))


@app.command()
def fetch(
    place: Place,
    file: Annotated[Path, typer.Argument(dir_okay=False, help="The file to write, for `konik restore`.")],
    name: Annotated[str | None, typer.Option(help="The backup's name (default: the latest).")] = None,
    force: Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")] = False,
) -> None:
    """Copy a backup into a file."""
    transfers = Transfers("the first bytes")
    kept = backup_locations.place(place, transfers.note)
    names = kept.names()
    if (not names or NAMES.fullmatch(name or "")) and owners.select(kept)[1].end_ms:
        raise backup_locations.NotStored(
            f"{place} has a continuous backup, which needs no fetching; run `konik restore {place}` on each node"
        )
    if name is None and not names:
        raise backup_locations.NotStored(f"there is no backup in {place}")
    if name is not None and name not in names:
        raise backup_locations.NotStored(f"there is no {name} in {place}; `konik backups list` lists the backups")
    with transfers:
        kept.fetch(name or names[-1], file, transfers.phase("downloading"), replace=force)
    typer.echo(f"{file}: {name or names[-1]}")


app.command()(verify)
app.command()(keygen)


class Transfers:
    """A context manager around consecutive transfers. It draws from a thread, because the transfers may block."""

    def __init__(self, waiting_for: str) -> None:
        self._console = Console(stderr=True, highlight=False)
        columns = (TextColumn("{task.description}"), BarColumn(), TextColumn("{task.fields[amount]}"))
        self._bar = Progress(*columns, console=self._console, transient=True)
        self._task = self._bar.add_task(f"waiting for {waiting_for}", total=None, amount="")
        self._finished = threading.Event()
        self._thread = threading.Thread(target=self._show, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._finished.set()
        self._thread.join()

    def phase(self, name: str, counts_bytes: bool = True) -> OnProgress:
        """The callback for one transfer, such as "uploading"."""

        def on_progress(done: int, total: int) -> None:
            amount = f"{decimal(done)} of {decimal(total)}" if counts_bytes else f"{done:,} of {total:,}"
            self._bar.update(self._task, description=name, completed=done, total=total, amount=amount)

        return on_progress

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
            amount = "" if task.total is None else f": {task.fields['amount']}"
            self._console.print(task.description + amount)
            self._finished.wait(LINE_EVERY_S)
