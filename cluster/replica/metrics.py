"""The values of a replica's metrics by name, and their encoding between processes."""

import mmap
import shutil
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Self

import msgpack

from konik.api.pb.splits_pb2 import Split
from konik.cluster.config import Config
from konik.cluster.histogram import Distribution, distribution
from konik.cluster.journal.journal import LmdbJournal
from konik.cluster.replica.services import Services
from konik.cluster.replica.syncobj_adapter import STATES
from konik.cluster.store.checkpoint import Checkpointer
from konik.cluster.store.log_compaction import LogCompactor
from konik.cluster.store.store import Store
from konik.statemachine.partitions import definitions, outbox
from konik.statemachine.splits import plans
from konik.statemachine.topology import routing

LAST_BACKUP = "last-backup"
"""An empty file in the data directory. Its modification time is that of the last backup that this node served."""

SPLIT_PHASES = {Split.PREPARING: 1, Split.STARTING: 2, Split.CLEANING: 3}
"""The value of `split_phase` in each phase of a running split. Otherwise it is 0."""


class Labelled(NamedTuple):
    """A metric that has a value for each combination of labels."""

    labels: tuple[str, ...]
    values: Mapping[tuple[str, ...], float]


@dataclass(slots=True)
class ReplicaMetrics:
    """Collects the values from the parts of a replica. It counts nothing itself."""

    config: Config
    services: Services
    store: Store
    journal: LmdbJournal
    checkpointer: Checkpointer
    compactor: LogCompactor
    memory_limit_bytes: int

    def __call__(self) -> dict[str, float | Distribution]:
        """Returns the current value of each metric: seconds, bytes, or a count since the process started."""
        services = self.services
        core, applier, proposer = services.driver.core, services.applier, services.callers.proposer
        occupancy, journal, tail = self.store.occupancy(), self.journal.statistics, self.journal.tail
        checkpoints, data = self.checkpointer.statistics, self.config.data_dir
        waiting, updates = outbox.SPOOL.summary(self.store), definitions.LOG.summary(self.store)
        # A partition that has split off from partition 0 holds a copy of its log of updates, but never sends them.
        sends_updates = routing.own_number(self.store) == routing.DEFINITIONS
        disk, split = shutil.disk_usage(data), plans.latest(self.store)
        return {
            "role": STATES[core.role],
            "term": core.term,
            "commit_index": core.commit,
            "applied_index": applier.applied,
            "apply_backlog": applier.backlog,
            "entries_applied_total": applier.statistics.entries,
            "commands_applied_total": applier.statistics.commands,
            "apply_seconds": distribution(applier.statistics.apply_seconds),
            "commit_seconds": distribution(proposer.statistics.commit_seconds),
            "entry_commands": distribution(proposer.statistics.entry_commands),
            "forwarded_commands_total": proposer.statistics.forwarded,
            "resent_commands_total": proposer.statistics.resent,
            "cpu_seconds_total": time.process_time(),
            "memory_bytes": _own_memory(),
            "memory_limit_bytes": self.memory_limit_bytes,
            "commands_waiting": proposer.waiting,
            "leader_queue": proposer.inbox,
            "reads_waiting": services.callers.reads.waiting,
            "polls_waiting": services.callers.polls.waiting,
            "poll_streams": services.callers.polls.streams,
            "outbox_messages": waiting.records,
            "outbox_bytes": waiting.size_bytes,
            "definition_updates_waiting": updates.records if sends_updates else 0,
            "split_phase": 0 if split is None else SPLIT_PHASES.get(split.progress.phase, 0),
            "leader_changes_total": services.leader_changes,
            "log_entries": core.log.last - core.log.base,
            "log_bytes": core.log.bytes,
            "log_tail_bytes": tail.size,
            "log_tail_seconds": 0.0 if tail.oldest is None else max(0.0, time.time() - tail.oldest.written_at),
            "writes_stalled_seconds": services.maintenance.write_stalls.seconds,
            "overlay_keys": occupancy.live_keys + occupancy.frozen_keys,
            "overlay_bytes": occupancy.live_bytes + occupancy.frozen_bytes,
            "state_map_bytes": occupancy.map_bytes,
            "state_used_bytes": occupancy.used_bytes,
            "checkpoints_total": checkpoints.checkpoints,
            "checkpoint_seconds": checkpoints.last_seconds,
            "log_cuts_total": self.compactor.cuts,
            "sync_seconds": distribution(journal.sync_seconds),
            "defects_total": services.machine.internal_errors,
            "marks_compared_total": services.maintenance.checksums.compared,
            "leader_known": float(services.leader is not None),
            "members": len(core.membership.names),
            "members_in_reach": services.member_view.nodes_in_reach(),
            "checkpoint_behind_seconds": self.checkpointer.behind_seconds,
            "disk_bytes": disk.total,
            "disk_free_bytes": disk.free,
            "last_backup_timestamp_seconds": last_backup(self.config),
            "machine_version": services.machine.version,
            "machine_version_known": services.release.known,
        }

    def labelled(self) -> dict[str, Labelled]:
        """Returns the current values of the metrics that have labels besides the node, except for the backlogs."""
        changes = self.services.machine.changes.items()
        paths: dict[tuple[str, ...], float] = {
            (method, "general" if reason else "straight", reason): count
            for (method, reason), count in self.services.machine.paths.items()
        }
        attempts: dict[tuple[str, ...], float] = {
            (*task, outcome): count
            for task, outcomes in self.services.machine.failing_tasks.outcomes.items()
            for outcome, count in outcomes.items()
        }
        near_limits = self.services.machine.near_limits.shares(round(time.time() * 1000))
        labels = "purpose", "phase", "peer"
        running = {(each.purpose, each.phase, each.peer): each for each in self.store.copies.running}
        return {
            "apply_paths_total": Labelled(("method", "path", "reason"), paths),
            "status_changes_total": Labelled(("change",), {(change,): count for change, count in changes}),
            "failing_task_attempts_total": Labelled(("tenant", "task_def", "outcome"), attempts),
            "workflow_usage_ratio": Labelled(("tenant", "wf_spec", "resource"), near_limits),
            "transfer_done_bytes": Labelled(labels, {key: each.done_bytes for key, each in running.items()}),
            "transfer_size_bytes": Labelled(labels, {key: each.total_bytes for key, each in running.items()}),
            "transfers_total": Labelled(("purpose", "phase", "outcome"), dict(self.store.copies.finished)),
        }


