"""Switches a run that stands at the first wait of a round, as if it had switched when that round began.

The wait is given up before anything has reached it. The new one, or each branch of a `first`, has its start time.

Such a first wait is a sleep, an event, a `wait_until`, or a `first` of those. The run finishes the round instead if
something has already reached the wait, if the new wait needs another permit, or if a handler or `set` has changed its
key, its duration or the loop's condition. If a new sleep in `first`, or a timeout of the wait, is already over, only an
event that was sent before its end wins. A later event is left to the next wait.

The wait may be in a helper function that first assigns its own variables. The run finishes the round if a handler or
`set` has changed an argument of that call.
"""

from collections.abc import Sequence
from typing import Final

from konik.api.pb.enums_pb2 import RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.repairs_pb2 import Verdict
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import messages
from konik.statemachine.context import Context
from konik.statemachine.engines.python.kernel import flow, requests
from konik.statemachine.engines.python.live import transitions
from konik.statemachine.engines.python.live.control import termination
from konik.statemachine.engines.python.live.history import node_runs
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.engines.python.live.steps import waits
from konik.statemachine.moves import adoption
from konik.statemachine.moves.switch import attempts, plans, rules
from konik.statemachine.moves.switch.drafts import CannotSwitch, DraftHeap
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.runs import failures, run_actions, wf_runs
from konik.statemachine.runs.events import uuid_keys
from konik.statemachine.runs.node_type import At, current_node
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.encoding import milliseconds

_OUTDATED: Final = "a value that decides its wait has changed since the round began"


def try_again(run: Run) -> None:
    """Call it when a run that could not switch is waiting. A pause or a handler may have been the only reason."""
    run.context.send(_on_waiting, run.wf_run.id)


@messages.on("SwitchAtFirstWait", WfRunId)
def _on_waiting(context: Context, id: WfRunId) -> None:
    if (run := wf_runs.find(context, id)) is None:
        return
    if (rule := rules.covering(context, run.plan)) is not None:
        verdict = switch(run, rules.target(context, rule), rule.accept)
        if verdict is not None and verdict.moves:
            run_actions.on_switched(run, rule)
    else:
        run.wf_run.ClearField("pending_switch")
        run.save()


def switch(run: Run, plan: Plan, accept: Sequence[str]) -> Verdict | None:
    """Returns None if the run does not stand at such a wait."""
    at, loops = current_node(run, run.threads[0]), plans.followed(run.context, run.plan, plan).loops
    # Nested loops can begin with the same wait, and the run need not be in the first round of the inner one.
    head = next((head for head, each in reversed(loops.items()) if each.carry and at.plan.name in each.carry.waits), "")
    if not head or not _is_undecided(at):
        return None
    branches = [current_node(run, run.thread(each)) for each in at.node_run.start_multiple_threads.child_thread_ids]
    if not _is_untouched(at, branches):
        return None
    start_ms = milliseconds(at.node_run.arrival_time)
    verdict, trial = attempts.prepare(run, plan, head, accept, start_ms)
    if trial is not None:
        try:
            _require_same_start(at, branches, trial)
        except CannotSwitch as reason:
            verdict = attempts.refusal(reason)
    if not verdict.moves:
        attempts.note_refusal(run, plan, verdict, accept)
        return verdict
    waited_ms = _give_up(at, branches)
    prepared = attempts.prepare(run, plan, head, accept, start_ms)[1]  # The branches have left the heap since.
    assert prepared is not None, "giving up a wait has prevented the switch"
    transitions.begin_round(run, attempts.apply(run, prepared), waited_ms)
    wakeups.wake(run, 0)
    return verdict


def _is_undecided(at: At) -> bool:
    node_run, due_ms = at.node_run, node_runs.due_ms(at.node_run)
    is_ending = node_run.turn or node_run.HasField("cancellation") or at.thread.HasField("pending_failure")
    return node_run.status == RUNNING and not is_ending and (due_ms is None or due_ms > at.run.now_ms)


