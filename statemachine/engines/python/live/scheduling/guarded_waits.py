"""Decides which waits guard their keys, and which run may wait for the key again (`runs/events/key_guards.py`)."""

from konik.api.pb.node_run_pb2 import NodeRun
from konik.statemachine.plan import further_waits
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.events import external_events, key_guards, receivers
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.wf_runs import Run


def run_start(at: At) -> bytes:
    """Returns the run's start as an arrival. An awaited child counts as part of its parent's run."""
    run = at.run
    while (parent := wf_runs.awaiting_parent(run)) is not None:
        run = parent
    return external_events.start_of(run)


def on_began(at: At) -> None:
    is_guarding = _guards_key(at)
    at.node_run.external_event.run_start = run_start(at) if is_guarding else b""
    at.node_run.external_event.guards_key = is_guarding and at.run.plan.reports_late_events


def on_taken(at: At) -> None:
    if _guards_key(at):
        at.node_run.external_event.guards_key = at.run.plan.reports_late_events  # A migration can have changed it.
        key_guards.on_taken(at.run.context, at.node_run, _next_taker(at))


def on_failed(at: At, due_ms: int | None) -> None:
    """Guards the key of a wait that has timed out, was cancelled or was terminated."""
    waiting = at.node_run.external_event
    if not (at.run.plan.reports_late_events and waiting.HasField("correlation_key") and _guards_key(at)):
        return
    waiting.guards_key = True
    taker = _next_taker(at)
    if taker is None and not at.plan.node.failure_edges:  # The run fails here, and a rescue would wait again.
        taker = at.run
    if taker is not None and receivers.is_over(taker):  # The branches of a terminated run can end after it.
        taker = None
    # A timer fires before the commands of its millisecond, and a paused thread ends its wait later than that.
    ended_ms = at.run.now_ms if due_ms is None else min(at.run.now_ms, max(due_ms - 1, 1))
    key_guards.on_unanswered(at.run.context, at.node_run, taker, ended_ms)


def _guards_key(at: At) -> bool:
    """Whether the event has neither `before_run` nor a queue."""
    node = at.plan.node.external_event
    if node.keeps_earlier or not at.run.plan.guards_keys:
        return False
    return not external_events.config_of(at.run.context, node.external_event_def_id.name).queue_limit


def _next_taker(at: At) -> Run | None:
    """Returns the outermost run that may wait for the event again: this one, or a parent that awaits it."""
    name, taker = at.node_run.external_event.external_event_def_id.name, None
    run, step = at.run, at.node_run
    while True:
        if further_waits.may_follow(run.plan, step.thread_spec_name, step.node_name, name):
            taker = run
        if (parent := wf_runs.awaiting_parent(run)) is None:
            return taker
        id = run.wf_run.parent_trigger.waiting_node_run
        run, step = parent, parent.find_node_run(id.thread_run_number, id.position) or NodeRun()
