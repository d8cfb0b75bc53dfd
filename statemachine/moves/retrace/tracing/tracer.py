"""Feeds the outcomes of a history's steps to the kernel, with the code of one version. It writes no state."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from operator import eq

from konik.api.pb.enums_pb2 import COMPLETED, ERROR
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import Failure, FailureHold, Repair
from konik.api.pb.repairs_pb2 import Finding
from konik.api.pb.retracing_pb2 import KeptRepair, Trace, TraceCursor
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits, version
from konik.statemachine.engines.python.kernel import flow, requests, task_groups
from konik.statemachine.engines.python.kernel.requests import Request
from konik.statemachine.engines.python.live.repairs.recomputation import Recomputation
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator
from konik.statemachine.engines.python.live.steps import group
from konik.statemachine.moves.retrace.tracing import findings, history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.moves.retrace.tracing.scratch_host import ScratchHost
from konik.statemachine.moves.retrace.tracing.workspace import ScratchHeap
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import ProgramFailed
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.wf_runs import TERMINAL, Run
from konik.statemachine.storage.encoding import milliseconds

AT_STEP, BEFORE_STEP, FAILED = TraceCursor.AT_STEP, TraceCursor.BEFORE_STEP, TraceCursor.FAILED


@dataclass(slots=True)
class Turn:
    """The result of matching one record."""

    request: Request | None = None
    """Set if the thread now stands at the record's step."""
    findings: list[Finding] = field(default_factory=list)
    has_clause: bool = False
    """An `except` clause was ready for the pending failure of a handler."""