def _is_untouched(at: At, branches: Sequence[At]) -> bool:
    """Returns whether nothing has reached the wait, or any wait of its branches."""
    if branches:
        group = at.node_run.start_multiple_threads.group
        are_at_first_step = len(branches) == group.count and all(each.node_run.id.position == 1 for each in branches)
        return are_at_first_step and all(_is_undecided(each) and _is_untouched(each, ()) for each in branches)
    if at.plan.kind == Kind.SLEEP:
        return milliseconds(at.node_run.sleep.maturation_time) > at.run.now_ms
    return at.plan.traits.is_pure_wait and (at.plan.kind != Kind.EXTERNAL_EVENT or waits.is_unanswered(at))


def _require_same_start(at: At, branches: Sequence[At], trial: attempts.Prepared) -> None:
    """The start of the round runs again. Raises CannotSwitch if a handler or an operator has changed what it does."""
    run, ms = at.run, trial.origin.time_ms
    if any(each.thread.halt_reasons for each in (at, *branches)):
        raise CannotSwitch("it is paused")
    own = DraftHeap(run, {name: each.value for name, each in trial.old_inputs.items()}, ms)
    step, again = _first_step(own, run.plan, trial.origin.head)
    live = ProbingSession(run.plan.programs.module, RunHost(run))
    is_same = all(again.show(0, name) == live.show(0, name) for name in list(again.assignments))
    run.context.fuel += live.meter.used
    if step != at.plan.name or not is_same or not all(map(_has_current_arguments, (at, *branches))):
        raise CannotSwitch(_OUTDATED)
    if _first_step(trial.draft, trial.plan, trial.carry.target)[0] != trial.carry.waits.get(step, ""):
        raise CannotSwitch("the new code would not have started its present round with that wait", trial.carry.place)


def _first_step(draft: DraftHeap, plan: Plan, head: str) -> tuple[str | None, ProbingSession]:
    """Runs the start of a round in the draft. Returns the step that it reaches, or None if the code fails."""
    nodes, session = (
        plan.entrypoint.nodes,
        ProbingSession(plan.programs.module, draft, plan.entrypoint.spec.temporaries),
    )
    programs = draft.evaluator(plan, session)
    step, failure, _ = flow.advance(nodes, nodes[head], None, False, programs)
    failure = failure or requests.of(step, programs, draft.now_ms()).failure
    draft.run.context.fuel += session.meter.used
    return None if failure else step.name, session


def _has_current_arguments(at: At) -> bool:
    node_run, ms = at.node_run, milliseconds(at.node_run.arrival_time)
    with evaluator(at.run, at.thread.number) as programs:
        programs.host.waited_ms = at.run.now_ms - ms
        request = requests.of(at.plan, programs, ms)
        if request.failure is not None:
            return False
        key = requests.value(at.plan.node.external_event.correlation_key, programs).str
    sleep_end_ms = milliseconds(node_run.sleep.maturation_time) + node_run.sleep.shortened_ms
    times = filter(None, (milliseconds(node_run.deadline), milliseconds(node_run.timeout), sleep_end_ms))
    is_same_key = uuid_keys.is_awaited(at.run.context, node_run, key)
    return is_same_key and list(times) == [each.due_ms for each in request.alarms]


def _give_up(at: At, branches: Sequence[At]) -> int:
    """The branches end like those that lose a race. Returns for how many milliseconds the wait has lasted."""
    run = at.run
    for each in branches:
        each.thread.aborted = each.thread.aborted_by_parent = True
        termination.end_thread(run, each.thread, failures.aborted("the run has switched to another version"))
        at.node_run.start_multiple_threads.group.failed += 1
        with evaluator(run, each.thread.number) as programs:
            programs.forget(list(run.thread_plan(each.thread).spec.temporaries))
    return adoption.give_up(at)
