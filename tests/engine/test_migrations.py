"""Running WfRuns that change over to another version of their WfSpec."""

from typing import Any

import pytest
from littlehorse.workflow import SpawnedThreads, WorkflowThread

from konik.api.pb.ids_pb2 import WfRunId, WfSpecId, WorkflowMigrationPlanId
from konik.api.pb.metadata_requests_pb2 import (
    ApplyWorkflowMigrationPlanRequest,
    DeleteWfSpecRequest,
    DeleteWorkflowMigrationPlanRequest,
    PutWorkflowMigrationPlanRequest,
)
from konik.api.pb.queries_pb2 import (
    SearchWorkflowMigrationPlanRequest,
    WorkflowMigrationPlanIdList,
)
from konik.api.pb.run_requests_pb2 import DeleteWfRunRequest, ResumeWfRunRequest, RunWfRequest, StopWfRunRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.pb.workflow_migration_pb2 import WorkflowMigrationPlan
from konik.statemachine import limits
from konik.statemachine.rejection import Code
from konik.testing.engine import Refused
from tests.engine.invariants import check_indexes
from tests.engine.migration_plans import WAIT, apply, found, migrate_all, plan, working
from tests.engine.migration_plans import shop as shop
from tests.engine.reading import history, node_run, node_status, run_of, status_of, thread, variable
from tests.engine.workshop import Cluster, value
from tests.security.principals import go_on_as_clerk


def test_a_thread_that_waits_goes_on_in_the_new_version(shop: Cluster) -> None:
    shop.call("PutWorkflowMigrationPlan", plan())
    run = apply(shop, note="moved")
    assert (run.wf_spec_id.revision, [id.revision for id in run.old_wf_spec_versions]) == (1, [0])
    assert not run.HasField("workflow_migration_plan_id"), "it is over"
    assert (node_status(shop, 0, 1), node_run(shop, 0, 1).wf_spec_id.revision) == ("HALTED", 0)
    assert variable(shop, "note").str == "moved"
    assert not shop.event("paid").claimed
    shop.do("new")
    assert status_of(shop) == "COMPLETED"


def test_a_run_that_has_moved_is_found_under_its_new_version_alone(shop: Cluster) -> None:
    shop.call("PutWorkflowMigrationPlan", plan())
    apply(shop)
    assert (found(shop, wf_spec_revision=0), found(shop, wf_spec_revision=1)) == ([], ["run"])
    shop.do("new")
    shop.call("DeleteWfRun", DeleteWfRunRequest(id=WfRunId(id="run")))
    assert found(shop, wf_spec_revision=0) == found(shop, wf_spec_revision=1) == []


def test_a_value_that_is_given_on_the_way_has_the_type_of_its_variable(shop: Cluster) -> None:
    shop.call("PutWorkflowMigrationPlan", plan())
    apply(shop, note=5)
    assert variable(shop, "note") == value("5")


def test_a_value_that_is_given_on_the_way_is_not_shown_before_its_variable_says_whether_it_may_be(
    shop: Cluster,
) -> None:
    shop.call("PutWorkflowMigrationPlan", plan(**{"2-old-TASK": "1-new-TASK"}))
    for shown in (apply(shop, note="hunter2"), run_of(shop)):
        assert "note" in str(shown) and "hunter2" not in str(shown)
    shop.event("paid")
    assert variable(shop, "note").str == "hunter2"


@pytest.mark.parametrize(("action", "code"), [("RUN", Code.PERMISSION_DENIED), ("ALL_ACTIONS", Code.OK)])
@pytest.mark.parametrize("source", [{"variable_name": "note"}, {"node_output": {"node_name": WAIT}}])
def test_only_who_may_change_a_workflow_may_copy_its_values_which_could_be_masked(
    shop: Cluster, action: str, code: Code, source: Any
) -> None:
    shop.call("PutWorkflowMigrationPlan", plan())
    go_on_as_clerk(shop, action, name="wf")
    request = ApplyWorkflowMigrationPlanRequest(id=WorkflowMigrationPlanId(name="plan"), wfRun_id=WfRunId(id="run"))
    text = request.migration_vars_by_thread["entrypoint"].var_assignment_by_var_name["note"].format_string
    text.format.literal_value.str = "{0}"
    text.args.add(**source)
    assert shop.answer("ApplyWorkflowMigrationPlan", request).code is code


