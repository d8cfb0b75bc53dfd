"""The kinds of problem. Their names are public: scripts and alert rules select by them."""

from typing import Final, NamedTuple

from konik.api.pb.cluster_pb2 import Problem


class Kind(NamedTuple):
    """One kind of problem. `runbook` is a section of docs/operations/runbooks.md."""

    name: str
    severity: "Problem.Severity"
    runbook: str

    def __call__(self, message: str, *nodes: str, partition: int | None = None, runbook: str = "") -> Problem:
        """Returns a problem of this kind. `runbook` replaces the kind's own if the cause has a better one."""
        return Problem(
            kind=self.name,
            severity=self.severity,
            message=message,
            nodes=nodes,
            partition=partition,
            runbook=runbook or self.runbook,
        )


PARTITION_UNAVAILABLE: Final = Kind("partition-unavailable", Problem.CRITICAL, "lost-majority")
GATEWAY_CUT_OFF: Final = Kind("gateway-cut-off", Problem.CRITICAL, "unreachable-link")
DISK_FULL: Final = Kind("disk-full", Problem.CRITICAL, "full-disk")
NODE_DOWN: Final = Kind("node-down", Problem.WARNING, "unreachable-node")
LINK_DOWN: Final = Kind("link-down", Problem.WARNING, "unreachable-link")
UNDER_REPLICATED: Final = Kind("under-replicated", Problem.WARNING, "under-replicated")
REPLICA_DOWN: Final = Kind("replica-down", Problem.WARNING, "lost-replica")
REPLICA_WITHOUT_VOTE: Final = Kind("replica-without-vote", Problem.WARNING, "missing-vote")
REPLICA_BEHIND: Final = Kind("replica-behind", Problem.WARNING, "slow-cluster")
DISK_LOW: Final = Kind("disk-low", Problem.WARNING, "full-disk")
DISK_SLOW: Final = Kind("disk-slow", Problem.WARNING, "slow-cluster")
LINK_SLOW: Final = Kind("link-slow", Problem.WARNING, "slow-cluster")
CLOCK_WRONG: Final = Kind("clock-wrong", Problem.WARNING, "wrong-clock")
CERTIFICATE_EXPIRES: Final = Kind("certificate-expires", Problem.WARNING, "expired-certificate")
BACKUP_OLD: Final = Kind("backup-old", Problem.WARNING, "backup")
MIXED_VERSIONS: Final = Kind("mixed-versions", Problem.WARNING, "upgrade")

PARTITION_RUNBOOK: Final = "lost-partition"
"""Replaces `lost-majority` in a cluster with several partitions."""

KINDS: Final = tuple(each for each in list(globals().values()) if isinstance(each, Kind))
"""In the order in which problems are listed: the critical ones first, and causes before their effects."""
