"""A run's history names who did what to it, when and why."""

import json
from dataclasses import dataclass

import pytest
from google.protobuf.empty_pb2 import Empty

from konik.api.pb.bulk_job_pb2 import BulkJob
from konik.api.pb.changes_pb2 import CHANGE_ACTION, CHANGE_WF_RUN, PutSubscriptionRequest, SubscriptionList
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.metadata_requests_pb2 import ApplyWorkflowMigrationPlanRequest
from konik.api.pb.run_actions_pb2 import ListRunActionsRequest, RunAction, RunActionList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.security_pb2 import PutPrincipalRequest
from konik.sdk import ask, restart, sleep, task, to_value, undo, workflow
from konik.sdk.client.open_forms import FormId
from konik.sdk.errors import FailedPrecondition
from konik.sdk.export import webhook_messages
from konik.sdk.resources import runs, searches
from konik.statemachine import limits
from konik.statemachine.registry import METHODS, MethodKind
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.engine import Refused
from tests.earlier_versions import cluster_of_version
from tests.engine import migration_plans as built
from tests.engine import workshop
from tests.engine.incidents import incidents
from tests.engine.partitions import bulk_jobs, purchases
from tests.engine.partitions.bulk_jobs import finish
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.routed import call
from tests.engine.partitions.splitting import Splitting
from tests.unit.sdk.cli.terminal import connect, konik
from tests.workflows.retracing.library import DAY, HOUR, charge, deploy, note, started
from tests.workflows.run_records import WHY, told, unread


@dataclass
class Vote:
    yes: bool = True


@task(retries=0)
def refund() -> None:
    raise ConnectionError


@workflow(hold_failures=DAY)
def loan(cents: int) -> None:
    undo(refund)
    charge(cents)
    ask(Vote, group="credit", title="Ada")


@workflow(name="loan", hold_failures=DAY)
def longer_loan(cents: int) -> None:
    undo(refund)
    charge(cents)
    ask(Vote, group="credit", title="Ada")
    note("done")


def send(cluster, method, **fields):
    cluster.engine.call(method, METHODS[method].request(**fields))


def form(cluster):
    return cluster.forms()[0].id


def cancel(cluster, run):
    send(cluster, "CancelUserTaskRun", user_task_run_id=FormId.parse(form(cluster)).task, reason=WHY)


def in_bulk(method, **options):
    return lambda cluster, run: getattr(cluster, method)(cluster.incidents()[0], reason=WHY, **options)


ACTIONS = [
    ("StopWfRun", 1, "paused", lambda c, run: run.pause(WHY)),
    ("ResumeWfRun", 1, "resumed", lambda c, run: (run.pause(), run.resume(WHY))),
    ("AbortWfRun", 1, "aborted", lambda c, run: run.abort(WHY)),
    ("TerminateWfRun", 1, "terminated", lambda c, run: run.terminate(WHY)),
    ("RescueThreadRun", -1, "rescued", lambda c, run: run.rescue(reason=WHY)),
    ("RescueThreadRun", -1, "skipped", lambda c, run: run.rescue(skip=True, reason=WHY)),
    ("FailWfRun", -1, "failed", lambda c, run: run.fail(WHY)),
    ("RetryCompensations", 1, "rescued", lambda c, run: (run.abort(), run.rescue(compensations=True, reason=WHY))),
    ("RepairWfRun", 1, "set", lambda c, run: run.set(WHY, ["stale:vote"], cents=2)),
    ("RepairWfRun", 1, "rewound", lambda c, run: run.rewind(charge, reason=WHY)),
    ("RepairWfRun", 1, "migrated", lambda c, run: (c.deploy(longer_loan), run.migrate(reason=WHY))),
    ("AssignUserTaskRun", 1, "assigned", lambda c, run: c.assign_form(form(c), user="eve", reason=WHY)),
    ("CancelUserTaskRun", 1, "cancelled", cancel),
    ("MigrateWfRuns", 1, "migrated", lambda c, run: (c.deploy(longer_loan), c.migrate("loan", reason=WHY))),
    ("MigrateWfRuns", 1, "migrated", lambda c, run: c.deploy(longer_loan, migrate=True, reason=WHY)),
    ("ResolveIncident", -1, "rescued", in_bulk("rescue_incident")),
    ("ResolveIncident", -1, "skipped", in_bulk("rescue_incident", skip=True)),
    ("ResolveIncident", -1, "aborted", in_bulk("abort_incident")),
    ("ResolveIncident", -1, "failed", in_bulk("fail_incident")),
    ("ResolveIncident", -1, "set", in_bulk("repair_incident", set={"cents": 2})),
    ("ResolveIncident", 1, "dismissed", lambda c, run: (run.abort(), in_bulk("abort_incident")(c, run))),
]
WITH_OWN_TESTS = """StartOwnRun SendOwnRequest AnswerOwnForm AnswerGuestForm EraseWfRun
    RunWf CompleteUserTaskRun DeleteWfRun CreateBulkJob PutSwitchRule ApplyWorkflowMigrationPlan
    ControlWfRuns MigrateWfSpec TriggerSchedule BackfillSchedule PutExternalEvent PutCorrelatedEvent PutRequest
    DeliverWebhook SupplyResult"""
