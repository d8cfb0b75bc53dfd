"""Continues a run from an earlier step of thread 0, with the heap that it had there.

What handlers and operators have changed since is retraced on top of that heap. Anything that the rewind would lose
needs a consent. If the present step cannot stop at once, or compensations are owed, the finished trace waits in the
run's workspace. The step is cancelled, and the thread unwinds the compensations that it has registered since. The
installation after that cannot fail. A move in the meantime replaces the waiting trace with that of the new code.
"""

from collections.abc import Iterable, Iterator, MutableSequence
from contextlib import contextmanager, nullcontext
from hashlib import blake2b
from typing import NamedTuple, TypeVar

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, TASK_RUNNING
from konik.api.pb.node_run_pb2 import Repair
from konik.api.pb.repairs_pb2 import Finding, RepairAction, RepairResult
from konik.api.pb.retracing_pb2 import KeptRepair, RetracingProgress, TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import PendingSwitch, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow, requests
from konik.statemachine.engines.python.live import timeouts, transitions
from konik.statemachine.engines.python.live.control import (
    abort,
    deadline,
    failure_holds,
    handler_failures,
    interrupts,
    locks,
    pause,
)
from konik.statemachine.engines.python.live.repairs.recomputation import Recomputation
from konik.statemachine.engines.python.live.scheduling import threads, wakeups
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.engines.python.live.steps import child_wf, task
from konik.statemachine.moves.retrace import installation
from konik.statemachine.moves.retrace.steps import losses, matching
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes, passes, readers, workspace
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.passes import Pass
from konik.statemachine.moves.retrace.tracing.tracer import BEFORE_STEP, Tracer
from konik.statemachine.moves.retrace.tracing.workspace import Workspace
from konik.statemachine.moves.switch import rules as switch_rules
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import CLOCK, local_name
from konik.statemachine.plan.labels import label
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.rejection import Rejection, failed_precondition, invalid
from konik.statemachine.runs import failures, repairs, wf_runs
from konik.statemachine.runs.incidents import membership, steps
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.tasks.task_runs import OPEN
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL, Run
from konik.statemachine.values.errors import shortened

T = TypeVar("T")


