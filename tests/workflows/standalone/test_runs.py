"""A standalone task is a run, so whatever works for a task in a workflow works for it."""

import asyncio
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Annotated

import pytest

from konik.api.pb.queries_pb2 import ListTaskRunsRequest, SearchWfRunRequest, TaskRunList
from konik.sdk import (
    SCHEDULED_TIME,
    AlreadyExists,
    CompleteLater,
    FailedPrecondition,
    Failure,
    Interceptor,
    InvalidArgument,
    Limit,
    NotFound,
    RunFailed,
    Sealed,
    Stored,
    Stream,
    TaskContext,
    ValueConversionError,
    Var,
    WorkflowError,
    configure_values,
    struct,
    task,
    task_context,
    workflow,
)
from konik.sdk.language.attempts import run_blocking
from konik.sdk.registration.workflows import register_served
from konik.statemachine import limits
from konik.statemachine.storage import keys
from konik.testing import Cluster
from konik.testing.client import EngineClient
from konik.testing.engine import Refused
from tests.workflows.envelopes.clinic import KEY

HOUR, RETENTION = timedelta(hours=1), timedelta(seconds=limits.STANDALONE_RETENTION_S)


@dataclass
class Receipt:
    to: str
    total: Decimal


class Declined(Failure):
    content: Receipt


@task(retries=1)
def charge(context: TaskContext, to: str, total: Decimal = Decimal("1.50"), *, note: str | None = None) -> Receipt:
    if to == "broke":
        raise Declined(Receipt(to, total))
    if to == "lost":
        raise KeyError(to) from OSError("no route")
    return Receipt(to + (note or ""), total)


@workflow(name="charge")
def wrapper(to: str) -> Receipt:
    return charge(to)


@task
def later(tokens: str) -> int:
    TOKENS.append(task_context().token)
    raise CompleteLater(timedelta(days=1))


TOKENS = []


def test_a_task_gets_its_arguments_and_defaults_and_its_result_has_its_type():
    cluster = Cluster(retries=False)
    run = cluster.start(charge, "ada", note="!")
    assert run.result == Receipt("ada!", Decimal("1.50"))
    assert run.variables == {"to": "ada", "total": None, "note": "!"}  # Only the worker has a computed default.
    with pytest.raises(TypeError, match="'to'"):
        cluster.start(charge)


def test_a_run_has_one_step_and_no_heap():
    cluster = Cluster(retries=False)
    prefix = keys.wf_run("default", cluster.start(charge, "ada").id)
    parts = [key[len(prefix) :][:1] for key in cluster.engine.view.pairs if key.startswith(prefix)]
    assert parts.count(keys.PART_NODE_RUN) == 1 and keys.PART_HEAP not in parts


def test_both_clients_start_and_find_an_async_task():
    @task
    async def double(number: int) -> int:
        return 2 * number

    async def main(client):
        await client.start(double.options(id="first"), 1)
        many = await client.start_many(double, [(2,), (double.options(id="own", retries=0), 3)])
        return await client.run(double, "first").result(), [await each.result() for each in many], many[1].id

    cluster = Cluster(retries=False)
    assert asyncio.run(main(cluster.client())) == (2, [4, 6], "own")
    client = cluster.sync_client()
    assert client.start(double, 4).result() == 8
    assert sorted(each.result() for each in client.runs(double)) == [2, 4, 6, 8]


@pytest.mark.parametrize("to", ["broke", "lost"])
def test_a_failure_is_that_of_a_workflow_which_only_calls_the_task(to):
    def seen(started):
        with pytest.raises(RunFailed) as raised:
            cluster.sync_client().start(started, to).result()
        error, (incident,) = raised.value, cluster.incidents(started)
        causes = [(each.classes, each.text) for each in (error.cause, error.cause.cause) if each]
        return error.failure, error.message, error.content, causes, incident.error, incident.rescuable

    cluster = Cluster(wrapper, retries=True)
    assert (own := seen(charge)) == seen(wrapper)
    assert own[2] == (Receipt("broke", Decimal("1.50")) if to == "broke" else None)
    assert [call[0] for call in cluster.calls] == ["charge"] * (2 if to == "broke" else 4)


def test_a_workflow_with_the_same_name_is_another_thing():
    cluster = Cluster(wrapper, retries=False)
    cluster.start(wrapper.options(id="flow"), "ada")
    cluster.start(charge.options(id="job"), "bob")
    assert [[run.id.id for run in cluster.runs(each)] for each in (wrapper, charge)] == [["flow"], ["job"]]
    with pytest.raises(WorkflowError, match="is a run of charge, not of task:charge"):
        cluster.run(charge, "flow")
    with pytest.raises(AlreadyExists, match="another workflow"):
        cluster.start(charge.options(id="flow", if_exists="use"), "bob")


