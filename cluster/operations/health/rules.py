"""Derives all problems from a survey, and has the rules that are not about replication or backups."""

import shlex
from collections import defaultdict
from collections.abc import Iterator
from statistics import median
from typing import Final

from konik.api.pb.cluster_pb2 import NodeStatus, Problem, StateGrowth
from konik.cluster.clock import MARGIN_MS, LeaderClock
from konik.cluster.maintenance.clock_offsets import OFF_SECONDS
from konik.cluster.operations.health import backups, callers, crashes, kinds, replication
from konik.cluster.operations.health.facts import Survey
from konik.cluster.operations.health.wording import duration, timestamp
from konik.cluster.replica import growth
from konik.statemachine.topology.routing import DEFINITIONS

DAY_SECONDS: Final = 86_400

CRASHES_MAX: Final = 2
DISK_FREE_SHARE_MIN: Final = 0.1
DISK_DAYS_MIN: Final = 7
GROWTH_SECONDS_MIN: Final = 3_600
"""A shorter observation would take any burst for a trend."""
SYNC_MS_MAX: Final = 100.0
ROUND_TRIP_SHARE_MAX: Final = 1 / 3
"""A share of the shortest election timeout. On a slower link, a single lost packet can start an election."""
CERTIFICATE_SECONDS_MIN: Final = 14 * DAY_SECONDS
UPGRADE_PAUSE_SECONDS_MAX: Final = 3_600
"""An upgrade has stalled if no node has been restarted for this long."""


def problems(survey: Survey, min_election_timeout_s: float) -> list[Problem]:
    """Returns the problems in the order of their kinds, except that the cause of an outage comes first."""
    found = [
        *replication.problems(survey),
        *_write_stalls(survey),
        *_crash_loops(survey),
        *_suspended_keys(survey),
        *_disks(survey),
        *_slow_links(survey, 1000 * min_election_timeout_s * ROUND_TRIP_SHARE_MAX),
        *_thin_links(survey),
        *_object_stores(survey),
        *_webhook_secrets(survey),
        *_missing_validators(survey),
        *_clocks(survey),
        *_time_offsets(survey),
        *_admins(survey),
        *_certificates(survey),
        *callers.problems((use for each in survey.facts.values() for use in each.presence.callers), survey.time_ms),
        *backups.problems(survey),
        *_paused(survey),
        *_versions(survey),
        *_late_holds(survey),
    ]
    order = [kind.name for kind in kinds.KINDS]
    outages = [each for each in found if each.kind == kinds.PARTITION_UNAVAILABLE.name]

    def rank(problem: Problem) -> tuple[bool, int]:
        return not any(_explains(survey, problem, outage) for outage in outages), order.index(problem.kind)

    return sorted(found, key=rank)


def _explains(survey: Survey, problem: Problem, outage: Problem) -> bool:
    """Whether the problem concerns a replica of the unavailable partition, and has the same cure."""
    if problem.HasField("partition") and problem.partition != outage.partition:
        return False
    return problem.runbook == outage.runbook and not set(problem.nodes).isdisjoint(survey.holders(outage.partition))


def _statuses(survey: Survey) -> dict[str, NodeStatus]:
    """Returns the status of each node's replica of partition 0."""
    return {node: each.status for node, each in survey.replicas(DEFINITIONS).items()}


def _write_stalls(survey: Survey) -> Iterator[Problem]:
    for number in range(max(1, len(survey.table.placements))):
        replicas = survey.replicas(number)
        runbook = kinds.DISK_FULL.runbook if any(each.disk_trouble for each in replicas.values()) else ""
        for node, replica in replicas.items():
            if reason := replica.status.write_stall:
                message = f"partition {number} completes no writes: {reason}"
                yield kinds.WRITES_STALLED(message, node, partition=number, runbook=runbook)


def _crash_loops(survey: Survey) -> Iterator[Problem]:
    for node, facts in survey.facts.items():
        for each in facts.crashes:
            if each.count > CRASHES_MAX:
                partition = each.partition if each.HasField("partition") else None
                process = node if partition is None else f"the process of partition {partition} on {node}"
                message = f"{process} has crashed {each.count} times in the last {crashes.WINDOW_SECONDS // 60} minutes"
                yield kinds.CRASH_LOOP(message, node, partition=partition)


