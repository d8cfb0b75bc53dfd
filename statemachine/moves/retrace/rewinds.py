"""Rewinds a run: thread 0 continues from an earlier step, the *target*, with the variables that it had there.

    seat = reserve(flight)       # The target.
    undo(release, seat)
    charge(customer, amount)     # An operator has set `amount` since the target.
    confirmed.wait()             # The run stands here.

1. `_Rewinding` retraces the history twice at once. The `current` tracer follows every record, and must arrive at the
   run's heap. The `rewound` tracer stops thread 0 before `reserve`, and then follows only handlers and operators. Its
   heap therefore lacks `seat`, and has the new `amount`.
2. `rewind` refuses while something would be lost without a consent, such as an event that a later step has taken. It
   also refuses if a compensation was registered since the target, unless the request says `compensate`.
3. `_begin` stores the rewound trace in the run's workspace, and cancels the wait with the failure `Rewound`. The thread
   then runs `release`, and `takes_over` steers it past the `except` and `finally` clauses.
4. `_install` replaces the heap, marks the steps from the target on as abandoned, and starts `reserve` as a new call.

If no compensation is owed and the open step can stop at once, 4 directly follows 2. Only 1 and 2 can refuse. A move
between 3 and 4 replaces the stored trace with a trace of the new code (`retraced_with`).

A rewind does not run the `finally` blocks around the step that it cancels, unless that step still succeeds. A
compensation that a running task or branch registers meanwhile runs even without `--compensate`. If a compensation of
`--compensate` fails, the run pauses: undo the effect by hand, dismiss the incident, and resume the run.
"""

from collections.abc import Iterable, Iterator, MutableSequence
from contextlib import contextmanager, nullcontext
from hashlib import blake2b
from typing import NamedTuple, override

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


