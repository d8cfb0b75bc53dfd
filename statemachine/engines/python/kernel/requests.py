"""What the code asks of a step: its arguments, and the times at which it ends or reminds.

A task's retries, limits, queue and timeout for one attempt do not count. The result of a past call stands.
"""

from hashlib import blake2b
from typing import Final, NamedTuple

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine.engines.python.kernel.flow import Interpreter
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.storage.encoding import milliseconds

Alarm: Final = TraceCursor.Alarm


class Request(NamedTuple):
    arguments: list[object]
    alarms: list[TraceCursor.Alarm]
    failure: Failure | None = None
    """What evaluating the arguments has raised."""


def of(node: NodePlan, programs: Interpreter, ms: int, *, is_refused: bool = False) -> Request:
    """Evaluates what the engine evaluates when a thread arrives. A step that `is_refused` gets only its deadline."""
    request = Request([], [])
    try:
        _add_limit(request, Alarm.DEADLINE, node.node.deadline, programs)
        if not is_refused:
            _add_limit(request, Alarm.TIMEOUT, node.node.timeout, programs)
            _add_work(request, node, programs, ms)
    except NodeFailed as error:
        return Request(list(error.failure.classes[:1]), [], error.failure)
    return request


def value(assignment: VariableAssignment, programs: Interpreter) -> VariableValue:
    return programs.evaluate(assignment) if assignment.program else assignment.literal_value


def _add_limit(
    request: Request, kind: TraceCursor.Alarm.Kind, limit: VariableAssignment, programs: Interpreter
) -> None:
    if (time := value(limit, programs)).HasField("utc_timestamp"):
        request.alarms.append(Alarm(kind=kind, due_ms=milliseconds(time.utc_timestamp)))


def _add_work(request: Request, plan: NodePlan, programs: Interpreter, ms: int) -> None:
    node, arguments = plan.node, request.arguments
    match plan.kind:
        case "task":
            arguments += _call(node.task, programs)
        case "external_event":
            arguments.append(value(node.external_event.correlation_key, programs))
        case "acquire":
            arguments += [value(each.key, programs) for each in node.acquire.permits]
        case "throw_event":
            arguments.append(value(node.throw_event.content, programs))
        case "send_event":
            send = node.send_event
            arguments += [value(each, programs) for each in (send.correlation_key, send.wf_run_id, send.content)]
        case "exit":
            arguments.append(value(node.exit.return_content, programs))
            arguments += [value(node.exit.restart.inputs[name], programs) for name in sorted(node.exit.restart.inputs)]
        case "run_child_wf":
            child = node.run_child_wf
            arguments += [(name, value(child.inputs[name], programs)) for name in sorted(child.inputs)]
            arguments += [value(child.wf_spec_var, programs), value(child.child_id, programs), child.detached]
        case "start_multiple_threads":
            group = node.start_multiple_threads.group
            counts = [value(each, programs).int for each in group.counts]
            count = sum(counts) if counts else len(group.branches) or value(group.count, programs).int
            shape = group.first, group.is_task_group, counts
            arguments += [count, shape, min(value(group.limit, programs).int or count, count)]
        case "sleep":
            _add_sleep(request, node, programs, ms)
        case "user_task":
            _add_form(request, node, programs, ms)


def _call(task: TaskNode, programs: Interpreter) -> list[VariableValue]:
    given = [task.dynamic_task, *task.variables] if task.HasField("dynamic_task") else task.variables
    return [value(each, programs) for each in given]


def _add_sleep(request: Request, node: Node, programs: Interpreter, ms: int) -> None:
    if node.sleep.HasField("raw_seconds"):
        due_ms = ms + value(node.sleep.raw_seconds, programs).int * 1000
    elif (time := value(node.sleep.timestamp, programs)).HasField("utc_timestamp"):
        due_ms = milliseconds(time.utc_timestamp)
    else:
        request.arguments.extend((time, value(node.sleep.iso_date, programs)))
        return
    request.alarms.append(Alarm(kind=Alarm.END_OF_SLEEP, due_ms=min(due_ms, 2**62)))


def _add_form(request: Request, node: Node, programs: Interpreter, ms: int) -> None:
    form = node.user_task
    request.arguments.extend(value(each, programs) for each in (form.user_id, form.user_group, form.notes))
    for number, action in enumerate(form.actions):
        if not action.HasField("task") or action.hook != action.ON_ARRIVAL:
            request.arguments.append((number, action))
            continue
        call = blake2b(action.task.task.task_def_id.name.encode(), digest_size=16)
        for each in _call(action.task.task, programs):
            call.update(b"%d " % each.ByteSize() + each.SerializeToString(deterministic=True))
        due_ms = min(ms + value(action.delay_seconds, programs).int * 1000, 2**62)
        request.alarms.append(Alarm(kind=Alarm.REMINDER, due_ms=due_ms, action=number, call=call.digest()))
