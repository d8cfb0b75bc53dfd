"""Takes a thread from one step to the next: through a session of programs, or along a failure edge."""

from collections.abc import Callable
from functools import partial
from typing import Final

from konik.api.pb.node_run_pb2 import (
    RESULT_AS_DECLARED,
    Continuation,
    Failure,
    ResultDoubt,
    Switch,
)
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow
from konik.statemachine.engines.python.live import timeouts
from konik.statemachine.engines.python.live.computations import slices
from konik.statemachine.engines.python.live.control import abort, blocks, discarding, failure_holds, handler_failures
from konik.statemachine.engines.python.live.history import node_runs, pruning
from konik.statemachine.engines.python.live.scheduling import threads
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator, evaluator
from konik.statemachine.engines.python.live.steps import STEPS, batches
from konik.statemachine.moves.handover import migration_plans
from konik.statemachine.moves.switch import attempts
from konik.statemachine.moves.switch import rules as switch_rules
from konik.statemachine.plan.compiled import NodePlan, ThreadPlan
from konik.statemachine.plan.dataflow import Preamble
from konik.statemachine.runs import failures, late_timers
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.starts import new_node_run
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp

_NO_HEADS: Final = frozenset[str]()


def leave(at: At, output: VariableValue | None) -> None:
    """Continues after a step that has succeeded."""
    clause = None
    if at.thread.HasField("pending_failure") and handler_failures.is_pending(at.run, at.thread):
        failure = at.thread.pending_failure
        # Nothing catches the handler's failure here, so raise it now. After a rescue, the code sees the handler's work.
        if handler_failures.may_keep_result(at) and _failure_sink(at.run, at.thread, at.plan, failure) is None:
            at.node_run.keeps_result = True
            fail(at, failure)
            return
        clause = _clause_for_pending(at)
    if at.plan.kind == Kind.WAIT_FOR_CHILD_WF:
        batches.on_child_result(at)
    waited_ms = _time_before_switch(at) if at.plan.kind == Kind.ENTRYPOINT else 0
    overslept_ms = late_timers.overslept_ms(at.run) if at.plan.kind == Kind.SLEEP else 0
    sink = at.plan.edges[0].sink
    continue_at(at.run, at.thread, sink, output, None, clause, waited_ms, at.node_run.task.doubt, overslept_ms)
    if at.plan.kind == Kind.EXTERNAL_EVENT:
        batches.on_left(at)


def _time_before_switch(at: At) -> int:
    """A branch begins when its group did, if a switch has put that group in the place of an earlier wait."""
    run, thread, round_ms = at.run, at.thread, at.run.wf_run.switched_round_ms
    if not round_ms or thread.parent_thread_id or not thread.group_position:
        return 0
    began_ms = milliseconds(run.node_run(run.threads[0], thread.group_position).arrival_time)
    return run.now_ms - began_ms if began_ms == round_ms < milliseconds(thread.start_time) else 0


def begin_round(run: Run, switch: Switch, waited_ms: int = 0) -> None:
    """Records a switch, and runs the new code from the head of its loop, as of `waited_ms` ago."""
    main, plan = run.threads[0], run.plan.entrypoint
    at = enter(run, main, plan.nodes[plan.entrypoint])
    at.node_run.switch.CopyFrom(switch)
    node_runs.complete(at)
    continue_at(run, main, switch.node_name, None, None, None, waited_ms)


def _clause_for_pending(at: At) -> str | None:
    clauses = at.run.plan.programs.clauses[at.thread.thread_spec_name]
    return flow.clause_for(clauses, at.plan, at.thread.pending_failure, is_cleanup=abort.is_cleanup(at))


def recover(at: At) -> bool:
    """Continues after a node that has failed. Returns False if no failure edge matches."""
    failure = at.node_run.failures[-1]
    sink = _failure_sink(at.run, at.thread, batches.failed_step(at), failure) or _sink_for_late_undo(at)
    if sink is None:
        return False
    catch(at, sink)
    return True


