"""Finds the steps at which a WfRun waits or has failed, and names them as the workflow's author would."""

from collections.abc import Iterator
from itertools import islice
from typing import Final

from konik.api.pb.enums_pb2 import TASK_EXCEPTION, TASK_FAILED, TASK_TIMEOUT
from konik.api.pb.incidents_pb2 import Step
from konik.api.pb.node_run_pb2 import Failure, FailureHold, NodeRun, WaitForThreadsRun
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.api.programs.steps import fields
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.limits.names import TECHNICAL_FAILURES
from konik.statemachine.plan.compiled import ThreadPlan
from konik.statemachine.runs.tasks import history
from konik.statemachine.runs.tasks.task_runs import OPEN, RETRIED
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    INACTIVE_THREAD_RUNS,
    NODE_RUNS,
    TASK_RUNS,
    inactive_thread_run_part,
    node_run_key,
    node_run_part,
    task_run_key,
)

_LABELS: Final = {
    Step.CODE: "workflow code",
    Step.TASK: "task",
    Step.EVENT: "event",
    Step.FORM: "form",
    Step.SLEEP: "sleep",
    Step.CONDITION: "condition",
    Step.CHILD_WORKFLOW: "child workflow",
    Step.BRANCHES: "branches",
    Step.PUBLISH: "publish",
    Step.LIMIT: "limit",
    Step.SEND: "send",
}


def waiting(reader: Reader, wf_run: WfRun) -> Iterator[NodeRun]:
    """Yields the current NodeRuns of the unfinished threads, up to the number that GetWfRun shows."""
    prefix = keys.wf_run(reader.tenant, wf_run.id)
    threads = list(wf_run.thread_runs)
    if threads and wf_run.greatest_threadrun_number:
        live = list(
            islice(reader.scan(prefix + keys.LIVE_THREADS, prefix + keys.FAILED_THREADS), limits.THREADS_SHOWN_MAX)
        )
        threads += filter(None, (_thread(reader, wf_run, keys.last_number(key)) for key, _ in live))
    for thread in threads:
        if thread.status not in TERMINAL and (node_run := _current(reader, wf_run, thread)) is not None:
            yield node_run


def failed(reader: Reader, wf_run: WfRun) -> NodeRun | None:
    """Returns the NodeRun at which the failure of a WfRun began, in any of its threads.

    Returns None if the WfRun is being deleted.
    """
    return origin_of(reader, wf_run, wf_run.thread_runs[0] if wf_run.thread_runs else None)


def origin_of(reader: Reader, wf_run: WfRun, thread: ThreadRun | None, since: int = 0) -> NodeRun | None:
    """Like `failed`, for one thread. Returns None if that thread got the failure before the position `since`."""
    origin = None
    while thread is not None and (last := _current(reader, wf_run, thread)) is not None:
        origin = _first_raised(reader, last)
        if origin.id.position < since:
            return None
        since = 0
        thread = _failed_handler(reader, wf_run, thread, origin) or _failed_child(reader, wf_run, thread, origin)
    return origin


def _first_raised(reader: Reader, last: NodeRun) -> NodeRun:
    """Follows a failure that code has raised again, after `finally` or a compensation, back to the step that failed."""
    if not last.HasField("entrypoint") or not last.failures:
        return last
    prefix, failure = keys.wf_run(reader.tenant, last.id.wf_run_id), last.failures[-1]
    for position in range(last.id.position - 1, max(0, last.id.position - 1 - limits.STEPS_RETRACED_MAX), -1):
        earlier = reader.load(NODE_RUNS, prefix + node_run_part(last.id.thread_run_number, position))
        if earlier is None:
            break
        if earlier.failures and not earlier.HasField("entrypoint"):
            raised = earlier.failures[-1]
            is_same = (raised.failure_name, raised.place) == (failure.failure_name, failure.place)
            if is_same and not _is_compensation(reader, earlier):
                return earlier
    return last


def _is_compensation(reader: Reader, node_run: NodeRun) -> bool:
    """In `undo(put_back, take(amount))`, both tasks have the same place."""
    is_active = version.COMPENSATION_INCIDENTS.is_active(reader.txn)
    return is_active and _thread_plan(reader, node_run).nodes[node_run.node_name].node.compensates


