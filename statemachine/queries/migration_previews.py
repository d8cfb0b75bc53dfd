"""PreviewMigration: judges WfRuns as a migration would, and changes nothing.

It reads the latest WfRuns first, so that it ends even if new ones start faster than it can judge them.
"""

from collections.abc import Iterable
from typing import Final

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, MigrationReport, PreviewMigrationRequest
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.repairs_pb2 import RepairAction, Verdict
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ, REPAIR, WRITE_METADATA
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.definitions import StoredDefinitions
from konik.statemachine.moves.switch import previews as switch_previews
from konik.statemachine.plan import candidates
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import check_bookmark
from konik.statemachine.registry import query
from konik.statemachine.rejection import Rejection, failed_precondition, invalid, not_found
from konik.statemachine.runs import migration_reports
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key, wf_spec_prefix

Line = MigrationReport.Line

_SAME_WF_RUN: Final = b"again"
"""The bookmark of a single WfRun that needs further slices."""


@query("PreviewMigration", PreviewMigrationRequest, (ACL_WORKFLOW, READ), "migrate.wf_spec_id")
def preview_migration(reader: Reader, request: PreviewMigrationRequest) -> MigrationPreview:
    """Raises NOT_FOUND, FAILED_PRECONDITION, or INVALID_ARGUMENT for a bad candidate or bookmark."""
    if not request.HasField("wf_run_id"):
        if request.migrate.from_now_on:
            return switch_previews.preview(reader, _destination(reader, request)[0], request)
        judged, bookmark = judge_each(reader, request)
        return added_up((line for _, line in judged), bookmark)
    id, name = request.wf_run_id, request.migrate.wf_spec_id.name
    missing = f"Couldn't find WfRun {keys.wf_run_text(id)} of WfSpec {name}"
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, id), missing)
    if wf_run.wf_spec_id.name != name or not wf_run.thread_runs:
        raise not_found(missing)
    if request.migrate.from_now_on:
        return switch_previews.preview(reader, _destination(reader, request)[0], request, wf_run)
    if (verdict := _judge(reader, wf_run, *_destination(reader, request))) is None:
        return added_up([], _SAME_WF_RUN)
    return added_up([Line(verdict=verdict, samples=[wf_run.id])], None)


def judge_each(reader: Reader, request: PreviewMigrationRequest) -> tuple[list[tuple[bytes, Line]], bytes | None]:
    """Returns the sort key of each WfRun of the page with a line for it alone, and the page's bookmark."""
    plan, migrate = _destination(reader, request)
    prefix = keys.text(migrate.wf_spec_id.name)
    check_bookmark(request.bookmark, prefix)
    stop = request.bookmark.removeprefix(prefix) + b"\0" if request.bookmark else migration_reports.END
    judged = list[tuple[bytes, Line]]()
    for read, (position, wf_run) in enumerate(migration_reports.wf_runs(reader, migrate, b"", stop, last_first=True)):
        # At least one WfRun is read however late it is, so that paging makes progress.
        if read == limits.PAGE_RESULTS_DEFAULT or (read and reader.is_overdue()):
            return judged, prefix + position
        if migration_reports.is_subject(wf_run, migrate):
            try:
                verdict = _judge(reader, wf_run, plan, migrate)
            except Rejection as rejection:
                verdict = migration_reports.staying(rejection.message)
            if verdict is None:
                return judged, prefix + position
            judged.append((prefix + position, Line(verdict=verdict, samples=[wf_run.id])))
    return judged, None


def added_up(wf_runs: Iterable[Line], bookmark: bytes | None) -> MigrationPreview:
    """Returns the page for the lines of single WfRuns."""
    page = MigrationPreview(report=MigrationReport(), bookmark=bookmark)
    for line in wf_runs:
        migration_reports.count(page.report, line.samples[0], line.verdict)
    return page


def _judge(reader: Reader, wf_run: WfRun, plan: Plan, migrate: RepairAction.Migrate) -> Verdict | None:
    """Retraces one slice. Returns None if the WfRun needs more."""
    own = reader.existing_plan(wf_run.wf_spec_id)
    reader.work = 0  # Each WfRun has the limit of the transaction that would migrate it.
    result = engine_of(own).preview(reader, wf_run.id, plan, migrate)
    return result.verdict if result.is_done else None


def _destination(reader: Reader, request: PreviewMigrationRequest) -> tuple[Plan, RepairAction.Migrate]:
    """Returns the version to judge, and the action with that version's id."""
    if not version.BULK_MIGRATIONS.is_active(reader.txn):
        raise failed_precondition("a migration by retracing needs version 3 of the state machine; finish the upgrade")
    if not request.HasField("candidate"):
        return migration_reports.target(reader, request.migrate.wf_spec_id), request.migrate
    name, migrate = request.migrate.wf_spec_id.name, RepairAction.Migrate()
    if request.candidate.name != name:
        raise invalid("candidate.name and migrate.wf_spec_id.name differ; a run can move only within its WfSpec")
    # The verdicts of a chosen program can reveal masked values, bit by bit.
    reader.require((ACL_WORKFLOW, WRITE_METADATA), name)
    reader.require((ACL_WORKFLOW, REPAIR), name)
    plan = _candidate(reader, request.candidate)
    migrate.CopyFrom(request.migrate)
    migrate.wf_spec_id.CopyFrom(plan.spec.id)
    return plan, migrate


def _candidate(reader: Reader, request: PutWfSpecRequest) -> Plan:
    """Compiling costs more than a page, so the node keeps the last candidate of each registered WfSpec."""
    latest = migration_reports.latest(reader, request.name).id
    if not latest.name:
        raise not_found(f"Couldn't find WfSpec {request.name}")
    id = WfSpecId(name=latest.name, major_version=latest.major_version, revision=latest.revision + 1)
    key = wf_spec_prefix(reader.tenant, request.name)  # No definition has this key.
    known: tuple[PutWfSpecRequest, Plan] | None = reader.plans.get(key)
    if known is None or known[0] != request or known[1].spec.id != id:
        plan = candidates.compiled(request, id, StoredDefinitions(reader), version.active(reader.txn))
        known = reader.plans.put(key, (request, plan))
    return known[1]
