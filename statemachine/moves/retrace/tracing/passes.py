"""One pass over the history of a run, in slices, and the check that its own code gives its present state."""

from abc import ABC, abstractmethod
from typing import assert_never

from konik.api.pb.repairs_pb2 import RepairResult
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.engines.python.live.steps import simple
from konik.statemachine.moves.retrace.tracing import history, last_switch, outcomes
from konik.statemachine.moves.retrace.tracing.history import Ended, Incomplete, PastStep, Untraceable, Walk
from konik.statemachine.moves.retrace.tracing.tracer import AT_STEP, BEFORE_STEP, FAILED, Tracer
from konik.statemachine.moves.retrace.tracing.workspace import Workspace
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.runs.wf_runs import TERMINAL, Run

_NOT_REPRODUCED = "its own code does not give its present state from its history"


class Pass(ABC):
    """Feeds the history to a tracer for each plan. Subclasses decide what to do with each record."""

    def __init__(self, run: Run, workspace: Workspace, *plans: Plan, as_of: int = 2**64) -> None:
        self.run, self.workspace, self.progress = run, workspace, workspace.progress
        if is_new := not self.progress.traces:
            if not history.is_whole(run):
                raise history.dropped()
            outcomes.require_first_inputs(run)
            for _ in plans:
                self.progress.traces.add()
        elif version.VALUE_IDENTITY.is_active(run.context.txn):
            outcomes.require_first_inputs(run)  # The run can overwrite one between two slices.
        self.tracers = [Tracer(run, *each) for each in zip(plans, self.progress.traces, workspace.heaps, strict=False)]
        for tracer in self.tracers if is_new and run.wf_run.switch_position else ():
            last_switch.repeat(tracer)
        self.is_over = False
        self._walk = Walk(run, self.progress, as_of)

    def advance(self, fuel: int = 0) -> bool:
        """Returns whether the pass is over. If it is not, the workspace has all that the next slice needs.

        `fuel` gives the slice another length than usual.
        """
        context = self.run.context
        # Loading the threads must not be most of the work.
        fuel_max = context.fuel + max(
            fuel or limits.FUEL_PER_RETRACED_SLICE, limits.FUEL_PER_NODE * len(self.progress.threads)
        )
        while not self.is_over and context.fuel < fuel_max:
            match self._walk.next():
                case PastStep() as record:
                    context.fuel += limits.FUEL_PER_NODE
                    self.on_record(record)
                case KeptRepair() as repair:
                    self.on_repair(repair)
                case Ended(thread):
                    self.on_end(thread)
                case None:
                    self.is_over = True
                case other:
                    assert_never(other)
            for tracer in self.tracers:
                tracer.charge()
        if not self.is_over:
            for tracer in self.tracers:
                tracer.commit()
        return self.is_over

    @abstractmethod
    def on_record(self, record: PastStep) -> None:
        """Runs the tracers up to the record."""

    def on_repair(self, repair: KeptRepair) -> None:
        for tracer in self.tracers:
            tracer.apply(repair, self.progress.last_repair)

    def on_end(self, thread: ThreadRun) -> None:
        for tracer in self.tracers:
            tracer.end(thread)

    def unfinished(self) -> RepairResult:
        return RepairResult(steps=self.progress.steps)

    def present(self) -> list[ThreadRun]:
        """After the pass: the threads that can still move, parents first."""
        return [self.run.thread(number) for number in sorted(self.progress.threads)]


def as_own(error: Untraceable) -> Incomplete:
    """If the run's own code goes another way, the history is at fault."""
    return error if isinstance(error, Incomplete) else Incomplete(_NOT_REPRODUCED, error.place)


def check(own: Tracer, present: list[ThreadRun]) -> None:
    """Raises Incomplete unless the trace of the run's own version stands where the run does, and has its values."""
    run = own.run
    for thread in present:
        if not _stands_right(own, thread):
            raise Incomplete(_NOT_REPRODUCED)
    if any(history.was_stopped(history.last_record(run, thread)) for thread in present):
        return
    traced, live = own.reader(), ProbingSession(run.plan.programs.module, RunHost(run))
    try:
        if traced.draws != live.draws:
            raise Incomplete(_NOT_REPRODUCED)
        for thread in present:
            plan = run.thread_plan(thread)
            # A thread that has ended for good has dropped its temporaries.
            has_temporaries = thread.number == 0 or thread.status not in TERMINAL or thread.rescuable
            has_temporaries &= not simple.has_unbound_temporaries(history.last_record(run, thread))
            for name in (*plan.variables, *(plan.spec.temporaries if has_temporaries else ())):
                if traced.show(thread.number, name) != live.show(thread.number, name):
                    raise Incomplete(_NOT_REPRODUCED)
                require_fuel(traced)
    finally:
        run.context.fuel += traced.meter.used + live.meter.used


def require_fuel(reader: ProbingSession) -> None:
    if not has_fuel(reader):
        raise Incomplete("it has too many values to compare")


def has_fuel(reader: ProbingSession) -> bool:
    return reader.meter.used <= limits.SESSIONS_PER_RETRACED_STEP * reader.meter.capacity.fuel


def _stands_right(own: Tracer, thread: ThreadRun) -> bool:
    cursor, last = own.cursor(thread), history.last_record(own.run, thread)
    if cursor is None or cursor.thread_spec != thread.thread_spec_name:
        return False
    if last.node_run.HasField("continuation"):
        return cursor.state != AT_STEP and cursor.node == last.node_run.continuation.node_name
    if not last.plan.traits.is_step and last.failure is not None:
        return cursor.state == FAILED or (cursor.state == BEFORE_STEP and thread.status not in TERMINAL)
    return (cursor.state, cursor.position, cursor.node) == (AT_STEP, last.position, last.plan.name)