def _suspended_keys(survey: Survey) -> Iterator[Problem]:
    for number in range(len(survey.table.placements)):
        statuses = (each.status for each in survey.replicas(number).values())
        if any(each.has_suspended_keys and each.leader == each.node for each in statuses):
            yield kinds.KEYS_SUSPENDED(
                f"the keys of partition {number} withhold their events until all partitions have reviewed its recovery",
                partition=number,
            )


def _disks(survey: Survey) -> Iterator[Problem]:
    for node, facts in survey.facts.items():
        replicas = [facts.replicas[number] for number in sorted(facts.replicas)]
        if not replicas:
            continue
        status = replicas[0].status
        if trouble := next((each.disk_trouble for each in replicas if each.disk_trouble), ""):
            yield kinds.DISK_FULL(f"{node}: {trouble}", node)
        elif status.disk_free_bytes < DISK_FREE_SHARE_MIN * status.disk_bytes:
            share, megabytes = status.disk_free_bytes / status.disk_bytes, status.disk_free_bytes // 10**6
            yield kinds.DISK_LOW(f"only {share:.1%} of the disk of {node} is free ({megabytes:,} MB)", node)
        elif _is_filling(total := growth.of_node([each.status for each in replicas])):
            yield kinds.DISK_FILLING(
                f"the disk of {node} will be full in {total.days_until_full:.1f} days, if its state keeps growing by "
                f"{total.bytes_per_day // 10**6:,} MB a day",
                node,
            )
        if (sync_ms := max(each.status.recent_sync_ms for each in replicas)) > SYNC_MS_MAX:
            yield kinds.DISK_SLOW(f"{node} takes {sync_ms:.0f} ms to sync its log", node)


def _is_filling(total: StateGrowth) -> bool:
    return total.observed_s >= GROWTH_SECONDS_MIN and total.bytes_per_day > 0 and total.days_until_full < DISK_DAYS_MIN


def _slow_links(survey: Survey, round_trip_ms_max: float) -> Iterator[Problem]:
    """A connection that has just carried nothing keeps an old estimate, so only the leader's connections count."""
    for node, replica in survey.replicas(DEFINITIONS).items():
        if replica.status.leader == node:
            for member in replica.status.members:
                if member.round_trip_ms > round_trip_ms_max and not member.silent:
                    message = f"a round trip between {node} and {member.node} takes {member.round_trip_ms:.0f} ms"
                    yield kinds.LINK_SLOW(message, *sorted((node, member.node)))


def _thin_links(survey: Survey) -> Iterator[Problem]:
    """The connections of several partitions share a link, so their rates add up."""
    for node, facts in survey.facts.items():
        rates = defaultdict[str, float](float)
        for replica in facts.replicas.values():
            for member in replica.status.members:
                rates[member.node] += member.saturated_bits_per_s
        for sender, rate in sorted(rates.items()):
            if rate:
                message = f"the link from {sender} to {node} is saturated at {rate / 1e6:,.1f} Mbit/s, and delays calls"
                yield kinds.LINK_THIN(message, sender, node)


def _object_stores(survey: Survey) -> Iterator[Problem]:
    """The message leaves out the store's error, which names a tenant's run, because every caller can read it."""
    for node, facts in survey.facts.items():
        failures = facts.presence.object_store
        if failing := ["uploads"] * failures.writes + ["downloads"] * failures.reads:
            yield kinds.OBJECT_STORE_FAILING(
                f"{' and '.join(failing)} of files fail on {node}, because its object store refuses requests or does "
                "not answer; the node's log has the cause",
                node,
            )


def _missing_validators(survey: Survey) -> Iterator[Problem]:
    if tasks := sorted({task for facts in survey.facts.values() for task in facts.presence.missing_builders}):
        yield kinds.VALIDATOR_MISSING(f"values are not accepted, because no worker serves {', '.join(tasks[:5])}")


def _webhook_secrets(survey: Survey) -> Iterator[Problem]:
    for node, facts in survey.facts.items():
        if found := facts.webhook_problems:
            yield kinds.WEBHOOK_SECRET(f"a webhook's secret is not usable on {node}: {'; '.join(found[:5])}", node)