def _failed_handler(reader: Reader, wf_run: WfRun, thread: ThreadRun, node_run: NodeRun) -> ThreadRun | None:
    """Returns the interrupt handler whose failure has become that of the NodeRun, or None."""
    if not (thread.HasField("failed_handler") and node_run.failures and version.HANDLER_FAILURES.is_active(reader.txn)):
        return None
    handler, raised = _thread(reader, wf_run, thread.failed_handler), node_run.failures[-1]
    if handler is None or (handler.failure.message, handler.failure.place) != (raised.message, raised.place):
        return None
    return handler


def _failed_child(reader: Reader, wf_run: WfRun, thread: ThreadRun, node_run: NodeRun) -> ThreadRun | None:
    """Returns the child thread whose failure has become that of the NodeRun, or None."""
    group = node_run.start_multiple_threads.group
    if group.HasField("deciding_thread"):
        numbers = [group.deciding_thread]
    elif node_run.HasField("wait_for_threads"):
        unsuccessful = WaitForThreadsRun.THREAD_UNSUCCESSFUL
        numbers = [
            each.thread_run_number for each in node_run.wait_for_threads.threads if each.waiting_status == unsuccessful
        ]
    # An EXIT waits for the thread's children, and fails with any child whose failure was not handled.
    elif node_run.HasField("exit") and node_run.failures and node_run.failures[-1].failure_name == "CHILD_FAILURE":
        unhandled = set(thread.child_thread_ids) - set(thread.handled_failed_children)
        numbers = [each.number for each in wf_run.thread_runs if each.number in unhandled]
    else:
        return None
    children = (_thread(reader, wf_run, number) for number in numbers if number > thread.number)
    return next((child for child in children if child is not None and child.status in FAILED), None)


def _thread(reader: Reader, wf_run: WfRun, number: int) -> ThreadRun | None:
    for thread in wf_run.thread_runs:
        if thread.number == number:
            return thread
    stored = reader.load(INACTIVE_THREAD_RUNS, keys.wf_run(reader.tenant, wf_run.id) + inactive_thread_run_part(number))
    return None if stored is None else stored.thread_run


def _current(reader: Reader, wf_run: WfRun, thread: ThreadRun) -> NodeRun | None:
    part = node_run_part(thread.number, thread.current_node_position)
    return reader.load(NODE_RUNS, keys.wf_run(reader.tenant, wf_run.id) + part)


def task_run_of(reader: Reader, node_run: NodeRun) -> TaskRun | None:
    if not node_run.task.HasField("task_run_id"):
        return None
    return reader.load(TASK_RUNS, task_run_key(reader.tenant, node_run.task.task_run_id))


def retried_attempt(task_run: TaskRun | None) -> TaskAttempt | None:
    """Returns the latest failed attempt of a TaskRun that is being retried, or None.

    An attempt that was replaced because no worker started it does not count. Unlike a real timeout, it has an error.
    Neither do the attempts before a rescue.
    """
    if task_run is None or task_run.status not in OPEN or task_run.cancelled:
        return None
    if history.latest_number(task_run) == task_run.uncounted_attempts:
        return None
    for attempt in reversed(task_run.attempts):
        if attempt.status == TASK_FAILED or attempt.status == TASK_TIMEOUT and not attempt.HasField("error"):
            return attempt
    return None


def error_of(attempt: TaskAttempt, task_run: TaskRun, wf_run: WfRun) -> str:
    """Returns the error of a failed attempt as Python prints it."""
    if attempt.status == TASK_TIMEOUT:
        return "its worker was lost" if attempt.is_lost else "timed out"
    error = attempt.error
    # Only Konik's workers report classes and a separate text. Other workers send just a message.
    text = "*****" if wf_run.masked or task_run.masked else error.text if error.classes else error.message
    return ": ".join(filter(None, (*error.classes[:1], text))) or "failed"


def final_error_of(task_run: TaskRun, wf_run: WfRun) -> tuple[str, str]:
    """Returns the class and the message of the error with which a TaskRun has ended."""
    attempt = task_run.attempts[-1]
    if attempt.status != TASK_EXCEPTION:
        return next(iter(attempt.error.classes), ""), error_of(attempt, task_run, wf_run)
    raised = attempt.exception
    is_masked = wf_run.masked or task_run.masked or raised.masked
    return raised.name, ": ".join(filter(None, (raised.name, "*****" if is_masked else raised.message)))


