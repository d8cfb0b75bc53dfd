"""Retraces a run's own version and another one together, and collects where they differ."""

from collections.abc import Iterable
from typing import NamedTuple, override

from konik.api.pb.enums_pb2 import COMPLETED, ERROR
from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import KeptRepair, TraceCursor
from konik.api.pb.wf_run_pb2 import INTERRUPT, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.control import failure_holds
from konik.statemachine.moves.retrace.failures import child_holds, cleanups, held_failures, late_code
from konik.statemachine.moves.retrace.migration import failed_compensations
from konik.statemachine.moves.retrace.steps import arguments, form_times, matching, open_steps, reordering
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes, passes, readers
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.passes import Pass
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, Tracer, Turn
from konik.statemachine.moves.retrace.tracing.workspace import Workspace
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.labels import label
from konik.statemachine.runs import failures, form_successors, user_tasks
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds

_NOTES_MAX = 8
"""How many consecutive NodeRuns of code are examined. Each one after the first has log lines or a failure."""


class VersionComparison(Pass):
    """A difference that the run's own version has too was accepted by an earlier migration, and is no finding."""

    def __init__(self, run: Run, workspace: Workspace, plan: Plan) -> None:
        super().__init__(run, workspace, run.plan, plan)
        self.own, self.new = self.tracers

    def add(self, finding: Finding) -> None:
        found = self.progress.findings
        if finding not in found:
            if len(found) < limits.FINDINGS_MAX:
                found.append(finding)
            # A note can be left out of a full report, but a difference that needs a consent cannot.
            elif finding.consent:
                raise Untraceable("the new code differs from its past in too many ways")

    def add_all(self, found: Iterable[Finding]) -> None:
        """Adds each before it takes the next, because a generator may read the earlier findings."""
        for finding in found:
            self.add(finding)

    @override
    def on_record(self, record: PastStep) -> None:
        thread = record.thread
        own, new = self.own.cursor(thread), self.new.cursor(thread)
        if own is None or new is None:
            raise passes.as_own(Untraceable(""))
        if thread.type == INTERRUPT and record.position == 1:
            self._compare_handlers(thread)
        if not record.is_a_note:
            self.compare_times(thread)
            self._compare_conditions([thread.number], record.ms)
        may_cut = thread.number not in self.progress.still_failing
        # A cut marks the end of the history as abandoned, so that the new code can run in place of the failed code.
        begins_cut = (
            may_cut and not new.HasField("cut") and record.plan.kind == Kind.NOP and _ends_in_error_of_code(record)
        )
        if begins_cut and not self._catches_handler_failure(record):
            new.cut.position, new.cut.through = record.position, thread.current_node_position
        own_node, had_crashed = own.node, own.has_crashed
        try:
            before = matching.follow(self.own, record)
        except Untraceable as error:
            raise passes.as_own(error) from None
        # The run's code failed here and `finally` has taken steps since. Those are abandoned, each with a consent.
        if may_cut and own.has_crashed and not had_crashed and self.own.is_faithful and not new.HasField("cut"):
            for finding in cleanups.since(record, record.position):
                new.cut.position, new.cut.through = record.position, thread.current_node_position
                new.cut.follows_failed_code = True
                self.add(finding)
        if not new.HasField("cut"):
            self._follow(record, before, own, new)
            own_node = own.node
        elif (
            not record.is_a_note
            and not new.cut.assignments
            and not (self.own.is_faithful and cleanups.is_past(record, new.cut))
        ):
            new.cut.assignments.update(self.own.session.assignments)
        if self.own.is_faithful and new.HasField("cut"):
            new.cut.own_node = new.cut.own_node or own_node
        late_code.on_record(self.new, record)
        self._compare_conditions(self.new.cursors, record.ms)
        has_crashed = own.has_crashed and not had_crashed
        if (has_crashed or record.failure is not None) and not new.HasField("cut"):
            found = held_failures.compare(record, self.own, self.new, has_crashed=has_crashed)
            if version.WHOLE_REQUESTS.is_active(self.run.context.txn):
                self.add_all(found)
        self.add_all(child_holds.compare(record, self.own, self.new))

    def _catches_handler_failure(self, record: PastStep) -> bool:
        """Returns whether this record or a later one catches a handler's pending failure. A cut would lose that."""
        run, thread, unraised = self.run, record.thread, self.progress.unraised
        # Only thread 0 raises the failures of handlers.
        if thread.number or not unraised or not version.RETRACED_FAILURES.is_active(run.context.txn):
            return False
        rest = (run.node_run(thread, each) for each in range(record.position, thread.current_node_position))
        return any(
            history.is_failure_of(run.thread(unraised[0]), raised) for each in rest for raised in each.failures[:1]
        )

    def _follow(self, record: PastStep, before: Turn, own: TraceCursor, new: TraceCursor) -> None:
        if own.has_crashed and before.request is not None:
            self.new.run_to_step(record, new)
            if not new.has_crashed:
                done = "compensated" if record.plan.node.compensates else "cleaned up"
                raise Untraceable(f"it has already {done} after its code failed", findings.place_of(record.plan))
        is_retried = self.own.is_faithful and cleanups.has_failed_at(record)
        may_cut = is_retried or (record.thread.number not in self.progress.still_failing and _can_give_up(record))
        had_crashed = new.has_crashed or own.has_crashed
        after = matching.follow(self.new, record, before.request, may_cut=may_cut)
        is_whole = version.WHOLE_REQUESTS.is_active(self.run.context.txn)
        is_new_crash = new.has_crashed and not had_crashed
        # With `hold_failures`, the new code would have stopped at its error and not reached this step.
        if is_new_crash and after.request is not None and self.new.plan.hold_ms and is_whole:
            self.add(held_failures.would_be_held(record))
        if is_retried:
            cleanups.repeat(record, self.new, after)
        if after.has_clause != before.has_clause:
            raise Untraceable("the new code would have caught the failure of a handler elsewhere")
        # The run's own version has these differences too, so an earlier move has accepted them.
        accepted = {each.consent for each in before.findings}
        for finding in after.findings:
            if finding.consent.startswith("skip:") and is_whole:
                self.progress.has_skipped = True
            if finding.consent not in accepted:
                self.add(finding)
        if any(each.consent not in accepted for each in after.findings) and _has_form_work(record):
            self.add(findings.lost_work(record.plan, self.run.context.txn))
        if before.request is not None and after.request is not None:
            if after.findings and findings.arguments(self.new.node(new)) in after.findings:
                reordering.note(self.progress, self.own, self.new, record.thread, before.request, after.request)
            if record.plan.kind == Kind.USER_TASK:
                arguments.equate_reminders(self.own, self.new, record.thread.number)
            self._compare_shields(record, self.own.node(own), self.new.node(new))
            self.add_all(failed_compensations.compare(record, self.own, self.new, self.progress))
            if open_steps.is_open(record):
                self.add_all(open_steps.compare(record, self.own, self.new, self.progress.findings))

    @override
    def on_repair(self, repair: KeptRepair) -> None:
        super().on_repair(repair)
        if repair.name:
            late_code.on_set(self.new, repair.name)
            if self.own.is_faithful:
                self.add_all(readers.compare(self.own, self.new, repair.name))
        self._compare_conditions(self.new.cursors, self.own.host.ms)

    @override
    def on_end(self, thread: ThreadRun) -> None:
        self.compare_times(thread)
        try:
            self.own.end(thread)
        except Untraceable as error:
            raise passes.as_own(error) from None
        self.new.end(thread)

    def _standing(self, number: int) -> tuple[TraceCursor, TraceCursor] | None:
        """Returns the thread's two cursors if they stand at the same step."""
        own, new = self.own.cursors.get(number), self.new.cursors.get(number)
        if own is None or new is None or not own.state == new.state == AT_STEP or own.position != new.position:
            return None
        return own, new

    def compare_times(self, thread: ThreadRun) -> None:
        """A step is the same under other time limits, unless one of them has passed before its end."""
        cursors = self._standing(thread.number)
        if cursors is None or cursors[0].alarms == cursors[1].alarms:
            return
        step, node = history.record(self.run, thread, cursors[0].position).node_run, self.new.node(cursors[1])
        end_ms = milliseconds(step.end_time) if step.status in TERMINAL else self.run.now_ms
        own, new = ([each for each in cursor.alarms if each.due_ms <= end_ms] for cursor in cursors)
        is_whole = version.WHOLE_REQUESTS.is_active(self.run.context.txn)
        if form_times.effects(own) != form_times.effects(new) if is_whole else own != new:
            self.add(findings.timing(node))
            if is_whole and step.status not in TERMINAL:
                before = form_times.Timed(self.own.node(cursors[0]), cursors[0].alarms)
                after = form_times.Timed(node, cursors[1].alarms)
                self.add_all(form_times.repeated_reminders(before, after, end_ms))
        elif step.status not in TERMINAL:
            self.add(findings.change(findings.OTHER_TIMER, findings.place_of(node)))

    def _compare_conditions(self, numbers: Iterable[int], ms: int) -> None:
        """A condition must become true at the same point of the history."""
        if not self.run.plan.has_conditions:
            return
        for number in sorted(numbers):
            self.run.context.fuel += limits.FUEL_PER_PROGRAM
            cursors = self._standing(number)
            if cursors is None or (node := self.new.node(cursors[1])).kind != Kind.WAIT_FOR_CONDITION:
                continue
            self.own.host.ms = self.new.host.ms = ms
            held = self.own.holds(number, self.own.node(cursors[0]).node.wait_for_condition.condition)
            if self.new.holds(number, node.node.wait_for_condition.condition) != held:
                self.add(findings.timing(node))

    def _compare_handlers(self, thread: ThreadRun) -> None:
        event = thread.interrupt_trigger_id.external_event_def_id.name
        old, new = (kind_of_handler(each.plan, event) for each in self.tracers)
        # Whether a handler is concurrent matters only if it could have delayed the workflow's body.
        if old != new and not (old and new and old.replies == new.replies and _has_held_nothing(self.own, thread)):
            raise Untraceable(f"it has handled {event}, for which the new code has another kind of handler")

    def _compare_shields(self, record: PastStep, own: NodePlan, new: NodePlan) -> None:
        """A cancellation is raised at the first step outside clean-up, so that must be the same one."""
        is_cancelled = record.thread.aborted or record.pending is not None or outcomes.is_cancellation(record.failure)
        is_cancelled = is_cancelled or self.run.wf_run.HasField("rewind")
        if is_cancelled and self._is_shielded(self.own, record, own) != self._is_shielded(self.new, record, new):
            raise Untraceable("the new code would have been cancelled at another step", findings.place_of(new))

    @staticmethod
    def _is_shielded(tracer: Tracer, record: PastStep, step: NodePlan) -> bool:
        return step.node.shielded or tracer.holds(record.thread.number, step.node.shielded_if) is True


