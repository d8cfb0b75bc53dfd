"""The internal commands that record the progress of a continuous backup, and resume a restored cluster."""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.continuous_backup_pb2 import (
    ForgetContinuousBackupRequest,
    RecordContinuousBackup,
    ResumeClusterRequest,
    ResumeClusterResponse,
)
from konik.statemachine import dedup, version
from konik.statemachine.context import Context
from konik.statemachine.entry import ProcessLost
from konik.statemachine.partitions import backups, restores
from konik.statemachine.registry import internal
from konik.statemachine.storage import keys


@internal("konik.RecordContinuousBackup", RecordContinuousBackup, since=version.CONTINUOUS_BACKUPS)
def record_continuous_backup(context: Context, request: RecordContinuousBackup) -> Empty:
    """A backup that can restore nothing yet lags from its first report on."""
    time_ms = max(request.restorable_ms, backups.restorable_ms(context.txn)) or context.now_ms
    context.txn.put(backups.RESTORABLE_KEY, keys.long(time_ms))
    return Empty()


@internal("konik.ForgetContinuousBackupRequest", ForgetContinuousBackupRequest, since=version.CONTINUOUS_BACKUPS)
def forget_continuous_backup(context: Context, request: ForgetContinuousBackupRequest) -> Empty:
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
