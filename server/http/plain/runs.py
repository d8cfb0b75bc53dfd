"""The routes that start, read and abort runs, and send them events and requests."""

import asyncio
import json
from contextlib import suppress
from http import HTTPStatus
from typing import Final
from urllib.parse import quote

from starlette.responses import Response

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.event_requests_pb2 import PutCorrelatedEventRequest, PutExternalEventRequest
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import ExternalEventDefId, WfRunId
from konik.api.pb.run_requests_pb2 import IF_EXISTS_FAIL, RunWfRequest
from konik.api.pb.runs_pb2 import AbortWfRunRequest, PutRequestRequest
from konik.api.pb.schemas_pb2 import (
    ConvertEventRequest,
    ConvertInputsRequest,
    GetOutcomeRequest,
    Outcome,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs import http_routes
from konik.server.http.calls import CallRefused, until_disconnect
from konik.server.http.plain.exchange import HttpExchange
from konik.server.http.plain.responses import Problem, no_content, success, success_with
from konik.statemachine import version
from konik.statemachine.commands.wf_runs import TRACE_PARENT
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.queries.outcomes import status_word
from konik.statemachine.rejection import Code, RefusalTag
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.values.text import json_text

_PAUSES_SECONDS: Final = (0, 0.05, 0.25, 1)
"""Before each further attempt of a start. A deploy reaches the partitions at slightly different times."""


async def start(exchange: HttpExchange) -> Response:
    name = _wf_spec_name(exchange)
    id = WfRun.FromString(await _started(exchange, name)).id
    route = http_routes.GET_JOB if is_task_name(name) else http_routes.GET_WORKFLOW_RUN
    location = _location(route, **exchange.path, id=id.id)
    return await _accepted(exchange, GetOutcomeRequest(wf_run_id=id, wf_spec_name=name), location)


async def _started(exchange: HttpExchange, name: str) -> bytes:
    """The first attempt converts by the local state, without asking the leader. `if_version` makes that safe."""
    for attempt, seconds in enumerate(_PAUSES_SECONDS):
        try:
            return await _attempt_start(exchange, name, stale=not attempt)
        except Problem as problem:
            if problem.result.body != RefusalTag.OTHER_VERSION:
                raise
        await asyncio.sleep(seconds)
    return await _attempt_start(exchange, name, stale=False)


async def _attempt_start(exchange: HttpExchange, name: str, *, stale: bool) -> bytes:
    request = RunWfRequest(wf_spec_name=name, answer_with_id=True)
    if "id" in exchange.query:
        request.id, request.if_exists = exchange.query["id"], IF_EXISTS_FAIL
    if TRACE_PARENT.fullmatch(trace := exchange.request.headers.get("traceparent", "")):
        request.trace_parent = trace

    async def convert() -> None:
        inputs = ConvertInputsRequest(wf_spec_name=name, json=exchange.body, will_wait=exchange.wait_seconds > 0)
        inputs.id = request.id
        try:
            request.MergeFromString(await exchange.ask("ConvertInputs", inputs, stale=stale))
        except Problem as problem:
            if not stale or problem.is_transient:
                raise
            request.MergeFromString(await exchange.ask("ConvertInputs", inputs))

    return await exchange.run("RunWf", request, convert())


def _wf_spec_name(exchange: HttpExchange) -> str:
    name = exchange.path.get("name", "")
    if exchange.route in (http_routes.START_JOB, http_routes.GET_JOB):
        return TASK_PREFIX + name
    if is_task_name(name):
        raise Problem.of(Code.NOT_FOUND, f"there is no workflow {name}. Jobs are at {http_routes.START_JOB.path}")
    return name


async def get_run(exchange: HttpExchange) -> Response:
    request = GetOutcomeRequest(wf_run_id=_run_id(exchange), wf_spec_name=_wf_spec_name(exchange))
    return await _outcome(exchange, request, _location(exchange.route, **exchange.path))


async def abort(exchange: HttpExchange) -> Response:
    await exchange.run("AbortWfRun", AbortWfRunRequest(wf_run_id=_run_id(exchange), reason=_reason(exchange.body)))
    return no_content()


def _reason(body: str) -> str:
    with suppress(ValueError):
        given = json_text.parse(body or "{}")
        if isinstance(given, dict) and isinstance(reason := given.pop("reason", ""), str) and not given:
            return reason
    raise Problem.of(Code.INVALID_ARGUMENT, 'the body of an abort must be empty, or such as {"reason": "a duplicate"}')


async def send_event(exchange: HttpExchange) -> Response:
    request = PutExternalEventRequest(wf_run_id=_run_id(exchange), external_event_def_id=_event(exchange))
    request.needs_receiver = await _needs_receiver(exchange)

    async def convert() -> None:
        try:
            await _convert_content(exchange, request.content, request.wf_run_id)
        except Problem as problem:
            if problem.status is not HTTPStatus.NOT_FOUND:
                raise
            await _convert_content(exchange, request.content, None)  # An event may come before its run.

    if "id" in exchange.query:
        request.guid = exchange.query["id"]
    try:
        await exchange.run("PutExternalEvent", request, convert())
    except Problem as problem:
        if problem.result.code is not Code.ALREADY_EXISTS:
            raise
    return no_content()


async def send_keyed_event(exchange: HttpExchange) -> Response:
    request = PutCorrelatedEventRequest(key=exchange.path["key"], external_event_def_id=_event(exchange))
    request.guid = exchange.query.get("id", "")
    request.needs_receiver = await _needs_receiver(exchange)
    await exchange.run("PutCorrelatedEvent", request, _convert_content(exchange, request.content, None))
    return no_content()


async def _needs_receiver(exchange: HttpExchange) -> bool:
    if is_needed := exchange.query.get("needs_receiver", "").lower() == "true":
        await exchange.require_version(version.STRICT_WORKFLOWS, "needs_receiver")
    return is_needed


async def send_request(exchange: HttpExchange) -> Response:
    request = PutRequestRequest(wf_run_id=_run_id(exchange), external_event_def_id=_event(exchange))
    reply = GetOutcomeRequest(wf_run_id=request.wf_run_id, request=request.external_event_def_id)
    if exchange.wait_seconds:
        await exchange.require_permission("GetOutcome", reply)
    sent = await exchange.run("PutRequest", request, _convert_content(exchange, request.content, request.wf_run_id))
    reply.request_guid = ExternalEvent.FromString(sent).id.guid
    location = _location(http_routes.GET_REPLY, **exchange.path, request=reply.request_guid)
    return await _accepted(exchange, reply, location)


async def get_reply(exchange: HttpExchange) -> Response:
    guid = exchange.path["request"]
    request = GetOutcomeRequest(wf_run_id=_run_id(exchange), request=_event(exchange), request_guid=guid)
    return await _outcome(exchange, request, _location(exchange.route, **exchange.path))


async def _convert_content(exchange: HttpExchange, content: VariableValue, receiver: WfRunId | None) -> None:
    request = ConvertEventRequest(external_event_def_id=_event(exchange), json=exchange.body, wf_run_id=receiver)
    content.MergeFromString(await exchange.ask("ConvertEvent", request))


async def _accepted(exchange: HttpExchange, request: GetOutcomeRequest, location: str) -> Response:
    """Answers a command that has succeeded. If its wait fails, no status may invite the caller to send it again."""
    try:
        if exchange.wait_seconds:
            return await _outcome(exchange, request, location)
    except Problem as problem:
        if problem.status in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT):
            done = f"the request {request.request_guid} was sent" if request.request_guid else "the run has started"
            raise Problem.of(problem.result.code, f"{done}, but no result can be read: {problem}") from None
    return success({"id": _id_in(request), "status": "accepted"}, HTTPStatus.ACCEPTED, location=location)