class HandlerKind(NamedTuple):
    replies: bool
    is_concurrent: bool


def kind_of_handler(plan: Plan, event: str) -> HandlerKind | None:
    found = (each for each in plan.entrypoint.spec.interrupt_defs if each.external_event_def_id.name == event)
    return next((HandlerKind(each.replies, each.concurrent) for each in found), None)


def _has_held_nothing(own: Tracer, handler: ThreadRun) -> bool:
    """Returns whether it cannot have mattered that the handler pauses, or does not. The trace is at its start."""
    run, main, body = own.run, own.run.threads[0], own.cursors.get(0)
    if handler.status != COMPLETED or not version.WHOLE_REQUESTS.is_active(run.context.txn):
        return False
    # A handler without steps takes no time, so it cannot have delayed anything.
    if handler.current_node_position == 1 and handler.start_time == handler.end_time:
        return True
    if body is None or body.state != AT_STEP or main.aborted or main.HasField("pending_failure"):
        return False
    step = history.record(run, main, body.position)
    return _keeps_its_turn(step) and _has_waited_beyond(step, milliseconds(handler.end_time))


def _keeps_its_turn(step: PastStep) -> bool:
    """While the step is held, a condition can become false again, and another thread can take its event or permit."""
    run, has_turns = step.run, version.ORDERED_TURNS.is_in(step.run.wf_run.machine_version)
    if step.plan.traits.can_lapse or not has_turns:
        return False
    others = (it for each in run.plan.threads.values() if each is not run.plan.entrypoint for it in each.nodes.values())
    return step.plan.kind != Kind.EXTERNAL_EVENT or all(label(each.node) != label(step.plan.node) for each in others)


