"""The state machine's side of a split."""

from typing import Any
from unittest.mock import Mock

import pytest
from littlehorse.workflow import WorkflowThread

from konik.api.pb.bulk_job_pb2 import BULK_JOB_COMPLETED, BulkJob, CreateBulkJobRequest, GetBulkJobRequest
from konik.api.pb.enums_pb2 import COMPLETED, TASK_SCHEDULED
from konik.api.pb.external_event_pb2 import CorrelatedEventConfig
from konik.api.pb.forks_pb2 import AdvanceSplit, BeginSplit
from konik.api.pb.forms_pb2 import FormList, ListFormsRequest
from konik.api.pb.ids_pb2 import BulkJobId, WfRunId
from konik.api.pb.internal_pb2 import LoseNode, ReturnAttempts, TicketRef, WithdrawTickets
from konik.api.pb.queries_pb2 import Count, CountTaskRunRequest
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.security_pb2 import PutTenantRequest
from konik.api.pb.splits_pb2 import Split
from konik.api.pb.user_task_pb2 import PutUserTaskRunCommentRequest
from konik.api.pb.user_task_requests_pb2 import PutUserTaskDefRequest
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.commands import bulk_jobs
from konik.statemachine.entry import ClientId
from konik.statemachine.indexing import call_lists, indexes, samples
from konik.statemachine.partitions import homes
from konik.statemachine.rejection import Code
from konik.statemachine.splits import belonging, census, fork, plans, records
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import METRIC_WINDOWS
from konik.statemachine.topology import routing, slots
from konik.testing.engine import NODE, NONCE
from tests.engine import invariants
from tests.engine.partitions.harness import Partitioned
from tests.engine.partitions.splitting import MOVES, STAYS, STEP_SECONDS, Splitting, phase, run_id, visible
from tests.engine.workshop import Cluster, works


@pytest.fixture
def group() -> Partitioned:
    """A cluster that has always had one partition, with a workflow of one task."""
    made = Partitioned.__new__(Partitioned)
    made.partitions = [Cluster()]
    made.partitions[0].put_task_def("work")
    made.partitions[0].put_workflow(works("work"))
    return made


def forked(group: Partitioned, parent: int = 0) -> Splitting:
    split = Splitting(group.partitions, parent)
    split.fork()
    split.coordinate()
    return split


def status(partition: Cluster, id: str) -> int:
    run: WfRun = partition.get("GetWfRun", WfRunId(id=id), WfRun)
    return run.status


def waiting(partition: Cluster) -> int:
    count: Count = partition.get(
        "CountTaskRun", CountTaskRunRequest(task_def_name="work", status=TASK_SCHEDULED), Count
    )
    return count.value


def test_each_half_assigns_and_counts_only_its_own_tasks(group: Partitioned) -> None:
    for id in (MOVES, STAYS):
        group.partitions[0].start(id)
    split = forked(group)
    for half, id in ((split.parent, STAYS), (split.child, MOVES)):
        assert waiting(half) == 1
        half.do("work")
        assert half.poll("work") is None
        assert (status(half, id), waiting(half)) == (COMPLETED, 0)


def test_the_sweep_slows_down_only_while_callers_are_busy(group: Partitioned, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "SPLIT_KEYS_PER_BATCH", 10)
    monkeypatch.setattr(limits, "SWEPT_KEYS_WHILE_BUSY", 2)
    for number in range(10):
        group.partitions[0].start(f"run-{number}")
    child = forked(group).child

    def swept_after(seconds: float) -> int:
        before = records.load(child.view).keys_read
        child.now_ms += round(seconds * 1000)
        child.apply()
        return records.load(child.view).keys_read - before

    swept_after(2)  # A load that has not been observed counts as busy.
    assert swept_after(2) == 10
    child.start(run_id(moves=True, prefix="later"))
    assert [swept_after(0.06), swept_after(2)] == [2, 10]


def test_a_task_is_found_after_a_row_of_foreign_ones(group: Partitioned) -> None:
    for number in range(10):
        group.partitions[0].start(run_id(moves=True, prefix=f"run{number}"))
    parent = forked(group).parent
    assert parent.poll("work") is None
    parent.call("konik.WithdrawTickets", WithdrawTickets(node=NODE, nonce=NONCE))
    parent.start(STAYS)
    assert parent.poll("work") is not None