def test_who_may_only_run_a_workflow_may_give_values_of_their_own(shop: Cluster) -> None:
    shop.call("PutWorkflowMigrationPlan", plan())
    go_on_as_clerk(shop, "RUN")
    assert apply(shop, note="moved").wf_spec_id.revision == 1


def test_a_task_is_finished_before_its_thread_moves(cluster: Cluster) -> None:
    def two(thread: WorkflowThread) -> None:
        thread.execute("old")
        thread.execute("old")

    for name in ("old", "new"):
        cluster.put_task_def(name)
    cluster.put_workflow(two)
    cluster.start()
    cluster.put_workflow(working)
    cluster.call("PutWorkflowMigrationPlan", plan(**{"2-old-TASK": "1-new-TASK"}))
    assert apply(cluster).HasField("workflow_migration_plan_id"), "it is on its way"
    cluster.do("old")
    assert history(cluster) == ["entrypoint-ENTRYPOINT COMPLETED", "old-TASK COMPLETED", "new-TASK RUNNING"]
    cluster.do("new")
    assert status_of(cluster) == "COMPLETED"


def family(task: str) -> Any:
    """A child that waits for an event and does the task, and a parent that waits for it."""

    def workflow(thread: WorkflowThread) -> None:
        def child(child: WorkflowThread) -> None:
            child.wait_for_event("paid")
            child.execute(task)

        thread.wait_for_threads(SpawnedThreads.from_list(thread.spawn_thread(child, "child")))
        thread.execute("old")

    return workflow


def test_a_child_moves_while_its_parent_stays(cluster: Cluster) -> None:
    cluster.put_event_def("paid")
    for name in ("old", "new"):
        cluster.put_task_def(name)
    cluster.put_workflow(family("old"))
    cluster.start()
    cluster.put_workflow(family("new"))
    request = PutWorkflowMigrationPlanRequest(name="plan", old_wfSpec=WfSpecId(name="wf"), revision=1)
    request.thread_migrations["child"].new_thread_name = "child"
    request.thread_migrations["child"].node_migrations[WAIT].new_node_name = "2-new-TASK"
    cluster.call("PutWorkflowMigrationPlan", request)
    run = apply(cluster)
    assert (run.wf_spec_id.revision, [thread.wf_spec_id.revision for thread in run.thread_runs]) == (0, [0, 1])
    cluster.do("new")
    cluster.do("old")
    assert status_of(cluster) == "COMPLETED"


@pytest.mark.parametrize(
    ("change", "code", "reason"),
    [
        (lambda it: setattr(it, "revision", 7), Code.NOT_FOUND, "Destination WfSpec wf 0.7 does not exist"),
        (lambda it: it.thread_migrations.clear(), Code.INVALID_ARGUMENT, "thread_migrations is empty"),
        (lambda it: it.thread_migrations["x"], Code.INVALID_ARGUMENT, "Source WfSpec has no threadSpec x"),
        (
            lambda it: it.thread_migrations["entrypoint"].node_migrations["0-entrypoint-ENTRYPOINT"],
            Code.INVALID_ARGUMENT,
            "on destination WfSpec does not have node",
        ),
        (lambda it: setattr(it, "name", "a/b"), Code.INVALID_ARGUMENT, "must not contain a slash"),
    ],
)
def test_a_plan_that_leads_nowhere_is_refused(shop: Cluster, change: Any, code: Code, reason: str) -> None:
    request = plan()
    change(request)
    refused = shop.refusal("PutWorkflowMigrationPlan", request)
    assert (refused.code, reason in refused.message) == (code, True), refused.message


