"""The deadline of a whole run ends any pause and any held failure, as an abort does.

The steps raise the deadline themselves (`timeouts.py`), but only when their thread may move. The timer here makes sure
that it may. It is started only when one of those begins, so other runs pay nothing.
"""

from typing import Final

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.internal_pb2 import Timer
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.control import abort, pause
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.runs import failures, node_type, wf_runs
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.timing import timers
from konik.statemachine.values.expressions.evaluate import evaluate

_TIMER: Final = b"deadline"
"""It sorts after the keys of NodeRuns, so their steps are cancelled before the run continues."""


def watch(run: Run, *, is_overdue: bool = False) -> None:
    """Call it when a pause or a failure hold begins. After the deadline, an operator can still pause the clean-up.

    `is_overdue` says that a move has just given the run a deadline that has passed.
    """
    if (due_ms := due_ms_of(run)) is not None and (is_overdue or due_ms > run.now_ms):
        _start_timer(run, due_ms)


def on_handler_start(run: Run) -> None:
    """A handler that starts after the deadline must not wait while thread 0 has yet to raise that."""
    due_ms = due_ms_of(run)
    if due_ms is not None and (due_ms > run.now_ms or run.node_run(run.threads[0]).HasField("deadline")):
        _start_timer(run, due_ms)


def _start_timer(run: Run, due_ms: int) -> None:
    timers.start(run.context, due_ms, run.prefix + _TIMER, Timer(wf_run_deadline=run.wf_run.id))


def due_ms_of(run: Run) -> int | None:
    """The deadline counts from the run's first program, so a run that was paused before that has none yet."""
    spec, main = run.plan.entrypoint.spec, run.threads[0]
    if not spec.HasField("deadline") or main.current_node_position == run.wf_run.first_position:
        return None
    try:
        value = evaluate(spec.deadline, Scope(run, main))
    except failures.NODE_ERRORS:
        return None
    return milliseconds(value.utc_timestamp) if value.HasField("utc_timestamp") else None


@timers.on("wf_run_deadline", wf_run_of=lambda id: id)
def _on_deadline(context: Context, id: WfRunId, created_ms: int) -> None:
    run = wf_runs.find(context, id)
    if run is None or run.wf_run.status in TERMINAL:
        return
    if (due_ms := due_ms_of(run)) is None or due_ms > context.now_ms:  # The timer of a run that this one has replaced.
        return
    threads.clear_interrupts(run, "the run reached its deadline before it handled the event")
    abort.abort_handlers(run, failures.deadline_reached().message)
    run.save()
    at = node_type.current_node(run, run.threads[0])
    # A step's timer is for its earliest deadline. If that was an inner one, no timer is left to pass this one on.
    if at.node_run.HasField("deadline") and milliseconds(at.node_run.deadline) < due_ms:
        abort.abort_children_again(at)
    pause.resume(run, at.thread)
    wakeups.wake(run, 0)
    wakeups.wake_all(run, wakeups.INTERRUPTED, removes=True)