def test_the_parent_refuses_a_run_that_has_moved(group: Partitioned) -> None:
    split = forked(group)
    result = split.parent.answer("RunWf", RunWfRequest(wf_spec_name="wf", id=MOVES))
    assert routing.refused_slot(result) == slots.of_wf_run("default", WfRunId(id=MOVES))


def test_a_timer_fires_only_in_the_half_that_has_its_run(group: Partitioned) -> None:
    group.partitions[0].put_workflow(lambda thread: thread.sleep(10), "sleeping")
    group.partitions[0].start(MOVES, "sleeping")
    split = forked(group)
    frozen = {key: raw for key, raw in split.parent.view.pairs.items() if MOVES.encode() in key}
    group.wait(11)
    assert status(split.child, MOVES) == COMPLETED
    assert frozen.items() <= split.parent.view.pairs.items()


def test_the_parent_keeps_the_childs_data_until_the_child_has_answered(group: Partitioned) -> None:
    group.partitions[0].start(MOVES)
    split = Splitting(group.partitions)
    split.fork()
    for _ in range(3):
        split.parent.call("konik.AdvanceSplit", AdvanceSplit(plan=split.plan))
        split.parent.wait(100)
    assert any(MOVES.encode() in key for key in split.parent.view.pairs)
    split.finish()
    assert not any(MOVES.encode() in key for key in split.parent.view.pairs)


def test_a_repeated_request_gets_its_first_result_from_the_child(group: Partitioned) -> None:
    request, id = RunWfRequest(wf_spec_name="wf", id=MOVES), ClientId("once", group.partitions[0].now_ms)
    first = group.partitions[0].answer("RunWf", request, id)
    assert first.code is Code.OK
    assert forked(group).child.answer("RunWf", request, id) == first


def test_after_a_split_a_repetition_is_sent_on_to_the_partition_that_has_the_form(group: Partitioned) -> None:
    parent = group.partitions[0]
    parent.call("PutUserTaskDef", PutUserTaskDefRequest(name="report"))
    parent.put_workflow(lambda wf: wf.assign_user_task("report", user_group="clerks"))
    parent.start(MOVES, "wf")
    (form,) = parent.get("ListForms", ListFormsRequest(), FormList).results
    request = PutUserTaskRunCommentRequest(user_task_run_id=form.id, user_id="sam", comment="x" * 1_000)
    arguments = "PutUserTaskRunComment", request, ClientId("once", parent.now_ms)
    first = parent.answer(*arguments)
    split = forked(group)
    assert routing.refused_slot(split.parent.answer(*arguments)) is not None
    assert split.child.answer(*arguments) == first


def test_a_task_that_a_worker_has_is_not_repeated(group: Partitioned) -> None:
    group.partitions[0].start(MOVES)
    task = group.partitions[0].poll("work")
    assert task is not None
    child = forked(group).child
    child.call("konik.LoseNode", LoseNode(node=NODE, nonce=NONCE))  # The child's processes are all new.
    assert child.poll("work") is None
    child.report(task)
    assert status(child, MOVES) == COMPLETED


@pytest.mark.parametrize(
    ("method", "lost"),
    [
        ("konik.LoseNode", LoseNode(node=NODE, nonce=NONCE)),
        ("konik.WithdrawTickets", WithdrawTickets(node=NODE, nonce=NONCE)),
        ("konik.ReturnAttempts", ReturnAttempts(node=NODE, nonce=NONCE, tickets=[TicketRef(stream=1, number=1)])),
    ],
)
def test_the_child_repeats_a_task_that_the_parent_never_delivered(group: Partitioned, method: str, lost: Any) -> None:
    group.partitions[0].start(MOVES)
    assert group.partitions[0].poll("work") is not None
    split = forked(group)
    split.parent.call(method, lost)
    group.deliver()
    split.child.do("work")
    assert status(split.child, MOVES) == COMPLETED


def test_only_the_parent_has_the_metrics_from_before_the_fork(group: Partitioned) -> None:
    def started(partition: Cluster) -> int:
        windows = (window for _, window in invariants.objects(visible(partition), METRIC_WINDOWS))
        return sum(window.workflow.started.count for window in windows if window.id.wf_spec_id.name)

    group.partitions[0].start(run_id(moves=True, prefix="published"))
    group.wait(60)
    group.partitions[0].start(run_id(moves=True, prefix="counted"))
    split = forked(group)
    assert started(split.child) == 0
    split.child.start(MOVES)
    group.wait(60)
    assert (started(split.parent), started(split.child)) == (2, 1)


