"""Finds out whether the code reads a value that an operator has set.

The value stays with its name. If that is gone, it passes to the only variable that the same statements now use.
"""

from collections.abc import Iterator

from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.moves.analysis import pairing
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import local_name
from konik.statemachine.runs.wf_runs import Run


def overwritten(name: str, text: str) -> Finding:
    return Finding(kind=Verdict.DIFFERS, text=text, consent=f"overwrite:{name}")


def needed(plan: Plan, thread_spec: str, node: str, *, starts: bool) -> set[str]:
    """Returns the names whose values the code may read from a step on. One that `starts` computes its arguments."""
    flow, kind = plan.programs.dataflow_of(thread_spec), plan.threads[thread_spec].nodes[node].kind
    if flow is None or kind == Kind.NOP:
        return set(plan.entrypoint.variables)
    # A condition is evaluated again while it waits, so it always reads the current values.
    return {*flow.live_during(node), *(flow.sources(node) if starts or kind == Kind.WAIT_FOR_CONDITION else ())}


def passed_on(last: PastStep, names: list[str]) -> set[str]:
    """Returns the variables with whose earlier values a helper function, a group or a child workflow is working."""
    if (flow := last.run.plan.programs.dataflow_of(last.thread.thread_spec_name)) is None or last.plan.kind == Kind.NOP:
        return set()
    of_helpers = list(filter(local_name, flow.live(last.plan.name)))
    found = {name for name in names if flow.copies(last.plan.name, name, of_helpers)}
    for node in last.run.thread_plan(last.thread).nodes.values() if last.plan.traits.has_children else ():
        # A child workflow gets its arguments from the step that starts it, which precedes the wait.
        if node is last.plan or (node.kind == Kind.RUN_CHILD_WF and node.edges[0].sink == last.plan.name):
            found |= flow.sources(node.name).intersection(names)
    return found


def compare(own: Tracer, new: Tracer, assigned: str) -> Iterator[Finding]:
    """At a `set` in the history: the new code must read the variable too, and hold no further copy of its old value."""
    run = own.run
    old_name, name = (recording.name_in(each.plan, run, assigned) for each in (own, new))
    if own.plan.programs.usages.name_in(new.plan.programs.usages, old_name) != name:
        raise Untraceable(f"an operator has set `{old_name}`, and the new code gives that name to another variable")
    types = own.session.inferred_type(old_name), new.session.inferred_type(name)
    if None not in types and types[0] != types[1]:
        raise Untraceable(f"the value that was set for `{name}` would lose its type; annotate `{name}`, and migrate")
    for number in sorted(new.cursors):
        run.context.fuel += limits.FUEL_PER_WAKEUP
        before, after = own.cursors[number], new.cursors[number]
        starts = after.state != TraceCursor.AT_STEP or bool(run.node_run(run.thread(number), after.position).failures)
        had = _uses(own.plan, before.thread_spec, after.cut.own_node or before.node, old_name, starts)
        is_read, copies = _uses(new.plan, after.thread_spec, after.node, name, starts)
        # The old code does not read the value either, so the move changes nothing for it.
        if number == 0 and not had[0]:
            return
        if (number == 0 and not is_read) or copies > had[1]:
            yield _ignored(old_name)


def _uses(plan: Plan, thread_spec: str, node: str, name: str, starts: bool) -> tuple[bool, int]:
    names, flow = needed(plan, thread_spec, node, starts=starts), plan.programs.dataflow_of(thread_spec)
    return name in names, 0 if flow is None else len(flow.copies(node, name, names))


def after_handover(run: Run, plan: Plan) -> list[Finding]:
    """Like `compare`, at the present step. A handover keeps the names, and makes no copies."""
    if not version.FAITHFUL_REPAIRS.is_active(run.context.txn) or not (assigned := recording.assigned_since(run, 0)):
        return []
    step = run.node_run(run.threads[0])
    target, starts = pairing.counterpart(run.plan, step.node_name, plan).name, bool(step.failures)
    unread = needed(run.plan, step.thread_spec_name, step.node_name, starts=starts)
    unread -= needed(plan, plan.entrypoint.name, target, starts=starts)
    return [_ignored(name) for name in sorted(unread & {recording.name_in(run.plan, run, each) for each in assigned})]


def _ignored(name: str) -> Finding:
    return overwritten(name, f"an operator has set `{name}`, and the new code would use another value in its place")
