"""Prometheus metrics: the RPCs and files, which are counted here, and the node's own measurements."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping
from itertools import product
from typing import Final, override

from prometheus_client import ProcessCollector
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily, Metric
from prometheus_client.registry import Collector, CollectorRegistry

from konik.cluster.histogram import SECONDS, Distribution, distribution, new_histogram
from konik.cluster.replica.metrics import Measurements

FIGURES: Final[dict[str, str]] = {
    "role": "0 follower, 1 candidate, 2 leader.",
    "term": "The Raft term that this node is in.",
    "commit_index": "The last log entry that this node knows to be on a majority.",
    "applied_index": "The last log entry that is applied to this node's state.",
    "apply_backlog": "Committed entries that are not applied here yet.",
    "entries_applied_total": "Log entries applied by this process.",
    "commands_applied_total": "Commands applied by this process.",
    "apply_paths_total": "Commands, timers and wake-ups on the straight path, or on the general path with the reason.",
    "apply_seconds": "How long it took to apply each entry.",
    "commit_seconds": "How long it took from proposing an entry, as leader, to applying it here.",
    "entry_commands": "Commands per entry that this node proposed as leader.",
    "forwarded_commands_total": "Commands that this node has passed on to the leader.",
    "resent_commands_total": "Commands sent again because the leader or the connection to it changed.",
    "cpu_seconds_total": "CPU time of the process that runs this replica.",
    "memory_bytes": "Private memory of this process, without mapped files; 0 if the system does not report it.",
    "memory_limit_bytes": "The configured memory limit of this node, or this replica's share of it.",
    "commands_waiting": "Commands received here that have no result yet.",
    "leader_queue": "Commands that wait at this node, as leader, for the next entry.",
    "reads_waiting": "Queries that wait until this node is up to date.",
    "polls_waiting": "Requests of task workers that wait here for a task.",
    "poll_streams": "Open streams of task workers. With several partitions, a stream counts in each of them.",
    "outbox_messages": "Messages to other partitions that are not acknowledged yet.",
    "outbox_bytes": "The size of the messages to other partitions that are not acknowledged yet.",
    "definition_updates_waiting": "Changes of definitions that partition 0 has not copied to all partitions yet.",
    "split_phase": "0 no split is running, 1 preparing, 2 starting, 3 cleaning. Always 0 except in partition 0.",
    "leader_changes_total": "How often another node has become leader, as seen here.",
    "log_entries": "Entries in the log.",
    "log_bytes": "The size of the log's entries in memory.",
    "log_tail_bytes": "The size of the log's older entries on disk.",
    "log_tail_seconds": "How far the log on disk reaches back.",
    "writes_stalled_seconds": "How long writes have waited at this leader while none has completed.",
    "overlay_keys": "Keys changed since the last checkpoint, held in memory.",
    "overlay_bytes": "The size of the keys and values changed since the last checkpoint.",
    "state_map_bytes": "The size that the state's file can reach before it is remapped.",
    "state_used_bytes": "The peak usage of the state's file.",
    "checkpoints_total": "Checkpoints written by this process.",
    "checkpoint_seconds": "The duration of the last checkpoint.",
    "transfer_done_bytes": "How much of a running snapshot, backup or split is copied, sent or received.",
    "transfer_size_bytes": "How much a running snapshot, backup or split has to copy, send or receive.",
    "transfers_total": "Phases of snapshots, backups and splits that have ended, by outcome.",
    "log_cuts_total": "How often the log was compacted after a checkpoint.",
    "sync_seconds": "How long it took each time to write to the log and sync it to the disk.",
    "defects_total": "Commands and timers that failed here with an internal error; each is logged.",
    "marks_compared_total": "How often the state checksum was compared with other nodes.",
    "leader_known": "1 if this node knows the leader, otherwise 0.",
    "members": "How many members the cluster has.",
    "members_in_reach": "How many members this node is connected to, itself included.",
    "checkpoint_behind_seconds": "How old the last checkpoint is; 0 if nothing has changed since.",
    "disk_bytes": "The size of the disk that holds the data directory.",
    "disk_free_bytes": "Free space on the disk that holds the data directory.",
    "last_backup_timestamp_seconds": "When this node last counted a backup as stored; 0 if it never did.",
    "backup_restorable_timestamp_seconds": "The latest time that was stored or verified in a destination, or 0.",
    "backup_reported_timestamp_seconds": "When a backup or a verification of a destination last reported its result.",
    "backup_failed": "1 if the last report of a backup or a verification of a destination was a problem.",
    "tasks_waiting": "TaskRuns that no worker has asked for yet, by task.",
    "oldest_waiting_task_timestamp_seconds": "Since when the oldest TaskRun of each of those tasks has waited.",
    "queue_queued_calls": "Calls that wait for a worker, by task and queue.",
    "queue_limited_calls": "Calls that wait for a limit, by task and queue.",
    "queue_retrying_calls": "Calls that wait for the end of a backoff, by task and queue.",
    "queue_running_calls": "Calls that have started, by task and queue.",
    "queue_delayed_calls": "Calls that wait for the time of their start, by task and queue.",
    "queue_paused_calls": "Calls that wait for the end of a pause, by task and queue.",
    "queue_workers": "Live workers of each queue. Of several partitions, take the maximum.",
    "queue_paused": "1 while the queue is paused.",
    "queue_growth_per_second": "The recent change in the number of a queue's queued and limited calls.",
    "queue_oldest_call_timestamp_seconds": "Since when the oldest of those calls has waited.",
    "limit_waiters": "Calls and blocks that wait for a limit, over all its keys.",
    "oldest_limit_waiter_timestamp_seconds": "Since when the oldest waiter of each of those limits has waited.",
    "changes_waiting": "Changes of a subscription that no reader has acknowledged.",
    "oldest_waiting_change_timestamp_seconds": "The time of a subscription's oldest unacknowledged change.",
    "subscription_fill_ratio": "The share of its max_bytes that a subscription uses. At 1 it drops changes.",
    "subscription_gap": "1 if a subscription has dropped changes and no reader has acknowledged that, otherwise 0.",
    "last_dropped_change_timestamp_seconds": "The time of the latest change that a subscription has dropped, or 0.",
    "incident_runs": "WfRuns in the incidents of a WfSpec, by state. A WfRun counts once for each of its incidents.",
    "open_forms": "Forms of one name that wait for an answer, claimed or not. A partition counts up to 100,000.",
    "oldest_open_form_timestamp_seconds": "When the oldest of those forms opened.",
    "backlogs_counted_timestamp_seconds": "When queues, limits, subscriptions and incidents were last counted, or 0.",
    "failing_task_attempts_total": "Attempts of the 100 tasks with the latest errors, since the first error of each.",
    "workflow_usage_ratio": "The peak share of the fuel or value size limit, for an hour after a run used over half.",
    "status_changes_total": "WfRuns, TaskRuns and attempts that have changed their status, as applied here.",
    "certificate_expires_timestamp_seconds": "When a certificate that this node presents or trusts expires.",
    "machine_version": "The active state machine version.",
    "machine_version_known": "The highest state machine version that this node supports.",
    "partitions": "How many partitions the cluster has.",
    "problem": "1 for each current problem of the cluster, as `konik health` lists it when it asks this node.",
    "health_nodes_answered": "How many nodes answered this node's latest health check, itself included.",
    "replica_up": "1 if the process of a replica that this node holds has reported its metrics, otherwise 0.",
}
"""The help text of each node metric, which is exported as `konik_<name>`. Names with `_total` are counters."""

UNDESCRIBED: Final = "Not described."
"""The help text of a metric that FIGURES lacks. A missing text must not break the export."""

CANCELLED: Final = "CANCELLED"
"""The status that is recorded when a caller disconnects."""


class _Calls:
    """How many calls of one RPC have ended, and how long they took."""

    __slots__ = ("by_status", "seconds")

    def __init__(self) -> None:
        self.by_status: Counter[str] = Counter()
        self.seconds = new_histogram(SECONDS)


class Calls(Collector):
    """The calls that this process has answered, by RPC."""

    def __init__(self) -> None:
        self._by_rpc: dict[str, _Calls] = {}

    def observe(self, rpc: str, status: str, seconds: float) -> None:
        """Records a finished call. The duration of a stream is the time for which it was open."""
        calls = self._by_rpc.get(rpc)
        if calls is None:
            calls = self._by_rpc[rpc] = _Calls()
        calls.by_status[status] += 1
        calls.seconds.observe(seconds)

    @override
    def collect(self) -> Iterator[Metric]:
        counts = CounterMetricFamily("konik_rpcs_total", "Calls that have ended.", labels=("method", "status"))
        times = HistogramMetricFamily("konik_rpc_seconds", "How long calls took.", labels=("method",))
        for rpc, calls in sorted(self._by_rpc.items()):
            for status, count in sorted(calls.by_status.items()):
                counts.add_metric((rpc, status), count)
            times.add_metric((rpc,), *distribution(calls.seconds))
        yield counts
        yield times


CALLS: Final = Calls()
"""The calls to this process."""


class Outcomes(Collector):
    """A counter with labels. Each series exists from the start, so that Prometheus sees its first increase."""

    def __init__(self, name: str, description: str, **labels: tuple[str, ...]) -> None:
        self._name = name
        self._description = description
        self._labels = tuple(labels)
        self.counts = dict.fromkeys(product(*labels.values()), 0)

    def count(self, *values: str) -> None:
        self.counts[values] += 1

    @override
    def collect(self) -> Iterator[Metric]:
        family = CounterMetricFamily(self._name, self._description, labels=self._labels)
        for values, count in self.counts.items():
            family.add_metric(values, count)
        yield family


STORE_REQUESTS: Final = Outcomes(
    "konik_object_store_requests_total",
    "Requests to the object store for callers' files.",
    operation=("read", "write"),
    outcome=("success", "error"),
)
REFUSED_UPLOADS: Final = Outcomes(
    "konik_uploads_refused_total",
    "Uploads that this node has refused, because it lacked disk space or had too many.",
    reason=("disk", "concurrency"),
)


class NodeCollector(Collector):
    """Converts one set of measurements to Prometheus' metric families."""

    def __init__(self, node: str, own: Measurements, replicas: Mapping[int, Measurements] | None = None) -> None:
        """All series get the label `node`. Those of `replicas` also get the label `partition`."""
        self._sources = [({"node": node}, own)]
        self._sources += [({"node": node, "partition": str(number)}, each) for number, each in (replicas or {}).items()]

    @override
    def collect(self) -> Iterator[Metric]:
        families: dict[str, Metric] = {}
        for labels, measurements in self._sources:
            for family in _families(measurements, labels):
                first = families.setdefault(family.name + family.type, family)
                if first is not family:
                    first.samples += family.samples
        yield from families.values()


