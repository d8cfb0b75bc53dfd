"""The commands `konik server`, `konik check`, `konik restore` and `konik recover`."""

import platform
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any

import lmdb
import structlog
import typer

from konik.cluster.config import Config, ConfigurationError, load
from konik.cluster.data_directory import BootstrapMode
from konik.cluster.journal.identity import DirectoryRefused
from konik.cluster.journal.records import CorruptLog
from konik.cluster.partitions.placement.founding import make_node_directory
from konik.cluster.peers import removal
from konik.cluster.recovery.backup_file import BackupRefused
from konik.cluster.recovery.partitions import surviving_node
from konik.cluster.recovery.recover import RecoveryRefused
from konik.cluster.store.errors import StoreError
from konik.server import process
from konik.server.cli import recovery_report
from konik.server.cli.errors import CommandError
from konik.server.telemetry import logs
from konik.statemachine.version import UnknownVersion
lazy from konik.server.cli.check import findings
lazy from konik.server.cli.restores import restore_node

_USER_ERRORS = (
    BackupRefused,
    ConfigurationError,
    DirectoryRefused,
    CorruptLog,
    RecoveryRefused,
    StoreError,
    UnknownVersion,
    lmdb.Error,
)


def server(
    config: Annotated[
        Path | None, typer.Option(help="The TOML settings file. KONIK_* variables override it; flags override both.")
    ] = None,
    bootstrap: Annotated[
        bool,
        typer.Option("--bootstrap", help="Create the data directory for a founding member. Use it once per node."),
    ] = False,
    join: Annotated[
        bool,
        typer.Option("--join", help="Create the data directory for a node that joins. Use it once per node."),
    ] = False,
    bootstrap_or_join: Annotated[
        bool,
        typer.Option(
            "--bootstrap-or-join",
            help="If there is no data directory, join the cluster if it exists, and found it otherwise.",
        ),
    ] = False,
    node: Annotated[str | None, typer.Option(help="The id of this node, one of the members.")] = None,
    data_dir: Annotated[Path | None, typer.Option(help="The data directory of this node.")] = None,
    cluster_id: Annotated[str | None, typer.Option(help="The name of the cluster, the same on all members.")] = None,
    listen: Annotated[str | None, typer.Option(help="HOST:PORT to listen on for clients.")] = None,
    peer_listen: Annotated[str | None, typer.Option(help="HOST:PORT to listen on for other nodes.")] = None,
    http: Annotated[str | None, typer.Option(help="HOST:PORT to listen on for metrics and health checks.")] = None,
    log_level: Annotated[str | None, typer.Option(help="debug, info, warning or error.")] = None,
) -> None:
    """Run one node.

    A node needs its own id and the addresses of all members. It reads its settings from a file or from KONIK_*
    variables; deploy/systemd/konik.toml in the repository is an example.

    The data directory is created once. Use --bootstrap when you found the cluster. Use --join for a node that is added
    later or has lost its disk, then run `konik member add`. Without a flag an empty directory is refused, because a
    node that has lost its disk has forgotten its votes and must not act as the same member.

    With --bootstrap-or-join on all nodes, as on Kubernetes, the nodes decide by themselves. The first by name founds
    the cluster once all others report that they have no data, and the others join it. With the setting admit_nodes, the
    leader adds them without `konik member add`.

    A node that is removed from its cluster exits with 0. If it is started on the same directory again, it exits with 2.
    """
    flags = {
        "node": node,
        "data_dir": data_dir,
        "cluster_id": cluster_id,
        "listen": listen,
        "peer_listen": peer_listen,
        "http": http,
        "log_level": log_level,
    }
    try:
        if bootstrap + join + bootstrap_or_join > 1:
            raise CommandError("a node either founds its cluster (--bootstrap) or joins it (--join): give one flag", 2)
        settings = _settings(config, **flags)
        if removal.is_removed(settings):  # The systemd unit does not restart a node after exit code 2.
            raise CommandError(f"{settings.node} was removed from its cluster; {removal.advice(settings)}", 2)
        logs.configure(settings)
        for warning in settings.warnings:
            structlog.get_logger().warning(warning)
        if bootstrap or join:
            make_node_directory(settings, BootstrapMode.JOINING if join else BootstrapMode.TOGETHER)
        process.run(settings, bootstrap_or_join=bootstrap_or_join)
    except _USER_ERRORS as error:
        raise CommandError(error, 1) from error


