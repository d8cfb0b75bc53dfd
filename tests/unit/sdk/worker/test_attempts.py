"""What becomes of an attempt: a report that says how it ended."""

import asyncio
import threading
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import grpc
import pytest

from konik.api.pb.enums_pb2 import LHErrorType, TaskStatus
from konik.api.pb.ids_pb2 import NodeRunId, TaskRunId, WfRunId
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.pb.task_run_pb2 import TaskNodeReference, TaskRunSource, VarNameAndVal
from konik.api.pb.values_pb2 import VariableValue
from konik.sdk import Client, NotFound, Task, TaskContext, TaskException, from_value, task, to_value
from konik.sdk.worker.executors import Call, Loop, Threads
from konik.sdk.worker.leases import Lease


@dataclass
class Order:
    amount: int


def scheduled(*values: object) -> ScheduledTask:
    return ScheduledTask(
        task_run_id=TaskRunId(wf_run_id=WfRunId(id="child", parent_wf_run_id=WfRunId(id="parent")), task_guid="0-1"),
        attempt_number=2,
        variables=[VarNameAndVal(var_name=f"v{i}", value=to_value(value)) for i, value in enumerate(values)],
        source=TaskRunSource(task_node=TaskNodeReference(node_run_id=NodeRunId(position=1))),
        created_at=datetime(2024, 1, 2, tzinfo=UTC),
    )


class InTime(Lease):
    def is_late(self, scheduled):
        return False


def run(target: Task[Any], *values: object) -> ReportTaskRun:
    """As a worker does it: a plain function in a thread."""

    async def attempt() -> ReportTaskRun:
        executor = Loop(()) if target.is_async else Threads(())
        return await executor.start(Call(target, scheduled(*values), InTime(Client(), 60), None, None, None)).ended

    return asyncio.run(attempt())


def test_a_result_is_reported_as_success() -> None:
    @task
    async def total(order: Order, extra: int) -> int:
        return order.amount + extra

    report = run(total, {"amount": 5}, 2)
    assert report.status == TaskStatus.TASK_SUCCESS
    assert report.output == VariableValue(int=7)
    assert report.task_run_id.task_guid == "0-1"
    assert report.attempt_number == 2
    assert report.time.seconds > 0
    assert not report.HasField("log_output")


def test_a_plain_function_runs_beside_the_loop() -> None:
    @task
    def where() -> bool:
        return threading.current_thread() is threading.main_thread()

    assert run(where).output == VariableValue(bool=False)


def test_the_context_knows_the_attempt() -> None:
    @task
    def look(ctx: TaskContext) -> list[Any]:
        ctx.log("first")
        ctx.log(2)
        return [ctx.idempotency_key, ctx.wf_run_id, ctx.attempt_number, ctx.scheduled_time, ctx.node_run_id.position]

    report = run(look)
    assert report.output.json_arr == '["parent_child/0-1", "parent_child", 2, "2024-01-02T00:00:00+00:00", 1]'
    assert report.log_output == VariableValue(str="first\n2")


def test_a_task_exception_is_a_business_exception() -> None:
    @task
    def refuse() -> None:
        raise TaskException("too-poor", "no money", {"missing": 3})

    report = run(refuse)
    assert report.status == TaskStatus.TASK_EXCEPTION
    assert (report.exception.name, report.exception.message) == ("too-poor", "no money")
    assert report.exception.content.json_obj == '{"missing": 3}'


def test_any_other_exception_fails_the_task_with_its_text_and_keeps_the_trace_in_the_log() -> None:
    @task
    async def crash() -> None:
        raise ZeroDivisionError("by nothing")

    report = run(crash)
    assert report.status == TaskStatus.TASK_FAILED
    assert report.error.type == LHErrorType.TASK_FAILURE
    assert report.error.message == "ZeroDivisionError: by nothing"
    assert "Traceback" in report.log_output.str


@pytest.mark.parametrize(
    ("error", "message"),
    [
        (KeyError("order"), "KeyError: 'order'"),
        (AssertionError(), "AssertionError"),
        (
            NotFound("GetWfRun", grpc.StatusCode.NOT_FOUND, "run-7"),
            "konik.sdk.errors.NotFound: GetWfRun: NOT_FOUND: run-7",
        ),
    ],
    ids=["whose text is a key", "without a text", "of this package"],
)
def test_an_error_is_told_by_its_type_and_text(error: Exception, message: str) -> None:
    @task
    def crash() -> None:
        raise error

    assert run(crash).error.message.startswith(message)


def test_a_long_error_keeps_its_beginning_and_its_end() -> None:
    @task
    def crash() -> None:
        raise ValueError("begins" + 1_000_000 * "." + "ends")

    message = run(crash).error.message
    assert message.startswith("ValueError: begins") and message.endswith("ends")
    assert len(message) < 9_000
    assert "characters left out" in message


def test_a_message_keeps_what_is_half_a_character() -> None:
    @task
    def crash() -> None:
        raise ValueError("half \ud83d")

    assert run(crash).error.message == "ValueError: half \\ud83d"


@pytest.mark.parametrize("values", [("text",), (), (1, 2)], ids=repr)
def test_input_that_does_not_fit_is_reported(values: tuple[object, ...]) -> None:
    @task
    def count(x: int) -> int:
        return x

    report = run(count, *values)
    assert report.status == TaskStatus.TASK_INPUT_VAR_SUB_ERROR
    assert report.error.type == LHErrorType.VAR_SUB_ERROR
    assert "count" in report.error.message


def test_output_that_cannot_be_sent_is_reported() -> None:
    @task
    def strange() -> list[Any]:
        return [object()]

    report = run(strange)
    assert report.status == TaskStatus.TASK_OUTPUT_SERDE_ERROR
    assert "builtins.object" in report.error.message


def test_a_report_has_the_classes_and_the_text_of_the_exception() -> None:
    @task
    def looks_up() -> None:
        raise KeyError("ink")

    error = run(looks_up).error
    assert (list(error.classes), error.text) == (["KeyError", "LookupError", "Exception", "BaseException"], "'ink'")


def test_a_business_error_is_reported_with_its_classes() -> None:
    class Declined(TaskException): ...

    @task
    def pays() -> None:
        raise Declined("declined")

    assert list(run(pays).exception.classes)[:2] == ["Declined", "TaskException"]


def test_a_result_keeps_its_subclass() -> None:
    @dataclass
    class RushOrder(Order):
        fee: int

    @task
    def make() -> Order:
        return RushOrder(1, 2)

    assert from_value(run(make).output, Order) == RushOrder(1, 2)