class _Rewinding(Pass):
    """A pass over the history with two tracers. `progress.findings` collects the consents that the rewind needs."""

    def __init__(self, run: Run, space: Workspace, plan: Plan) -> None:
        super().__init__(run, space, plan, plan)
        self._plan = plan
        self.current, self.rewound = self.tracers

    @override
    def on_record(self, record: PastStep) -> None:
        """Feeds the record to both tracers. From the target on, notes who changed which variable, and what is lost."""
        progress, was_past_target = self.progress, self._is_past_target
        # A handler that ran after the target step is not undone, so its changes count as made from outside.
        if was_past_target and self.rewound.cursor(record.thread) is not None and record.thread.number:
            with self._outside_change():
                self._follow(record)
            return
        self._follow(record)
        if was_past_target:
            _add_missing(progress.changed_by_body, self.current.session.assignments if not record.is_a_note else ())
        elif self._is_past_target:
            self._newly_changed()  # This record is the target. Later changes are measured from its values.
        if self._is_past_target and not record.node_run.HasField("abandoned"):
            _add_missing(progress.findings, losses.of(record))
        if was_past_target and record.thread.number == 0 and record.plan.traits.is_step:
            _add_missing(progress.findings, self._released_locks(record))

    def _released_locks(self, later: PastStep) -> Iterator[Finding]:
        """Finds the locks around the target that a later step lacks. Another run may have had them in between."""
        run, step = self.run, self.rewound.node(self.rewound.cursors[0])
        for name in sorted(locks.around(run, step) - locks.around(run, later.plan)):
            if locks.has_relied_on(run, later.thread, name, self.progress.target - 1):
                text = f"it has released the lock {name} since, so what it read earlier in that block may be stale"
                yield Finding(text=text, consent=f"stale:{name}")

    @override
    def on_repair(self, repair: KeptRepair) -> None:
        with self._outside_change() if self._is_past_target else nullcontext():
            super().on_repair(repair)

    @property
    def _is_past_target(self) -> bool:
        """A cursor has a `cut` once it has stopped at the target. Old versions track no changes after that."""
        return self.current.is_faithful and 0 in self.rewound.cursors and self.rewound.cursors[0].HasField("cut")

    @contextmanager
    def _outside_change(self) -> Iterator[None]:
        """Attributes the changes so far to the body, and those inside the block to a handler or an operator."""
        _add_missing(self.progress.changed_by_body, self._newly_changed())
        self.current.session.count_again()
        yield
        _add_missing(self.progress.changed_from_outside, [*self.current.session.assignments, *self._newly_changed()])

    def _newly_changed(self) -> list[str]:
        """Returns the variables whose values in the current trace have changed since the last call."""
        digests, last = _digests(self.current, self._plan.entrypoint.variables), self.progress.digests
        names = [name for name in digests if digests[name] != last[name]]
        last.update(digests)
        return names

    def _follow(self, record: PastStep) -> None:
        """Advances the current tracer, and the rewound one unless the record is of thread 0 after the target."""
        try:
            before = matching.follow(self.current, record)
        except Untraceable as error:
            raise passes.as_own(error) from None
        main = self.rewound.cursor(self.run.threads[0])
        assert main is not None
        # Marking the target as abandoned makes the rewound tracer run the code before the target, and stop.
        if record.thread.number == 0 and record.position == self.progress.target and not record.is_abandoned:
            record.is_abandoned, main.cut.position = True, record.position
        elif record.thread.number == 0 and main.HasField("cut"):
            return
        try:
            matching.follow(self.rewound, record, before.request)
        except Untraceable as error:
            raise Untraceable("a handler that has run since would have taken other steps", error.place) from None
        if record.thread.number == 0 and main.HasField("cut"):
            main.cut.digests.update(self._shared_digests())

    def _shared_digests(self) -> dict[str, bytes]:
        """Digests the rewound values that a handler can change. A helper's parameter can alias a variable."""
        body = self._plan.entrypoint
        of_helpers = filter(local_name, body.spec.temporaries if self.current.is_faithful else ())
        return _digests(self.rewound, (*body.variables, *of_helpers)) if body.interrupts else {}

    def conclude(self) -> None:
        """Checks that the target can start again, and notes the changed variables that its arguments must include."""
        main = self.rewound.cursors.get(0)
        if main is None or not main.HasField("cut") or main.state != BEFORE_STEP:
            raise Untraceable("that step was abandoned by an earlier repair, or is not in its present version")
        step, now_ms = self.rewound.node(main), self.run.now_ms
        alarms = requests.of(step, self.rewound.evaluator(0), now_ms, is_refused=True).alarms
        if any(each.due_ms <= now_ms for each in alarms):
            raise Untraceable("the time limit around that step has passed", findings.place_of(step))
        main.cut.changed.extend(
            name for name, digest in self._shared_digests().items() if digest != main.cut.digests[name]
        )
        if self.current.is_faithful:
            self._find_overwritten(main)
            if step.kind == Kind.SLEEP:
                self._restart_sleep(main)
        self.rewound.finish()
        self.rewound.session.skip_draws()

    def _find_overwritten(self, main: TraceCursor) -> None:
        """Asks for a consent for each change by an operator or a handler that the repeated code would undo or miss."""
        run, progress = self.run, self.progress
        target = run.node_run(run.threads[0], progress.target)
        _add_missing(main.cut.changed, target.recomputed_from)
        changed = [*main.cut.changed, *recording.assigned_since(run, target.sequence)]
        recomputation = Recomputation(run, self._plan, main.thread_spec, main.node, changed)
        missed = [] if recomputation.is_possible(0, self.rewound.reader()) else recomputation.names
        for name in missed:
            name = local_name(name) or name
            progress.findings.append(readers.overwritten(name, f"the step would get the earlier value of `{name}`"))
        for name in sorted(
            {*progress.changed_by_body, *self._newly_changed()}.intersection(progress.changed_from_outside)
        ):
            text = f"the repeated code changes `{name}`, which an operator or a handler has set since"
            progress.findings.append(readers.overwritten(name, text))

    def _restart_sleep(self, main: TraceCursor) -> None:
        """The code before a sleep has computed its end from the clock, so that code must run again."""
        recomputation = Recomputation(self.run, self._plan, main.thread_spec, main.node, [CLOCK])
        if recomputation.is_possible(0, self.rewound.reader()):
            _add_missing(main.cut.changed, [CLOCK])
        else:
            text = "the length of the sleep cannot be computed again, so it would keep its earlier end"
            self.progress.findings.append(Finding(text=text, consent="timing:sleep"))