class _Rewinding(Pass):
    """The second tracer stops before the step at `progress.target`, and after that follows only handlers."""

    def __init__(self, run: Run, space: Workspace, plan: Plan) -> None:
        super().__init__(run, space, plan, plan)
        self._plan = plan
        self.own, self.earlier = self.tracers

    def on_record(self, record: PastStep) -> None:
        progress, was_past_step = self.progress, self._is_past_step
        # A handler that ran after the target step is not undone, so its changes count as made from outside.
        if was_past_step and self.earlier.cursor(record.thread) is not None and record.thread.number:
            with self._outside_change():
                self._follow(record)
            return
        self._follow(record)
        if was_past_step:
            _add(progress.changed_by_body, self.own.session.assignments if not record.is_a_note else ())
        elif self._is_past_step:
            self._changed()
        if self._is_past_step and not record.node_run.HasField("abandoned"):
            _add(progress.findings, losses.of(record))
        if was_past_step and record.thread.number == 0 and record.plan.traits.is_step:
            _add(progress.findings, self._released_locks(record))

    def _released_locks(self, later: PastStep) -> Iterator[Finding]:
        run, step = self.run, self.earlier.node(self.earlier.cursors[0])
        for name in sorted(locks.around(run, step) - locks.around(run, later.plan)):
            if locks.has_relied_on(run, later.thread, name, self.progress.target - 1):
                text = f"it has released the lock {name} since, so what it read earlier in that block may be stale"
                yield Finding(text=text, consent=f"stale:{name}")

    def on_repair(self, repair: KeptRepair) -> None:
        with self._outside_change() if self._is_past_step else nullcontext():
            super().on_repair(repair)

    @property
    def _is_past_step(self) -> bool:
        return self.own.is_faithful and 0 in self.earlier.cursors and self.earlier.cursors[0].HasField("cut")

    @contextmanager
    def _outside_change(self) -> Iterator[None]:
        """Attributes the changes so far to the body, and those inside the block to a handler or an operator."""
        _add(self.progress.changed_by_body, self._changed())
        self.own.session.count_again()
        yield
        _add(self.progress.changed_from_outside, [*self.own.session.assignments, *self._changed()])

    def _changed(self) -> list[str]:
        """Returns the variables of the run's own trace whose values have changed since the last call."""
        digests, last = _digests(self.own, self._plan.entrypoint.variables), self.progress.digests
        names = [name for name in digests if digests[name] != last[name]]
        last.update(digests)
        return names

    def _follow(self, record: PastStep) -> None:
        try:
            before = matching.follow(self.own, record)
        except Untraceable as error:
            raise passes.as_own(error) from None
        main = self.earlier.cursor(self.run.threads[0])
        assert main is not None
        # Marking the target as abandoned makes the second tracer run the code before it, and stop there.
        if record.thread.number == 0 and record.position == self.progress.target and not record.is_abandoned:
            record.is_abandoned, main.cut.position = True, record.position
        elif record.thread.number == 0 and main.HasField("cut"):
            return
        try:
            matching.follow(self.earlier, record, before.request)
        except Untraceable as error:
            raise Untraceable("a handler that has run since would have taken other steps", error.place) from None
        if record.thread.number == 0 and main.HasField("cut"):
            main.cut.digests.update(self._shared_digests())

    def _shared_digests(self) -> dict[str, bytes]:
        """Digests the values that a handler can change. A helper's parameter can be the same object as a variable."""
        body = self._plan.entrypoint
        of_helpers = filter(local_name, body.spec.temporaries if self.own.is_faithful else ())
        return _digests(self.earlier, (*body.variables, *of_helpers)) if body.interrupts else {}

    def conclude(self) -> None:
        """Checks that the step can start again, and notes the variables from which its arguments must be recomputed."""
        main = self.earlier.cursors.get(0)
        if main is None or not main.HasField("cut") or main.state != BEFORE_STEP:
            raise Untraceable("that step was abandoned by an earlier repair, or is not in its present version")
        step, now_ms = self.earlier.node(main), self.run.now_ms
        alarms = requests.of(step, self.earlier.evaluator(0), now_ms, is_refused=True).alarms
        if any(each.due_ms <= now_ms for each in alarms):
            raise Untraceable("the time limit around that step has passed", findings.place_of(step))
        main.cut.changed.extend(
            name for name, digest in self._shared_digests().items() if digest != main.cut.digests[name]
        )
        if self.own.is_faithful:
            self._find_overwritten(main)
            if step.kind == Kind.SLEEP:
                self._restart_sleep(main)
        self.earlier.finish()
        self.earlier.session.skip_draws()

    def _find_overwritten(self, main: TraceCursor) -> None:
        run, progress = self.run, self.progress
        target = run.node_run(run.threads[0], progress.target)
        _add(main.cut.changed, target.recomputed_from)
        changed = [*main.cut.changed, *recording.assigned_since(run, target.sequence)]
        again = Recomputation(run, self._plan, main.thread_spec, main.node, changed)
        for name in () if again.is_possible(0, self.earlier.reader()) else again.names:
            name = local_name(name) or name
            progress.findings.append(readers.overwritten(name, f"the step would get the earlier value of `{name}`"))
        for name in sorted({*progress.changed_by_body, *self._changed()}.intersection(progress.changed_from_outside)):
            text = f"the repeated code changes `{name}`, which an operator or a handler has set since"
            progress.findings.append(readers.overwritten(name, text))

    def _restart_sleep(self, main: TraceCursor) -> None:
        """The code before a sleep of a computed length has saved its end."""
        again = Recomputation(self.run, self._plan, main.thread_spec, main.node, [CLOCK])
        if again.is_possible(0, self.earlier.reader()):
            _add(main.cut.changed, [CLOCK])
        else:
            text = "the length of the sleep cannot be computed again, so it would keep its earlier end"
            self.progress.findings.append(Finding(text=text, consent="timing:sleep"))


def _add(found: MutableSequence[T], items: Iterable[T]) -> None:
    for item in items:
        if item not in found:
            found.append(item)


def _digests(tracer: Tracer, names: Iterable[str]) -> dict[str, bytes]:
    reader, found = tracer.reader(), {}
    for name in names:
        shown = reader.show(0, name) or VariableValue()
        found[name] = blake2b(shown.SerializeToString(deterministic=True), digest_size=16).digest()
        passes.require_fuel(reader)
    tracer.run.context.fuel += reader.meter.used
    return found


