"""The commands of format 0, with the meaning that they had, for the log entries after the last checkpoint.

Today's state machine applies these entries. A command is overridden here if its request had other fields, if it was
refused then and is accepted now, or if it ordered tasks, generated ids or stored values differently.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import TASK_OUTPUT_SERDE_ERROR, TASK_PENDING, TASK_RUNNING, TASK_TIMEOUT, VAR_SUB_ERROR
from konik.api.pb.event_requests_pb2 import PutExternalEventRequest
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.internal_pb2 import AttemptRef, TicketRef
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.task_requests_pb2 import ReportTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import INHERITED_VAR, Node, ThreadVarDef
from konik.cluster.format0 import messages
from konik.statemachine import meta
from konik.statemachine.context import Context
from konik.statemachine.entry import Process
from konik.statemachine.registry import METHODS, Method
from konik.statemachine.rejection import Code, Rejection
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.tasks import attempts, queue, task_runs
from konik.statemachine.storage import keys, tables
from konik.statemachine.storage.encoding import set_timestamp

_UNCHANGED: Final = (
    "konik.ConfigureCluster",
    "konik.RaiseVersion",
    "DeleteCorrelatedEvent",
    "DeleteExternalEventDef",
    "DeleteTaskDef",
    "DeleteWfRun",
    "DeleteWfSpec",
    "DeleteWorkflowEventDef",
    "RegisterTaskWorker",
)

_NODE_TYPES: Final = frozenset(("entrypoint", "exit", "task", "external_event", "nop", "sleep", None))
_UNIMPLEMENTED: Final = frozenset(
    ("Struct", "StructDefId", "StructBuilder", "InlineStructDef", "Array", "InlineArrayDef", "Map", "InlineMapDef")
    + ("MapBuilder", "LHPath", "InterruptDef", "ThreadRetentionPolicy", "WorkflowRetentionPolicy")
    + ("ParentWfSpecReference",)
)
"""The protobuf messages that 0.1.0 (format 0) refused anywhere in a request."""

_TASK_FAILURES: Final = ("Task execution failed", "Task timed out", "Failed serializing or deserializing Task Output")

Handler = Callable[[Context, Any], Any]


def methods() -> Mapping[str, Method]:
    """Returns the commands of format 0 by name. The state machine refuses all others as unimplemented."""
    found = {name: METHODS[name] for name in _UNCHANGED}
    handlers: dict[str, Handler] = {
        "PutTaskDef": _restricted("PutTaskDef"),
        "PutWfSpec": _restricted("PutWfSpec"),
        "PutExternalEventDef": _restricted("PutExternalEventDef"),
        "PutWorkflowEventDef": _restricted("PutWorkflowEventDef"),
        "RunWf": _run_wf,
        "PutExternalEvent": _put_external_event,
        "PutCorrelatedEvent": _put_correlated_event,
        "ReportTask": _report_task,
        "konik.LoseNode": _losing("konik.LoseNode"),
        "konik.ForgetNode": _losing("konik.ForgetNode"),
    }
    found |= {name: replace(METHODS[name], run=handler) for name, handler in handlers.items()}
    for name, request, handler in (
        ("konik.OfferTickets", messages.OfferTickets, _offer_tickets),
        ("konik.WithdrawTickets", messages.WithdrawTickets, _withdraw_tickets),
        ("konik.ReturnAttempts", messages.ReturnAttempts, _return_attempts),
    ):
        found[name] = replace(METHODS[name], request=request, run=handler)
    return found


# Requests that were refused


def _is_unimplemented(message: Message) -> bool:
    """Returns whether the message uses a feature that 0.1.0 (format 0) did not have."""
    if isinstance(message, Node) and message.WhichOneof("node") not in _NODE_TYPES:
        return True
    if isinstance(message, ThreadVarDef) and message.access_level == INHERITED_VAR:
        return True
    return message.DESCRIPTOR.name in _UNIMPLEMENTED or any(map(_is_unimplemented, _children(message)))


def _children(message: Message) -> Iterator[Message]:
    for field, value in message.ListFields():
        if field.message_type is not None:
            items = value.values() if isinstance(value, Mapping) else value if field.is_repeated else (value,)
            yield from (item for item in items if isinstance(item, Message))


def _refusal() -> Rejection:
    return Rejection(Code.UNIMPLEMENTED, "the release that received this request did not implement it; send it again")


def _restricted(name: str, generated: str | None = None) -> Handler:
    """Returns today's handler, limited to the features of format 0. `generated` is the request's optional id field."""

    def run(context: Context, request: Any) -> Any:
        if _is_unimplemented(request):
            if generated is not None and not request.HasField(generated):
                context.next_number()  # The id was generated before the refusal, which shifts the entry's later ids.
            raise _refusal()
        return METHODS[name].run(context, request)

    return run


# Requests with values


def _keep_json_text(sent: VariableValue, stored: VariableValue) -> None:
    """Stores JSON as the client wrote it. Today's engine would store it without whitespace."""
    if sent.WhichOneof("value") == stored.WhichOneof("value") in ("json_obj", "json_arr"):
        stored.CopyFrom(sent)


def _run_wf(context: Context, request: RunWfRequest) -> Any:
    answer = _restricted("RunWf", generated="id")(context, request)
    run = answer.key[: keys.end_of_wf_run(answer.key)]
    for name, sent in request.variables.items():
        if (variable := context.load(tables.VARIABLES, run + tables.variable_part(0, name))) is not None:
            _keep_json_text(sent, variable.value)
    return answer


def _put_external_event(context: Context, request: PutExternalEventRequest) -> Any:
    answer = _restricted("PutExternalEvent", generated="guid")(context, request)
    if (event := context.load(tables.EXTERNAL_EVENTS, answer.key)) is not None:
        _keep_json_text(request.content, event.content)
    return answer


