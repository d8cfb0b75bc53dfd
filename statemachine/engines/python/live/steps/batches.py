"""What becomes of a batch of events that an abort, a deadline or the failure of a handler cuts short.

If later code reads the batch, the wait times out, and the failure is raised at the next step. Otherwise the
wait itself raises it, and the events return to their queue. The thread then continues as if the first wait had failed.

* If the code leaves the expired `timeout` block without another step, it gets the batch, and nothing is raised.
* A read counts on either side of an `if`, also one of a value that is computed from the batch. A log line is no read.
* If the exception also skips a step that gets the events, the batch returns, unless the remaining code passes all of it
  to a step or returns it. If it skips another read, one in `except` or `finally` is enough.
* A batch that a child workflow has returned stays taken. The parent logs a warning if it gets one together with an
  abort or a handler's exception.
"""

from collections.abc import Iterator

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import Failure, NodeRun
from konik.api.programs import tree
from konik.api.programs.serialization import dump
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live.control import abort, handler_failures
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.plan.batches import CollectCall
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.plan.cut_batches import Raise, is_read
from konik.statemachine.runs import failures, node_type, wf_runs
from konik.statemachine.runs.events import open_batches
from konik.statemachine.runs.events.external_events import Unclaimed
from konik.statemachine.runs.node_type import WARNING, At
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.version.released import batch_readers


def require_time(at: At) -> None:
    """Fails a wait that a pause has kept beyond its deadline. Its event could fill a batch that no step will get."""
    if flow.gives_way(at.plan) and (batch := _batch(at)) is not None and open_batches.size(at):
        if _is_overdue(at, batch) and not _survives_deadline(at, batch, can_grow=True):
            raise failures.NodeFailed(failures.not_in_time(at.plan.node))


def require_readable(at: At, event: Unclaimed) -> None:
    """Ends a batch before an event that does not fit its type. That event then fails the next wait, and only itself."""
    if flow.gives_way(at.plan) and (batch := _batch(at)) is not None and open_batches.size(at):
        with evaluator(at.run, at.thread.number) as programs:
            programs.host.step_output = event.load(at.run).content
            try:
                programs.evaluate(VariableAssignment(program=batch.reading))
            except failures.NodeFailed:
                raise failures.NodeFailed(failures.not_in_time(at.plan.node)) from None


def on_taken(at: At, arrival: bytes) -> None:
    """Notes the event that a wait has just claimed. A batch that lacks its first event cannot return."""
    if (batch := _batch(at)) is not None and version.RETURNED_BATCHES.is_active(at.run.context.txn):
        if at.plan.name == batch.first:
            open_batches.close(at)
        if at.plan.name == batch.first or open_batches.size(at):
            open_batches.add(at, at.work, arrival)


def on_left(at: At) -> None:
    """Closes a batch that is full."""
    if _batch(at) is not None and not flow.gives_way(node_type.current_node(at.run, at.thread).plan):
        open_batches.close(at)


def on_child_result(at: At) -> None:
    """Warns if a child's batch arrives together with a failure. The child has completed, so the batch cannot return."""
    is_failing = at.thread.HasField("pending_failure") or at.run.threads[0].HasField("pending_failure")
    if is_failing and version.RETURNED_BATCHES.is_active(at.run.context.txn) and not abort.is_cleanup(at):
        for event in _events_in_result(at):
            text = (
                f"The child workflow has returned a batch of the event {event}, but this run is about to raise an "
                "exception. The events do not return to their queue. Process them in the child, or in `finally`"
            )
            at.node_run.logs.add(level=WARNING, text=text, place=next(iter(at.plan.places), ""))
            at.run.save_node_run(at.node_run)


def _events_in_result(at: At) -> list[str]:
    """A child whose last step was a child of its own may pass that one's result on."""
    found = set[str]()
    step: NodeRun | None = at.node_run
    while step is not None and step.HasField("wait_for_child_wf"):
        child = wf_runs.find(at.run.context, step.wait_for_child_wf.child_wf_run_id)
        if child is None or child.plan.semantics is not at.run.plan.semantics:
            break
        found.update(each.event for calls in child.plan.batches.values() for each in calls.values() if each.is_result)
        step = child.find_node_run(0, child.threads[0].current_node_position - 1)
    return sorted(found)


def outcome(at: At, failure: Failure) -> Failure:
    """Returns the failure with which a wait inside a batch ends, and closes the batch if the code is to get it."""
    if (batch := _batch(at)) is None or not open_batches.size(at) or "NotInTime" not in failure.classes:
        return failure
    if not at.run.wf_run.HasField("rewind"):  # A rewind has the consent to discard the events.
        if abort.due_at(at) is not None and not _survives_pending(at, batch):
            return at.thread.pending_failure
        if _is_overdue(at, batch) and not _survives_deadline(at, batch):
            return failures.deadline_reached()
    open_batches.close(at)
    return failure