def rewind(run: Run, request: RepairAction.Rewind, fuel: int) -> RepairResult:
    """Does one slice. Raises INVALID_ARGUMENT or FAILED_PRECONDITION."""
    _check_run(run)
    space = workspace.for_command(run, request)
    space.progress.target = space.progress.target or _target(run, request)
    try:
        rewinding = _Rewinding(run, space, run.plan)
        if not rewinding.advance(fuel):
            space.store(run)
            return rewinding.unfinished()
        passes.check(rewinding.own, rewinding.present())
        rewinding.conclude()
        kept_count, owed = _compensations(rewinding)
    except Untraceable as reason:
        raise _refusal(f"{reason.text} {reason.place}".rstrip()) from None
    if owed and not request.compensate:
        raise _refusal(f"it owes {owed}; rewind with `compensate` to undo that first")
    if lost := [each for each in space.progress.findings if each.consent not in request.accept]:
        consents = " and ".join(dict.fromkeys(each.consent for each in lost))
        raise _refusal(f"{'; '.join(each.text for each in lost)}. To rewind anyway, accept {consents}")
    _begin(rewinding, kept_count, has_owed=bool(owed))
    return RepairResult(is_done=True, steps=space.progress.steps)


def _refusal(reason: str) -> Rejection:
    return failed_precondition(f"the run cannot be rewound: {reason}")


def _check_run(run: Run) -> None:
    wf_run, main = run.wf_run, run.threads[0]
    has_ended = wf_run.status in TERMINAL
    obstacles = {
        "it has completed": wf_run.status == COMPLETED,
        "it was aborted or terminated": was_stopped(run),
        "it has failed as the child of another run; rewind the parent": has_ended and wf_runs.awaiting_parent(run),
        "it is already being rewound": wf_run.HasField("rewind"),
        "it has a migration plan": run.migration is not None,
        "it is being aborted": not has_ended and (abort.is_pending(main) or main.aborted and _is_cleaning_up(run)),
        "a handler is running; try again when it has finished": interrupts.handlers(run),
        "a handler has failed, and the workflow has not raised that yet": handler_failures.first(run),
    }
    if reason := next((reason for reason, applies in obstacles.items() if applies), None):
        raise _refusal(reason)


def was_stopped(run: Run) -> bool:
    """Returns whether the run has ended on request. No repair overrules that."""
    return not {"Aborted", "Terminated"}.isdisjoint(run.wf_run.failure.classes)


def _is_cleaning_up(run: Run) -> bool:
    return abort.is_cleanup(history.last_record(run, run.threads[0]))


def _target(run: Run, request: RepairAction.Rewind) -> int:
    """Returns the position of the step. That of a child workflow is where the child is started."""
    main = run.threads[0]
    try:
        if request.HasField("step"):
            found = _latest(run, request.step)
        elif 0 < request.position <= history.first_position(run):
            raise history.too_early(run)
        elif 0 < request.position <= main.current_node_position:
            found = history.record(run, main, request.position)
        else:
            raise invalid(f"the run has no step {request.position}; its last one is {main.current_node_position}")
    except Untraceable as reason:
        raise _refusal(reason.text) from None
    if not _is_step(found):
        raise invalid(f"position {found.position} is no step that the workflow's code has asked for")
    if _is_inside_batch(found):
        raise _refusal(f"position {found.position} is inside a batch of events; rewind to the batch's first wait")
    # A child workflow takes two records, the start and then the wait, and must be started again.
    return found.position - (found.plan.kind == Kind.WAIT_FOR_CHILD_WF)


def _is_step(record: PastStep) -> bool:
    return record.plan.traits.does_work and not record.plan.node.compensates


def _is_inside_batch(record: PastStep) -> bool:
    """The code would have events there that may have returned to their queue, and that cannot return any more."""
    return flow.gives_way(record.plan) and version.RETURNED_BATCHES.is_active(record.run.context.txn)


