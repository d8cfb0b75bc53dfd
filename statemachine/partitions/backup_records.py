"""What clients have reported about their backups. Partition 0 keeps one record for each destination and kind."""

from collections.abc import Callable
from typing import Final

from konik.api.pb.continuous_backup_pb2 import BackupRecord, BackupRecords, BackupReport
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable

KEY: Final = keys.META + b"reported backups"
RECORDS_MAX: Final = 32


def stored(state: Readable) -> BackupRecords:
    return BackupRecords.FromString(state.get(KEY) or b"")


def add(found: BackupRecords, report: BackupReport, now_ms: int) -> None:
    """Updates the record of the report's destination and kind."""
    record = _record_for(found, report, now_ms)
    record.interval_ms, record.reported_ms, record.problem = now_ms - record.reported_ms, now_ms, report.problem
    if report.HasField("is_encrypted"):
        record.was_encrypted |= report.is_encrypted
        record.has_lost_encryption = record.was_encrypted and not report.is_encrypted
    is_first_success = report.restorable_ms > 0 and not record.restorable_ms
    # A time in the future would hide every later failure.
    record.restorable_ms = max(record.restorable_ms, min(report.restorable_ms, now_ms))
    if is_first_success and report.destination and report.kind != BackupReport.VERIFICATION:
        # It replaces those that were mistyped or refused. One that is still in use returns with its next report.
        remove(found, lambda each: each.kind == report.kind and not each.restorable_ms)


def remove(found: BackupRecords, matches: Callable[[BackupRecord], bool]) -> bool:
    """Removes the matching records, and returns whether there were any."""
    positions = [position for position, each in enumerate(found.records) if matches(each)]
    for position in reversed(positions):
        del found.records[position]
    return bool(positions)


def _record_for(found: BackupRecords, report: BackupReport, now_ms: int) -> BackupRecord:
    for record in found.records:
        if (record.destination, record.kind) == (report.destination, report.kind):
            return record
    if len(found.records) >= RECORDS_MAX:
        found.records.remove(min(found.records, key=_importance))
    return found.records.add(destination=report.destination, kind=report.kind, first_ms=now_ms, reported_ms=now_ms)


def _importance(record: BackupRecord) -> tuple[bool, bool, int]:
    """A script that names a new directory every night must not displace a destination that has stopped working."""
    return record.kind == BackupReport.CONTINUOUS, record.interval_ms > 0, record.reported_ms
