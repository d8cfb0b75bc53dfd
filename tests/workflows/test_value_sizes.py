"""An input, the arguments of a call and a result of a `@workflow` or a job may have 8 MB."""

from datetime import timedelta
from unittest.mock import patch

import pytest

from konik.api.pb.queries_pb2 import ListTaskRunsRequest, TaskRunList
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.sdk import (
    Event,
    RequestError,
    RunFailed,
    TaskFailed,
    ValueConversionError,
    Workflow,
    restart,
    task,
    to_value,
    workflow,
)
from konik.sdk.language.attempts import run_blocking
from konik.sdk.resources import modules
from konik.statemachine import limits
from konik.statemachine.programs.codec.containers import ArrayType
from konik.statemachine.storage import keys
from konik.testing import Cluster
from tests.workflows.json_routes.harness import Gateway
from tests.workflows.run_records import unread

TEXT = "x" * 8_000_000
LINES = ["<" + "x" * 990] * 8_000
"""Its stored JSON differs from the one that a client sends."""

noted = Event("noted", str)


@task
def reverse(lines: list[str]) -> list[str]:
    return lines[::-1]


@task
def repeat(text: str, count: int) -> str:
    return text * count


@task
def join(left: str, right: str) -> int:
    return len(left + right)


@task
def measure(text: str) -> int: ...


@workflow
def reverses(lines: list[str]) -> list[str]:
    return reverse(lines)


@workflow(retention=timedelta(hours=1))
def parent(lines: list[str], is_first: bool = True) -> list[str]:
    if is_first:
        restart(reverses(lines), is_first=False)
    return [*lines, "end"]


@workflow
def repeats(count: int) -> str:
    return repeat("x", count)


@workflow
def measures(count: int) -> int:
    return measure("x" * count)


def limit_of(run, kind="LimitExceeded"):
    """Returns the text of the limit at which the run has stopped."""
    [failure] = [each for step in run._node_runs() for each in step.failures]
    assert kind in failure.classes
    return failure.text


@pytest.mark.slow
def test_a_value_passes_through_a_child_a_task_a_restart_and_the_result_and_is_deleted():
    cluster = Cluster(parent)
    run = cluster.start(parent, LINES)

    assert run.result == [*LINES, "end"]
    prefix = keys.wf_run("default", run.id)
    assert len(cluster.engine.view.get(prefix + keys.PART_WF_RUN)) < 1_000

    with patch.object(limits, "DELETED_LARGE_BYTES_MAX", 1):
        cluster.skip(timedelta(hours=2))
    assert max(len(value) for _, value in cluster.engine.view.items()) < 100_000


def test_the_result_of_a_job_is_stored_once_and_a_change_has_its_size():
    cluster = Cluster(repeat)
    client = cluster.sync_client()
    client.subscribe("feed")
    run = cluster.start(repeat, "x", len(TEXT))

    assert run.result == TEXT
    assert sum(len(value) for _, value in cluster.engine.view.items()) < 1.1 * len(TEXT)
    [*_, call] = [change for change in unread(client) if change.kind == "task_run"]
    with pytest.raises(ValueConversionError, match="has 8,000,005 bytes, which is too large for a change"):
        call.value(repeat)


def test_a_large_call_has_a_page_of_its_own():
    @workflow
    def flow() -> None:
        for count in (1, 4_000_000, 1):
            repeat("x", count)

    cluster = Cluster(flow)
    request = ListTaskRunsRequest(wf_run_id=cluster.start(flow).id)

    assert len(cluster.engine.get_all("ListTaskRuns", request, TaskRunList)) == 3


@pytest.mark.slow
def test_a_schedule_and_an_assignment_take_a_large_value():
    @workflow
    def flow(text: str) -> int:
        noted.wait("key")
        return len(text)

    cluster = Cluster(flow)
    run = cluster.start(flow.every("0 8 * * *"), TEXT).trigger()
    run.set(text=TEXT + "y")
    cluster.send(noted, "key", "")

    assert run.result == len(TEXT) + 1


