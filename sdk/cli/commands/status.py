"""`konik status` shows a cluster's members, its leader, each member's log indexes, and its problems."""

import math
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any

import typer
from rich.console import Group, RenderableType
from rich.filesize import decimal
from rich.table import Table
from rich.text import Text

from konik.api.pb.cluster_pb2 import HealthReport, NodeStatus, PartitionStatus
from konik.api.pb.incidents_pb2 import Incident
from konik.api.pb.splits_pb2 import Split
from konik.sdk.admin import tolerance
from konik.sdk.admin.health import PARTITION_UNAVAILABLE, health_of
from konik.sdk.admin.status import ClusterStatus, MemberStatus, cluster_status
from konik.sdk.cli.commands import health, incidents
from konik.sdk.cli.connection import Certificates, Server, ask
from konik.sdk.cli.errors import FAILED
from konik.sdk.cli.output import Format, Output, Watch, print_one, watch
from konik.sdk.cli.values import duration
from konik.sdk.client.async_client import Client
from konik.sdk.errors import Unavailable

COLUMNS = {
    "node": "node",
    "address": "address",
    "pid": "pid",
    "role": "role",
    "commit_index": "commit",
    "applied_index": "applied",
    "machine_version_known": "knows",
}
"""The table's headings, by the key in the JSON form."""
REPLICA_KEYS = ("node", "pid", "role", "commit_index", "applied_index")
COLOURS = {
    "leader": "bold green",
    "follower": "",
    "candidate": "yellow",
    "learner": "yellow",
    "empty": "red",
    "unreachable": "red",
}


def status(
    server: Server = None,
    certificates: Certificates = None,
    watched: Watch = False,
    output: Output = Format.TABLE,
) -> None:
    """Show a cluster's members, its leader, and each member's commit and applied index.

    One server lists the members, and then each member is asked for its own status. With several partitions, a
    second table shows the replicas of each. A split that is running or was rolled back is named below, and so are
    the problems that `konik health` lists, and the tenant's calls that no worker can serve. The exit code is 1 if a
    partition is unavailable, or no server responds.
    """
    if watched:
        watch(lambda: _tables(*ask(server, certificates, _look)))
        return
    found, report, unserved = ask(server, certificates, _look)
    print_one(output, as_dict(found, report, unserved), lambda: _tables(found, report, unserved))
    if _unavailable(found, report):
        raise typer.Exit(FAILED)


async def _look(client: Client) -> tuple[ClusterStatus, HealthReport | None, list[Incident] | None]:
    """The report is None if no node answers the check."""
    found, report = await cluster_status(client), None
    with suppress(Unavailable):
        report = await health_of(client, found)
    if _unavailable(found, None) != _unavailable(found, report):
        found = await cluster_status(client)  # A leader was lost or elected during the check, which can take seconds.
    return found, report, None if _unavailable(found, report) else await incidents.unserved(client)


def _unavailable(found: ClusterStatus, report: HealthReport | None) -> set[int]:
    """Returns the partitions that have no leader, according to the report if there is one."""
    if report is not None:
        return {problem.partition for problem in report.problems if problem.kind == PARTITION_UNAVAILABLE}
    partitions = enumerate(map(found.partition, range(len(found.partitions) or 1)))
    is_indirect = any(member.witness for member in found.members)  # Replicas that do not answer may well be running.
    return {number for number, each in partitions if not each.leader and (each.reachable or not is_indirect)}


def as_dict(
    found: ClusterStatus, report: HealthReport | None = None, unserved: list[Incident] | None = None
) -> dict[str, Any]:
    """The JSON form. Programs depend on these keys; what no node has answered is null."""
    return {
        "leader": found.leader,
        "term": found.term,
        "members": [_member(member) for member in found.members],
        "partitions": [_partition(found.partition(each.partition), each) for each in found.partitions],
        "split": None if found.split is None else _split(found.split),
        "failures_survived": tolerance.failures_survived(found),
        "problems": None if report is None else [health.as_dict(problem) for problem in report.problems],
        "unserved": None if unserved is None else [_unserved(each) for each in unserved],
        "growth": [_growth(each) for each in found.reachable if each.HasField("growth")],
        "ignored": list(found.ignored),
    }