def check(
    config: Annotated[Path | None, typer.Option(help="The TOML file of the node, as for `konik server`.")] = None,
) -> None:
    """Check that this machine is ready to run the node.

    Checks the disk, clock, ports, certificates and packages, and whether the other nodes are reachable. Exits with 1 if
    the node cannot or must not start.
    """
    if platform.system() != "Linux":
        raise CommandError("a production node needs Linux; on this machine, use `konik dev`", 1)

    settings, prevented = _settings(config), False
    for warning in settings.warnings:
        typer.echo(f"look settings: {warning}")
    for finding in findings(settings):
        mark = "ok  " if finding.advice is None else "STOP" if finding.prevents else "look"
        typer.echo(f"{mark} {finding.what}: {finding.found}")
        if finding.advice is not None:
            typer.echo(f"     {finding.advice}")
        prevented = prevented or (finding.prevents and finding.advice is not None)
    if prevented:
        raise typer.Exit(1)


def restore(
    source: Annotated[str, typer.Argument(help="A backup file, or the directory or bucket of a continuous backup.")],
    config: Annotated[Path | None, typer.Option(help="The TOML file of the node, as for `konik server`.")] = None,
    node: Annotated[str | None, typer.Option(help="The id of this node, one of the members.")] = None,
    data_dir: Annotated[
        Path | None, typer.Option(help="The data directory of this node, which this command creates.")
    ] = None,
    cluster_id: Annotated[str | None, typer.Option(help="A name for the new cluster, the same on all members.")] = None,
    to: Annotated[
        str | None,
        typer.Option(metavar="TIME", help="For a continuous backup: restore nothing after this time (default: all)."),
    ] = None,
    paused: Annotated[
        bool, typer.Option("--paused", help="Fire no timer and start no task until `konik resume --cluster`.")
    ] = False,
    key_file: Annotated[
        list[Path] | None,
        typer.Option(
            envvar="KONIK_BACKUP_KEY_FILE", help="A file with private keys of an encrypted backup. Repeatable."
        ),
    ] = None,
) -> None:
    """Create the data directory of one node of a new cluster from a backup.

    Give every node the same SOURCE, --to and --paused, then start them with `konik server`, without --bootstrap.
    The new cluster needs its own cluster_id. It has the partitions of the backup, placed on the configured members.

    If the command is interrupted, run it again. No node starts on the directory until it has succeeded.
    """
    try:
        settings = _settings(config, node=node, data_dir=data_dir, cluster_id=cluster_id)
        typer.echo(restore_node(settings, source, to, paused=paused, key_files=key_file or ()))
    except _USER_ERRORS as error:
        raise CommandError(error, 1) from error


def recover(
    config: Annotated[Path | None, typer.Option(help="The TOML file of the node, as for `konik server`.")] = None,
    force_new_cluster: Annotated[
        bool, typer.Option("--force-new-cluster", help="Create the new cluster. Otherwise, only report.")
    ] = False,
    yes: Annotated[bool, typer.Option("--yes", "-y", help="Do not ask for confirmation.")] = False,
    node: Annotated[str | None, typer.Option(help="The id of this node, one of the members.")] = None,
    data_dir: Annotated[Path | None, typer.Option(help="The data directory of this node.")] = None,
    cluster_id: Annotated[str | None, typer.Option(help="A name for the new cluster.")] = None,
) -> None:
    """Recover from one surviving node after a majority of the disks is permanently lost.

    Stop that node and run this on its machine. It reports what the node has and what may be lost. With
    --force-new-cluster, the node becomes the only member of a new cluster, which needs its own cluster_id. This cannot
    be undone. Then start it with `konik server`, and add other nodes with `konik member add`.

    The node needs a replica of every partition. Copy a missing one from the data directory of another stopped node.

    If the command is interrupted, run it again. No node starts on the directory until it has succeeded.
    """
    try:
        settings = _settings(config, node=node, data_dir=data_dir, cluster_id=cluster_id)
        cluster_ids = {settings.cluster_bytes: settings.cluster_id}
        with suppress(ConfigurationError):  # With --cluster-id, the file may still have the old id.
            unchanged = load(config, node=node, data_dir=data_dir)
            cluster_ids[unchanged.cluster_bytes] = unchanged.cluster_id
        with surviving_node(settings) as left:
            typer.echo(recovery_report.partitions_report(left.remains, left.ahead, cluster_ids))
            if not force_new_cluster:
                typer.echo("\nNothing was changed. Add --force-new-cluster to create a new cluster from this node.")
                return
            left.check_name()
            if not yes:
                typer.confirm(f"\nMake it the only member of cluster {settings.cluster_id}?", abort=True)
            last = left.found_cluster()
    except _USER_ERRORS as error:
        raise CommandError(error, 1) from error
    typer.echo(
        f"\n{settings.data_dir}: node {settings.node} is the only member of cluster {settings.cluster_id}, from entry "
        f"{last.index} of term {last.term} on. Start it with `konik server`, without --bootstrap. For each other node: "
        "empty its data directory, give it the same cluster_id, start it with --join, and run `konik member add`"
    )


def _settings(file: Path | None, **flags: Any) -> Config:
    try:
        return load(file, **flags)
    except ConfigurationError as error:
        raise CommandError(error, 2) from error