def failure_of(reader: Reader, wf_run: WfRun, origin: NodeRun) -> tuple[str, str]:
    """Returns the class and the message of a failed WfRun's error. It never reads `Failure.text`, which is unmasked.

    In a LittleHorse run, thread 0 says only that a child has failed, and a NodeRun only that its task has.
    """
    task_run = task_run_of(reader, origin)
    if wf_run.HasField("failure"):
        failure = wf_run.failure
    elif task_run is not None and task_run.status in RETRIED:
        return next(iter(task_run.attempts[-1].error.classes), ""), error_of(task_run.attempts[-1], task_run, wf_run)
    elif origin.failures:
        failure = origin.failures[-1]
    else:
        return "", wf_run.thread_runs[0].error_message
    return _class_and_message(reader, failure, task_run)


def is_held(node_run: NodeRun) -> bool:
    """Returns whether the NodeRun's thread holds its failure, and nothing has been decided."""
    return node_run.HasField("hold") and node_run.hold.outcome == FailureHold.UNDECIDED


def held_failure_of(reader: Reader, node_run: NodeRun) -> tuple[str, str]:
    """Like `failure_of`, for the failure that a NodeRun holds."""
    return _class_and_message(reader, node_run.failures[-1], task_run_of(reader, node_run))


def _class_and_message(reader: Reader, failure: Failure, task_run: TaskRun | None) -> tuple[str, str]:
    error_class, message = failure.classes[0] if failure.classes else failure.failure_name, failure.message
    if error_class == "NotInTime" and version.NAMED_TIMEOUTS.is_active(reader.txn):
        error_class, message = "TimeoutError", message.replace("NotInTime:", "TimeoutError:", 1)
    if task_run is not None:
        message = message.removeprefix(f"Task {task_run.task_def_id.name} failed: ")
    if failure.failure_name in TECHNICAL_FAILURES or f"{message}:".startswith(f"{error_class}:"):
        return error_class, message
    return failure.failure_name, ": ".join(filter(None, (failure.failure_name, message)))


def _thread_plan(reader: Reader, node_run: NodeRun) -> ThreadPlan:
    return reader.existing_plan(node_run.wf_spec_id).threads[node_run.thread_spec_name]


def describe_task(reader: Reader, task_run: TaskRun) -> Step:
    """Returns the step that has called a task. A failed compensation can outlast its NodeRun, and then has no place."""
    node_run = reader.load(NODE_RUNS, node_run_key(reader.tenant, task_run.source.task_node.node_run_id))
    name = task_run.task_def_id.name
    return Step(kind=Step.TASK, name=name, label=name) if node_run is None else describe(reader, node_run)


def describe(reader: Reader, node_run: NodeRun) -> Step:
    """Returns the step that a NodeRun visits. The place of failed code is that of its `raise`."""
    thread = _thread_plan(reader, node_run)
    planned = thread.nodes[node_run.node_name]
    step, node = Step(kind=planned.traits.shown_as, place=next(iter(planned.places), "")), planned.node
    match planned.kind:
        case Kind.TASK:
            task_run = None if node.task.HasField("task_def_id") else task_run_of(reader, node_run)
            step.name = (task_run or node.task).task_def_id.name
        case Kind.ENTRYPOINT if node_run.HasField("continuation") and node_run.continuation.awaits_permits:
            step.kind = Step.LIMIT
        case Kind.WAIT_FOR_CHILD_WF:
            source = thread.nodes.get(node.wait_for_child_wf.child_wf_run_source_node)
            step.name = "" if source is None else source.node.run_child_wf.wf_spec_name
        case _:
            step.name = fields.subject(node)
    if step.kind == Step.CODE and node_run.failures and node_run.failures[-1].place:
        step.place = node_run.failures[-1].place
    return labelled(step)


def labelled(step: Step) -> Step:
    """Gives the step the label for its kind and name."""
    step.label = step.name if step.kind == Step.TASK and step.name else f"{_LABELS[step.kind]} {step.name}".strip()
    return step
