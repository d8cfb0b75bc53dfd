"""Checks TASK nodes: the TaskDef exists and takes the arguments, and the timeout and retry policy are valid."""

import math
from collections.abc import Sequence
from contextlib import suppress

from konik.api.pb.expressions_pb2 import ExponentialBackoffRetryPolicy, TaskNode
from konik.api.pb.task_def_pb2 import TaskDef, TaskDefRevision
from konik.api.pb.wf_spec_pb2 import Node
from konik.statemachine import limits
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.plan.nodes.permits import check_requests
from konik.statemachine.plan.places import within
from konik.statemachine.plan.scope import NodeRules, ThreadScope, declared_output
from konik.statemachine.rejection import Rejection, invalid
from konik.statemachine.values.errors import InvalidValue
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.inference import StaticType

_RETRIES_MAX = limits.TASK_ATTEMPTS_MAX - 1


def _normalise(node: Node, definitions: Definitions) -> None:
    del definitions
    apply_default_timeout(node.task)


def apply_default_timeout(task: TaskNode) -> None:
    """Sets the default timeout if the node has none."""
    if task.timeout_seconds == 0:
        task.timeout_seconds = limits.TASK_TIMEOUT_DEFAULT_S


def check(node: Node, scope: ThreadScope) -> None:
    task = node.task
    match task.WhichOneof("task_to_execute"):
        case "task_def_id":
            _check_call(task, scope)
        case "dynamic_task":
            inference.type_of_assignment(task.dynamic_task, scope)
            for argument in task.variables:
                inference.type_of_assignment(argument, scope)
        case _:
            raise invalid("A TASK node must say which task to execute")
    check_limits(task)


def output(node: Node, scope: ThreadScope) -> StaticType:
    if node.task.WhichOneof("task_to_execute") != "task_def_id":
        return inference.UNKNOWN
    task_def = _task_def(node.task, scope)
    fitting = (each for each in _candidates(node.task, task_def) if len(each.input_vars) == len(node.task.variables))
    returned = next(fitting, task_def).return_type
    return inference.UNKNOWN if returned.return_type.is_any else declared_output(returned)


def _task_def(task: TaskNode, scope: ThreadScope) -> TaskDef:
    name = task.task_def_id.name
    found = scope.definitions.task_def(name)
    if found is None:
        raise invalid(f"Refers to nonexistent TaskDef {name}")
    return found


def _candidates(task: TaskNode, task_def: TaskDef) -> Sequence[TaskDef | TaskDefRevision]:
    """Returns the signatures that the node may call."""
    if not task.task_def_revision:
        return [task_def, *task_def.revisions[1:]]
    if task.task_def_revision > len(task_def.revisions):
        raise invalid(f"TaskDef {task_def.id.name} has no revision {task.task_def_revision}")
    return [task_def.revisions[task.task_def_revision - 1]]


def _check_call(task: TaskNode, scope: ThreadScope) -> None:
    """Some signature must take the arguments. Otherwise the error is that of the latest one."""
    *earlier, latest = _candidates(task, _task_def(task, scope))
    for signature in earlier:
        with suppress(Rejection, InvalidValue):
            return _check_arguments(task, signature, scope)
    _check_arguments(task, latest, scope)


def _check_arguments(task: TaskNode, task_def: TaskDef | TaskDefRevision, scope: ThreadScope) -> None:
    needed, given = len(task_def.input_vars), len(task.variables)
    if needed != given:
        raise invalid(f"For TaskDef {task.task_def_id.name} we need {needed} input vars, but we have {given}")
    for position, (declared, argument) in enumerate(zip(task_def.input_vars, task.variables, strict=True)):
        with within(f"Task input variable with name {declared.name} at position {position}"):
            inference.check_assignable(argument, declared.type_def, scope)


def check_limits(task: TaskNode) -> None:
    """Raises INVALID_ARGUMENT for an invalid timeout, retry policy, omitted argument or request of a permit."""
    check_requests(task.permits)
    if any(position >= len(task.variables) for position in task.omitted):
        raise invalid(f"omitted has a position beyond the {len(task.variables)} variables of the call")
    if task.timeout_seconds < 0:
        raise invalid(f"timeout_seconds must not be negative, but is {task.timeout_seconds}")
    if task.retries < 0:
        raise invalid(f"retries must not be negative, but is {task.retries}")
    if task.retries > _RETRIES_MAX:
        raise invalid(f"retries must be {_RETRIES_MAX} at most, but is {task.retries}")
    if task.HasField("exponential_backoff"):
        _check_backoff(task.exponential_backoff)
    elif task.unlimited_retries:
        raise invalid("unlimited_retries needs exponential_backoff, or a failing task would keep its workers busy")
    for option, classes in (("non_retryable", task.non_retryable), ("retry_on", task.retry_on)):
        if len(classes) > limits.NON_RETRYABLE_CLASSES_MAX:
            raise invalid(f"{option} lists more than {limits.NON_RETRYABLE_CLASSES_MAX} classes")
        if any(len(name.encode()) > limits.PROGRAM_NAME_BYTES_MAX for name in classes):
            raise invalid(f"a class name in {option} is longer than {limits.PROGRAM_NAME_BYTES_MAX} bytes")


def _check_backoff(policy: ExponentialBackoffRetryPolicy) -> None:
    if policy.base_interval_ms <= 0:
        raise invalid(f"base_interval_ms must be positive, but is {policy.base_interval_ms}")
    if not (math.isfinite(policy.multiplier) and policy.multiplier >= 1.0):
        raise invalid("multiplier must be a number not below 1.0")
    if not 0 <= policy.jitter <= 1:
        raise invalid("jitter must be a number from 0 to 1")
    if policy.max_delay_ms < policy.base_interval_ms:
        raise invalid(
            f"max_delay_ms must not be less than base_interval_ms, "
            f"but {policy.max_delay_ms} is less than {policy.base_interval_ms}"
        )


RULES = NodeRules(check, output, _normalise)