def test_a_thread_that_needs_a_variable_waits_for_its_owner(cluster: Cluster) -> None:
    def old(thread: WorkflowThread) -> None:
        thread.spawn_thread(lambda child: child.wait_for_event("paid"), "child")
        thread.wait_for_event("paid")

    def new(thread: WorkflowThread) -> None:
        extra = thread.declare_int("extra", default_value=3)

        def child(child: WorkflowThread) -> None:
            child.wait_for_event("paid")
            extra.assign(extra.add(1))

        thread.spawn_thread(child, "child")
        thread.wait_for_event("paid")

    cluster.put_event_def("paid")
    cluster.put_workflow(old)
    cluster.put_workflow(new)
    request = PutWorkflowMigrationPlanRequest(name="plan", old_wfSpec=WfSpecId(name="wf"), revision=1)
    request.thread_migrations["child"].new_thread_name = "child"
    refused = cluster.refusal("PutWorkflowMigrationPlan", request)
    assert refused.code is Code.FAILED_PRECONDITION
    assert "The variable 'extra' is required by destination thread 'child' but the thread that" in refused.message
    request.thread_migrations["entrypoint"].new_thread_name = "entrypoint"
    made: WorkflowMigrationPlan = cluster.call("PutWorkflowMigrationPlan", request, WorkflowMigrationPlan)
    assert list(made.thread_migrations["child"].thread_spec_dependencies) == ["entrypoint"]


def test_only_a_run_that_goes_on_can_be_sent_and_once_at_a_time(shop: Cluster) -> None:
    apply_it = ApplyWorkflowMigrationPlanRequest(id=WorkflowMigrationPlanId(name="plan"), wfRun_id=WfRunId(id="run"))
    assert shop.refusal("ApplyWorkflowMigrationPlan", apply_it).code is Code.NOT_FOUND
    shop.call("PutWorkflowMigrationPlan", plan(**{"2-old-TASK": "1-new-TASK"}))
    with_values = ApplyWorkflowMigrationPlanRequest()
    with_values.CopyFrom(apply_it)
    with_values.migration_vars_by_thread["entrypoint"].var_assignment_by_var_name["nothing"].SetInParent()
    assert "has no variable nothing" in shop.refusal("ApplyWorkflowMigrationPlan", with_values).message
    shop.call("ApplyWorkflowMigrationPlan", apply_it)
    assert shop.refusal("ApplyWorkflowMigrationPlan", apply_it).code is Code.FAILED_PRECONDITION
    shop.event("paid")
    shop.do("new")
    assert (status_of(shop), thread(shop, 0).wf_spec_id.revision) == ("COMPLETED", 1)
    assert shop.refusal("ApplyWorkflowMigrationPlan", apply_it).code is Code.FAILED_PRECONDITION


def test_a_plan_that_was_deleted_makes_way_for_another_one(shop: Cluster) -> None:
    shop.call("PutWorkflowMigrationPlan", plan(**{"2-old-TASK": "1-new-TASK"}))
    apply(shop, note="first")
    shop.call(
        "DeleteWorkflowMigrationPlan", DeleteWorkflowMigrationPlanRequest(id=WorkflowMigrationPlanId(name="plan"))
    )
    shop.call("PutWorkflowMigrationPlan", plan("other"))
    assert apply(shop, by="other").wf_spec_id.revision == 1
    assert variable(shop, "note").str == "none", "what was given with the first plan has gone with it"


def test_nobody_moves_to_a_version_that_was_deleted(shop: Cluster) -> None:
    shop.call("PutWorkflowMigrationPlan", plan(**{"2-old-TASK": "1-new-TASK"}))
    apply(shop)
    shop.call("DeleteWfSpec", DeleteWfSpecRequest(id=WfSpecId(name="wf", revision=1)))
    shop.event("paid")
    shop.do("old")
    assert (status_of(shop), run_of(shop).wf_spec_id.revision) == ("COMPLETED", 0)
    shop.start("next")
    with pytest.raises(Refused, match="WfSpec wf 0.1 is gone"):
        apply(shop, to="next")