def _sink_for_late_undo(at: At) -> str | None:
    run = at.run
    if at.thread.number or run.wf_run.concurrent_handlers or not version.LATE_COMPENSATIONS.is_active(run.context.txn):
        return None
    if not (edges := flow.edges_for_late_undo(run.plan, at.plan)):
        return None
    with evaluator(run, 0) as programs:
        return flow.sink(edges, programs.is_true)


def is_between_steps(at: At) -> bool:
    """Returns whether the thread stands at a program whose failure it will catch. Other threads must wait for that.

    They would see half of the code's writes. After many such stops in a row, the code is taken for an endless loop.
    """
    run, thread, node_run = at.run, at.thread, at.node_run
    if at.plan.kind != Kind.NOP or not node_run.failures or node_run.turn or run.wf_run.HasField("rewind"):
        return False
    if not version.WHOLE_COMPUTATIONS.is_active(run.context.txn) or failure_holds.is_held(at):
        return False
    for position in range(node_run.id.position - 1, node_run.id.position - limits.STOPS_IN_A_ROW_MAX, -1):
        earlier = run.find_node_run(thread.number, position)
        if not position or earlier is None or not earlier.HasField("entrypoint"):  # That is also a program's type.
            return _failure_sink(run, thread, at.plan, node_run.failures[-1]) is not None
    return False


def catch(at: At, sink: str) -> None:
    """Continues at the program `sink` with the NodeRun's failure."""
    failure, caught = at.node_run.failures[-1], Failure()
    caught.CopyFrom(failure)
    failure.was_properly_handled = True
    at.node_run.keeps_result = False
    at.run.save_node_run(at.node_run)
    if at.thread.number == 0 and at.run.wf_run.aborted_handlers:
        at.run.wf_run.ClearField("aborted_handlers")
        at.run.save()
    if at.thread.HasField("output") and version.NO_RESULT_DURING_COMPENSATION.is_active(at.run.context.txn):
        threads.drop_result(at.thread)
        threads.save(at.run, at.thread)
    ends_batch = flow.gives_way(batches.failed_step(at)) and handler_failures.is_pending(at.run, at.thread)
    continue_at(at.run, at.thread, sink, None, caught, _clause_for_pending(at) if ends_batch else None)


def fail(at: At, failure: Failure) -> None:
    """Records the node's failure. If it is the thread's pending failure, that has now been raised."""
    if flow.gives_way(at.plan):
        failure = batches.outcome(at, failure)
    was_pending = failure == at.thread.pending_failure
    node_runs.fail(at, failure)
    if was_pending:
        is_of_handler = handler_failures.is_pending(at.run, at.thread)
        at.thread.ClearField("pending_failure")
        threads.save(at.run, at.thread)
        if is_of_handler:
            handler_failures.on_raised(at.run)
        if at.thread.number == 0:
            handler_failures.make_next_pending(at.run)


def _failure_sink(run: Run, thread: ThreadRun, node: NodePlan, failure: Failure) -> str | None:
    run.context.fuel += limits.FUEL_PER_PROGRAM * len(node.node.failure_edges)
    matching = flow.matching(node.node.failure_edges, failure)
    if not matching or not matching[0].only_if:
        return matching[0].sink_node_name if matching else None
    if thread.number == 0 and run.wf_run.concurrent_handlers:
        return None  # They can still register compensations. The scheduler stops them, and then asks again.
    with evaluator(run, thread.number) as programs:
        return flow.sink(matching, programs.is_true)


