"""Finds the WfRuns of a bulk migration, and counts them by their verdicts. The job and its dry run share it."""

import heapq
from collections.abc import Iterator
from typing import Final

from konik.api.pb.bulk_migration_pb2 import MigrationReport
from konik.api.pb.enums_pb2 import ERROR, HALTED, HALTING, RUNNING, STARTING
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.repairs_pb2 import Finding, RepairAction, Verdict
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.definitions import latest_plan
from konik.statemachine.indexing import indexes
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import failed_precondition, not_found
from konik.statemachine.runs.failures import cut
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key

UNFINISHED: Final = (STARTING, RUNNING, HALTING, HALTED)


def target(reader: Reader, id: WfSpecId) -> Plan:
    """Returns the version to migrate to. Raises NOT_FOUND, or FAILED_PRECONDITION if it has no module."""
    name = f"{id.name} {id.major_version}.{id.revision}"
    plan = latest_plan(reader, id.name, id.major_version, id.revision)
    if plan is None:
        raise not_found(f"Couldn't find WfSpec {name}")
    if not plan.semantics.can_be_retraced:
        raise failed_precondition(f"{name} is not a @workflow function, so its runs move only with a migration plan")
    return plan


def latest(reader: Reader, name: str) -> WfSpec:
    """Returns the latest version, or an empty WfSpec if there is none."""
    plan = latest_plan(reader, name)
    return WfSpec() if plan is None else plan.spec


def wf_runs(
    reader: Reader, migrate: RepairAction.Migrate, start: bytes, stop: bytes, *, last_first: bool = False
) -> Iterator[tuple[bytes, WfRun]]:
    """Yields the WfRuns of all versions with a status that can migrate, and with start <= position < stop.

    A position is the end of an index key, and begins with the start time. It depends on neither the status nor the
    version, so a WfRun that is paused or migrated between two calls is neither missed nor repeated.
    """
    scan = reader.scan_back if last_first else reader.scan

    def entries(status: int) -> Iterator[tuple[bytes, bytes]]:
        prefix = indexes.wf_runs(reader.tenant, migrate.wf_spec_id.name, status=status)
        return ((key.removeprefix(prefix), id) for key, id in scan(prefix + start, prefix + stop))

    for position, id in heapq.merge(*map(entries, _statuses(migrate)), reverse=last_first):
        wf_run = reader.load_existing(WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(id)))
        yield position, wf_run


END: Final = keys.long(limits.TIME_MS_MAX + 1)
"""It sorts after every position."""


def is_subject(wf_run: WfRun, migrate: RepairAction.Migrate) -> bool:
    """Returns whether the migration concerns the WfRun. One without threads is being deleted."""
    is_open = wf_run.status in _statuses(migrate) and bool(wf_run.thread_runs) and not wf_run.HasField("erasure")
    return is_open and wf_run.wf_spec_id.name == migrate.wf_spec_id.name and wf_run.wf_spec_id != migrate.wf_spec_id


def omits_failed(reader: Reader, migrate: RepairAction.Migrate) -> bool:
    """Returns whether the partition has failed WfRuns that the migration leaves out."""
    prefix = indexes.wf_runs(reader.tenant, migrate.wf_spec_id.name, status=ERROR)
    return not migrate.failed and any(reader.scan(prefix, prefix + END))


def _statuses(migrate: RepairAction.Migrate) -> tuple[int, ...]:
    return (*UNFINISHED, ERROR) if migrate.failed else UNFINISHED


def staying(reason: str) -> Verdict:
    """Returns the verdict for a WfRun that could not be judged."""
    finding = Finding(kind=Verdict.STAYS, text=cut(reason, limits.INCIDENT_ERROR_BYTES_MAX))
    return Verdict(kind=Verdict.STAYS, findings=[finding])


def count(report: MigrationReport, id: WfRunId, verdict: Verdict) -> None:
    """Adds a WfRun to the line of its verdict. A full report gains only lines without findings, and no samples."""
    has_capacity = report.ByteSize() < limits.MIGRATION_REPORT_BYTES_MAX
    line = _line(report, verdict)
    # Dropping the findings merges the WfRun into a coarser line, so the counts stay complete.
    if line is None and not (has_capacity and len(report.lines) < limits.MIGRATION_LINES_MAX):
        verdict = Verdict(kind=verdict.kind, moves=verdict.moves)
        line = _line(report, verdict)
    if line is None:
        line = report.lines.add(verdict=verdict)
    line.wf_runs += 1
    if has_capacity and len(line.samples) < limits.MIGRATION_SAMPLES_MAX:
        line.samples.append(id)


def _line(report: MigrationReport, verdict: Verdict) -> MigrationReport.Line | None:
    return next((line for line in report.lines if line.verdict == verdict), None)