ONLY_IN_THE_FORM = """SaveUserTaskRunProgress PutUserTaskRunComment EditUserTaskRunComment DeleteUserTaskRunComment
    SaveGuestForm ChargeGuestUpload"""
DATA_FOR_THE_CODE = """DeleteCorrelatedEvent ReportTask CompleteTask RenewLease
    PutCheckpoint AcquireTaskPermit ReleaseTaskPermit"""
OF_NO_RUN = """PutTenant PutPrincipal DeletePrincipal PutQuota DeleteQuota PutLimit OverrideLimit DeleteLimit
    CancelBulkJob DeleteBulkJob PauseQueues PutRetention PutWfSpec DeleteWfSpec PutStandaloneTask RegisterTaskWorker
    PutWorkflowMigrationPlan DeleteWorkflowMigrationPlan ScheduleWf PauseSchedule ResumeSchedule CancelBackfill
    EditSchedule RefreshTimeZone DeleteScheduledWfRun PutSubscription DeleteSubscription AcknowledgeChanges
    PutTaskOwners PutWorkflowOwners PutWebhook DeleteWebhook"""


def test_every_command_is_recorded_or_known_to_need_no_record():
    commands = {name for name, each in METHODS.items() if each.kind is MethodKind.COMMAND and not name.endswith("Def")}
    others = f"{WITH_OWN_TESTS} {ONLY_IN_THE_FORM} {DATA_FOR_THE_CODE} {OF_NO_RUN}".split()
    assert commands == {*(each[0] for each in ACTIONS), *others}


@pytest.mark.slow
@pytest.mark.parametrize(("method", "cents", "kind", "act"), ACTIONS)
def test_an_action_has_its_caller_and_its_reason(method, cents, kind, act):
    cluster = Cluster(loan, retries=False)
    with cluster.called_by("ada"):
        run = cluster.start(loan, cents)
    with cluster.called_by("bob"):
        act(cluster, run)
    is_bulk = method in ("MigrateWfRuns", "ResolveIncident")
    start, *actions = told(run)
    assert start == ("started", "ada", "", "direct")
    assert [each for each in actions if each[2]] == [(kind, "bob", WHY, "bulk_job" if is_bulk else "direct")]
    assert [(job.caller, job.caller_reason) for job in cluster.sync_client().bulk_jobs()] == [("bob", WHY)] * is_bulk


