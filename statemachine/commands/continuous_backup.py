"""The internal commands that record the progress of backups, and resume a restored cluster."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.continuous_backup_pb2 import (
    BackupReport,
    ForgetContinuousBackupRequest,
    RecordContinuousBackup,
    ResumeClusterRequest,
    ResumeClusterResponse,
)
from konik.statemachine import dedup, version
from konik.statemachine.context import Context
from konik.statemachine.entry import ProcessLost
from konik.statemachine.partitions import backup_records, backups, restores
from konik.statemachine.registry import internal
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.storage import keys


@internal("konik.RecordContinuousBackup", RecordContinuousBackup, since=version.CONTINUOUS_BACKUPS)
def record_continuous_backup(context: Context, request: RecordContinuousBackup) -> Empty:
    """A backup that can restore nothing yet lags from its first report on."""
    time_ms = max(request.restorable_ms, backups.restorable_ms(context.txn)) or context.now_ms
    context.txn.put(backups.RESTORABLE_KEY, keys.long(time_ms))
    return record_report(context, request.report) if request.HasField("report") else Empty()


@internal("konik.BackupReport", BackupReport, since=version.BACKUP_REPORTS)
def record_report(context: Context, request: BackupReport) -> Empty:
    found = backup_records.stored(context.txn)
    backup_records.add(found, request, context.now_ms)
    context.txn.put(backup_records.KEY, found.SerializeToString(deterministic=True))
    return Empty()


@internal("konik.ForgetContinuousBackupRequest", ForgetContinuousBackupRequest, since=version.CONTINUOUS_BACKUPS)
def forget_continuous_backup(context: Context, request: ForgetContinuousBackupRequest) -> Empty:
    found, name = backup_records.stored(context.txn), request.destination
    followed = {each.destination for each in found.records if each.kind == BackupReport.CONTINUOUS}
    names = {name} if name else followed
    # Without a name, single backups are still expected, also in the destination of a continuous one.
    spared = None if name else BackupReport.SINGLE
    if backup_records.remove(found, lambda each: each.destination in names and each.kind != spared):
        context.txn.put(backup_records.KEY, found.SerializeToString(deterministic=True))
    elif name:
        raise Rejection(Code.NOT_FOUND, f"the cluster has no record of {name}; `konik health` lists the destinations")
    if names == followed:
        context.txn.delete(backups.RESTORABLE_KEY)
    return Empty()


@internal("konik.ResumeClusterRequest", ResumeClusterRequest, since=version.CONTINUOUS_BACKUPS)
def resume_cluster(context: Context, request: ResumeClusterRequest) -> ResumeClusterResponse:
    """Ends the pause, and makes all nodes submit the tickets again that were ignored during it."""
    if not restores.is_paused(context.txn):
        return ResumeClusterResponse(was_paused=False)
    context.txn.delete(restores.PAUSED_KEY)
    context.effects += map(ProcessLost, dedup.sessions(context.txn))
    return ResumeClusterResponse(was_paused=True)