def _unserved(incident: Incident) -> dict[str, Any]:
    return {
        "incident": incident.id,
        "workflow": incident.wf_spec_name,
        "task": incident.unserved.task,
        "queue": incident.unserved.queue,
        "runs": incident.wf_runs,
        "reason": incident.pattern,
    }


def _growth(answer: NodeStatus) -> dict[str, Any]:
    growth = answer.growth
    return {
        "node": answer.node,
        "occupied_bytes": growth.occupied_bytes,
        "bytes_per_day": growth.bytes_per_day if growth.observed_s else None,
        "observed_s": round(growth.observed_s),
        "days_until_full": growth.days_until_full if growth.HasField("days_until_full") else None,
    }


def describe_growth(answers: Iterable[NodeStatus]) -> str:
    """Describes the node whose disk will be full first."""

    def urgency(answer: NodeStatus) -> tuple[float, float]:
        growth = answer.growth
        return (
            growth.days_until_full if growth.observed_s and growth.bytes_per_day > 0 else math.inf,
            -growth.observed_s,
        )

    first = min(answers, key=urgency)
    growth, days = first.growth, first.growth.days_until_full
    size, period = f"The state of {first.node} takes {decimal(growth.occupied_bytes)}", duration(growth.observed_s)
    if not growth.observed_s:
        return f"{size}. Its growth is not measured yet."
    if growth.bytes_per_day <= 0:
        return f"{size}, and has not grown over the last {period}."
    left = "more than a year" if days > 365 else duration(days * 86_400)
    rate = f"{decimal(growth.bytes_per_day)} a day over the last {period}"
    return f"{size}, and has grown by {rate}. At this rate its disk is full in {left}."


def _split(split: Split) -> dict[str, Any]:
    return {
        "partition": split.partition,
        "new_partition": split.new_partition,
        "phase": Split.Phase.Name(split.phase).lower(),
        "reason": split.reason or None,
    }


def _partition(replicas: ClusterStatus, listed: PartitionStatus) -> dict[str, Any]:
    return {
        "partition": listed.partition,
        "first_slot": listed.first_slot,
        "slots": listed.slots,
        "leader": replicas.leader,
        "term": replicas.term,
        "replicas": [_replica(member, listed.partition) for member in replicas.members],
    }


def _replica(member: MemberStatus, number: int) -> dict[str, Any]:
    answer = member.answer
    if number == 0 and answer is not None and answer.partitions:
        answer = answer.partitions[0].replica  # The enclosing answer has the node's pid and sizes.
    shown = _member(replace(member, answer=answer))
    return {key: shown[key] for key in REPLICA_KEYS} | {"state_bytes": answer.state_bytes if answer else None}


def _member(member: MemberStatus) -> dict[str, Any]:
    answer = member.answer
    return {
        "node": member.node,
        "address": member.address,
        "pid": answer.pid if answer else None,
        "role": member.state,
        "commit_index": answer.commit_index if answer else None,
        "applied_index": answer.applied_index if answer else None,
        "version": answer.version if answer else None,
        "machine_version": answer.machine_version if answer else None,
        "machine_version_known": answer.machine_version_known if answer else None,
        "max_machine_version": (answer.max_machine_version or None) if answer else None,
        "reported_by": member.witness.node if member.witness else None,
    }


def _caption(found: ClusterStatus) -> str | None:
    reported = {member.node: member.witness.node for member in found.members if member.witness}
    if not reported:
        return None
    witnesses = ", ".join(sorted(set(reported.values())))
    return f"{', '.join(reported)}: no route from here. Shown as reported by {witnesses}."


