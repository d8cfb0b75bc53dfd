"""The rules about backups: one for the cluster as a whole, and one for each record of a destination.

* A destination is known by its absolute path, or its URL without credentials. Equal names on two hosts or S3 endpoints
  count as one.
* `konik backups forget DESTINATION` removes a destination until its next report. One that never worked is also removed
  when a new one stores its first backup of that kind.
* The cluster keeps 32 records, one for each destination and command. It first drops those of commands that ran once. A
  restored cluster starts with none.
* If a proxy does not forward `ReportBackup`, the client reports through `Backup`.
* Destinations are recorded from machine version 6 on.

A destination of `konik backups take` is `backup-old` if the next backup is overdue, or if the last attempt failed and
no backup is younger than two days. A command is *overdue* after twice the time between its last two runs, and after two
days at the earliest. One that ran once is never overdue.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from konik.api.pb.cluster_pb2 import NodeStatus, Problem
from konik.api.pb.continuous_backup_pb2 import BackupRecord, BackupReport
from konik.cluster.operations.health import kinds
from konik.cluster.operations.health.facts import Survey
from konik.cluster.operations.health.wording import duration, timestamp
from konik.statemachine.topology.routing import DEFINITIONS

DAY_MS: Final = 86_400_000
AGE_MS_MAX: Final = 2 * DAY_MS
LAG_MS_MAX: Final = 60_000
"""An idle cluster gets a cut about every 20 s, and learns only with the next one that it was stored."""


def problems(survey: Survey) -> Iterator[Problem]:
    yield from _of_cluster(survey)
    if (leader := _leader(survey)) is None:
        return
    now_ms = survey.time_ms + leader.time_offset_ms
    followers = [each for each in leader.backups.records if each.kind == BackupReport.CONTINUOUS]
    if leader.restorable_ms and not followers:  # The active version has no reports.
        followers = [BackupRecord(restorable_ms=leader.restorable_ms)]
    for record in followers:
        yield from _of_follower(record, now_ms)
    for record in destinations(survey):
        if record.has_lost_encryption:
            message = f"the backups in {record.destination} were encrypted, and the latest are not"
            yield kinds.BACKUP_UNENCRYPTED(message, subject=record.destination)
        if record.kind == BackupReport.SINGLE:
            yield from _of_single_backups(record, now_ms)
        elif record.kind == BackupReport.VERIFICATION:
            yield from _of_verification(record, now_ms)


def destinations(survey: Survey) -> Sequence[BackupRecord]:
    """Returns the records that name a destination, or none while partition 0 has no leader."""
    leader = _leader(survey)
    return [] if leader is None else [each for each in leader.backups.records if each.destination]


def _leader(survey: Survey) -> NodeStatus | None:
    current = (each.status for each in survey.replicas(DEFINITIONS).values() if each.is_current)
    return next((each for each in current if each.leader == each.node), None)


def _of_cluster(survey: Survey) -> Iterator[Problem]:
    """A backup may be known only to the node that counted it, so the rule needs the word of every node."""
    statuses = [each.status for each in survey.replicas(DEFINITIONS).values()]
    if len(statuses) < len(survey.members):
        return
    records = [record for each in statuses for record in each.backups.records]
    recorded_ms = max((each.restorable_ms for each in records if each.kind == BackupReport.SINGLE), default=0)
    uptime_ms = 1000 * max(each.uptime_s for each in statuses)
    is_followed = any(each.kind == BackupReport.CONTINUOUS and each.restorable_ms for each in records)
    if last_ms := max(each.last_backup_ms for each in statuses) or recorded_ms:  # That node may have been replaced.
        if survey.time_ms - last_ms > AGE_MS_MAX:
            yield kinds.BACKUP_OLD(f"the last backup was taken at {timestamp(last_ms)}")
    elif uptime_ms > AGE_MS_MAX:
        yield kinds.BACKUP_OLD(f"the cluster has run for {uptime_ms // DAY_MS:.0f} days without a backup")
    elif uptime_ms > LAG_MS_MAX and any(each.is_restored for each in statuses) and not is_followed:
        yield kinds.BACKUP_OLD("the cluster was restored, and no backup of it has been stored since")


def _of_follower(record: BackupRecord, now_ms: int) -> Iterator[Problem]:
    name = record.destination
    backup = f"the continuous backup to {name}" if name else "the continuous backup"
    if record.problem:
        yield kinds.BACKUP_BLOCKED(f"{backup} reports: {record.problem}", subject=name)
    elif (lag_ms := now_ms - (record.restorable_ms or record.first_ms)) > LAG_MS_MAX:
        lack = "can restore nothing after" if record.restorable_ms else "has stored no base since it started at"
        yield kinds.BACKUP_LAGS(
            f"{backup} {lack} {timestamp(now_ms - lag_ms)}, {duration(lag_ms / 1000)} ago", subject=name
        )


def _of_single_backups(record: BackupRecord, now_ms: int) -> Iterator[Problem]:
    name, age_ms = record.destination, now_ms - record.restorable_ms
    if _is_overdue(record, age_ms) or (record.problem and age_ms > AGE_MS_MAX):
        since = f" since {timestamp(record.restorable_ms)}" if record.restorable_ms else ""
        reason = record.problem and f"; the last attempt failed: {record.problem}"
        yield kinds.BACKUP_OLD(f"the cluster has stored no backup in {name}{since}{reason}", subject=name)


def _of_verification(record: BackupRecord, now_ms: int) -> Iterator[Problem]:
    name, time = record.destination, timestamp(record.reported_ms)
    if record.problem:
        yield kinds.BACKUP_UNVERIFIED(f"the verification of {name} failed at {time}: {record.problem}", subject=name)
    elif _is_overdue(record, now_ms - record.reported_ms):
        yield kinds.BACKUP_UNVERIFIED(f"{name} was last verified at {time}", subject=name)


def _is_overdue(record: BackupRecord, age_ms: int) -> bool:
    """A command that ran once is not expected again, and one that succeeds weekly is not expected daily."""
    return record.interval_ms > 0 and age_ms > max(AGE_MS_MAX, 2 * record.interval_ms)
