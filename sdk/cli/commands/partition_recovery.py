"""`konik partition recover` continues a partition that has lost its majority from its most complete replica."""

from datetime import UTC, datetime
from typing import Annotated

import typer

from konik.api.pb.recovery_pb2 import RecoveryPlan, SurvivingReplica
from konik.sdk.admin.recovery import plan_recovery, start_recovery, wait_for_leader
from konik.sdk.cli.arguments import Yes, confirmed
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.errors import KonikError

LEADER_S = 300.0
"""How long to wait for the survivor, which first verifies its whole state."""

_LOSSES = """\
This cannot be undone, and it can lose acknowledged commands:

* What the partition committed after that entry is lost. A replica usually lags by milliseconds, but far more if it was
  stopped or cut off. Compare the time above with the time when the partition last answered.
* Tasks and scheduled runs from the lost entries may take effect a second time. The partitions review their waits and
  events afterwards, and `konik incidents` lists the runs that could not be repaired."""

_UNCOMMITTED = """\
* The entries after {} are not known to be committed, and take effect although their callers may have had no answer."""

_DEFINITIONS = """\
* Definitions, principals and quotas from the lost entries are removed from all partitions. Register them again."""

_SILENT = """\
* {} did not answer. If one of them can come back with its disk, do that instead: it may have the lost entries.
  Otherwise switch them off. A majority that is only cut off keeps serving, and its work will be lost."""

_REMOVED = """\
* They are no longer members. They must not start again with their data directories."""


def recover(
    partition: Annotated[int, typer.Argument(min=0, max=2**32 - 1, help="The partition's number. The first is 0.")],
    dry_run: Annotated[bool, typer.Option("--dry-run", help="Only show what is left, and what may be lost.")] = False,
    yes: Yes = False,
    server: Server = None,
    certificates: Certificates = None,
) -> None:
    """Recover a partition whose majority is permanently lost, while the other partitions serve.

    Shows the replicas that are left and what may be lost, and asks for confirmation. The partition then continues from
    its most complete replica, and gets further replicas by itself. If partition 0 has no leader either, recover it
    first. The exit code is 1 if the partition has a leader, or cannot be recovered.
    """
    plan = ask(server, certificates, lambda client: plan_recovery(client, partition))
    if plan.leader:
        raise KonikError(f"partition {partition} has the leader {plan.leader}, so there is nothing to recover")
    typer.echo("\n".join(_replicas(plan)))
    if plan.obstacle:
        raise KonikError(f"partition {partition} cannot be recovered now: {plan.obstacle}")
    typer.echo(f"\n{consequences(partition, plan)}\n")
    if dry_run:
        typer.echo("Nothing was changed.")
        return
    if not (yes or confirmed(f"Recover partition {partition} from {plan.replicas[0].node}?")):
        raise typer.Exit(1)
    ask(server, certificates, lambda client: start_recovery(client, partition, plan))
    leader = ask(server, certificates, lambda client: wait_for_leader(client, partition, LEADER_S))
    typer.echo(f"partition {partition} serves again, and {leader} leads it. `konik health` shows what is left to do")


def consequences(partition: int, plan: RecoveryPlan) -> str:
    """Says from where the partition continues, and what that may lose."""
    best = plan.replicas[0]
    lines = [f"Partition {partition} continues after entry {best.last_index} of the replica on {best.node}.", _LOSSES]
    if best.commit_index < best.last_index:
        lines.append(_UNCOMMITTED.format(best.commit_index))
    if partition == 0:
        lines.append(_DEFINITIONS)
    if plan.silent:
        lines += [_SILENT.format(", ".join(plan.silent)), *([_REMOVED] if partition == 0 else [])]
    return "\n".join(lines)


def _replicas(plan: RecoveryPlan) -> list[str]:
    return [*map(_describe, plan.replicas), *(f"{node}: does not answer" for node in plan.silent)]


def _describe(replica: SurvivingReplica) -> str:
    if not replica.has_data:
        return f"{replica.node}: empty"
    written = datetime.fromtimestamp(replica.last_time_ms / 1000, UTC).isoformat(" ", "milliseconds")
    vote = "" if replica.node in replica.voters else "; it has no vote, so it may be far behind"
    return (
        f"{replica.node}: its log ends with entry {replica.last_index} of term {replica.last_term}, at {written}{vote}"
    )