def test_an_id_starts_a_task_once_unless_it_is_replaced():
    cluster = Cluster(retries=False)
    cluster.start(charge.options(id="once"), "ada")
    with pytest.raises(AlreadyExists):
        cluster.start(charge.options(id="once"), "bob")
    assert cluster.start(charge.options(id="once", if_exists="use"), "ada").result.to == "ada"
    assert cluster.start(charge.options(id="once", if_exists="replace"), "bob").result.to == "bob"
    assert len(cluster.calls) == 2


def test_a_delayed_task_can_be_cancelled_or_paused():
    cluster = Cluster(retries=False)
    kept, cancelled, paused = (cluster.start(charge.options(delay=HOUR), to) for to in "abc")
    cluster.abort(cancelled)
    cluster.pause(paused)
    cluster.skip(HOUR - timedelta(seconds=1))
    with pytest.raises(RunFailed, match="its start is delayed until 1970-01-01T01:16:40Z"):
        print(kept.result)
    assert cluster.calls == []
    cluster.skip(HOUR)
    assert (kept.status, cancelled.failure, paused.status, len(cluster.calls)) == ("COMPLETED", "aborted", "HALTED", 1)
    cluster.resume(paused)
    assert paused.result.to == "c"


def test_a_schedule_passes_its_options_and_its_time():
    @task
    def tick(at: datetime) -> int:
        return at.second

    cluster = Cluster()
    cluster.start(tick.options(timeout=HOUR).every(timedelta(seconds=30), id="ticks"), SCHEDULED_TIME)
    cluster.skip(timedelta(minutes=1))
    runs = cluster.schedule(tick, "ticks").runs
    assert [each.result for each in runs] == [0, 30]
    (call,) = cluster.engine.get("ListTaskRuns", ListTaskRunsRequest(wf_run_id=runs[0].id), TaskRunList).results
    assert (call.timeout_seconds, [each.workflow for each in cluster.schedules(tick)]) == (3600, ["task:tick"])


def test_a_schedule_with_options_and_a_class_is_registered_again_without_an_id():
    @task
    def file(receipt: Receipt) -> None:
        print(end="")

    cluster, receipt = Cluster(), Receipt("ada", Decimal(1))
    for _ in range(2):
        cluster.start(file.options(queue="eu").every(HOUR), receipt)
    with pytest.raises(WorkflowError, match="with other times or inputs"):
        cluster.start(file.options(queue="us").every(HOUR), receipt)
    assert len(cluster.schedules(file)) == 1


def test_a_parameter_may_have_the_name_of_one_of_start():
    @task
    def bill(*, client: str, workflow: str = "", task: str = "") -> str:
        return client

    @workflow
    def billing(client: str) -> str:
        return client

    cluster = Cluster(billing)
    for each in (bill, billing, billing.options(delay=timedelta())):
        assert cluster.start(each, client="a").result == cluster.sync_client().start(each, client="a").result() == "a"
    assert cluster.sync_client().start(bill.every(HOUR), client="a").trigger().result() == "a"


def test_a_search_selects_by_task_status_and_start_time():
    def found(**filters):
        return [run.id.id for run in cluster.runs(charge, **filters)]

    cluster = Cluster(wrapper, retries=False)
    began = cluster.now
    for to in ("ada", "broke", "lost"):
        cluster.start(charge.options(id=to), to)
        cluster.start(wrapper, to)
        cluster.start(later, to)
        cluster.skip(HOUR)
    run_blocking(register_served(EngineClient(cluster.engine), [charge]))  # a second version
    cluster.start(charge.options(id="delayed", delay=HOUR), "bob")
    assert found() == ["delayed", "lost", "broke", "ada"]
    assert [found(status=each) for each in ("RUNNING", "COMPLETED", "failed")] == [
        ["delayed"],
        ["ada"],
        ["lost", "broke"],
    ]
    assert found(since=began + HOUR / 2, until=began + 2.5 * HOUR) == ["lost", "broke"]
    assert found(status="failed", since=began + 1.5 * HOUR) == ["lost"]
    cluster.skip(HOUR)
    assert (found(status="RUNNING"), found(status="COMPLETED")) == ([], ["delayed", "ada"])


def test_a_rescue_keeps_the_idempotency_key_the_checkpoints_and_the_options():
    seen, made = [], []

    @task(retries=0)
    def flaky() -> int:
        task_context().checkpoint("part", lambda: made.append(1))
        seen.append(task_context().idempotency_key)
        return 1 // (len(seen) // 4)

    cluster = Cluster(retries=True)
    run = cluster.start(flaky.options(retries=1, backoff=timedelta()))
    assert (run.status, len(seen)) == ("ERROR", 2)
    cluster.rescue_incident(*cluster.incidents(flaky))
    assert (run.result, len(set(seen)), made, cluster.incidents(flaky)) == (1, 1, [1], [])


def test_the_kit_retries_nothing_unless_asked():
    cluster = Cluster(retries=False)
    assert [cluster.start(each, "lost").status for each in (charge, charge.options(retries=5))] == ["ERROR"] * 2
    assert len(cluster.calls) == 2