def last_backup(config: Config) -> float:
    """Returns when this replica last served a backup, in Unix seconds, or 0 if it never did."""
    try:
        return (config.data_dir / LAST_BACKUP).stat().st_mtime
    except FileNotFoundError:
        return 0.0


def _own_memory() -> int:
    """Returns the resident bytes of this process, without mapped files, which the kernel can reclaim."""
    try:
        _, resident, shared, *_ = Path("/proc/self/statm").read_text().split()
    except OSError:
        return 0
    return (int(resident) - int(shared)) * mmap.PAGESIZE


class Measurements(NamedTuple):
    """The metrics of one replica or gateway, by name."""

    figures: Mapping[str, float | Distribution]
    labelled: Mapping[str, Labelled]

    def pack(self) -> bytes:
        labelled = {name: (each.labels, tuple(each.values.items())) for name, each in self.labelled.items()}
        packed: bytes = msgpack.packb((self.figures, labelled))
        return packed

    @classmethod
    def unpack(cls, packed: bytes) -> Self:
        figures, labelled = msgpack.unpackb(packed, use_list=False)
        return cls(
            {name: Distribution(*each) if isinstance(each, tuple) else each for name, each in figures.items()},
            {name: Labelled(labels, dict(values)) for name, (labels, values) in labelled.items()},
        )