def _clocks(survey: Survey) -> Iterator[Problem]:
    offsets = survey.clock_offsets_ms
    for node in sorted(offsets):
        if abs(offset := offsets[node] - median(offsets.values())) > 1000 * OFF_SECONDS:
            direction = "ahead of" if offset > 0 else "behind"
            yield kinds.CLOCK_WRONG(f"the clock of {node} is {abs(offset) / 1000:,.1f} s {direction} the others", node)


def _time_offsets(survey: Survey) -> Iterator[Problem]:
    """Only a leader knows its partition's time."""
    for number in range(max(1, len(survey.table.placements))):
        statuses = (each.status for each in survey.replicas(number).values() if each.is_current)
        offset_ms = max((status.time_offset_ms for status in statuses if status.leader == status.node), default=0)
        if abs(offset_ms) > MARGIN_MS:
            seconds, slew = abs(offset_ms) / 1000, LeaderClock.SLEW_MAX
            direction, pace = ("ahead of", "slower") if offset_ms > 0 else ("behind", "faster")
            yield kinds.TIME_OFFSET(
                f"the time of partition {number} is {duration(seconds)} {direction} the nodes' clocks; it runs "
                f"{slew:.0%} {pace} until they agree, in about {duration(seconds / slew)}",
                partition=number,
            )


def _admins(survey: Survey) -> Iterator[Problem]:
    current = [replica.status for replica in survey.replicas(DEFINITIONS).values() if replica.is_current]
    if any(status.is_open_by_mistake for status in current):
        yield kinds.CLUSTER_OPEN(
            "every caller without a principal is an admin. Grant roles to the callers that need them, and then run "
            "`konik administrator NAME` with the name in your certificate or token"
        )
    for name in sorted({name for status in current for name in status.unbound_admins}):
        yield kinds.ADMIN_UNBOUND(
            f"any certificate or token with the name {name} is an admin. Bind it to one kind of credential with "
            f"`konik administrator {shlex.quote(name)} --credential KIND`",
            subject=name,
        )


def _certificates(survey: Survey) -> Iterator[Problem]:
    for node, facts in survey.facts.items():
        left_s = (facts.certificate_expires_ms - survey.time_ms) / 1000
        if facts.certificate and left_s < CERTIFICATE_SECONDS_MIN:
            when = f"{'expires' if left_s > 0 else 'expired'} at {timestamp(facts.certificate_expires_ms)}"
            yield kinds.CERTIFICATE_EXPIRES(f"the certificate {facts.certificate} of {node} {when}", node)


def _paused(survey: Survey) -> Iterator[Problem]:
    replicas = (each for facts in survey.facts.values() for each in facts.replicas.values())
    if any(each.status.is_paused and each.is_current for each in replicas):
        yield kinds.CLUSTER_PAUSED(
            "the cluster was restored paused; no timer fires and no task starts until `konik resume --cluster`"
        )


def _versions(survey: Survey) -> Iterator[Problem]:
    statuses, releases = _statuses(survey), dict[tuple[int, str], list[str]]()
    for node, status in statuses.items():
        offered = status.max_machine_version or status.machine_version_known
        held = "held at " if offered < status.machine_version_known else ""
        releases.setdefault((offered, f"{status.version} ({held}machine version {offered})"), []).append(node)
    youngest_s = min((each.uptime_s for each in statuses.values()), default=0)
    if len(releases) > 1 and youngest_s > UPGRADE_PAUSE_SECONDS_MAX and not survey.restarting:
        listed = (f"{release} on {', '.join(nodes)}" for (_, release), nodes in sorted(releases.items()))
        yield kinds.MIXED_VERSIONS(f"the nodes have different versions: {'; '.join(listed)}")


def _late_holds(survey: Survey) -> Iterator[Problem]:
    """Only a node's own replicas count. While a hold is lifted node by node, other partitions rise earlier."""
    for node, status in _statuses(survey).items():
        active = max(each.status.machine_version for each in survey.facts[node].replicas.values())
        if 0 < status.max_machine_version < active:
            yield kinds.VERSION_NOT_HELD(
                f"{node} has `max_machine_version = {status.max_machine_version}`, but version {active} is already "
                "active; remove the setting, or restore a backup to return to an earlier release",
                node,
            )