def continue_at(
    run: Run,
    thread: ThreadRun,
    name: str,
    output: VariableValue | None,
    caught: Failure | None,
    clause: str | None = None,
    waited_ms: int = 0,
    doubt: ResultDoubt = RESULT_AS_DECLARED,
    overslept_ms: int = 0,
) -> bool:
    """Runs the programs from node `name` on, until the thread stands at a new NodeRun.

    The programs read the last step's `output`, or the failure that was `caught`. Each round is one session, which ends
    in one of six ways:

    * It reaches a step. The step starts while the evaluator is still open, with new fuel, so that its arguments use the
      heap that is already loaded.
    * It reaches a step at which the run migrates. The evaluator belongs to the old version, so it is committed first.
      The new version's step starts with an evaluator of its own.
    * It reaches the head of a loop while a switch is pending. After a refusal, the next round passes that head.
    * A program fails. Its writes stay, as in Python, and the next round continues at the matching failure edge.
    * An abort or a limit stops it in the middle of a long computation.
    * It is about to leave the `try` body of `clause`, which is to catch the pending failure. That is raised now.

    A failure that is caught needs no NodeRun, so `try` in a loop does not fill the history. The program gets one only
    if something must be stored: its log lines, a failure that ends the thread or is to be held, or the position of a
    thread whose tenant is out of fuel. The scheduler then finds a failed NodeRun and calls `recover`. That also bounds
    this loop.

    Returns whether `Run.start_task` has started the step.
    """
    plan, number = run.thread_plan(thread), thread.number
    rule = None if number or waited_ms else switch_rules.covering(run.context, run.plan)
    heads = _NO_HEADS if rule is None else attempts.heads(run, rule)
    while True:
        with evaluator(run, number) as programs:
            programs.host.step_output, programs.host.failure, programs.host.waited_ms = output, caught, waited_ms
            programs.host.step_doubt = doubt
            programs.host.overslept_ms = overslept_ms
            node, failure = _session(run, thread, programs, plan, name, clause, heads)
            if clause is not None and failure is None and _has_left(run, thread, clause, node):
                break
            target = None
            if failure is None and run.migration is not None:
                target = migration_plans.target_of(run, thread, node, programs.logs.append, programs.has_record_keys)
            if failure is None and target is None and node.name not in heads:
                programs.refill()
                if (
                    node.kind == Kind.TASK
                    and run.start_task is not None
                    and run.start_task(run, thread, node, programs)
                ):
                    return True
                arrive(run, thread, node, waited_ms=waited_ms)
                return False
        if failure is None and rule is not None and node.name in heads:
            if (switch := attempts.at_head(run, rule, node.name)) is not None:
                begin_round(run, switch)
                return False
            name, heads = node.name, heads - {node.name}
            continue
        if failure is None:
            assert target is not None
            migration_plans.change_version(run, target.carryover)
            with evaluator(run, thread.number) as programs:
                programs.host.step_output, programs.host.failure, programs.host.step_doubt = output, caught, doubt
                arrive(run, thread, target.node, preamble=target.carryover.preamble)
            return False
        if run.slice is not None and run.slice.is_stopped:
            at = enter(run, thread, node)
            programs.move_logs_to(at.node_run)
            at.node_run.was_stopped = True
            fail(at, failure)
            return False
        sink = _failure_sink(run, thread, node, failure)
        is_stored = programs.logs or failure_holds.is_wanted(run, thread, node, failure)
        if sink is None or is_stored or not slices.may_catch(run, number):
            at = enter(run, thread, node)
            programs.move_logs_to(at.node_run)
            node_runs.fail(at, failure)
            return False
        run.context.fuel += limits.FUEL_PER_WAKEUP
        failures.shorten(failure, run.plan)
        name, output, caught, clause = sink, None, failure, None
        overslept_ms = 0
    assert clause is not None
    at = enter(run, thread, plan.nodes[clause])
    fail(at, thread.pending_failure)
    catch(at, clause)
    return False


def _has_left(run: Run, thread: ThreadRun, clause: str, node: NodePlan) -> bool:
    return not run.plan.programs.clauses[thread.thread_spec_name].guards(clause, node.name)


def _is_outside(names: frozenset[str], name: str) -> bool:
    return name not in names