def _has_waited_beyond(step: PastStep, ms: int) -> bool:
    """Returns whether the step still waited at `ms`. Its end time is no guide: a pause or a handler can delay it."""
    node_run = step.node_run
    if node_run.status != COMPLETED:
        return is_waiting(step)
    return max(milliseconds(node_run.external_event.event_time), milliseconds(node_run.sleep.maturation_time)) > ms


def awaits_repair(last: PastStep) -> bool:
    """Returns whether the thread stands at an error, and has neither reacted to it nor is about to."""
    if (
        last.failure is None
        or failures.status_of(last.failure) != ERROR
        or not history.is_present(last.run, last.thread)
    ):
        return False
    return failure_holds.is_held(last) or (
        last.thread.status == last.run.wf_run.status == ERROR and not last.thread.is_unraised
    )


def is_waiting(last: PastStep) -> bool:
    """Returns whether the thread stands at a wait or a call that is not over."""
    node_run = last.node_run
    # A step with a `turn` has finished its work, and only waits for earlier threads to move first.
    is_over = node_run.status in TERMINAL or node_run.HasField("cancellation") or node_run.turn
    return (last.plan.traits.is_wait and not is_over) or open_steps.is_unfinished_call(last)


def _can_give_up(record: PastStep) -> bool:
    if not record.is_last:
        return False
    if record.failure is None:
        return is_waiting(record)
    has_children = record.plan.traits.has_children and outcomes.has_started(record)
    return not has_children and record.pending is None and awaits_repair(record)


def _ends_in_error_of_code(record: PastStep) -> bool:
    """Returns whether no step follows this NodeRun of code, and the thread's error can be repaired."""
    run, thread = record.run, record.thread
    positions = range(record.position + 1, thread.current_node_position + 1)
    if len(positions) > _NOTES_MAX or any(
        history.record(run, thread, each).plan.kind != Kind.NOP for each in positions
    ):
        return False
    return awaits_repair(history.last_record(run, thread))


def _has_form_work(record: PastStep) -> bool:
    context, step = record.run.context, record.node_run.user_task
    if not step.HasField("user_task_run_id") or not version.KEPT_WORK.is_active(context.txn):
        return False
    form = user_tasks.require(context, step.user_task_run_id)
    return form.status in user_tasks.OPEN and form_successors.has_work(form)