def test_a_limit_holds_back_a_task_until_the_holder_is_completed_or_aborted():
    TOKENS.clear()
    cluster, limited = Cluster(), later.options(limit=Limit("one", concurrent=1))
    first, second, third = (cluster.start(limited, name) for name in "abc")
    assert len(TOKENS) == 1
    with pytest.raises((InvalidArgument, ValueConversionError)):
        cluster.complete(TOKENS[0], "seven")
    cluster.complete(TOKENS[0], 7)
    assert (first.result, len(TOKENS)) == (7, 2)
    cluster.abort(second)
    assert (second.failure, third.status, len(TOKENS)) == ("aborted", "RUNNING", 3)


def test_streams_interceptors_and_the_feed_see_the_run():
    words, started = Stream("words", str), []

    class Named(Interceptor):
        @contextmanager
        def around_start(self, workflow, headers):
            started.append(workflow)
            headers["user"] = "ada"
            yield

    @task
    def speak() -> None:
        words.write(task_context().headers["user"])

    cluster = Cluster(speak, interceptors=[Named()], retries=False)
    client = cluster.sync_client()
    client.subscribe("feed", workflows=[speak], statuses=["COMPLETED"])
    cluster.start(charge, "other")
    run = cluster.start(speak)
    assert (run.stream(words), run.result, started) == (["ada"], None, ["task:charge", "task:speak"])
    assert [each.root_id for each in client.changes("feed", follow=False)] == [run.id.id]


def test_what_is_computed_from_a_masked_argument_stays_masked():
    @task
    def login(password: Annotated[str, Var(masked=True)] = "default-secret", fails: bool = False) -> str:
        if fails:
            raise ValueError(password)
        return password

    cluster = Cluster(retries=False)
    run, failed = cluster.start(login), cluster.start(login, "given-secret", True)
    assert cluster.calls == [("login", "default-secret", False), ("login", "given-secret", True)]
    shown = [run.read(), run.variables, failed.read(), failed.variables, cluster.incidents(login)]
    assert "secret" not in repr(shown)
    assert not any(b"secret" in value for key, value in cluster.engine.view.pairs.items() if key[:1] != keys.WF_RUN)


def test_a_struct_keeps_the_masks_of_its_fields():
    @struct
    @dataclass
    class Card:
        holder: str
        number: Annotated[str, Var(masked=True)]

    @task
    def issue(holder: str) -> Card:
        return Card(holder, "4111")

    run = Cluster().start(issue, "ada")
    assert run.status == "COMPLETED" and "4111" not in repr(run.read())


def test_stored_and_sealed_values_reach_the_task_and_the_caller_but_not_the_cluster(tmp_path):
    @task
    def join(
        large: Annotated[str, Stored()], private: Annotated[str, Sealed()] = "-plain-"
    ) -> Annotated[str, Sealed()]:
        return large + private

    configure_values(objects=tmp_path, keys={"one": KEY})
    try:
        cluster = Cluster()
        assert cluster.start(join, "-plain-" * 50_000).result == "-plain-" * 50_001
    finally:
        configure_values()
    assert not any(b"-plain-" in value for value in cluster.engine.view.pairs.values())


def test_a_finished_task_is_deleted_unless_it_is_in_an_incident():
    cluster = Cluster(retries=False)
    done, failed, rescued = (cluster.start(charge, to) for to in ("ada", "broke", "lost"))
    cluster.skip(RETENTION - HOUR)
    assert done.status == "COMPLETED"
    cluster.skip(3 * RETENTION)
    assert {each.id.id for each in cluster.runs(charge)} == {failed.id.id, rescued.id.id}

    cluster.replace(charge, lambda context, to, total, note: Receipt(to, total))
    rescued.rescue()
    cluster.abort_incident(*cluster.incidents(charge))
    with pytest.raises(NotFound):
        failed.read()
    assert rescued.result.to == "lost"
    cluster.skip(RETENTION)
    assert not any(key.startswith(keys.WF_RUN) for key in cluster.engine.view.pairs)


def test_repairs_of_code_are_refused():
    cluster = Cluster(retries=False)
    run = cluster.start(charge, "lost")
    run_blocking(register_served(EngineClient(cluster.engine), [charge.options(timeout=HOUR)]))  # a second version
    for repair in (lambda: run.set(to="ada"), lambda: run.rewind(0), run.migrate, lambda: run.variables(at=0)):
        with pytest.raises(FailedPrecondition, match="a standalone task has no code"):
            repair()


def test_the_versions_of_a_task_share_one_index():
    cluster = Cluster(retries=False)
    cluster.start(charge, "lost")
    run_blocking(register_served(EngineClient(cluster.engine), [charge]))
    cluster.start(charge, "lost")
    assert [(each.version, each.failed) for each in cluster.step_counts(charge)] == [("0.0", 1), ("1.0", 1)]
    assert len(cluster.runs(charge, status="ERROR")) == 2
    with pytest.raises(Refused, match="not indexed by version"):
        cluster.engine.get("SearchWfRun", SearchWfRunRequest(wf_spec_name="task:charge", wf_spec_major_version=1), None)
