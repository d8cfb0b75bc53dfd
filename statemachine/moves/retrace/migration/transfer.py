"""Carries out a move that was judged right or accepted."""

from itertools import islice

from konik.api.pb.enums_pb2 import ERROR, RUNNING
from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.retracing_pb2 import TraceCursor
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live import paused_threads
from konik.statemachine.engines.python.live.control import abort, deadline, failure_holds
from konik.statemachine.engines.python.live.repairs import rescue
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.moves.handover import unchecked
from konik.statemachine.moves.retrace import installation
from konik.statemachine.moves.retrace.failures import cleanups, held_failures
from konik.statemachine.moves.retrace.migration import failed_compensations
from konik.statemachine.moves.retrace.migration.comparison import VersionComparison
from konik.statemachine.moves.retrace.migration.identity import IdentityComparison
from konik.statemachine.moves.retrace.tracing import history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.runs import repairs
from konik.statemachine.runs.events import open_batches
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage import keys


def move_unchecked(run: Run, plan: Plan) -> None:
    """A handover refuses another deadline around a step that has started, so the holds of children keep their times."""
    old_hold_ms = run.plan.hold_ms
    unchecked.hand_over(run, plan, is_dry=False)
    steps, _ = held_failures.all_held(run)
    for held in steps:
        if failure_holds.will_be_caught(held.run, held.thread, held.plan, held.node_run.failures[-1]):
            failure_holds.lift(held)
            wakeups.wake(held.run, held.thread.number)
        elif held.run is run:
            installation.retime_hold(held, old_hold_ms)


def move(compared: VersionComparison) -> None:
    run, new, present = compared.run, compared.new, compared.present()
    cursors: dict[int, TraceCursor] = {each.number: new.cursors[each.number] for each in present}
    lasts = [history.last_record(run, thread) for thread in present]
    is_retry = new.plan.spec.id == run.wf_run.wf_spec_id
    repair = Repair(kind=Repair.RESCUE) if is_retry else Repair(kind=Repair.MIGRATION, wf_spec_id=new.plan.spec.id)
    outcomes.keep_intact_inputs(run)
    repairs.record(run, lasts[0].node_run, repair)
    is_overdue = held_failures.becomes_overdue(compared.own, new)
    caught = [held for _, held in held_failures.newly_caught(lasts, compared.own, new)]
    retimed = held_failures.of_children_with_new_times(lasts, compared.own, new)
    undisturbed = {last.thread.number for last in lasts if _must_not_wake(last, cursors[last.thread.number])}
    for last in lasts:
        if flow.gives_way(last.plan) and not new.batch_size(cursors[last.thread.number]):
            open_batches.close(last)
        if cursors[last.thread.number].HasField("cut"):
            installation.abandon(last, cursors[last.thread.number].cut)
    continuing = [thread for thread in present if cursors[thread.number].HasField("cut")]
    is_whole = version.WHOLE_REQUESTS.is_active(run.context.txn)
    # Live threads drop their temporaries when they end, but a failed run that continues may resume these.
    if is_whole and not (continuing and run.wf_run.status == ERROR):
        for thread in (each for each in present[1:] if each.status in TERMINAL):
            new.forget_temporaries(thread)
    new.finish()
    failed_compensations.change(run, compared.progress)
    installation.install(new, present)
    if isinstance(compared, IdentityComparison):
        compared.keep_seeds()
    # A hold looks at the NodeRuns above it, and the abandoned one of a handler's parent is still of the old version.
    has_holds = (run.wf_run.threads_held or retimed) and is_whole
    early = [thread for thread in continuing if thread.number == 0 and has_holds]
    _continue(run, early, cursors)
    installation.carry_over(lasts, compared.own, new)
    for held in retimed:
        installation.retime_hold(held, held.run.plan.hold_ms)
    for held in caught:
        failure_holds.lift(history.last_record(held.run, held.thread))
        if held.run is not run:
            wakeups.wake(held.run, held.thread.number)
    _continue(run, continuing[len(early) :], cursors)
    if continuing and run.wf_run.status == ERROR:
        rescue.resume(run, continuing)
    elif run.wf_run.status == ERROR:
        installation.change_retention(run, compared.own.plan)
    for thread in present:
        # A paused thread is woken when it resumes, in the order that it has had so far.
        if thread.status == RUNNING and thread.number not in undisturbed:
            wakeups.wake(run, thread.number)
    # Handlers and pauses can keep thread 0 from noticing the run's deadline, so it needs a timer of its own.
    if run.wf_run.status not in TERMINAL and (len(present) > 1 or run.threads[0].halt_reasons):
        deadline.watch(run, is_overdue=is_overdue)


def _continue(run: Run, threads: list[ThreadRun], cursors: dict[int, TraceCursor]) -> None:
    for thread in threads:
        installation.continue_thread(run, thread, cursors[thread.number])
        cleanups.mark(history.last_record(run, thread), cursors[thread.number].cut)


# Legacy: the behaviour and the data of earlier versions.


def _must_not_wake(last: PastStep, cursor: TraceCursor) -> bool:
    """A needless wake-up is harmless, except in some states that version 2 has left."""
    is_kept = not cursor.HasField("cut") and not cursor.replaces
    if not is_kept or not version.WHOLE_REQUESTS.is_active(last.run.context.txn):
        return False
    return _has_put_off_condition(last) or paused_threads.precedes_turns(last) or abort.may_reach_children_twice(last)


def _has_put_off_condition(last: PastStep) -> bool:
    """If a handler has woken a condition under version 2, it watches nothing, and is tested when that handler ends."""
    run, number = last.run, last.thread.number
    if last.plan.kind != Kind.WAIT_FOR_CONDITION or version.ORDERED_TURNS.is_in(run.wf_run.machine_version):
        return False
    if last.node_run.turn or not wakeups.contains(run, wakeups.INTERRUPTED, number):
        return False
    found = run.context.scan(run.prefix + wakeups.WATCHING, keys.after(run.prefix + wakeups.WATCHING_ALL))
    watchers = [keys.last_number(key) for key, _ in islice(found, limits.THREADS_SHOWN_MAX)]
    return number not in watchers and len(watchers) < limits.THREADS_SHOWN_MAX