class Tracer:
    """One version, its scratch heap, and a cursor for each thread. Its methods raise Untraceable.

    The heap is committed only between slices. Programs cannot tell, except that they need less fuel.
    """

    def __init__(self, run: Run, plan: Plan, trace: Trace, heap: ScratchHeap) -> None:
        self.run, self.plan, self.trace, self.heap = run, plan, trace, heap
        self.cursors = trace.cursors
        self.host = ScratchHost(run, plan, heap, self.cursors)
        self.session = ProbingSession(plan.programs.module, self.host, plan.entrypoint.variables)
        self.is_faithful = version.FAITHFUL_REPAIRS.is_active(run.context.txn)
        self._charged = 0
        self._fuel: int | None = None
        """The fuel of each session, if it is not the usual one."""
        self._delay_ms = 0
        """How long after its failure the code of this turn runs again."""

    def node(self, cursor: TraceCursor) -> NodePlan:
        return self.plan.threads[cursor.thread_spec].nodes[cursor.node]

    def evaluator(self, thread: int) -> Evaluator:
        self.session.meter.refill(self._fuel)
        return Evaluator(self.run, thread, (self.plan.programs, self.host, self.session))

    def charge(self) -> None:
        self.run.context.fuel += self.session.meter.used - self._charged
        self._charged = self.session.meter.used

    def commit(self) -> None:
        self.session.commit()
        self.trace.assigned.update(self.session.places)
        self.charge()
        history.require_capacity(self.run, self.session.heap_bytes)

    def reader(self) -> ProbingSession:
        """Returns a session for looking at the heap, which cannot change it. The caller charges its fuel."""
        self.commit()
        return ProbingSession(self.plan.programs.module, self.host)

    def compensations(self, reader: ProbingSession, thread: int) -> list[list[VariableValue | None]]:
        """Returns the thread's stack. An entry has the task's key, two options, and the arguments."""
        edges = self.plan.programs.clauses[self.cursors[thread].thread_spec].unwinding
        return [entry for edge in edges for entry in reader.show_rows(thread, edge.only_if)]

    # Threads

    def cursor(self, thread: ThreadRun) -> TraceCursor | None:
        """Returns the thread's cursor, which begins at its ENTRYPOINT. None if this trace has left out its group."""
        if thread.number not in self.cursors:
            if (spec := self._spec_of(thread)) is None:
                return None
            cursor = self.cursors[thread.number]
            cursor.thread_spec, cursor.node = spec, self.plan.threads[spec].entrypoint
            cursor.position = 0 if thread.number else self.run.wf_run.first_position
        return self.cursors[thread.number]

    def _spec_of(self, thread: ThreadRun) -> str | None:
        if thread.number == 0:
            return self.plan.entrypoint.name
        if thread.type == CHILD:
            parent = self.cursors.get(thread.parent_thread_id)
            if parent is None or (parent.state, parent.position) != (AT_STEP, thread.group_position):
                return None
            members = group.node_run_of(self.run, thread).start_multiple_threads.group
            return group.spec_of(self.node(parent).node.start_multiple_threads, members, thread.group_index)
        event = thread.interrupt_trigger_id.external_event_def_id.name
        if event not in self.plan.entrypoint.interrupts:
            raise Untraceable(f"it has handled {event}, for which the new code has no handler")
        return self.plan.entrypoint.interrupts[event]

    def end(self, thread: ThreadRun) -> None:
        """Requires that the code ends where the thread has, and keeps its failure for the parent."""
        if (cursor := self.cursors.get(thread.number)) is None:
            return
        if thread.HasField("failure"):
            last = history.last_record(self.run, thread)
            if cursor.state == AT_STEP and last.failure is not None:
                self._fail(cursor, self._failure_of(last, cursor, None))
            self._leave_hold(thread, cursor, None)
            self.advance(thread, cursor)
            if cursor.state != FAILED:
                reaction = self.node(cursor)
                raise Untraceable(
                    f"the new code would have {findings.done(reaction)} after a branch had failed or was cancelled",
                    findings.place_of(reaction),
                )
            if thread.type != CHILD or _has_decided(self.run, thread):
                self.trace.failures[thread.number].CopyFrom(cursor.failure)
        self.forget_temporaries(thread)
        del self.cursors[thread.number]

    def forget_temporaries(self, ended: ThreadRun) -> None:
        if not ended.rescuable:
            spec = self.plan.threads[self.cursors[ended.number].thread_spec].spec
            self.session.forget(ended.number, spec.temporaries)

    def apply(self, repair: KeptRepair, sequence: int) -> None:
        if not repair.name:
            self.session.skip_draws()
            return
        self.cursor(self.run.threads[0])
        self.commit()  # The value that a variable holds can decide its type.
        if (name := recording.name_in(self.plan, self.run, repair.name)) not in self.plan.entrypoint.variables:
            raise Untraceable(f"the new code lacks `{repair.name}`, which an operator has set")
        if repair.during_failure:
            self.session.alias(_replaced(sequence), name)
        try:
            self.session.meter.refill()
            self.session.assign(0, name, repair.value, is_strict=True)
        except ProgramFailed:
            raise Untraceable(
                f"an operator has set `{repair.name}` to a value that does not fit the new type"
            ) from None

    def finish(self) -> None:
        """Call it before the heap becomes the run's."""
        for sequence, repair in recording.repairs_since(self.run, 0) if self.is_faithful else ():
            if repair.during_failure:
                self.session.forget(0, [_replaced(sequence)])

    # Records

    def run_to_step(self, record: PastStep, cursor: TraceCursor, turn: Turn | None = None) -> None:
        """Leaves the previous step, and runs the code up to the next one, or to the error that the record holds."""
        marker = record.node_run.abandoned
        self._begin_turn(record, marker.assignments if record.is_abandoned else {}, marker.sequence)
        self._leave_hold(record.thread, cursor, record.raiser)
        is_ahead = self._is_ahead(record, cursor)
        clause = self._leave(record, cursor, turn or Turn()) if cursor.state == AT_STEP else None
        # A thread that ended at this record has followed its failure edges, so the trace must not stop at the error.
        is_final = record.is_last and record.thread.status in TERMINAL and not record.node_run.HasField("hold")
        stops = record.plan.kind == Kind.NOP and not is_final and not record.is_abandoned
        if record.version is self.plan and history.was_stopped(record):
            self._stop_at(record, cursor, clause)
        elif not (stops and is_ahead):
            self.advance(record.thread, cursor, stops_at_crash=stops, clause=clause)
        if stops:
            cursor.position = record.position
        self._end_turn()
        if record.node_run.changed_variables and cursor.state == BEFORE_STEP:
            self._recompute(record, cursor)

    def _stop_at(self, record: PastStep, cursor: TraceCursor, clause: tuple[str, int] | None) -> None:
        """Runs about as much of a stopped computation as the run has kept, and gives it the recorded failure."""
        self._fuel = limits.FUEL_KEPT_MAX
        self.advance(record.thread, cursor, stops_at_crash=True, clause=clause)
        self._fuel = None
        cursor.node = record.plan.name
        self._fail(cursor, record.node_run.failures[0])
        cursor.has_crashed = cursor.failure.failure_name == "VAR_ERROR"

    def _recompute(self, record: PastStep, cursor: TraceCursor) -> None:
        """Computes the step's arguments again after a `set`. If this version cannot, they differ from the record's."""
        again = Recomputation(self.run, self.plan, cursor.thread_spec, cursor.node, record.node_run.changed_variables)
        if again.preamble is not None and again.is_possible(record.thread.number, self.reader()):
            self.evaluator(record.thread.number).run_preamble(again.preamble)

    def _is_ahead(self, record: PastStep, cursor: TraceCursor) -> bool:
        """Returns whether the code has already reached or passed the record's failure.

        A caught failure has a record if its program has logged, but the trace continues to the next uncaught one.
        """
        if cursor.state != FAILED or not cursor.position or record.failure is None:
            return False
        if not version.RETRACED_FAILURES.is_active(self.run.context.txn):
            return False
        if record.raiser is None and not _is_caught(history.record(self.run, record.thread, cursor.position)):
            return False
        return _is_caught(record) or cursor.failure.classes == record.node_run.failures[0].classes

    def run_again(self, failed: PastStep, cursor: TraceCursor) -> None:
        """Runs the code that replaces the end of a history, at the time of `failed`, up to a step or an error."""
        self._begin_turn(failed, cursor.cut.assignments, 2**64)
        if cursor.state == FAILED and version.RETRACED_FAILURES.is_active(self.run.context.txn):
            if not self.catches(cursor, cursor.failure):
                return  # The code has reached its error from a record before the cut.
        if cursor.state == AT_STEP:
            self._leave(failed, cursor, Turn())
        self.advance(failed.thread, cursor, stops_at_crash=True)
        self._end_turn()

    def raise_if_caught(self, step: PastStep, cursor: TraceCursor) -> bool:
        """Fails the cursor at the step where its thread has ended, if this version catches that failure."""
        if is_caught := self.catches(cursor, failure := outcomes.failure(step, self.plan)):
            self._fail(cursor, failure)
        return is_caught

    def _begin_turn(self, record: PastStep, assignments: Mapping[str, int], repaired_at: int) -> None:
        """Failed code runs again as it did, up to its last change of a variable that was set since.

        The values that were set take effect there. To find that point, the code's first run counts those changes.
        """
        self.host.ms, self.host.failure, self.host.load_output = record.ms, None, lambda: None
        self.host.clock_readings = 0
        self._delay_ms = record.ms - milliseconds(record.node_run.arrival_time)
        self.session.count_again()
        may_run_again = (
            self.is_faithful and not repaired_at and (record.plan.kind == Kind.NOP or record.plan.node.shielded)
        )
        if not (assignments or may_run_again):
            return
        counts = {recording.name_in(self.plan, self.run, name): assignments[name] for name in sorted(assignments)}
        first_sets: dict[str, int] = {}
        for sequence, repair in recording.repairs_since(self.run, record.node_run.sequence, repaired_at or 2**64):
            if (name := recording.name_in(self.plan, self.run, repair.name)) in self.plan.entrypoint.variables:
                first_sets.setdefault(name, sequence if repair.during_failure else 0)
        for name, sequence in sorted(first_sets.items()):
            if sequence and any(map(counts.get, first_sets)):
                self.session.defer(name, _replaced(sequence), counts.get(name, 0))
            if sequence and (may_run_again or name in self.session.deferred):
                self.session.watch_content(name)
            elif name in counts:
                self.session.pin(name, counts[name])

    def _end_turn(self) -> None:
        self.session.end_statement()
        if self.session.deferred:
            raise Untraceable(
                f"the code has no line at which `{min(self.session.deferred)}` takes the value that was set"
            )

    def _leave_hold(self, thread: ThreadRun, cursor: TraceCursor, raiser: int | None) -> None:
        """A cancellation or the failure of a handler can take the place of an error that the code was holding."""
        if cursor.state == FAILED and cursor.position and self.run.node_run(thread, cursor.position).HasField("hold"):
            held, cursor.position = history.record(self.run, thread, cursor.position), 0
            if held.plan.kind == Kind.NOP and len(held.node_run.failures) > 1:
                self._fail(cursor, self._failure_of(held, cursor, raiser))

    def _leave(self, record: PastStep, cursor: TraceCursor, turn: Turn) -> tuple[str, int] | None:
        """Moves the cursor to what follows its step. Returns the clause that is to catch a handler's failure."""
        step, node = history.record(self.run, record.thread, cursor.position), self.node(cursor)
        if version.RETURNED_BATCHES.is_active(self.run.context.txn):
            self._count_batch(step, cursor)
        node = flow.failed_step(self.plan, cursor.thread_spec, node, step.node_run)
        cursor.node = node.name
        self.host.has_result, self.host.step = node.traits.has_result, step.node_run
        self.host.step_doubt = step.node_run.task.doubt
        cursor.state = BEFORE_STEP
        clause = None
        if record.pending is not None and (step.failure is None or flow.gives_way(node)):
            clause = self._clause(record.pending, node, cursor)
        turn.has_clause = clause is not None
        if step.failure is None:
            self.host.load_output, cursor.node = partial(outcomes.output, step), node.edges[0].sink
            return clause
        failure = self._failure_of(step, cursor, record.raiser)
        if step.failure.was_properly_handled:
            self._fail(cursor, failure)
            return clause
        if self._reacts(step, failure, record.ms):
            turn.findings.append(findings.rescued(node))
        if "Aborted" in failure.classes and version.WHOLE_REQUESTS.is_active(self.run.context.txn):
            turn.findings += map(findings.rescued, self._groups_that_react(step.thread, failure))
        if outcomes.was_skipped(step):
            cursor.node = flow.after_skip(self.plan.threads[cursor.thread_spec].nodes, node).edges[0].sink
        return None

    def batch_size(self, cursor: TraceCursor) -> int:
        """Returns how many events the thread has taken for the batch in which it stands."""
        return cursor.batch_size if flow.gives_way(self.node(cursor)) else 0

    def _count_batch(self, step: PastStep, cursor: TraceCursor) -> None:
        size, wait = self.batch_size(cursor), step.node_run.external_event
        # A batch that the new code gives up at a failure is counted too, although the old code had none to return.
        if wait.returned_batch or (step.failure is not None and "NotInTime" not in step.failure.classes):
            self.trace.returned_events += size
        has_grown = step.failure is None and cursor.node in self.plan.batches[cursor.thread_spec]
        cursor.batch_size = size + 1 if has_grown else 0

    def _clause(self, handler: int, step: NodePlan, cursor: TraceCursor) -> tuple[str, int] | None:
        if handler not in self.trace.failures:
            return None
        is_cleanup = step.node.shielded or self.holds(0, step.node.shielded_if) is True
        clauses = self.plan.programs.clauses[cursor.thread_spec]
        found = flow.clause_for(clauses, step, self.trace.failures[handler], is_cleanup=is_cleanup)
        return None if found is None else (found, handler)

    def _failure_of(self, step: PastStep, cursor: TraceCursor, raiser: int | None) -> Failure:
        """A failure that the code has raised must be this version's, whose heap has the exception."""
        deciding, found = step.node_run.start_multiple_threads.group.deciding_thread, Failure()
        # A group fails with the failure of its deciding member, unless a later failure has replaced that.
        if deciding and len(step.node_run.failures) == 1 and self.run.thread(deciding).HasField("failure"):
            raiser = raiser or deciding
        if cursor.HasField("failure") and len(step.node_run.failures) == 1:
            found.CopyFrom(cursor.failure)
        elif raiser is not None and raiser in self.trace.failures:
            raised = self.trace.failures[raiser]
            found.CopyFrom(task_groups.raised_at(step.plan, raised, step.node_run) if raiser == deciding else raised)
            del self.trace.failures[raiser]
        else:
            found = outcomes.failure(step, self.plan)
        return found

    def _fail(self, cursor: TraceCursor, failure: Failure) -> None:
        cursor.state = FAILED
        cursor.failure.CopyFrom(failure)

    def _reacts(self, step: PastStep, failure: Failure, rescued_ms: int) -> bool:
        """Returns whether this version would have run code instead of waiting for the rescue, in this thread or above.

        A group that has failed with the error shows no failure after the rescue, so its thread is asked here.
        """
        is_error = failures.status_of(failure) == ERROR
        is_held = is_error and self._would_hold(step, rescued_ms)
        thread: ThreadRun | None = step.thread
        while thread is not None:
            cursor = self.cursors[thread.number]
            if self.catches(cursor, failure) if is_held else self._sink(thread.number, cursor, failure) is not None:
                return True
            is_member, thread = thread.type == CHILD, self.run.parent(thread) if is_error else None
            if is_member and thread is not None:
                failure = task_groups.raised_at(self.node(self.cursors[thread.number]), failure)
        return False

    def _groups_that_react(self, member: ThreadRun, cancellation: Failure) -> Iterator[NodePlan]:
        """Like `_reacts`, for the groups above a cancelled step. The rescue has erased which were cancelled with it.

        Only the failure of a parent run can have cancelled thread 0.
        """
        while member.type == CHILD and (member.parent_thread_id or self.run.wf_run.id.HasField("parent_wf_run_id")):
            member = self.run.thread(member.parent_thread_id)
            if self._sink(member.number, cursor := self.cursors[member.number], cancellation) is not None:
                yield self.node(cursor)

    def reacts_to_rescued_child(self, wait: PastStep) -> bool:
        """Like `_reacts`, for a wait that was rescued with its child workflow. It has not kept the child's error."""
        is_rescued = any(each.kind == Repair.RESCUE for each in wait.node_run.repairs)
        return is_rescued and self._reacts(wait, failures.technical("TASK_FAILURE", ""), limits.TIME_MS_MAX)

    def _would_hold(self, step: PastStep, rescued_ms: int) -> bool:
        """Returns whether this version would have held the step's error until its rescue. A pause can delay that."""
        outcome = step.node_run.hold.outcome
        if outcome in (FailureHold.RETRIED, FailureHold.SKIPPED) and step.version.hold_ms <= self.plan.hold_ms:
            return True
        return outcome != FailureHold.RELEASED and rescued_ms < milliseconds(step.node_run.end_time) + self.plan.hold_ms

    def would_clean_up(self, step: PastStep) -> bool:
        """Returns whether this version has code for the failure at which the thread stands."""
        cursor = self.cursors[step.thread.number]
        if cursor.state == FAILED and self.is_faithful:  # A trace stops at an error of the code that was held.
            return self._sink(step.thread.number, cursor, cursor.failure) is not None
        if cursor.state != AT_STEP or step.failure is None:
            return False
        return self._sink(step.thread.number, cursor, outcomes.failure(step, self.plan)) is not None

    def catches(self, cursor: TraceCursor, failure: Failure) -> bool:
        """Returns whether an `except` clause of the thread is around its node, and matches the failure."""
        return flow.is_caught(self.plan, cursor.thread_spec, cursor.node, failure)

    def holds(self, thread: int, condition: VariableAssignment) -> bool | None:
        """Returns None if the condition raises."""
        try:
            return requests.value(condition, self.evaluator(thread)).bool
        except NodeFailed:
            return None

    def sink_of_task(self, thread: ThreadRun, cursor: TraceCursor, failure: Failure) -> str | None:
        """Returns the program that keeps an asyncio task's exception for its `await`, if the thread has completed.

        Such a thread cannot stay at a failed step. It may have run in code that defers no failure, as that of 0.5.0.
        """
        edge = flow.deferring_edge(self.plan, cursor.thread_spec, self.node(cursor), failure)
        return edge.sink_node_name if edge is not None and thread.status == COMPLETED else None

    def _sink(self, thread: int, cursor: TraceCursor, failure: Failure) -> str | None:
        edges = list(self.node(cursor).node.failure_edges)
        # A rewind runs only the compensations. It skips `except` and `finally`.
        if thread == 0 and failures.REWOUND in failure.classes and not self.node(cursor).node.compensates:
            edges = self.plan.programs.clauses[cursor.thread_spec].unwinding
        elif thread == 0 and version.LATE_COMPENSATIONS.is_active(self.run.context.txn):
            edges = edges or flow.edges_for_late_undo(self.plan, self.node(cursor))
        return flow.sink(flow.matching(edges, failure), partial(self.session.is_true, thread=thread))

    def advance(
        self,
        thread: ThreadRun,
        cursor: TraceCursor,
        *,
        stops_at_crash: bool = False,
        clause: tuple[str, int] | None = None,
    ) -> None:
        """Runs programs and follows failure edges, up to a step or a failure that ends the thread."""
        nodes, clauses = self.plan.threads[cursor.thread_spec].nodes, self.plan.programs.clauses[cursor.thread_spec]
        programs, meter = self.evaluator(thread.number), self.session.meter
        fuel_max = meter.used + limits.SESSIONS_PER_RETRACED_STEP * meter.limit

        def may_run(used: int, name: str) -> bool:
            """The loop below has already admitted the first program."""
            return meter.used == used or (meter.used < fuel_max and (clause is None or clauses.guards(clause[0], name)))

        while meter.used < fuel_max:
            if cursor.state == FAILED:
                kept = self.sink_of_task(thread, cursor, cursor.failure)
                if (sink := kept or self._sink(thread.number, cursor, cursor.failure)) is None:
                    return
                clause = clause if flow.gives_way(nodes[cursor.node]) else None
                programs = self._catch(thread, cursor, sink, cursor.failure)
            elif clause is not None and not clauses.guards(clause[0], cursor.node):
                programs, clause = self._catch(thread, cursor, clause[0], self.trace.failures[clause[1]]), None
            if (node := nodes[cursor.node]).kind != Kind.NOP:
                return
            admits, ms = partial(may_run, meter.used), self.host.ms
            if self._delay_ms and self._starts_deadline(node):  # A repair gives the run no further time.
                admits, self.host.ms = partial(eq, node.name), ms - self._delay_ms
            node, failure, _ = flow.advance(nodes, node, admits, thread.aborted, programs)
            cursor.node, self.host.ms = node.name, ms
            if failure is not None:
                failures.shorten(failure, self.plan)
                self._fail(cursor, failure)
                if not self.catches(cursor, failure):
                    self.session.on_crash()
                    cursor.has_crashed |= failure.failure_name == "VAR_ERROR"
                    if stops_at_crash:
                        return
        raise Untraceable("the code between two steps needs too much fuel", findings.place_of(self.node(cursor)))

    def _starts_deadline(self, program: NodePlan) -> bool:
        """Version 3 started the deadline again, and the history of its runs does not say which version has repaired."""
        main = self.plan.entrypoint
        if not main.spec.HasField("deadline") or not version.WHOLE_REQUESTS.is_in(self.run.wf_run.machine_version):
            return False
        return program is main.nodes[main.nodes[main.entrypoint].edges[0].sink]

    def _catch(self, thread: ThreadRun, cursor: TraceCursor, sink: str, failure: Failure) -> Evaluator:
        self.host.failure, self.host.load_output = Failure(), lambda: None
        self.host.failure.CopyFrom(failure)
        cursor.node, cursor.state = sink, BEFORE_STEP
        cursor.ClearField("failure")
        self.session.meter.overdraw(limits.FUEL_PER_WAKEUP)
        return self.evaluator(thread.number)


def _replaced(sequence: int) -> str:
    """Returns the name under which a trace keeps the value that an operator has replaced."""
    return f"%replaced-{sequence}"


def _is_caught(record: PastStep) -> bool:
    spec, raised = record.node_run.thread_spec_name, record.node_run.failures
    return bool(raised) and flow.is_caught(record.version, spec, record.plan.name, raised[0])


def _has_decided(run: Run, member: ThreadRun) -> bool:
    return group.node_run_of(run, member).start_multiple_threads.group.deciding_thread == member.number
