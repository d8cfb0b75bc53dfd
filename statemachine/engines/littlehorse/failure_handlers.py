"""Handles the failure of a node: starts a handler thread, or fails the thread and propagates the failure."""

from collections.abc import Iterable

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.wf_run_pb2 import (
    FAILURE_HANDLER,
    INTERRUPT,
    HandlingFailureHaltReason,
    ParentHalted,
    PendingFailureHandler,
    PendingFailureHandlerHaltReason,
    ThreadHaltReason,
    ThreadRun,
)
from konik.api.pb.wf_spec_pb2 import FailureHandlerDef
from konik.statemachine.engines.littlehorse import disclosure, halts, threads
from konik.statemachine.limits.names import TECHNICAL_FAILURES
from konik.statemachine.runs import variables
from konik.statemachine.runs.failures import NodeFailure, recorded
from konik.statemachine.runs.node_type import NODE_TYPES, At
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import set_timestamp
from konik.statemachine.values.errors import EvaluationError
from konik.statemachine.values.value import require_size

# A handler for a category also catches its members.
_CATEGORIES = {
    "VAR_ERROR": frozenset(("VAR_ERROR", "VAR_SUB_ERROR", "VAR_MUTATION_ERROR")),
    "TASK_ERROR": frozenset(("TASK_ERROR", "TASK_FAILURE", "TIMEOUT")),
}


def handler_for(name: str, handlers: Iterable[FailureHandlerDef]) -> FailureHandlerDef | None:
    """Returns the first handler, in declaration order, that catches a failure of that name."""
    return next((handler for handler in handlers if _catches(handler, name)), None)


def _catches(handler: FailureHandlerDef, name: str) -> bool:
    caught = handler.WhichOneof("failure_to_catch")
    if caught is None:
        return True
    if caught == "specific_failure":
        return name in _CATEGORIES.get(handler.specific_failure, (handler.specific_failure,))
    wants_error = handler.any_failure_of_type == FailureHandlerDef.FAILURE_TYPE_ERROR
    return wants_error == (name in TECHNICAL_FAILURES)


def fail_node(
    run: Run, thread: ThreadRun, node_run: NodeRun, failure: NodeFailure, may_be_handled: bool = True
) -> None:
    """Records the failure. If a handler matches, it starts once the thread has halted. Otherwise the thread fails.

    A node fails a second time if no edge can be followed after its handler. That failure is not handled again.
    """
    plan = run.node_plan(node_run)
    handlers = plan.node.failure_handlers if may_be_handled and not node_run.failures else ()
    handler = handler_for(failure.name, handlers)
    disclosure.disclose(run, thread, node_run, failure)
    _record(run, node_run, failure)
    if handler is None:
        fail_thread(run, thread, failure)
    else:
        run.wf_run.pending_failures.append(
            PendingFailureHandler(failed_thread_run=thread.number, handler_spec_name=handler.handler_spec_name)
        )
        reason = PendingFailureHandlerHaltReason(node_run_position=node_run.id.position)
        halts.halt(run, thread, ThreadHaltReason(pending_failure=reason))
    NODE_TYPES[plan.kind].ended(At(run, thread, node_run, plan))


def _record(run: Run, node_run: NodeRun, failure: NodeFailure) -> None:
    recorded = node_run.failures.add(failure_name=failure.name, message=failure.message)
    if failure.content is not None:
        try:
            require_size(failure.content, "its content")
            recorded.content.CopyFrom(failure.content)
        except EvaluationError as error:
            recorded.message = f"{failure.message} ({error})"
    node_run.status = failure.status
    node_run.error_message = failure.message
    set_timestamp(node_run.end_time, run.now_ms)
    run.save_node_run(node_run)


def fail_thread(run: Run, thread: ThreadRun, failure: NodeFailure) -> None:
    """Fails the thread and halts its children. If it is a handler, the thread that it ran for also fails."""
    reason = ThreadHaltReason(parent_halted=ParentHalted(parent_thread_id=thread.number))
    for child in run.children(thread):
        halts.halt(run, child, reason)
    thread.error_message = failure.message
    threads.end(run, thread, failure.status)
    parent = run.parent(thread)
    if parent is None or parent.status in TERMINAL:
        return
    if thread.type == FAILURE_HANDLER and thread.HasField("failure_being_handled"):
        fail_thread(run, parent, failure)
    elif thread.type == INTERRUPT:
        message = f"Interrupt thread with id {thread.number} failed!"
        failure = NodeFailure(failure.name, message, failure.content)
        fail_node(run, parent, run.node_run(parent), failure, may_be_handled=False)


def launch_handlers(run: Run) -> bool:
    """Starts the failure handlers of the threads that have halted. Returns whether anything changed."""
    if not run.wf_run.pending_failures:
        return False
    ready = [it for it in run.wf_run.pending_failures if halts.is_ready_for_handler(run, it.failed_thread_run)]
    for pending in ready:
        run.wf_run.pending_failures.remove(pending)
        thread = run.threads.get(pending.failed_thread_run)
        if thread is not None and thread.status == HALTED:
            _launch(run, thread, pending.handler_spec_name)
    return bool(ready)


def _launch(run: Run, thread: ThreadRun, handler_name: str) -> None:
    node_run = run.node_run(thread)
    failure = node_run.failures[-1]
    plan = run.plan_of(thread).threads[handler_name]
    inputs = variables.handler_input(plan, recorded(failure).content)
    try:
        handler = threads.start_handler(run, plan, FAILURE_HANDLER, thread, inputs)
    except NodeFailure:
        fail_thread(run, thread, recorded(failure))
        return
    handler.failure_being_handled.thread_run_number = thread.number
    handler.failure_being_handled.node_run_position = node_run.id.position
    handler.failure_being_handled.failure_number = len(node_run.failures) - 1
    node_run.failure_handler_ids.append(handler.number)
    failure.failure_handler_threadrun_id = handler.number
    run.save_node_run(node_run)
    for reason in thread.halt_reasons:
        if reason.HasField("pending_failure"):
            reason.handling_failure.CopyFrom(HandlingFailureHaltReason(handler_thread_id=handler.number))