def _latest(run: Run, name: str) -> PastStep:
    main, seen = run.threads[0], set[str]()
    position = main.current_node_position
    for _ in range(limits.STEPS_SEARCHED_MAX):
        if position <= history.first_position(run):
            known = ", ".join(sorted(seen)) or "none"
            raise invalid(
                f"the run has taken no step {shortened(name)} outside branches and handlers; it has taken {known}"
            )
        found = history.record(run, main, position)
        run.context.fuel += limits.FUEL_PER_WAKEUP
        if _is_step(found) and not _is_inside_batch(found):
            step = steps.describe(run.context, found.node_run)
            if name in (step.name, step.label, label(found.plan.node).name):
                return found
            seen.add(step.name or label(found.plan.node).name)
        position = min(position, found.node_run.continuation.replaces_from or position) - 1
    raise invalid(f"{shortened(name)} is not among the last {limits.STEPS_SEARCHED_MAX:,} steps; give its position")


def _compensations(rewinding: _Rewinding) -> tuple[int, str]:
    """Returns how many entries of thread 0's stack stay, and describes what must be undone."""
    run, own, earlier = rewinding.run, rewinding.own, rewinding.earlier
    reader, earlier_reader = own.reader(), earlier.reader()
    now, then = own.compensations(reader, 0), earlier.compensations(earlier_reader, 0)
    if now[: len(then)] != then:
        raise Untraceable(
            "compensations that must stay pending at that step have run, or a handler has added some since"
        )
    owed = now[len(then) :]
    for thread in rewinding.present()[1:]:
        owed += own.compensations(reader, thread.number)
    run.context.fuel += reader.meter.used + earlier_reader.meter.used
    described = [f"the compensation {name}" for name in dict.fromkeys(each[0].str for each in owed if each and each[0])]
    lasts = (history.last_record(run, thread) for thread in rewinding.present())
    if any(map(_owes_child, lasts)):
        described.append("the work of a running child workflow")
    return len(then), " and ".join(described[: limits.FINDINGS_MAX])


def _owes_child(last: PastStep) -> bool:
    """The step of a paused parent stays open after its child has failed, but that child has nothing left to undo."""
    if last.plan.kind != Kind.WAIT_FOR_CHILD_WF or last.node_run.status in TERMINAL:
        return False
    if not version.SETTLED_CHILDREN.is_active(last.run.context.txn):
        return True
    child = child_wf.child_of(last)
    return child is None or child.wf_run.status not in FAILED


def _begin(rewinding: _Rewinding, kept_count: int, *, has_owed: bool) -> None:
    run, main = rewinding.run, rewinding.run.threads[0]
    last = history.last_record(run, main)
    outcomes.keep_intact_inputs(run)
    repairs.record(run, last.node_run, Repair(kind=Repair.REWIND, position=rewinding.progress.target))
    for thread in rewinding.present():
        since = 0 if thread.number else rewinding.progress.target
        membership.dismiss_child(run.context, steps.origin_of(run.context, run.wf_run, thread, since))
    if run.wf_run.status in TERMINAL:
        threads.reopen(run, main)
        run.wf_run.ClearField("aborted_handlers")
    wakeups.wake(run, 0)
    if not has_owed and _stops_at_once(last):
        _install(rewinding.earlier)
        workspace.discard(run)
        return
    rewinding.workspace.store(run)
    live = ProbingSession(run.plan.programs.module, RunHost(run))
    _drop_compensations(live, run.plan, kept_count)
    live.commit()
    run.wf_run.rewind.SetInParent()
    main.pending_failure.CopyFrom(failures.rewound())
    if failure_holds.is_held(last):
        failure_holds.lift(last)
    elif not abort.is_compensating(last):
        timeouts.cancel(last, main.pending_failure)


def _drop_compensations(session: ProbingSession, plan: Plan, count: int) -> None:
    for edge in plan.programs.clauses[plan.entrypoint.name].unwinding:
        session.drop_items(0, edge.only_if, count)


def _stops_at_once(last: PastStep) -> bool:
    """A task that has started may succeed. The code after it must then run, because it can register a compensation."""
    if last.failure is not None:
        return not last.plan.node.compensates or last.thread.status in TERMINAL
    if last.plan.kind == Kind.TASK:
        task_run = task.task_of(last).task_run
        # A queued call can simply be withdrawn, but a compensation must still be made.
        return task_run.status in OPEN and task_run.status != TASK_RUNNING and not last.plan.node.compensates
    return last.plan.traits.is_wait or (last.plan.kind == Kind.ENTRYPOINT and not abort.is_compensating(last))