def test_plans_stay_as_they_are_and_are_found(shop: Cluster) -> None:
    for _ in range(2):
        shop.call("PutWorkflowMigrationPlan", plan())
    assert shop.refusal("PutWorkflowMigrationPlan", plan(revision=0, **{WAIT: WAIT})).code is Code.ALREADY_EXISTS

    def found(**criteria: str) -> list[str]:
        request = SearchWorkflowMigrationPlanRequest(**criteria)
        ids: WorkflowMigrationPlanIdList = shop.get("SearchWorkflowMigrationPlan", request, WorkflowMigrationPlanIdList)
        return [id.name for id in ids.results]

    assert found() == found(prefix="pl") == found(wf_spec_name="wf") == ["plan"]
    id = WorkflowMigrationPlanId(name="plan")
    assert shop.get("GetWorkflowMigrationPlan", id, WorkflowMigrationPlan).revision == 1
    shop.call("DeleteWorkflowMigrationPlan", DeleteWorkflowMigrationPlanRequest(id=id))
    assert found() == found(wf_spec_name="wf") == []
    assert run_of(shop).status


ALL = WorkflowMigrationPlanId(name="wf-0-0-to-0-1")


def start_old(cluster: Cluster, id: str) -> None:
    cluster.call("RunWf", RunWfRequest(wf_spec_name="wf", major_version=0, revision=0, id=id))


def left_after_a_portion(cluster: Cluster) -> list[str]:
    cluster.wait(limits.BACKGROUND_PAUSE_MS / 1000)
    check_indexes(cluster.view)
    return found(cluster, wf_spec_revision=0)


@pytest.fixture
def busy(shop: Cluster, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """Five runs of the old version, two of which make a portion."""
    monkeypatch.setattr(limits, "MIGRATED_PER_BATCH", 2)
    for id in "wxyz":
        start_old(shop, id)
    return shop


def test_all_runs_of_a_version_move_a_portion_at_a_time(busy: Cluster) -> None:
    answer = migrate_all(busy)
    assert (answer.id.revision, answer.migration.new_revision) == (0, 1)
    assert not busy.get("GetWfSpec", answer.id, WfSpec).HasField("migration")
    assert [left_after_a_portion(busy) for _ in range(3)] == [["x", "y", "z"], ["z"], []]
    busy.do("new")
    assert status_of(busy) == "COMPLETED"


def test_a_run_that_starts_later_stays_until_the_migration_is_asked_for_again(busy: Cluster) -> None:
    migrate_all(busy)
    left_after_a_portion(busy)
    start_old(busy, "late")
    assert [left_after_a_portion(busy) for _ in range(3)][-1] == ["late"]
    migrate_all(busy)
    assert left_after_a_portion(busy) == []


def test_a_run_that_is_stopped_meanwhile_moves_when_it_is_resumed(busy: Cluster) -> None:
    migrate_all(busy)
    left_after_a_portion(busy)
    busy.call("StopWfRun", StopWfRunRequest(wf_run_id=WfRunId(id="x")))
    assert [left_after_a_portion(busy) for _ in range(2)] == [["x", "z"], ["x"]]
    busy.call("ResumeWfRun", ResumeWfRunRequest(wf_run_id=WfRunId(id="x")))
    assert found(busy, wf_spec_revision=0) == []


def test_a_run_that_follows_another_plan_keeps_to_it(busy: Cluster) -> None:
    busy.call("PutWorkflowMigrationPlan", plan(**{"2-old-TASK": "1-new-TASK"}))
    apply(busy)
    migrate_all(busy)
    assert [left_after_a_portion(busy) for _ in range(3)][-1] == ["run"]
    assert run_of(busy).workflow_migration_plan_id.name == "plan"


@pytest.mark.parametrize("is_made_again", [False, True])
def test_to_delete_its_plan_ends_a_migration_of_all(busy: Cluster, is_made_again: bool) -> None:
    migrate_all(busy)
    left = left_after_a_portion(busy)
    busy.call("DeleteWorkflowMigrationPlan", DeleteWorkflowMigrationPlanRequest(id=ALL))
    if is_made_again:
        busy.call("PutWorkflowMigrationPlan", plan(ALL.name))
    assert left_after_a_portion(busy) == left


@pytest.mark.parametrize(
    ("wrong", "reason"),
    [({"revision": 0}, "to the same"), ({"revision": 7}, "does not exist"), ({"to": "nowhere"}, "does not have node")],
)
def test_a_migration_of_all_that_leads_nowhere_is_refused(shop: Cluster, wrong: Any, reason: str) -> None:
    with pytest.raises(Refused, match=reason):
        migrate_all(shop, **wrong)
    assert left_after_a_portion(shop) == ["run"]
