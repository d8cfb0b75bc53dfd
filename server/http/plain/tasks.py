"""The routes of workers: claiming a call, keeping it with heartbeats, and reporting its end.

A claim is a worker's stream with one poll, and asks for a lease. The node keeps nothing afterwards, so any node can
take the heartbeats and the report.
"""

import asyncio
import re
import secrets
from contextlib import suppress
from time import monotonic
from typing import Final
from weakref import WeakKeyDictionary

from starlette.responses import Response

from konik.api.pb.enums_pb2 import TASK_ERROR, TASK_FAILED, TASK_PENDING
from konik.api.pb.ids_pb2 import TaskDefId, TaskRunId, WfRunId
from konik.api.pb.runs_pb2 import RenewLeaseRequest, RenewLeaseResponse
from konik.api.pb.schemas_pb2 import ConvertCallRequest, ConvertedCall, ConvertReportRequest
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_requests_pb2 import (
    PollTaskRequest,
    PollTaskResponse,
    RegisterTaskWorkerRequest,
    ReportTaskRun,
    ScheduledTask,
)
from konik.api.programs.http_routes import HEARTBEAT_SECONDS, WAIT_SECONDS
from konik.cluster.gateway.router import Router
from konik.cluster.replica.frontend import Call
from konik.cluster.tickets.sources import AssignedTask, TaskSource
from konik.server.http.calls import CallRefused, until_disconnect
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem, no_content, success, success_with
from konik.statemachine import limits, version
from konik.statemachine.commands.workers import check_poll
from konik.statemachine.entry import ClientId
from konik.statemachine.indexing.call_lists import DEFAULT_QUEUE
from konik.statemachine.queries.plain_json import outgoing
from konik.statemachine.rejection import Code
from konik.statemachine.runs.tasks import revisions
from konik.statemachine.storage import keys
from konik.statemachine.values.text import json_text

_ID: Final = re.compile(r"([ -}]+)~([ -}]+)~([0-9]{1,9})")
"""The run, the call's guid, and the attempt's number."""

_PRESENCE_SECONDS: Final = limits.WORKER_SILENT_S_MAX / 3
_SEEN_MAX: Final = 10_000
_SEEN: Final = WeakKeyDictionary[Router, dict[tuple[str, str], float]]()
"""When each server has last recorded a worker, by tenant and task."""


async def claim(exchange: HttpExchange) -> Response:
    queue, name = exchange.query.get("queue", ""), TaskDefId(name=exchange.path["name"])
    poll = PollTaskRequest(task_def_id=name, client_id=exchange.query.get("worker", "http"), is_leased=True)
    poll.reads_large_calls = True
    poll.queue = "" if queue == DEFAULT_QUEUE else queue
    check_poll(poll)
    if refusal := await exchange.serving.admit(_call(exchange, "PollTask"), poll.SerializeToString()):
        raise Problem(refusal)
    with exchange.capacity.wait(exchange.by.tenant, "claims"):
        await exchange.require_version(version.LEASES, "a worker over JSON")
        poll.task_def_revision = await _latest_revision(exchange, name)
        await _record_presence(exchange)
        return await _poll(exchange, poll)


async def _poll(exchange: HttpExchange, poll: PollTaskRequest) -> Response:
    ready = asyncio.Event()
    polls = exchange.serving.tasks.open(exchange.by.tenant, ready.set)
    try:
        polls.ask(poll)
        with suppress(CallRefused):  # The time is over. A call that has come meanwhile is still taken.
            await until_disconnect(exchange.request, _woken(ready), exchange.wait_seconds or WAIT_SECONDS)
        if (assigned := polls.take()) is not None:
            return await _deliver(exchange, polls, assigned)
        if polls.ended:
            raise Problem.of(Code.UNAVAILABLE, "the node is stopping. Claim again, at any node")
        return no_content()
    finally:
        polls.close()


async def _latest_revision(exchange: HttpExchange, task: TaskDefId) -> int:
    """A JSON worker reads its arguments by name, so it serves every signature. Raises NOT_FOUND for a misspelt task.

    The first read does not ask the leader. If it misses a deploy, the next claim gets the new calls.
    """
    try:
        found = await exchange.ask("GetTaskDef", task, stale=True)
    except Problem:
        found = await exchange.ask("GetTaskDef", task)
    count = len(TaskDef.FromString(found).revisions)
    return count if count > revisions.FIRST else 0


async def _woken(ready: asyncio.Event) -> bytes:
    await ready.wait()
    return b""