def takes_over(at: At) -> bool:
    """Call it at each failure of thread 0 during a rewind. Returns False if the failure takes its usual way."""
    run = at.run
    if at.plan.node.compensates:
        run.wf_run.rewind.has_failed_compensation = True
        run.save()
        return False
    if failure_holds.is_held(at):
        failure_holds.lift(at)
    with evaluator(run, 0) as programs:
        sink = flow.sink(run.plan.programs.clauses[at.thread.thread_spec_name].unwinding, programs.is_true)
    if sink is not None:
        transitions.catch(at, sink)
        return True
    _install(_waiting(run).earlier)
    workspace.discard(run)
    return True


class _WaitingRewind(NamedTuple):
    earlier: Tracer
    progress: RetracingProgress


def _waiting(run: Run) -> _WaitingRewind:
    space = workspace.stored(run)
    assert space is not None, "a rewind has lost its trace"
    return _WaitingRewind(Tracer(run, run.plan, space.progress.traces[1], space.heaps[1]), space.progress)


def _install(earlier: Tracer) -> None:
    run = earlier.run
    main, cursor = run.threads[0], earlier.cursors[0]
    last = history.last_record(run, main)
    installation.abandon(last, cursor.cut)
    if last.failure is not None and failures.REWOUND in last.failure.classes:
        _hide_cancellation(last)
    recording.keep_repair(run, KeptRepair(abandoned_from=cursor.cut.position, abandoned_through=last.position))
    installation.install(earlier, [main])
    installation.continue_thread(run, main, cursor, is_rewind=True)
    _end_rewind(run, main)


def _hide_cancellation(last: PastStep) -> None:
    """The step has not failed: it was given up."""
    last.node_run.status = HALTED
    last.node_run.ClearField("failures")
    last.node_run.ClearField("error_message")
    last.run.save_node_run(last.node_run)


def _end_rewind(run: Run, main: ThreadRun) -> None:
    """Raises an abort that has arrived meanwhile, and lets the queued handlers start.

    After a failed compensation the run pauses, because it would repeat an effect that has not been undone.
    """
    pending = run.wf_run.rewind
    if pending.has_failed_compensation:
        pause.pause(run, main)
    reason, by_parent = (pending.abort_reason if pending.HasField("abort_reason") else None), pending.is_abort_by_parent
    run.wf_run.ClearField("rewind")
    for field in ("pending_failure", "aborted", "aborted_by_parent", "aborted_again", "is_unwinding"):
        main.ClearField(field)
    if (rule := switch_rules.covering(run.context, run.plan)) is not None:
        # It may be back at the first wait of a round, without having passed the head of the loop.
        run.wf_run.pending_switch.CopyFrom(PendingSwitch(wf_spec_id=rule.wf_spec_id))
    run.save()
    if reason is not None:
        abort.abort_run(run, reason, by_parent=by_parent)
    if main.halt_reasons:
        deadline.watch(run)
    wakeups.wake(run, 0)


# A move during a rewind


def drop_kept_compensations(run: Run, tracers: Iterable[Tracer]) -> None:
    """Does to traces of the present what the start of the rewind has done to the run's heap."""
    count = len(_stack(_waiting(run).earlier))
    for tracer in tracers:
        _drop_compensations(tracer.session, tracer.plan, count)


def retraced_with(run: Run, plan: Plan) -> Workspace | None:
    """Returns the waiting trace for another version, or None unless one slice shows that it is the same rewind."""
    old, space = _waiting(run), Workspace(b"")
    space.progress.target = old.progress.target
    try:
        new = _Rewinding(run, space, plan)
        if not new.advance():
            return None
        new.conclude()
        _compensations(new)
    except Untraceable:
        return None
    before, after = ((label(each.node(each.cursors[0]).node), _stack(each)) for each in (old.earlier, new.earlier))
    accepted, needed = ({finding.consent for finding in each.progress.findings} for each in (old, new))
    # The operator's consents cover the new trace only for the same step, compensations and losses.
    return space if before == after and needed <= accepted else None


def _stack(tracer: Tracer) -> list[list[VariableValue | None]]:
    found = tracer.compensations(reader := tracer.reader(), 0)
    tracer.run.context.fuel += reader.meter.used
    return found