async def _outcome(exchange: HttpExchange, request: GetOutcomeRequest, location: str) -> Response:
    outcome = Outcome.FromString(await until_disconnect(exchange.request, _awaited(exchange, request), None))
    content: dict[str, object] = {"id": _id_in(request)}
    if outcome.status not in TERMINAL:
        status = status_word(outcome.status, is_held=outcome.is_held)
        return success(content | {"status": status}, HTTPStatus.ACCEPTED, location=location)
    if outcome.status == COMPLETED:
        content["status"] = "completed"
        if result := outcome.json:
            return success_with(content, "result", result, location=location)
        return success(content, location=location)
    value = {"content": json.loads(outcome.json)} if outcome.json else {}
    error = {"name": outcome.failure_name, "message": outcome.failure_message} | value
    return success(content | {"status": "failed", "error": error}, location=location)


async def _awaited(exchange: HttpExchange, request: GetOutcomeRequest) -> bytes:
    if exchange.wait_seconds:
        waiting = GetOutcomeRequest(wait=True)
        waiting.MergeFrom(request)
        try:
            with exchange.capacity.wait(exchange.by.tenant):
                return await exchange.ask("GetOutcome", waiting, exchange.wait_seconds)
        except CallRefused as refused:
            raise Problem.of_call(refused) from None
        except Problem as problem:
            if problem.result.code is not Code.DEADLINE_EXCEEDED:
                raise
    return await exchange.ask("GetOutcome", request)


def _id_in(request: GetOutcomeRequest) -> str:
    return request.request_guid or request.wf_run_id.id


def _run_id(exchange: HttpExchange) -> WfRunId:
    """Ids with the same string name the same run, so that of a child needs no parsing."""
    return WfRunId(id=exchange.path["id"])


def _event(exchange: HttpExchange) -> ExternalEventDefId:
    return ExternalEventDefId(name=exchange.path["name"])


def _location(route: http_routes.JsonRoute, **parameters: str) -> str:
    return route.path.format_map({name: quote(value, safe="") for name, value in parameters.items()})