def test_a_refused_or_void_action_is_not_recorded():
    run = Cluster(loan, retries=False).start(loan, 1)
    run.resume()
    with pytest.raises(FailedPrecondition):
        run.rescue()
    run.terminate("ü" * 5_000)
    for act in (run.terminate, run.abort, run.pause):
        act()
    assert told(run)[1:] == [("terminated", "anonymous", "ü" * (limits.ACTION_TEXT_BYTES_MAX // 2), "direct")]


def test_no_action_displaces_another_or_enlarges_the_run_and_pages_lose_none():
    cluster = Cluster(loan, retries=False)
    run, names = cluster.start(loan, 1), [f"user-{n}" for n in range(limits.REPAIRS_LISTED_MAX + 1)]
    before = run.read()
    for name in names:
        with cluster.called_by(name):
            run.pause()
            run.resume()
            cluster.assign_form(form(cluster), group=name)
        cluster.skip(HOUR)
    assert run.read() == before
    assert [each[1] for each in told(run)[1:]] == [name for name in names for _ in range(3)]
    paged = cluster.engine.get_all("ListRunActions", ListRunActionsRequest(wf_run_id=run.id, limit=4), RunActionList)
    assert sorted(each.caller for each in paged) == sorted(each[1] for each in told(run))


def test_an_answer_has_both_names_for_a_caller_that_may_read_its_form():
    cluster = Cluster(loan, retries=False)
    run = cluster.start(loan, 1)
    cluster.skip(HOUR)
    with cluster.called_by("portal"):
        cluster.answer(Vote(), "Eve")
    _, it = run.history().actions
    assert (it.kind, it.user, it.caller, it.detail, it.time) == ("answered", "Eve", "portal", "Ada", cluster.now)
    acls = {"acls": [{"resources": ["ACL_WORKFLOW"], "allowed_actions": ["READ"], "name": "loan"}]}
    cluster.engine.call("PutPrincipal", PutPrincipalRequest(id="clerk", per_tenant_acls={"default": acls}))
    with cluster.called_by("clerk"):
        assert run.history().has_hidden_forms and len(told(run)) == 1


@workflow
def child(cents: int) -> None:
    charge(cents)
    sleep(DAY)


@workflow
def parent(cents: int) -> None:
    child(cents)


def family(cents):
    cluster = Cluster(parent, retries=False)
    cluster.engine.principal = "ada"
    run, client = cluster.start(parent, cents), cluster.sync_client()
    return run, client.run(child, next(iter(client.runs(child))).id)


@pytest.mark.parametrize(("end", "kind"), [("abort", "aborted"), ("terminate", "terminated")])
def test_a_child_names_the_parent_from_which_an_action_has_spread(end, kind):
    run, below = family(1)
    for act in (run.pause, run.resume, getattr(run, end)):
        act(WHY)
    assert told(below) == [("started", "ada", "", "parent")] + [
        (x, "", "", "parent") for x in ("paused", "resumed", kind)
    ]
    assert {each.via_id for each in below.history().actions} == {run.id.id}


def test_a_rescue_spreads_in_both_directions():
    run, below = family(-1)
    run.rescue()
    below.rescue()
    own = ("rescued", "ada", "", "direct")
    assert told(run)[1:] == [own, ("rescued", "", "", "child")]
    assert told(below)[1:] == [("rescued", "", "", "parent"), own]


def test_a_scheduled_run_names_its_schedule_and_who_triggered_or_backfilled_it():
    cluster = Cluster(child, retries=False)
    schedule = cluster.start(child.every(HOUR, overlap="replace"), 1)
    with cluster.called_by("ada"):
        triggered = schedule.trigger()
    cluster.skip(HOUR)
    schedule.pause()
    with cluster.called_by("bob"):
        schedule.backfill(cluster.now - 1.1 * HOUR)
    cluster.skip(DAY + HOUR)
    client = cluster.sync_client()
    assert {told(client.run(child, each.id))[0][1::2] for each in client.runs(child)} == {
        (x, "schedule") for x in ("ada", "", "bob")
    }
    assert told(triggered)[1][::3] == ("aborted", "schedule")


def test_a_job_names_its_starter_and_who_acted_on_its_queue():
    cluster = Cluster(note)
    with cluster.called_by("ada"):
        at_once, delayed = cluster.start(note, ""), cluster.start(note.options(delay=DAY), "")
        cluster.move_queue(note, to="slow", reason=WHY)
        cluster.abort_queue(note, reason=WHY)
    assert told(at_once) == [("started", "ada", "", "direct")]
    assert told(delayed) == told(at_once) + [(kind, "ada", WHY, "bulk_job") for kind in ("moved", "aborted")]


def loops() -> None:
    while True:
        note("old")
        sleep(HOUR)


def restarts() -> None:
    sleep(HOUR)
    restart()


def test_a_switch_names_who_set_its_rule():
    def new() -> None:
        while True:
            note("new")
            sleep(HOUR)

    cluster, run = started(loops)
    deploy(cluster, new)
    with cluster.called_by("ada"):
        cluster.migrate("flow", from_now_on=True, reason=WHY)
    cluster.skip(2 * HOUR)
    assert told(run)[1:] == [("migrated", "ada", WHY, "switch_rule")]


@pytest.mark.parametrize(("code", "options"), [(loops, {"keep_steps": 10}), (restarts, {})])
def test_an_action_lasts_as_long_as_its_step(code, options, monkeypatch):
    monkeypatch.setattr(limits, "EARLIER_STEPS_KEPT", 10)
    cluster, run = started(code, **options)
    run.pause()
    run.resume()
    cluster.skip(HOUR)
    assert len(told(run)) == 3 and not run.history().has_dropped_steps
    cluster.skip(10 * HOUR)
    assert len(told(run)) == 1 and run.history().has_dropped_steps


def test_a_builder_run_names_who_gave_it_a_plan_and_a_client_cannot_choose_that_name():
    cluster = workshop.Cluster()
    cluster.principal = "ada"
    built.shop.__wrapped__(cluster).call(
        "RunWf", RunWfRequest(wf_spec_name="wf", id="other", major_version=0, revision=0)
    )
    cluster.call("PutWorkflowMigrationPlan", built.plan())
    request = ApplyWorkflowMigrationPlanRequest(id={"name": "plan"}, wfRun_id={"id": "run"}, caller="eve")
    cluster.call("ApplyWorkflowMigrationPlan", request)
    built.migrate_all(cluster)
    cluster.wait(1)
    for id in ("run", "other"):
        found = cluster.get("ListRunActions", ListRunActionsRequest(wf_run_id={"id": id}), RunActionList).results
        assert [(each.kind, each.caller) for each in found] == [(RunAction.STARTED, "ada"), (RunAction.MIGRATED, "ada")]


def test_the_feed_has_actions_only_on_request_and_names_who_deleted_a_run():
    cluster = Cluster(child, retries=False)
    client, cluster.engine.principal = cluster.sync_client(), "ada"
    client.subscribe("feed", ["action"], workflows=[child])
    client.subscribe("plain")
    assert "action" not in client.subscriptions()[1].kinds
    for id in "aab":
        run = cluster.start(child.options(id=id, if_exists="replace"), 1)
    send(cluster, "DeleteWfRun", id={"id": "a"})
    run.pause(WHY)
    client.delete_runs(child, status="paused", until=cluster.now, reason=WHY)
    bodies = [json.loads(webhook_messages.body_of(each, "default")) for each in unread(client)]
    assert [(each["type"], each["runId"], each["data"]["caller"], each["data"].get("reason")) for each in bodies] == [
        *[("action.deleted", "a", "ada", None)] * 2,
        ("action.paused", "b", "ada", WHY),
        ("action.deleted", "b", "ada", WHY),
    ]
    assert not any(key.startswith(keys.WF_RUN) for key in cluster.engine.view.pairs)


@pytest.mark.slow
@pytest.mark.parametrize(
    "action", [{"action": "ABORT"}, {"action": "REPAIR", "repair": {"assign": {"variables": {"seats": {"int": 4}}}}}]
)
def test_a_bulk_job_takes_its_name_to_every_partition_and_a_split_keeps_it(action):
    cluster, ids = Partitioned(2), bulk_jobs.IDS[:8]
    purchases.deploy(cluster, bulk_jobs.share)
    for id in ids:
        cluster.home(id).call("RunWf", RunWfRequest(wf_spec_name="wf", id=id, variables={"seats": to_value(0)}))
    (incident,) = incidents(cluster.partitions[0]).results
    request = ResolveIncidentRequest(wf_spec_name="wf", id=incident.id, reason=WHY, **action)
    job = finish(cluster, call(cluster, "ResolveIncident", request, BulkJob))
    splitting = Splitting(cluster.partitions, 1)
    splitting.fork()
    splitting.finish()
    for id in ids:
        _, it = call(cluster, "ListRunActions", ListRunActionsRequest(wf_run_id={"id": id}), RunActionList).results
        assert (it.caller, it.reason, it.via_id) == ("anonymous", WHY, job.id.id)


def test_a_subscription_to_actions_lists_that_kind(monkeypatch):
    cluster = connect(monkeypatch, Cluster())
    cluster.sync_client().subscribe("feed", ["wf_run", "action"])
    (listed,) = cluster.engine.get("ListSubscriptions", Empty(), SubscriptionList).results
    assert listed.subscription.kinds == [CHANGE_WF_RUN, CHANGE_ACTION]
    assert cluster.sync_client().subscriptions()[0].kinds == ["wf_run", "action"]
    assert "action" in konik("subscription", "list").stdout


@pytest.mark.usefixtures("any_version")
def test_version_5_stores_no_name_and_no_reason():
    cluster = cluster_of_version(5)
    cluster.deploy(parent)
    with cluster.called_by("zelda"):
        run = cluster.start(parent, -1)
        cluster.rescue_incident(cluster.incidents()[0], skip=True)
        send(cluster, "StopWfRun", wf_run_id=run.id, reason="zelda")
        cluster.start(child.every(HOUR), 1).trigger()
    assert told(run) == [("started", "", "", "direct")]
    assert not any(b"zelda" in value for value in cluster.engine.view.pairs.values())
    with pytest.raises(Refused):
        cluster.engine.call("PutSubscription", PutSubscriptionRequest(name="feed", kinds=["CHANGE_ACTION"]))


@pytest.mark.slow
def test_commands_take_a_reason_which_show_prints_as_one_line_of_text(monkeypatch):
    cluster = connect(monkeypatch, Cluster(loan, retries=False))
    cluster.engine.principal = "ada"
    cluster.start(loan.options(id="r"), -1)
    commands = ["pause r", "resume r", "set r cents=1", "rescue r", "assign r --user eve", "rewind r --to charge"]
    for command in commands:
        konik(*command.split(), "--reason", "[red]a\nb\x1b")
    shown = konik("show", "r").stdout
    assert (
        shown.count("by ada: [red]a b") == len(commands) and "assigned Ada to eve by" in shown and "\x1b" not in shown
    )
    assert json.loads(konik("show", "r", "--output", "json").stdout)["history"]["results"][0]["caller"] == "ada"


@workflow
def parent_of_loan() -> None:
    loan(1)


def test_only_the_history_of_a_parent_searches_for_children(monkeypatch):
    searched = []

    def descendants(client, id):
        searched.append(id.id)
        return searches.descendants(client, id)

    monkeypatch.setattr(runs, "descendants", descendants)
    cluster = Cluster()
    cluster.deploy(parent_of_loan)
    alone = cluster.start(loan.options(id="alone"), 1)
    parent = cluster.start(parent_of_loan.options(id="parent"))
    assert [action.kind for action in alone.history().actions] == ["started"]
    assert [action.kind for action in parent.history().actions] == ["started", "started"]
    assert searched == ["parent"]
