"""Stores the plans that a command needs, before that command reaches the log.

A gateway sends the survey to each partition, and stores its answer in partition 0, until no plan is missing.
"""

from collections.abc import Callable, Iterator
from typing import Any, Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.internal_pb2 import PutSwitchPlan
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REPAIR
from konik.statemachine import version
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import version_ids
from konik.statemachine.indexing import indexes
from konik.statemachine.moves.switch import plans as switch_plans
from konik.statemachine.moves.switch import previews as switch_previews
from konik.statemachine.moves.switch import rules as switch_rules
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.registry import Traits, internal, survey
from konik.statemachine.rejection import Code, failed_precondition
from konik.statemachine.runs import migration_reports
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import SWITCH_PLANS, WF_RUNS, switch_plan_key, wf_run_key, wf_spec_key

METHOD: Final = "konik.PutSwitchPlan"
RECENT_VERSIONS_MAX: Final = 20
RECENT_BYTES_MAX: Final = 500_000
"""The latest versions get a plan even without runs, because an old parent or a schedule can still start one."""

SURVEY_BEFORE: Final[dict[str, Callable[[Any], PutSwitchPlan]]] = {
    "PutSwitchRule": lambda rule: PutSwitchPlan(
        migrate=RepairAction.Migrate(wf_spec_id=rule.wf_spec_id, accept=rule.accept, from_now_on=True), is_for_rule=True
    ),
    "MigrateWfRuns": lambda request: PutSwitchPlan(migrate=request.migrate),
    "RepairWfRun": lambda request: PutSwitchPlan(migrate=request.action.migrate, wf_run_id=request.wf_run_id),
    "ResolveIncident": lambda request: PutSwitchPlan(migrate=request.repair.migrate),
}


def survey_before(method: str, request: object) -> PutSwitchPlan | None:
    """Returns the request of the survey, or None if the command takes no run to another version."""
    found = SURVEY_BEFORE[method](request) if method in SURVEY_BEFORE else None
    return found if found and found.migrate.wf_spec_id.name else None


def refuses(request: PutSwitchPlan, answer: Code) -> bool:
    """Returns whether the survey's answer refuses the command. A command words the errors in its request itself."""
    if answer in (Code.OK, Code.NOT_FOUND, Code.UNIMPLEMENTED):
        return False
    return request.is_for_rule or answer not in (Code.FAILED_PRECONDITION, Code.PERMISSION_DENIED)


@survey(METHOD)
def _next_missing(reader: Reader, request: PutSwitchPlan) -> PutSwitchPlan | None:
    reader.require((ACL_WORKFLOW, REPAIR), request.migrate.wf_spec_id.name)
    new = migration_reports.target(reader, request.migrate.wf_spec_id)
    for id in (_versions_of_run if request.HasField("wf_run_id") else _versions_in_use)(reader, request):
        is_missing = reader.txn.get(switch_plan_key(reader.tenant, new.name, new.spec.id, id)) is None
        if is_missing and (old := _version(reader, id)) is not None:
            return PutSwitchPlan(plan=switch_plans.encoded(old, new, switch_plans.computed(reader, old, new)))
    if request.is_for_rule:
        switch_previews.require_consents(reader, new, request.migrate.accept)
    return None


def _versions_of_run(reader: Reader, request: PutSwitchPlan) -> Iterator[WfSpecId]:
    wf_run = reader.load(WF_RUNS, wf_run_key(reader.tenant, request.wf_run_id))
    if wf_run is not None and wf_run.wf_spec_id.name == request.migrate.wf_spec_id.name:
        if request.migrate.from_now_on and wf_run.wf_spec_id != request.migrate.wf_spec_id:
            yield wf_run.wf_spec_id
        if wf_run.HasField("switched_from"):
            yield wf_run.switched_from


def _versions_in_use(reader: Reader, request: PutSwitchPlan) -> Iterator[WfSpecId]:
    """Yields the versions from which runs will switch, and those from which retracing would repeat a switch."""

    def has_runs(index: Callable[[str, str, int, int, int], bytes], id: WfSpecId) -> bool:
        statuses = *migration_reports.UNFINISHED, ERROR
        prefixes = (index(reader.tenant, id.name, id.major_version, id.revision, each) for each in statuses)
        return any(reader.first(each, keys.after(each)) for each in prefixes)

    ids = list(version_ids(reader, request.migrate.wf_spec_id.name))
    if request.migrate.from_now_on:
        earlier = [id for id in ids if switch_rules.is_later(request.migrate.wf_spec_id, id)]
        size = migration_reports.target(reader, request.migrate.wf_spec_id).spec.ByteSize()
        recent = min(RECENT_VERSIONS_MAX, 1 + RECENT_BYTES_MAX // size)
        yield from earlier[:recent]
        yield from (id for id in earlier[recent:] if has_runs(indexes.wf_runs, id))
    yield from (id for id in ids if has_runs(indexes.switched_wf_runs, id))


@internal(METHOD, PutSwitchPlan, since=version.SWITCH_PLANS, traits=Traits(idempotent=True))
def put_switch_plan(context: Context, request: PutSwitchPlan) -> Empty:
    """Raises FAILED_PRECONDITION if a version has been replaced, and INVALID_ARGUMENT if the plan fails its checks."""
    plan = request.plan
    old, new = _version(context, plan.old), migration_reports.target(context, plan.new)
    if old is None or old.name != new.name or plan.fingerprints != [old.spec.fingerprint, new.spec.fingerprint]:
        raise failed_precondition(f"a version of {new.name} was deleted while its switch was planned; try again")
    context.create(SWITCH_PLANS, switch_plan_key(context.tenant, new.name, plan.new, plan.old), plan)
    switch_plans.check(old, new, plan)
    return Empty()


def _version(reader: Reader, id: WfSpecId) -> Plan | None:
    return reader.plan(wf_spec_key(reader.tenant, id)) if min(id.major_version, id.revision) >= 0 else None