def _tables(
    found: ClusterStatus, report: HealthReport | None = None, unserved: list[Incident] | None = None
) -> RenderableType:
    parts: list[RenderableType] = [_members_table(found)]
    if found.partitions:
        parts.append(_partitions_table(found))
    if found.split is not None:
        parts.append(Text(_describe_split(found.split, found)))
    parts += map(Text, _describe_holds(found))
    parts += [Text(f"Ignored: {each}.", "yellow") for each in found.ignored]
    if measured := [each for each in found.reachable if each.HasField("growth")]:
        parts.append(Text(describe_growth(measured)))
    parts.append(Text(tolerance.describe(found)))
    if report is not None:
        parts.append(health.describe(report, report.problems, "The nodes are healthy." if unserved else "No problems."))
    return Group(*parts, *incidents.unserved_lines(unserved or ()))


def _describe_holds(found: ClusterStatus) -> Iterator[str]:
    """Yields a line for each value of `max_machine_version`. Each partition raises its version by itself."""
    replicas = [each.replica for answer in found.reachable for each in answer.partitions]
    active = max((each.machine_version for each in (*found.reachable, *replicas)), default=0)
    for held in sorted({each.max_machine_version for each in found.reachable} - {0}):
        nodes = ", ".join(each.node for each in found.reachable if each.max_machine_version == held)
        if active > held:
            yield f"max_machine_version is {held} on {nodes}, but a partition has already activated version {active}."
        else:
            yield f"max_machine_version holds {nodes} at machine version {held}."


def _describe_split(split: Split, found: ClusterStatus) -> str:
    if split.phase == Split.ROLLED_BACK:
        return f"The latest split, of partition {split.partition}, was rolled back, because {split.reason}."
    phase = Split.Phase.Name(split.phase).lower() + found.awaited_by(split)
    return f"Partition {split.new_partition} is being split off from partition {split.partition}: {phase}."


def _silent_leader(found: ClusterStatus) -> str:
    """Returns the node that the replicas follow, if it gave no answer itself. Only its gateway may hang."""
    followed = {answer.leader for answer in found.reachable if answer.term == found.term}
    return next((member.node for member in found.members if member.role is None and member.node in followed), "")


def _describe_missing_leader(found: ClusterStatus, number: int) -> str:
    if silent := _silent_leader(found.partition(number)):
        return f"The replicas of partition {number} follow {silent}, which does not answer."
    return f"No leader of partition {number} was found."


def _partitions_table(found: ClusterStatus) -> Table:
    headings = ("partition", "slots", "term", *(COLUMNS[key] for key in REPLICA_KEYS), "state")
    partitions = as_dict(found)["partitions"]
    leaderless = [_describe_missing_leader(found, each["partition"]) for each in partitions if not each["leader"]]
    table = Table(*headings, title=f"{len(partitions)} partitions", caption=" ".join(leaderless), caption_style="red")
    for partition in partitions:
        slots = f"{partition['first_slot']}-{partition['first_slot'] + partition['slots'] - 1}"
        shared = [str(partition["partition"]), slots, str(partition["term"] or "-")]
        for replica in partition["replicas"]:
            size = "-" if replica["state_bytes"] is None else decimal(replica["state_bytes"])
            table.add_row(*shared, *_cells(replica, REPLICA_KEYS), size, style=COLOURS[replica["role"]])
            shared = [""] * len(shared)
        table.add_section()
    return table


def _cells(values: dict[str, Any], keys: Iterable[str]) -> list[str]:
    return ["-" if values[key] is None else str(values[key]) for key in keys]


def _members_table(found: ClusterStatus) -> Table:
    silent = _silent_leader(found)
    leader = found.leader or (f"{silent} (does not answer)" if silent else "none")
    title = f"term {found.term}, leader {leader}, machine version {found.machine_version}"
    if found.partitions:
        title = f"partition 0: {title}"
    table = Table(*COLUMNS.values(), title=title, caption=_caption(found))
    for member in as_dict(found)["members"]:
        table.add_row(*_cells(member, COLUMNS), style=COLOURS[member["role"]])
    return table
