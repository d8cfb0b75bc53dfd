"""MigrateWfRuns and PutSwitchRule, which take all WfRuns of a WfSpec to one of its versions."""

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.bulk_migration_pb2 import BulkMigration, MigrateWfRunsRequest, SwitchRule
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.security_pb2 import ACL_WORKFLOW, REPAIR
from konik.statemachine import version
from konik.statemachine.commands import bulk_jobs
from konik.statemachine.context import Context, Reader
from konik.statemachine.moves.switch import plans as switch_plans
from konik.statemachine.moves.switch import previews as switch_previews
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import failed_precondition
from konik.statemachine.runs import bulk_migration, migration_reports, run_actions
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import SWITCH_RULES, switch_plan_key, switch_rule_key


@command(
    "MigrateWfRuns", MigrateWfRunsRequest, (ACL_WORKFLOW, REPAIR), "migrate.wf_spec_id", since=version.BULK_MIGRATIONS
)
def migrate_wf_runs(context: Context, request: MigrateWfRunsRequest) -> BulkJob:
    """Starts the job. Raises NOT_FOUND, or FAILED_PRECONDITION for a version without a module."""
    migration = bulk_migration.with_latest(context, BulkMigration(migrate=request.migrate), request.migrate)
    if request.migrate.from_now_on and not bulk_migration.follows_rule(context, request.migrate):
        raise failed_precondition(
            "the workflow has no rule with that version and those consents; call PutSwitchRule first"
        )
    return bulk_jobs.start(
        context, BulkJob(id=BulkJobId(id=context.new_id()), bulk_migration=migration), request.reason
    )


def _has_plans(reader: Reader, plan: Plan) -> bool:
    """A gateway stores none while partition 0 has version 4. The rule then keeps that version's meaning."""
    prefix = switch_plan_key(reader.tenant, plan.name, plan.spec.id)
    return not switch_plans.would_be_legacy(reader, plan) and reader.first(prefix, keys.after(prefix)) is not None


@survey("PutSwitchRule")
def _check_rule(reader: Reader, request: SwitchRule) -> None:
    plan = migration_reports.target(reader, request.wf_spec_id)
    bulk_migration.require_current(reader, RepairAction.Migrate(wf_spec_id=plan.spec.id, if_current=True))
    if not _has_plans(reader, plan):
        switch_previews.require_consents(reader, plan, request.accept)


@command("PutSwitchRule", SwitchRule, (ACL_WORKFLOW, REPAIR), "wf_spec_id", since=version.SWITCHES)
def put_switch_rule(context: Context, request: SwitchRule) -> SwitchRule:
    """Raises NOT_FOUND or FAILED_PRECONDITION. `switch_plans.py` has stored its plans, and checked its consents."""
    _check_rule(context, request)
    plan = migration_reports.target(context, request.wf_spec_id)
    id = plan.spec.id
    rule = SwitchRule(wf_spec_id=id, accept=request.accept, has_plans=_has_plans(context, plan))
    rule.caller, rule.reason = run_actions.caller(context), request.reason
    context.save(SWITCH_RULES, switch_rule_key(context.tenant, id.name), rule)
    return SwitchRule(wf_spec_id=id, accept=request.accept)