def test_the_counts_of_a_tenant_with_a_long_id_are_divided(group: Partitioned) -> None:
    parent, tenant = group.partitions[0], "t" * 200
    parent.call("PutTenant", PutTenantRequest(id=tenant))
    parent.tenant = tenant
    parent.put_task_def("work")
    parent.put_workflow(works("work"))
    parent.start(run_id(moves=True, tenant=tenant))
    child = forked(group).child
    child.tenant = tenant
    assert (waiting(parent), waiting(child)) == (0, 1)
    assert parent.poll("work") is None and child.poll("work") is not None


def test_messages_in_flight_reach_their_homes_once_when_sender_and_receiver_split() -> None:
    def correlating(thread: WorkflowThread) -> None:
        thread.wait_for_event("signed", correlation_id=thread.declare_str("key"))

    group = Partitioned(2)
    group.partitions[0].put_event_def("signed", correlated=CorrelatedEventConfig(delete_after_first_correlation=True))
    group.partitions[0].put_workflow(correlating)
    group.deliver()
    ids = [f"run-{number}" for number in range(24)]
    for id in ids:
        group.home(id).start(id, key=id)
    for parent in (1, 0):
        forked(group, parent).finish()
        group.deliver(down=[0, 1, 2] if parent else [])
    for id in ids:
        group.owner(slots.of_key(keys.CORRELATED_EVENT + b"default\0signed\0" + keys.text(id)) or 0).correlate(
            "signed", id
        )
    group.deliver()
    assert [status(group.home(id), id) for id in ids] == [COMPLETED] * len(ids)


def test_a_definition_that_the_parent_gets_after_its_fork_reaches_the_child() -> None:
    group = Partitioned(2)
    split = Splitting(group.partitions, 1)
    split.fork()
    group.partitions[0].put_task_def("work")
    group.partitions[0].put_workflow(works("work"))
    group.carry(0, down=[2])
    split.finish()
    group.deliver()
    split.child.start(group.run_id(2))


@pytest.mark.no_oracle
def test_a_deferred_batch_of_a_bulk_job_runs_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(bulk_jobs, "_delete_batch", batch := Mock(wraps=bulk_jobs._delete_batch))
    group = Partitioned(2)
    home = group.routing.owner(slots.of_bulk_jobs("default"))
    request = CreateBulkJobRequest(id="job")
    operation = request.bulk_delete_wf_run
    operation.wf_spec_name, operation.wf_run_status, operation.latest_start.seconds = "wf", COMPLETED, 2**31
    operation.earliest_start.SetInParent()
    group.partitions[home].call("CreateBulkJob", request)
    for _ in range(2):
        group.partitions[home].wait(STEP_SECONDS)
    with monkeypatch.context() as patched:
        patched.setattr(limits, "SENT_PER_ENTRY_MAX", 0)
        group.carry(home)
        assert any(key[:1] == keys.DEFERRED for key in group.partitions[1 - home].view.pairs)
        split = Splitting(group.partitions, 1 - home)
        split.fork()
    split.finish()
    for _ in range(5):
        group.wait(STEP_SECONDS)
    assert (
        group.partitions[home].get("GetBulkJob", GetBulkJobRequest(id=BulkJobId(id="job")), BulkJob).status
        == BULK_JOB_COMPLETED
    )
    assert not any(partition.unexpected for partition in group.partitions)
    assert batch.call_count == len(group.partitions)


def test_the_parent_forks_only_when_every_replica_is_ready_in_this_term(group: Partitioned) -> None:
    split = Splitting(group.partitions, voters=(NODE, "other"))
    split.report("other")
    split.parent.wait(1)
    split.parent.begin_term(2)
    split.report()
    split.parent.wait(1)
    assert phase(split.parent) == Split.PREPARING
    split.report("other")
    split.parent.wait(1)
    assert phase(split.parent) == Split.STARTING