def _families(measurements: Measurements, labels: Mapping[str, str]) -> Iterator[Metric]:
    names, values = tuple(labels), tuple(labels.values())
    for name, value in measurements.figures.items():
        if isinstance(value, Distribution):
            histogram = HistogramMetricFamily(f"konik_{name}", FIGURES.get(name, UNDESCRIBED), labels=names)
            histogram.add_metric(values, *value)
            yield histogram
        else:
            family = _family(name, names)
            family.add_metric(values, value)
            yield family
    for name, labelled in measurements.labelled.items():
        family = _family(name, (*names, *labelled.labels))
        for of, value in labelled.values.items():
            family.add_metric((*values, *of), value)
        yield family


def _family(name: str, labels: tuple[str, ...]) -> CounterMetricFamily | GaugeMetricFamily:
    kind = CounterMetricFamily if name.endswith("_total") else GaugeMetricFamily
    return kind(f"konik_{name}", FIGURES.get(name, UNDESCRIBED), labels=labels)


def registry(node: NodeCollector) -> CollectorRegistry:
    """Returns a registry with the RPC, file, node and standard process metrics."""
    made = CollectorRegistry()
    made.register(CALLS)
    made.register(STORE_REQUESTS)
    made.register(REFUSED_UPLOADS)
    made.register(node)
    ProcessCollector(registry=made)
    return made


Scrape = Callable[[], Awaitable[CollectorRegistry]]
"""Measures the node and its replicas, and returns the current value of every metric."""