def failed_step(at: At) -> NodePlan:
    return flow.failed_step(at.run.plan, at.thread.thread_spec_name, at.plan, at.node_run)


def _batch(at: At) -> CollectCall | None:
    return at.run.plan.batches[at.thread.thread_spec_name].get(at.plan.name)


def _is_overdue(at: At, batch: CollectCall) -> bool:
    """Only the first wait has the deadline. For the later ones it is part of the timeout."""
    first = at.run.thread_plan(at.thread).nodes[batch.first].node
    if not first.HasField("deadline"):
        return False
    deadline = evaluate(first.deadline, Scope(at.run, at.thread))
    return deadline.HasField("utc_timestamp") and milliseconds(deadline.utc_timestamp) <= at.run.now_ms


def _survives_pending(at: At, batch: CollectCall) -> bool:
    thread, failure, clause = at.thread.thread_spec_name, at.thread.pending_failure, None
    if handler_failures.is_pending(at.run, at.thread):  # It is raised at the end of its `try` body at the latest.
        clause = flow.clause_for(at.run.plan.programs.clauses[thread], at.plan, failure, is_cleanup=False)
    if not version.DELIVERED_BATCHES.is_active(at.run.context.txn):
        return batch_readers.survives_pending(at, batch, clause)
    passed, stops = _stops(at, _trial(at, batch, clause), clause)
    raised = (Raise(thread, x, x if _is_inside(at, clause, x) else batch.first, failure.classes) for x in stops)
    return all(is_read(at.run.plan, batch, passed, [each, *_raised_above(at)]) for each in raised)


def _survives_deadline(at: At, batch: CollectCall, *, can_grow: bool = False) -> bool:
    """Code that leaves the `timeout` block without a further step raises nothing."""
    if not version.DELIVERED_BATCHES.is_active(at.run.context.txn):
        return batch_readers.survives_deadline(at, batch, _expired(at, batch))
    thread, expired, classes = at.thread.thread_spec_name, _expired(at, batch), failures.deadline_reached().classes
    passed, stops = _stops(at, [batch.end] if can_grow else _trial(at, batch, expired), expired)
    raised = (Raise(thread, each, each, classes, expired) for each in stops if _is_inside(at, expired, each))
    return all(is_read(at.run.plan, batch, passed, [each, *_raised_above(at)]) for each in raised)


def _trial(at: At, batch: CollectCall, clause: str | None) -> list[str]:
    """Returns the graph nodes that the thread would visit with its batch, up to a step or the end of the `try` body."""
    nodes, visited = at.run.thread_plan(at.thread).nodes, dict[str, None]()

    def may_run(name: str) -> bool:
        visited[name] = None
        return _is_inside(at, clause, name)

    with evaluator(at.run, at.thread.number) as programs:
        trial = programs.for_trial(failures.not_in_time(at.plan.node))
        last = flow.advance(nodes, nodes[batch.end], may_run, False, trial)[0].name
    at.run.context.fuel += trial.meter.used
    return [*(each for each in visited if each != last), last]


def _stops(at: At, path: list[str], clause: str | None) -> tuple[list[str], list[str]]:
    """Extends a path through clean-up. Returns the graph nodes that it can pass, and those at which it can stop."""
    nodes, reached, stops = at.run.thread_plan(at.thread).nodes, path[-1:], list[str]()
    for name in reached:
        node = nodes[name]
        if _is_inside(at, clause, name) and (node.kind == Kind.NOP or node.node.shielded):
            reached += (edge.sink for edge in node.edges if edge.sink not in reached)
        else:
            stops.append(name)
    return [*path[:-1], *(each for each in reached if each not in stops)], stops or path[-1:]


def _is_inside(at: At, clause: str | None, node: str) -> bool:
    return clause is None or at.run.plan.programs.clauses[at.thread.thread_spec_name].guards(clause, node)


def _raised_above(at: At) -> Iterator[Raise]:
    """Yields the exception of each group around the thread: its cancellation, or the failure of a branch."""
    run, thread, classes = at.run, at.thread, failures.not_in_time(at.plan.node).classes
    while thread.group_position and (parent := run.parent(thread)) is not None:
        step = run.node_run(parent, thread.group_position)
        group = step.start_multiple_threads.group
        if step.HasField("cancellation"):
            classes = step.cancellation.classes
        elif group.HasField("deciding_thread") and (failed := run.node_run(run.thread(group.deciding_thread)).failures):
            classes = failed[-1].classes
        yield Raise(parent.thread_spec_name, step.node_name, step.node_name, classes)
        thread = parent


def _expired(at: At, batch: CollectCall) -> str | None:
    return next((clause for clause, test in batch.time_limits() if test is None or not _is_true(at, test)), None)


def _is_true(at: At, test: tree.Expression) -> bool:
    return evaluate(VariableAssignment(program=dump(tree.Encode(test, "bool"))), Scope(at.run, at.thread)).bool