@pytest.mark.parametrize("error", ["", "the disk is full"])
def test_a_split_rolls_back_if_a_replica_is_silent_or_fails(group: Partitioned, error: str) -> None:
    parent = group.partitions[0]
    parent.start(MOVES)
    split = Splitting(group.partitions)
    assert any(key.startswith(census.TALLY) for key in parent.view.pairs)
    split.report(directory=b"", error=error)
    parent.wait(STEP_SECONDS if error else limits.SPLIT_SILENT_MS_MAX / 1000 + 1)
    split.coordinate()
    assert split.progress.phase == Split.ROLLED_BACK and (error or "silent") in split.progress.reason
    assert routing.current(parent.view) is routing.SINGLE and not plans.in_progress(parent.view)
    assert not any(key.startswith(census.TALLY) for key in parent.view.pairs)
    again = forked(group)
    assert (waiting(parent), waiting(again.child)) == (0, 1)
    assert parent.refusal("konik.AdvanceSplit", AdvanceSplit(plan=split.plan)).code is Code.FAILED_PRECONDITION


def test_there_is_one_split_at_a_time() -> None:
    group = Partitioned(2)
    first, split = group.partitions[0], Splitting(group.partitions, 1)
    assert first.call("konik.BeginSplit", BeginSplit(parent=1), Split).id == split.plan.id
    assert first.refusal("konik.BeginSplit", BeginSplit(parent=0)).code is Code.FAILED_PRECONDITION
    split.fork()
    split.finish()
    assert first.refusal("konik.BeginSplit", BeginSplit(parent=3)).code is Code.INVALID_ARGUMENT
    assert [(each.first_slot, each.partition) for each in group.routing.table.ranges] == [(0, 0), (2048, 1), (3072, 2)]


def test_a_late_report_does_not_take_a_split_back(group: Partitioned) -> None:
    split = forked(group)
    split.coordinate()
    group.partitions[0].call("konik.RecordSplit", Split(id=split.plan.id, phase=Split.STARTING))
    assert split.progress.phase == Split.CLEANING


def test_a_decision_exists_for_every_message_without_a_home() -> None:
    """Both halves deliver such a message if it is deferred at the fork, unless `fork` removes it from the child."""
    homeless = {kind.__name__ for kind, home in homes._HOMES.items() if home is None}
    of_reviews = {"Review", "ReviewCursor"}  # A split enlarges the scope of a review, which then starts again.
    assert (
        homeless
        == {"BulkBatch", "Empty", "FeedTrim", "LimitSweep", "MigrationStart", "RemainingKeys", "RunWfRequest"}
        | {"LimitClosure", "TaskDefId"}  # Only partition 0 acts on them.
        | of_reviews
    )


def test_a_decision_exists_for_every_table_and_index() -> None:
    """A new table or index must be divided, removed from the child, or listed here as one that both halves keep."""
    kept = {keys.META, keys.TASK_WORKER_GROUP, keys.TASK_WORKER, keys.DEFERRED, keys.DEFECT, keys.RESTING}
    kept |= {keys.SESSION, keys.ENDED_SESSION, keys.SESSION_RESULT, keys.CLIENT_RESULT, keys.CLIENT_RESULT_BY_AGE}
    kept |= {keys.OUTBOX, keys.WATERMARK, keys.DEFINITION_UPDATE, keys.FEED, keys.DELIVERY, keys.IDEMPOTENCY_KEY}
    kept |= {keys.WORKER, keys.TASK_SET, keys.SERVED_QUEUE}
    assert keys.OF_EACH_LOG - kept - {keys.COUNT} <= {*belonging.DIVIDED, *fork.PARENT_ONLY}
    of_definitions = ("_WF_SPEC_", "_USER_TASK_DEF", "_STRUCT_DEF", "_MIGRATION_PLAN", "_PRINCIPAL", "_METRIC_WINDOW")
    letters = {name: found for name, found in vars(indexes).items() if name[0] == "_" and isinstance(found, bytes)}
    assert {found for name, found in letters.items() if not name.startswith(of_definitions)} | {
        call_lists.LETTER,
        samples.LETTER,
        indexes.RANKED_FORMS,
        indexes.ANSWERS,
        indexes.INPUT_WORDS,
        indexes.VARIABLE_WORDS,
        indexes.CHILD_IDS,
        indexes.STARTERS,
    } == belonging._INDEXES.keys()