def _add_missing[T](found: MutableSequence[T], items: Iterable[T]) -> None:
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


# Judging a rewind


def rewind(run: Run, request: RepairAction.Rewind, fuel: int) -> RepairResult:
    """Retraces one slice of the history, and begins the rewind after the last.

    Raises INVALID_ARGUMENT or FAILED_PRECONDITION.
    """
    _check_run(run)
    space = workspace.for_command(run, request)
    space.progress.target = space.progress.target or _target(run, request)
    try:
        rewinding = _Rewinding(run, space, run.plan)
        if not rewinding.advance(fuel):
            space.store(run)
            return rewinding.unfinished()
        passes.check(rewinding.current, rewinding.present())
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
    """Returns whether the run was aborted or terminated. No repair revives such a run."""
    return not {"Aborted", "Terminated"}.isdisjoint(run.wf_run.failure.classes)


def _is_cleaning_up(run: Run) -> bool:
    return abort.is_cleanup(history.last_record(run, run.threads[0]))


def _target(run: Run, request: RepairAction.Rewind) -> int:
    """Returns the position of the target in thread 0. The request gives a position or a name."""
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
    """Inside `collect`, the rewound heap would have events that may since have returned to their queue."""
    return flow.gives_way(record.plan) and version.RETURNED_BATCHES.is_active(record.run.context.txn)


def _latest(run: Run, name: str) -> PastStep:
    """Returns the latest step of thread 0 with this name, skipping the steps that earlier repairs abandoned."""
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
    """Returns how many compensations thread 0 had at the target, and describes those that were registered since."""
    run, current, rewound = rewinding.run, rewinding.current, rewinding.rewound
    reader, rewound_reader = current.reader(), rewound.reader()
    registered, kept = current.compensations(reader, 0), rewound.compensations(rewound_reader, 0)
    if registered[: len(kept)] != kept:
        raise Untraceable(
            "compensations that must stay pending at that step have run, or a handler has added some since"
        )
    owed = registered[len(kept) :]
    for thread in rewinding.present()[1:]:
        owed += current.compensations(reader, thread.number)
    run.context.fuel += reader.meter.used + rewound_reader.meter.used
    tasks = dict.fromkeys(entry[0].str for entry in owed if entry and entry[0])
    described = [f"the compensation {name}" for name in tasks]
    lasts = (history.last_record(run, thread) for thread in rewinding.present())
    if any(map(_owes_child, lasts)):
        described.append("the work of a running child workflow")
    return len(kept), " and ".join(described[: limits.FINDINGS_MAX])


def _owes_child(last: PastStep) -> bool:
    """The step of a paused parent stays open after its child has failed, but that child has nothing left to undo."""
    if last.plan.kind != Kind.WAIT_FOR_CHILD_WF or last.node_run.status in TERMINAL:
        return False
    if not version.SETTLED_CHILDREN.is_active(last.run.context.txn):
        return True
    child = child_wf.child_of(last)
    return child is None or child.wf_run.status not in FAILED


# Carrying it out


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
        _install(rewinding.rewound)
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
    """Removes the oldest `count` compensations, so that unwinding runs only those since the target."""
    for edge in plan.programs.clauses[plan.entrypoint.name].unwinding:
        session.drop_items(0, edge.only_if, count)


def _stops_at_once(last: PastStep) -> bool:
    """A running task may still succeed. The code after the task must then run, to register its compensation."""
    if last.failure is not None:
        return not last.plan.node.compensates or last.thread.status in TERMINAL
    if last.plan.kind == Kind.TASK:
        task_run = task.task_of(last).task_run
        # A queued call can simply be withdrawn, but a compensation must still be made.
        return task_run.status in OPEN and task_run.status != TASK_RUNNING and not last.plan.node.compensates
    return last.plan.traits.is_wait or (last.plan.kind == Kind.ENTRYPOINT and not abort.is_compensating(last))


