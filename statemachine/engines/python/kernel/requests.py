"""What the code asks of a step.

The whole request is the step's graph node with values in place of its programs (`whole`), so no option can be missing
from it. A live step computes those values as it reads them, and starts in the same way from either form.

For a past step only a part counts (`of`): the arguments, and the times at which it ends or reminds. Its outcome stands,
whatever its retries, limits or queue would have been.
"""

from copy import deepcopy
from dataclasses import replace
from hashlib import blake2b
from itertools import chain, groupby
from operator import attrgetter
from typing import Final, NamedTuple

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps import fields
from konik.api.programs.steps.fields import ANNOTATION, ARGUMENT, FLOW, SHAPE, TIME
from konik.api.programs.steps.kinds import Kind
from konik.statemachine.engines.python.kernel.flow import Interpreter
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.runs.failures import NodeFailed, of_arguments
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.values.value import without_unset
from konik.statemachine.values.walk import walk

Alarm: Final = TraceCursor.Alarm

_PLACE_IN_CODE: Final = [field.path for field in fields.COMMON if field.role in (FLOW, ANNOTATION)]
_EVALUATED_LATER: Final = ("shielded_if", "wait_for_condition.", "user_task.actions", "exit.")
_CONVERTED: Final = (
    "timeout deadline actions escalations is_secret raw_seconds timestamp iso_date detached passed defaulted "
    "group.branches group.count group.limit group.first group.counts group.is_task_group"
)
"""The times and shapes that `of` adds to a request, each in its own way."""
assert _CONVERTED.split() == [
    field.path for field in chain(fields.COMMON, *fields.FIELDS.values()) if field.role in (TIME, SHAPE)
], "a field with the role TIME or SHAPE needs code in `_add_work`"


class Request(NamedTuple):
    """The part that counts for a past step."""

    arguments: list[object]
    alarms: list[TraceCursor.Alarm]
    failure: Failure | None = None
    """What evaluating the arguments has raised."""


class ChildStart(NamedTuple):
    """The last of the `Request.arguments` of a child workflow. A version before 0.4.0 has two empty sets."""

    inputs: list[str]
    passed: set[str]
    defaulted: set[str]
    is_detached: bool


def of(node: NodePlan, programs: Interpreter, ms: int, *, is_refused: bool = False) -> Request:
    """Evaluates what the engine evaluates when a thread arrives. A step that `is_refused` gets only its deadline."""
    request = Request([], [])
    try:
        _add_limit(request, Alarm.DEADLINE, node.node.deadline, programs)
        if not is_refused:
            _add_limit(request, Alarm.TIMEOUT, node.node.timeout, programs)
            _add_work(request, node, programs, ms)
    except NodeFailed as error:
        return Request(list(error.failure.classes[:1]), [], of_arguments(error, node.node))
    return request


def whole(step: NodePlan, programs: Interpreter) -> Node:
    """Raises NodeFailed. A step's programs change nothing, so their order does not matter."""
    request = deepcopy(step.node)
    for name in _PLACE_IN_CODE:
        request.ClearField(name)
    for path, part in list(walk(request, "")):
        if isinstance(part, VariableAssignment) and part.program and not path.startswith(_EVALUATED_LATER):
            part.literal_value.CopyFrom(programs.evaluate(part))
    return request


def as_step(step: NodePlan, request: Node) -> NodePlan:
    """Returns a whole request in the form from which a live step starts or changes."""
    return replace(step, node=request)


def changes(old: Node, new: Node) -> list[str]:
    """Returns the fields in which two whole requests of one kind differ. Those of the kind have no prefix."""
    kind = new.WhichOneof("node") or ""
    return [
        name
        for one, other in ((old, new), (getattr(old, kind), getattr(new, kind)))
        for name in sorted(other.DESCRIPTOR.fields_by_name)
        if name != kind and getattr(one, name) != getattr(other, name)
    ]


def value(assignment: VariableAssignment, programs: Interpreter) -> VariableValue:
    return programs.evaluate(assignment) if assignment.program else assignment.literal_value


def _add_limit(
    request: Request, kind: TraceCursor.Alarm.Kind, limit: VariableAssignment, programs: Interpreter
) -> None:
    if (time := value(limit, programs)).HasField("utc_timestamp"):
        request.alarms.append(Alarm(kind=kind, due_ms=milliseconds(time.utc_timestamp)))


def given(step: NodePlan) -> list[VariableAssignment]:
    """Returns the expressions of the first `Request.arguments`."""
    by_version = groupby(fields.with_role(step.kind, ARGUMENT), attrgetter("since"))
    groups = [[each for field in rows for each in fields.values(step.node, field)] for _, rows in by_version]
    # Stored digests cover this list, so a later version's arguments appear only if the step uses one of them.
    while len(groups) > 1 and not any(each.WhichOneof("source") for each in groups[-1]):
        groups.pop()
    callee = [step.node.task.dynamic_task] if step.node.task.HasField("dynamic_task") else []
    return [*callee, *chain.from_iterable(groups)]


def _add_work(request: Request, plan: NodePlan, programs: Interpreter, ms: int) -> None:
    node, arguments = plan.node, request.arguments
    arguments += [value(each, programs) for each in given(plan)]
    match plan.kind:
        case Kind.RUN_CHILD_WF:
            child = node.run_child_wf
            arguments.append(ChildStart(sorted(child.inputs), {*child.passed}, {*child.defaulted}, child.detached))
        case Kind.START_MULTIPLE_THREADS:
            group = node.start_multiple_threads.group
            counts = [value(each, programs).int for each in group.counts]
            count = sum(counts) if counts else len(group.branches) or value(group.count, programs).int
            shape = group.first, group.is_task_group, counts
            arguments += [count, shape, min(value(group.limit, programs).int or count, count)]
        case Kind.SLEEP:
            _add_sleep(request, node, programs, ms)
        case Kind.USER_TASK:
            _add_form(request, node, programs, ms)


def _call(task: TaskNode) -> list[VariableAssignment]:
    return [task.dynamic_task, *task.variables] if task.HasField("dynamic_task") else task.variables[:]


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
    def after(delay_seconds: VariableAssignment) -> int:
        return min(ms + value(delay_seconds, programs).int * 1000, 2**62)

    form = node.user_task
    if form.is_secret:
        request.arguments.append("secret")
    for number, action in enumerate(form.actions):
        task = action.task.task
        if action.is_notification:
            call = _digest(task.task_def_id.name, [form.user_id, form.user_group], programs)
            request.alarms.append(Alarm(kind=Alarm.NOTIFICATION, due_ms=ms, call=call))
        elif action.HasField("task") and action.hook == action.ON_ARRIVAL:
            call, due_ms = _digest(task.task_def_id.name, _call(task), programs), after(action.delay_seconds)
            request.alarms.append(Alarm(kind=Alarm.REMINDER, due_ms=due_ms, action=number, call=call))
        else:
            request.arguments.append((number, action))
    for each in form.escalations:
        call = _digest("", [each.user_id, each.user_group], programs)
        request.alarms.append(Alarm(kind=Alarm.ESCALATION, due_ms=max(after(each.delay_seconds), ms), call=call))


def _digest(name: str, arguments: list[VariableAssignment], programs: Interpreter) -> bytes:
    digest = blake2b(name.encode(), digest_size=16)
    for each in (without_unset(value(argument, programs)) for argument in arguments):
        digest.update(b"%d " % each.ByteSize() + each.SerializeToString(deterministic=True))
    return digest.digest()