def _session(
    run: Run,
    thread: ThreadRun,
    programs: Evaluator,
    plan: ThreadPlan,
    name: str,
    clause: str | None,
    heads: frozenset[str],
) -> tuple[NodePlan, Failure | None]:
    """Runs consecutive programs. Returns the node at which they stop, and its failure if it is one that has failed."""
    if (node := plan.nodes[name]).kind != Kind.NOP:
        return node, None
    guards = None if clause is None else partial(run.plan.programs.clauses[thread.thread_spec_name].guards, clause)
    if heads:  # There are none while a failure is pending, so there is no clause either.
        guards = partial(_is_outside, heads)
    is_discarded = thread.aborted and discarding.is_discarded(run, thread)
    work = partial(flow.advance, plan.nodes, node, guards, is_discarded)
    given = run.plan.programs, plan.name, name, clause, heads, is_discarded, run.wf_run.masked
    node, failure, logger = slices.compute(run, thread, programs, work, given)
    if failure is None and logger is not None:
        at = enter(run, thread, logger)
        programs.move_logs_to(at.node_run)
        node_runs.complete(at)
    return node, failure


def enter(run: Run, thread: ThreadRun, node: NodePlan) -> At:
    """Moves the thread to a new NodeRun, and starts nothing."""
    run.context.fuel += limits.FUEL_PER_NODE
    thread.current_node_position += 1
    threads.save(run, thread)
    if run.plan.steps_kept:
        pruning.on_step(run, thread)
    node_run = new_node_run(run, thread, node)
    if run.wf_run.greatest_threadrun_number or run.wf_run.repairs_made:
        recording.set_sequence(run, node_run)
    return At(run, thread, node_run, node)


def arrive(
    run: Run,
    thread: ThreadRun,
    node: NodePlan,
    start: Callable[[At], None] | None = None,
    preamble: Preamble | None = None,
    waited_ms: int = 0,
) -> None:
    """Starts a step at a new NodeRun, or fails it. `start` replaces the usual way to start it.

    A wait that replaces one of an earlier version begins `waited_ms` ago. An open evaluator must have that time.
    """
    if run.may_have_blocks and not _has_permits(run, thread, node, preamble):
        return
    at = enter(run, thread, node)
    with evaluator(run, thread.number) as programs:
        if waited_ms:
            at.waited_ms = programs.host.waited_ms = waited_ms
            set_timestamp(at.node_run.arrival_time, run.now_ms - waited_ms)
        try:
            if preamble is not None:
                programs.run_preamble(preamble)
            if thread.is_unwinding:
                failure_holds.on_step_while_unwinding(at)
            admit(at)
            (start or STEPS[node.kind].arrive)(at)
        except failures.NODE_ERRORS as error:
            fail(at, failures.of(error, run.plan))
        programs.move_logs_to(at.node_run)
    run.save_node_run(at.node_run)


def _has_permits(run: Run, thread: ThreadRun, node: NodePlan, preamble: Preamble | None) -> bool:
    """Returns whether the step may start. Otherwise the thread now stands at another NodeRun."""
    try:
        if blocks.may_start(run, thread, node):
            return True
        if preamble is not None:
            with evaluator(run, thread.number) as programs:
                programs.run_preamble(preamble)
    except failures.NODE_ERRORS as error:
        fail(enter(run, thread, node), failures.of(error, run.plan))
    else:
        postpone(
            run,
            thread,
            Continuation(node_name=node.name, computed_at=recording.next_sequence(run), awaits_permits=True),
        )
    return False


def postpone(run: Run, thread: ThreadRun, continuation: Continuation) -> None:
    """Moves the thread to a NodeRun of its ENTRYPOINT, from which it continues with that step (`continuations.py`)."""
    plan = run.thread_plan(thread)
    enter(run, thread, plan.nodes[plan.entrypoint]).node_run.continuation.CopyFrom(continuation)


def admit(at: At) -> None:
    """Starts the node's timer, or raises the failure that keeps the step from starting.

    A node that already has children is cancelled instead: one that waits for a child workflow, or a rescued group.
    """
    try:
        if (pending := abort.due_at(at)) is not None:
            raise NodeFailed(pending)
        if at.plan.has_time_limit:
            timeouts.start(at)
    except NodeFailed as error:
        if at.plan.kind != Kind.WAIT_FOR_CHILD_WF and not at.node_run.start_multiple_threads.HasField("group"):
            raise
        at.node_run.cancellation.CopyFrom(error.failure)
