"""The kinds of problem. Their names are public: scripts and alert rules select by them."""

from typing import Final, NamedTuple

from konik.api.pb.cluster_pb2 import Problem


class ProblemKind(NamedTuple):
    """One kind of problem. `runbook` is a section of docs/operations/runbooks.md."""

    name: str
    severity: Problem.Severity
    runbook: str

    def __call__(
        self, message: str, *nodes: str, partition: int | None = None, runbook: str = "", subject: str = ""
    ) -> Problem:
        """Returns a problem of this kind. `runbook` replaces the kind's own if the cause has a better one."""
        return Problem(
            kind=self.name,
            severity=self.severity,
            message=message,
            nodes=nodes,
            partition=partition,
            runbook=runbook or self.runbook,
            subject=subject,
        )


PARTITION_UNAVAILABLE: Final = ProblemKind("partition-unavailable", Problem.CRITICAL, "unreachable-majority")
GATEWAY_CUT_OFF: Final = ProblemKind("gateway-cut-off", Problem.CRITICAL, "unreachable-link")
DISK_FULL: Final = ProblemKind("disk-full", Problem.CRITICAL, "full-disk")
WRITES_STALLED: Final = ProblemKind("writes-stalled", Problem.CRITICAL, "slow-cluster")
CRASH_LOOP: Final = ProblemKind("crash-loop", Problem.WARNING, "crash-loop")
NODE_DOWN: Final = ProblemKind("node-down", Problem.WARNING, "unreachable-node")
RELEASE_TOO_OLD: Final = ProblemKind("release-too-old", Problem.WARNING, "upgrade")
LINK_DOWN: Final = ProblemKind("link-down", Problem.WARNING, "unreachable-link")
UNDER_REPLICATED: Final = ProblemKind("under-replicated", Problem.WARNING, "under-replicated")
REPLICA_DOWN: Final = ProblemKind("replica-down", Problem.WARNING, "lost-replica")
REPLICA_WITHOUT_VOTE: Final = ProblemKind("replica-without-vote", Problem.WARNING, "missing-vote")
REPLICA_BEHIND: Final = ProblemKind("replica-behind", Problem.WARNING, "slow-cluster")
KEYS_SUSPENDED: Final = ProblemKind("keys-suspended", Problem.WARNING, "suspended-keys")
DISK_LOW: Final = ProblemKind("disk-low", Problem.WARNING, "full-disk")
DISK_FILLING: Final = ProblemKind("disk-filling", Problem.WARNING, "full-disk")
DISK_SLOW: Final = ProblemKind("disk-slow", Problem.WARNING, "slow-cluster")
LINK_SLOW: Final = ProblemKind("link-slow", Problem.WARNING, "slow-cluster")
LINK_THIN: Final = ProblemKind("link-thin", Problem.WARNING, "slow-cluster")
OBJECT_STORE_FAILING: Final = ProblemKind("object-store-failing", Problem.WARNING, "object-store")
WEBHOOK_SECRET: Final = ProblemKind("webhook-secret", Problem.WARNING, "webhook-secret")
VALIDATOR_MISSING: Final = ProblemKind("validator-missing", Problem.WARNING, "validator-missing")
CLOCK_WRONG: Final = ProblemKind("clock-wrong", Problem.WARNING, "wrong-clock")
TIME_OFFSET: Final = ProblemKind("time-offset", Problem.WARNING, "wrong-clock")
CLUSTER_OPEN: Final = ProblemKind("cluster-open", Problem.WARNING, "open-cluster")
ADMIN_UNBOUND: Final = ProblemKind("admin-unbound", Problem.WARNING, "unbound-admin")
CERTIFICATE_EXPIRES: Final = ProblemKind("certificate-expires", Problem.WARNING, "expired-certificate")
CALLER_CERTIFICATE_EXPIRES: Final = ProblemKind("caller-certificate-expires", Problem.WARNING, "caller-certificate")
CALLER_UNTRUSTED: Final = ProblemKind("caller-untrusted", Problem.WARNING, "new-authority")
BACKUP_OLD: Final = ProblemKind("backup-old", Problem.WARNING, "backup")
BACKUP_LAGS: Final = ProblemKind("backup-lags", Problem.WARNING, "backup")
BACKUP_BLOCKED: Final = ProblemKind("backup-blocked", Problem.WARNING, "backup")
BACKUP_UNVERIFIED: Final = ProblemKind("backup-unverified", Problem.WARNING, "backup")
BACKUP_UNENCRYPTED: Final = ProblemKind("backup-unencrypted", Problem.WARNING, "backup")
CLUSTER_PAUSED: Final = ProblemKind("cluster-paused", Problem.WARNING, "backup")
MIXED_VERSIONS: Final = ProblemKind("mixed-versions", Problem.WARNING, "upgrade")
VERSION_NOT_HELD: Final = ProblemKind("version-not-held", Problem.WARNING, "upgrade")

RECOVERY_RUNBOOK: Final = "lost-majority"
"""Only for a majority that is certain to be gone. A recovery beside one that is merely cut off forks the cluster."""

PARTITION_RUNBOOK: Final = "lost-partition"
"""Replaces `lost-majority` in a cluster with several partitions."""

LOST_NODE_RUNBOOK: Final = "lost-node"
"""For a dead node that is not a member, as after a recovery of partition 0. Starting it would not bring it back."""

KINDS: Final = tuple(each for each in list(globals().values()) if isinstance(each, ProblemKind))
"""In the order in which problems are listed after the causes of an outage: the critical ones first."""
