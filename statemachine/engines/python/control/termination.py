"""Terminating: a run ends at once, and none of its code runs any more."""

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.runs_pb2 import TerminateWfRunRequest
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits, messages
from konik.statemachine.context import Context
from konik.statemachine.engines.littlehorse import failure_handlers
from konik.statemachine.engines.python import node_runs, threads, wakeups
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.node_type import NODE_TYPES, At
from konik.statemachine.runs.tasks import attempts, task_runs
from konik.statemachine.runs.wf_runs import TERMINAL, Run


def terminate(run: Run, failure: Failure) -> None:
    """Ends a run of any WfSpec with the failure. The other threads of a Python run end when they are woken."""
    main = run.threads[0]
    if main.status in TERMINAL:
        return
    failures.shorten(failure)
    if run.plan.is_python:
        end_thread(run, main, failure)
        wakeups.wake_all(run, wakeups.LIVE)
        return
    for thread in run.threads.values():
        if thread.status not in TERMINAL:
            _stop_work(threads.current_node(run, thread), failure)
    ending = NodeFailure(failure.failure_name, failure.message)
    failure_handlers.fail_node(run, main, run.node_run(main), ending, may_be_handled=False)
    run.wf_run.failure.CopyFrom(failure)
    run.save()


def end_thread(run: Run, thread: ThreadRun, failure: Failure) -> None:
    """Ends one thread of a terminated Python run."""
    at = threads.current_node(run, thread)
    _stop_work(at, failure)
    threads.end(run, thread, node_runs.fail(at, failure))
    run.context.fuel += limits.FUEL_PER_NODE


def _stop_work(at: At, failure: Failure) -> None:
    node_run, context = at.node_run, at.run.context
    if node_run.status in TERMINAL:
        return
    if node_run.task.HasField("task_run_id") and (task := task_runs.find(context, node_run.task.task_run_id)):
        attempts.cancel(task)
    elif node_run.HasField("user_task"):
        NODE_TYPES["user_task"].can_halt(at)
    elif node_run.wait_for_child_wf.HasField("child_wf_run_id"):
        child = node_run.wait_for_child_wf.child_wf_run_id
        context.send(_on_parent_terminated, TerminateWfRunRequest(wf_run_id=child, reason=failure.text))


@messages.on("TerminateChildWfRun", TerminateWfRunRequest)
def _on_parent_terminated(context: Context, request: TerminateWfRunRequest) -> None:
    run = wf_runs.find(context, request.wf_run_id)
    if run is not None:
        terminate(run, failures.terminated(request.reason))