async def _deliver(exchange: HttpExchange, polls: TaskSource, assigned: AssignedTask) -> Response:
    task = PollTaskResponse.FromString(assigned.response()).result
    try:
        inputs = await _inputs(exchange, task)
    except BaseException:
        polls.give_back(assigned)
        raise
    polls.written(assigned)
    if task.has_expired:
        await _submit(exchange, ReportTaskRun(task_run_id=task.task_run_id, status=TASK_PENDING), task.attempt_number)
        return no_content()
    run, guid = keys.wf_run_text(task.task_run_id.wf_run_id), task.task_run_id.task_guid
    return success_with(
        {
            "id": f"{run}~{guid}~{task.attempt_number}",
            "idempotency_key": f"{run}/{guid}",
            "attempt": task.attempt_number,
            "timeout_seconds": assigned.timeout_s,
            "heartbeat_seconds": HEARTBEAT_SECONDS,
        },
        "inputs",
        inputs,
    )


async def _inputs(exchange: HttpExchange, task: ScheduledTask) -> str:
    """Returns the arguments as a JSON object. Only a query can pause, so large ones always take one."""
    is_small = task.ByteSize() <= limits.OBJECT_BYTES_MAX
    if is_small and not any(outgoing.depends_on_type(each.value) for each in task.variables):
        return outgoing.serialised({each.var_name: outgoing.plain(each.value) for each in task.variables})
    request = ConvertCallRequest(task_run_id=task.task_run_id, variables=task.variables)
    return ConvertedCall.FromString(await exchange.ask("ConvertCall", request)).json


async def _record_presence(exchange: HttpExchange) -> None:
    """Keeps calls that wait for busy workers from becoming an incident."""
    seen, key = _SEEN.setdefault(exchange.serving, {}), (exchange.by.tenant, exchange.path["name"])
    if monotonic() < seen.get(key, 0):
        return
    task = TaskDefId(name=exchange.path["name"])
    await exchange.ask("GetTaskDef", task)
    if len(seen) >= _SEEN_MAX:
        seen.clear()
    seen[key] = monotonic() + _PRESENCE_SECONDS
    request = RegisterTaskWorkerRequest(task_worker_id=exchange.query.get("worker", "http"), task_def_id=task)
    # The request id shows that the worker can serve named queues. Without the permission, it is only not listed.
    call = _call(exchange, "RegisterTaskWorker")._replace(
        client_id=ClientId(secrets.token_hex(16), exchange.serving.now_ms)
    )
    await exchange.serving.command(call, request.SerializeToString(), None)


async def heartbeat(exchange: HttpExchange) -> Response:
    id, attempt = attempt_of(exchange)
    answer = await exchange.run("RenewLease", RenewLeaseRequest(task_run_id=id, attempt_number=attempt))
    with suppress(Problem):  # A worker whose slots are all taken makes no claim.
        await _record_presence(exchange)
    return success({"is_cancelled": RenewLeaseResponse.FromString(answer).is_cancelled})


async def report(exchange: HttpExchange) -> Response:
    """The first conversion does not ask the leader, because a call's types stay the same."""
    (id, attempt), failure = attempt_of(exchange), exchange.path.get("failure", "")
    request = ConvertReportRequest(task_run_id=id, name=exchange.path["name"], failure=failure, json=exchange.body)
    try:
        converted = await exchange.ask("ConvertReport", request, stale=True)
    except Problem:
        converted = await exchange.ask("ConvertReport", request)
    await _submit(exchange, ReportTaskRun.FromString(converted), attempt)
    return no_content()


async def report_error(exchange: HttpExchange) -> Response:
    (id, attempt), given = attempt_of(exchange), None
    with suppress(ValueError):
        given = json_text.parse(exchange.body)
    if not (isinstance(given, dict) and set(given) == {"message"} and isinstance(message := given["message"], str)):
        raise Problem.of(Code.INVALID_ARGUMENT, 'the body of an error must be such as {"message": "no connection"}')
    failed = ReportTaskRun(task_run_id=id, status=TASK_FAILED)
    failed.error.type, failed.error.message = TASK_ERROR, message[: limits.FAILURE_MESSAGE_BYTES_MAX]
    await _submit(exchange, failed, attempt)
    return no_content()


async def _submit(exchange: HttpExchange, report: ReportTaskRun, attempt: int) -> None:
    report.attempt_number = attempt
    await exchange.run("ReportTask", report)


def attempt_of(exchange: HttpExchange) -> tuple[TaskRunId, int]:
    """Returns the call and the attempt's number that the path names."""
    if (parts := _ID.fullmatch(exchange.path["id"])) is None:
        raise Problem.of(Code.NOT_FOUND, "this is not the id of a call; pass the one from the claim unchanged")
    return TaskRunId(wf_run_id=WfRunId(id=parts[1]), task_guid=parts[2]), int(parts[3])


def _call(exchange: HttpExchange, method: str) -> Call:
    return Call(method, exchange.by.tenant, exchange.by.principal)