def _report_task(context: Context, request: ReportTaskRun) -> Any:
    if request.status in (TASK_RUNNING, TASK_PENDING):  # Today these are a heartbeat and a returned task.
        raise Rejection(Code.INVALID_ARGUMENT, f"an attempt cannot end with status {request.status}")
    if _is_unimplemented(request.output):
        request.status = TASK_OUTPUT_SERDE_ERROR
        request.error.type = VAR_SUB_ERROR
        request.error.message = "output: STRUCT, ARRAY and MAP values were not implemented"
    task = task_runs.find(context, request.task_run_id)
    attempt = task.attempt if task is not None and task.is_running(request.attempt_number) else None
    answer = METHODS["ReportTask"].run(context, request)
    if attempt is not None:
        _keep_json_text(request.output, attempt.output)
        _keep_json_text(request.log_output, attempt.log_output)
        _keep_json_text(request.exception.content, attempt.exception.content)
    return answer


def complete_failure_message(context: Context, report: ReportTaskRun) -> None:
    """Appends the worker's error to the failure that `report` has just caused. Today only the attempt has it."""
    task = task_runs.find(context, report.task_run_id)
    if task is None or task.task_run.status in task_runs.OPEN or not task.attempt.error.message:
        return
    run, id = wf_runs.find(context, report.task_run_id.wf_run_id), task.task_run.source.task_node.node_run_id
    node_run = None if run is None else run.find_node_run(id.thread_run_number, id.position)
    if run is None or node_run is None or (short := node_run.error_message) not in _TASK_FAILURES:
        return
    full = NodeFailure("", f"{short}: {task.attempt.error.message}").message
    node_run.error_message = node_run.failures[0].message = full
    run.save_node_run(node_run)
    for thread in run.threads.values():
        if thread.error_message == short and thread.end_time == node_run.end_time:
            thread.error_message = full
    run.save()


def _put_correlated_event(context: Context, request: Any) -> Any:
    """Gives forwarded events every second number of the entry. Format 0 stored each before it named the next."""
    if "/" in request.key or "~" in request.key or _is_unimplemented(request):
        raise _refusal()
    before = context.counter
    answer: Any = METHODS["PutCorrelatedEvent"].run(context, request)
    forwarded = [sent.request for sent in context.sent if isinstance(sent.request, ExternalEvent)]
    stored = context.load(tables.CORRELATED_EVENTS, tables.correlated_event_key(context.tenant, answer.id))
    for event in (*forwarded, answer, stored or answer):
        _keep_json_text(request.content, event.content)
    for ids in ([event.id for event in forwarded], answer.external_events, stored.external_events if stored else ()):
        for position, id in enumerate(ids):
            id.guid = f"{id.guid[:-8]}{before + 1 + 2 * position:08x}"
    return answer


# Tickets. Format 0 named a delivery by its attempt and withdrew tickets by their stream. Format 1 names the ticket.


def _tickets(context: Context, prefix: bytes) -> list[tuple[TicketRef, bytes]]:
    """Returns the tickets and values under `prefix`, in a table that is keyed by process, stream and number."""
    return [
        (TicketRef(stream=int.from_bytes(key[-16:-8], "big"), number=int.from_bytes(key[-8:], "big")), value)
        for key, value in context.txn.scan(prefix, keys.after(prefix))
    ]


def _attempt_key(attempt: AttemptRef) -> bytes:
    return tables.task_run_key(attempt.tenant, attempt.task_run_id) + keys.number(attempt.attempt_number)


def _holders(context: Context, process: Process, wanted: list[AttemptRef]) -> list[TicketRef]:
    """Returns the tickets of `process` to which the attempts are still assigned, in the order of the attempts."""
    holders: dict[bytes, list[TicketRef]] = {}
    for ticket, value in _tickets(context, keys.of_process(keys.ASSIGNED, *process)) if wanted else ():
        holders.setdefault(_attempt_key(AttemptRef.FromString(value)), []).append(ticket)
    return [ticket for attempt in wanted for ticket in holders.get(_attempt_key(attempt), ())]


def _offer_tickets(context: Context, request: Any) -> Empty:
    process = Process(request.node, request.nonce)
    queue.confirm_delivery(context, process, _holders(context, process, request.delivered))
    if request.term == meta.term(context.txn):
        queue.poll(context, process, request.tickets, queue.take)
    return Empty()


def _withdraw_tickets(context: Context, request: Any) -> Empty:
    process = Process(request.node, request.nonce)
    stream = keys.long(request.stream) if request.stream else b""
    for ticket, _ in _tickets(context, keys.of_process(keys.TICKET_PLACE, *process) + stream):
        queue.withdraw(context, process, ticket)
    return Empty()


def _return_attempts(context: Context, request: Any) -> Empty:
    process = Process(request.node, request.nonce)
    for holder in _holders(context, process, request.attempts):
        queue.requeue(context, process, holder)
    return Empty()


def _losing(name: str) -> Handler:
    """Returns a handler that retries undelivered attempts at the end of the queue. Today they go to its front."""

    def run(context: Context, request: Any) -> Any:
        undelivered = queue.pop_assignments(context, Process(request.node, request.nonce))
        answer = METHODS[name].run(context, request)
        for attempt in sorted(undelivered, key=_attempt_key):
            if (task := queue.running(context, attempt)) is not None:
                task.stop_timeout()
                set_timestamp(task.attempt.end_time, context.now_ms)
                task.attempt.error.message = f"node {request.node} was lost before it handed the task to the worker"
                task.set_status(TASK_TIMEOUT)
                task.task_run.total_attempts += 1
                task.add_attempt()
                attempts.schedule(task)
                task.save()
        return answer

    return run
