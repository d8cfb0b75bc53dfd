"""Timeouts and deadlines of steps, and other reasons from outside to cancel a NodeRun."""

from operator import attrgetter

from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.node_run_pb2 import Failure
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.control import abort, deadline
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import races, turns, wakeups
from konik.statemachine.engines.python.live.steps import STEPS
from konik.statemachine.engines.python.live.steps.step import value_of
from konik.statemachine.runs import failures
from konik.statemachine.runs.events import external_events, open_batches, remote_waits
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At, at_node
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.timing import timers
from konik.statemachine.values.value import is_null


def start(at: At) -> None:
    """Evaluates the node's timeout and deadline, and starts one timer for the earlier one.

    Raises DeadlineReached if the deadline has passed. After a timeout that has passed, the step still starts and can
    succeed within this log entry, so a timeout of zero polls. A wait that a switch starts too late also starts.
    """
    node, node_run = at.plan.node, at.node_run
    # After a late timer, a sleep can still end before a deadline that has passed. The order of their timers decides.
    now_ms = at.run.context.fired_ms if at.plan.kind == Kind.SLEEP else at.run.now_ms
    for field in ("deadline", "timeout"):
        if node.HasField(field) and not is_null(value := value_of(at, getattr(node, field))):
            if not value.HasField("utc_timestamp"):
                raise NodeFailed(failures.value_error(f"the {field} must be a datetime or None"))
            getattr(node_run, field).CopyFrom(value.utc_timestamp)
        if node_run.HasField("deadline") and milliseconds(node_run.deadline) <= now_ms:
            if races.overdue_limit_ms(at) is None:
                raise NodeFailed(failures.deadline_reached())
    if (due_ms := node_runs.due_ms(node_run)) is not None and not _needs_no_timer(at):
        node_runs.start_timer(at, due_ms)


def _needs_no_timer(at: At) -> bool:
    """An overdue race must first start its branches. An overdue wait for an event needs the timer, to hear its key."""
    return races.overdue_limit_ms(at) is not None and at.plan.kind != Kind.EXTERNAL_EVENT


def on_waiting(at: At) -> None:
    """Ends a wait whose time was over before a switch started it."""
    if _needs_no_timer(at) and not at.node_run.HasField("cancellation"):
        _expire(at)


def reset(at: At, deadline_ms: int | None, timeout_ms: int | None) -> None:
    """Gives a waiting node other time limits. One that has passed cancels the node in the next log entry."""
    node_runs.stop_timer(at)
    for field, time_ms in (("deadline", deadline_ms), ("timeout", timeout_ms)):
        if time_ms is None:
            at.node_run.ClearField(field)
        else:
            set_timestamp(getattr(at.node_run, field), time_ms)
    if (due_ms := node_runs.due_ms(at.node_run)) is not None:
        if due_ms > at.run.now_ms or not at.node_run.HasField("cancellation"):
            node_runs.start_timer(at, due_ms)


def cancel(at: At, failure: Failure) -> None:
    """Makes the node fail with `failure` once its work has stopped, unless it is already being cancelled.

    Work outside the run stops at once, even in a pause: a form must not be answered after its timeout.
    """
    if at.node_run.status in TERMINAL:
        return
    if at.node_run.HasField("cancellation"):
        if at.node_run.children_aborted:
            abort.abort_children_again(at)
            wakeups.wake(at.run, at.thread.number)
        return
    at.node_run.cancellation.CopyFrom(failure)
    at.run.save_node_run(at.node_run)
    if at.plan.traits.has_children:
        deadline.watch(at.run)  # They may survive this cancellation, and the node has no further timer.
    else:
        STEPS[at.plan.kind].cancel(at)
    wakeups.wake(at.run, at.thread.number)


@timers.on("node_timeout", wf_run_of=attrgetter("wf_run_id"))
def _on_timeout(context: Context, id: NodeRunId, created_ms: int) -> None:
    at = at_node(context, id)
    if at is None or milliseconds(at.node_run.arrival_time) != created_ms:
        return
    due_ms = node_runs.due_ms(at.node_run)
    if due_ms is None or due_ms > context.now_ms:
        return
    if not remote_waits.postpones(context, at.node_run, Timer(node_timeout=id)):
        _expire(at)


def _expire(at: At) -> None:
    node_run, overdue_ms = at.node_run, races.overdue_limit_ms(at)
    if overdue_ms is not None and not node_run.turn and node_run.status not in TERMINAL:
        turns.record(at, turns.at_time(at.run, overdue_ms))
    if not node_run.turn and node_run.status not in TERMINAL and open_batches.size(at) and races.has_lost_in_parent(at):
        turns.record(at, turns.at_time(at.run, at.run.now_ms))  # The batch stays open, so the abort can return it.
    is_deadline = node_run.HasField("deadline") and milliseconds(node_run.deadline) == node_runs.due_ms(node_run)
    cancel(at, failures.deadline_reached() if is_deadline else _timeout(at))


def _timeout(at: At) -> Failure:
    """A key keeps no record of an expired event, so only the times tell whether the run can have missed one."""
    context, failure = at.run.context, failures.not_in_time(at.plan.node)
    if at.plan.kind == Kind.EXTERNAL_EVENT and version.EXPLAINED_EXPIRY.is_active(context.txn):
        config = external_events.config_of(context, at.plan.node.external_event.external_event_def_id.name)
        if 0 < config.ttl_seconds <= at.node_run.arrival_time.seconds - at.run.wf_run.start_time.seconds:
            failure.message = failure.text = f"{failure.text}, or expired before the run reached this wait"
    return failure