def takes_over(at: At) -> bool:
    """Leads thread 0 from a failure to its next compensation, or installs the rewind after the last one.

    Returns False for the failure of a compensation, which takes its ordinary failure edge.
    """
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
    _install(_stored_rewind(run).rewound)
    workspace.discard(run)
    return True


class _StoredRewind(NamedTuple):
    rewound: Tracer
    progress: RetracingProgress


def _stored_rewind(run: Run) -> _StoredRewind:
    space = workspace.stored(run)
    assert space is not None, "a rewind has lost its trace"
    return _StoredRewind(Tracer(run, run.plan, space.progress.traces[1], space.heaps[1]), space.progress)


def _install(rewound: Tracer) -> None:
    run = rewound.run
    main, cursor = run.threads[0], rewound.cursors[0]
    last = history.last_record(run, main)
    installation.abandon(last, cursor.cut)
    if last.failure is not None and failures.REWOUND in last.failure.classes:
        _hide_cancellation(last)
    recording.keep_repair(run, KeptRepair(abandoned_from=cursor.cut.position, abandoned_through=last.position))
    installation.install(rewound, [main])
    installation.continue_thread(run, main, cursor, is_rewind=True)
    _end_rewind(run, main)


def _hide_cancellation(last: PastStep) -> None:
    """The rewind has given up the open step, so the history must not show the step as failed."""
    last.node_run.status = HALTED
    last.node_run.ClearField("failures")
    last.node_run.ClearField("error_message")
    last.run.save_node_run(last.node_run)


def _end_rewind(run: Run, main: ThreadRun) -> None:
    """Raises an abort that has arrived meanwhile, and lets the queued handlers start.

    After a failed compensation the run pauses, because the code would repeat an effect that was not compensated.
    """
    pending = run.wf_run.rewind
    if pending.has_failed_compensation:
        pause.pause(run, main)
    reason, by_parent = (pending.abort_reason if pending.HasField("abort_reason") else None), pending.is_abort_by_parent
    run.wf_run.ClearField("rewind")
    for field in ("pending_failure", "aborted", "aborted_by_parent", "aborted_again", "is_unwinding"):
        main.ClearField(field)
    if (rule := switch_rules.covering(run.context, run.plan)) is not None:
        # The run may be back at the first wait of a round, without having passed the head of the loop.
        run.wf_run.pending_switch.CopyFrom(PendingSwitch(wf_spec_id=rule.wf_spec_id))
    run.save()
    if reason is not None:
        abort.abort_run(run, reason, by_parent=by_parent)
    if main.halt_reasons:
        deadline.watch(run)
    wakeups.wake(run, 0)


# A move during a rewind


def drop_kept_compensations(run: Run, tracers: Iterable[Tracer]) -> None:
    """Repeats `_drop_compensations` in the traces of a move, so that they match the run's heap."""
    count = len(_compensation_stack(_stored_rewind(run).rewound))
    for tracer in tracers:
        _drop_compensations(tracer.session, tracer.plan, count)


def retraced_with(run: Run, plan: Plan) -> Workspace | None:
    """Retraces the rewind with another version. Returns None if that needs several slices, or is another rewind."""
    old, space = _stored_rewind(run), Workspace(b"")
    space.progress.target = old.progress.target
    try:
        new = _Rewinding(run, space, plan)
        if not new.advance():
            return None
        new.conclude()
        _compensations(new)
    except Untraceable:
        return None
    before, after = (
        (label(each.node(each.cursors[0]).node), _compensation_stack(each)) for each in (old.rewound, new.rewound)
    )
    accepted, needed = ({finding.consent for finding in each.progress.findings} for each in (old, new))
    # The operator's consents cover the new trace only for the same step, compensations and losses.
    return space if before == after and needed <= accepted else None


def _compensation_stack(tracer: Tracer) -> list[list[VariableValue | None]]:
    found = tracer.compensations(reader := tracer.reader(), 0)
    tracer.run.context.fuel += reader.meter.used
    return found