@pytest.mark.slow
def test_plain_json_has_the_same_limits():
    cluster = Cluster(reverses)
    http = Gateway(cluster.engine)
    id = http.post("/v1/workflows/reverses", {"lines": LINES}, key="once").json["id"]

    cluster.skip(timedelta(seconds=1))
    assert http.get(f"/v1/workflows/reverses/{id}").json["result"] == LINES
    assert http.post("/v1/workflows/reverses", {"lines": [TEXT, "x" * 500_000]}).wrong == {
        "/lines": "expected a value of at most 8,400,000 bytes"
    }


@pytest.mark.parametrize("count", [8_400_000, 11_000_000])
def test_a_result_beyond_the_limit_holds_its_reader_whichever_worker_sends_it(count):
    cluster = Cluster()
    run_blocking(cluster.client().put_task_def(repeat.definition()))

    @task(name="repeat")
    def declared(text: str, count: int) -> str: ...

    @workflow
    def flow() -> str:
        try:
            return declared.options(retries=3)("x", count)
        except TaskFailed:
            return "caught"

    cluster.sync_client().deploy(flow)
    run = cluster.run(flow, cluster.sync_client().start(flow).id)
    cluster.engine.report(cluster.engine.poll("repeat"), output=to_value("x" * count))

    assert limit_of(run, "UnreadableResult").endswith(limits.USE_STORED)
    assert limit_of(Cluster(repeats).start(repeats, count), "UnreadableResult").endswith(limits.USE_STORED)


def test_the_arguments_of_a_call_count_together():
    @workflow
    def flow(count: int) -> int:
        return join("x" * count, "y" * count)

    cluster = Cluster(flow)

    assert cluster.start(flow, 4_000_000).result == 8_000_000
    assert limit_of(cluster.start(flow, 4_300_000)).startswith("the arguments of join exceed the limit of 8,400,000")


@pytest.mark.parametrize("polls_first", [False, True])
def test_a_worker_that_reads_4_mib_gets_the_next_call_instead(polls_first):
    cluster = Cluster()
    engine = cluster.engine

    def start(id, count):
        engine.call("RunWf", RunWfRequest(wf_spec_name="measures", id=id, variables={"count": to_value(count)}))
        engine.settle()

    run_blocking(cluster.client().put_task_def(measure.definition()))
    cluster.sync_client().deploy(measures)
    if polls_first:
        engine.offer("measure", worker="java")
    start("refused", 4_200_000)
    start("served", 4_000_000)
    if not polls_first:
        engine.offer("measure", worker="java")

    [delivery] = engine.deliveries
    assert 4_000_000 < len(delivery.response()) < 4 << 20
    assert "the worker java reads at most 4,100,000" in limit_of(cluster.run(measures, "refused"))

    start("served-by-another", 4_200_000)
    engine.offer("measure", reads_large_calls=True)
    assert len(engine.deliveries) == 2


def test_events_and_earlier_languages_keep_their_limit():
    @workflow
    def earlier(text: str, count: int) -> int:
        return len(repeat(text, count))

    with patch.object(modules, "LANGUAGE", 8):
        cluster = Cluster(earlier)

    with pytest.raises(RequestError, match="what is stored has 1047000 at most"):
        cluster.start(earlier, "x" * 1_100_000, 1)
    with pytest.raises(RunFailed, match="inputs and its result may have 1047000 bytes"):
        _ = cluster.start(earlier, "x", 1_100_000).result
    with pytest.raises(RequestError, match="the limit is 1,047,000"):
        cluster.send(noted, "key", "x" * 1_100_000)


def test_a_builder_workflow_fails_at_the_large_result_of_its_child():
    built = Workflow("built", lambda wf: wf.wait_for_child_wf(wf.run_wf("repeats", {"count": 2_000_000})))
    run = Cluster(repeats, built).run_wf("built")

    assert "has 2,000,004 bytes, and built takes at most 1,040,000" in run.read().thread_runs[0].error_message


@pytest.mark.slow
def test_the_sdks_spaces_and_escapes_do_not_count():
    lines = ["ж" * 500] * 8_000

    assert Cluster(reverses).start(reverses, lines).result == lines


def test_a_list_of_more_than_100_000_items_stays_packed():
    @workflow
    def flow(numbers: list[int]) -> int:
        noted.wait("key")
        return len(numbers)

    cluster = Cluster(flow)
    run = cluster.start(flow, [0] * 250_000)
    with patch.object(ArrayType, "read", side_effect=AssertionError):
        cluster.send(noted, "key", "")

    assert run.result == 250_000
