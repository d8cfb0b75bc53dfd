"""Runs the programs of one WfRun within one step, and accounts for their fuel, logs and writes."""

from collections.abc import Iterable, Mapping
from typing import Self

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.node_run_pb2 import Failure, LogLine, NodeRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.serialization import dump
from konik.statemachine import limits, version
from konik.statemachine.engines.python.live.scheduling import wakeups
from konik.statemachine.engines.python.live.sessions import mirror, seeds
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.plan.dataflow import Preamble
from konik.statemachine.plan.programs import Programs
from konik.statemachine.programs.host import Host
from konik.statemachine.programs.meter import LimitExceeded
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import EncodingFailed, ProgramFailed, Session
from konik.statemachine.runs import failures, stages
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import WARNING
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.values.value import MASK


class Evaluator:
    """Evaluates programs for one thread with one budget of fuel. Failures are raised as `NodeFailed`."""

    def __init__(self, run: Run, thread: int, scratch: tuple[Programs, RunHost, Session] | None = None) -> None:
        """With `scratch`, it runs those programs in that session, and must not be committed."""
        self._run = run
        self._thread = thread
        if scratch is None:
            self._programs, self.host = run.plan.programs, RunHost(run, thread)
            self._session = Session(self._programs.module, self.host)
        else:
            self._programs, self.host, self._session = scratch
        self.meter = self._session.meter
        self.logs: list[LogLine] = []
        self.program: NodePlan | None = None
        """The program that is running, or that has run last."""
        self._blocks = 0

    def __enter__(self) -> Self:
        self._blocks += 1
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        """The outermost block commits. What a program has written stays written when its node fails."""
        self._blocks -= 1
        if not self._blocks:
            try:
                if error is None or isinstance(error, failures.NODE_ERRORS):
                    self._commit()
            finally:
                del self._run.context.derived[self._run.prefix + keys.PART_HEAP]

    @property
    def is_nested(self) -> bool:
        """Whether an outer `with` block may have used it."""
        return self._blocks > 1

    def with_host(self, host: Host) -> Evaluator:
        """Returns a new evaluator for this thread, whose programs see the run through `host`."""
        return Evaluator(self._run, self._thread, (self._programs, self.host, Session(self._programs.module, host)))

    def for_trial(self, caught: Failure) -> Evaluator:
        """Returns an evaluator that continues from here with a failure. It must not be committed."""
        self._commit()
        host = RunHost(self._run)
        host.failure = caught
        return self.with_host(host)

    def probe(self) -> ProbingSession:
        """Returns a session that reads the values as they are now. It must not be committed."""
        self._commit()
        return ProbingSession(self._programs.module, RunHost(self._run))

    def adopt(self, other: Evaluator) -> None:
        """Takes over the session of an evaluator from `with_host`, which may have begun in an earlier transaction."""
        other._run = self._run
        self._session, self.meter, self.logs = other._session, other.meter, other.logs

    def run(self, node: NodePlan, keeps_compensations: bool = False) -> str:
        """Runs a program node and returns the name of the next node."""
        programs, text, self.program = self._programs, node.program, node
        try:
            self.meter.spend(limits.FUEL_PER_PROGRAM)
            program = programs.without_handover(text) if keeps_compensations else programs.statements(text)
            edge = self._session.run(program, self._thread, node.places)
        except LimitExceeded as error:
            raise NodeFailed(failures.limit_exceeded(str(error))) from None
        except ProgramFailed as error:
            raise _raised(self._run, error, masked=self._masks(node)) from None
        finally:
            if self._session.logs:
                self._take_logs(masked=self._masks(node))
        if edge >= len(node.edges):
            raise NodeFailed(
                failures.technical("INTERNAL_ERROR", f"Program {node.name} ended, but has no outgoing edge")
            )
        return node.edges[edge].sink

    def _masks(self, node: NodePlan) -> bool:
        return node.node.nop.masked or self._run.wf_run.masked

    def run_preamble(self, preamble: Preamble) -> None:
        """Computes the arguments of the step at which a migrated run continues."""
        masked = preamble.is_masked or self._run.wf_run.masked
        try:
            self._session.run(self._programs.module.statements(dump(preamble.statements)), self._thread)
        except ProgramFailed as error:
            raise _raised(self._run, error, masked=masked) from None
        finally:
            self._take_logs(masked=masked)

    def evaluate(self, assignment: VariableAssignment) -> VariableValue:
        try:
            value = self._session.evaluate(self._programs.expression(assignment.program), self._thread)
        except ProgramFailed as error:
            failed = _raised(self._run, error, masked=self._run.masks(assignment))
            language = self._programs.module.definitions.language
            if isinstance(error, EncodingFailed) and version.UNSTARTED_CHILDREN.is_in(language):
                failed.unfit_argument = assignment
            raise failed from None
        finally:
            if self._session.logs:
                self._take_logs(masked=self._run.masks(assignment))
        most = self.meter.capacity.value_bytes
        if 2 * (size := value.ByteSize()) > most:
            self._note_use("value_size", size / most)
            if size > most:
                raise NodeFailed(failures.limit_exceeded(f"a value exceeded the size limit of {most:,} bytes"))
        return value

    @property
    def has_record_keys(self) -> bool:
        return self._session.has_record_keys

    def is_true(self, name: str) -> bool:
        return self._session.is_true(name, self._thread)

    def forget(self, names: list[str]) -> None:
        self._session.forget(self._thread, names)

    def reset(self, name: str) -> None:
        """Makes the name take the value that a child workflow has stored in its Variable."""
        self._session.reset(self._thread, name)

    def assign(self, name: str, value: VariableValue, *, is_strict: bool = False) -> None:
        """Binds a name to a value from outside. Raises ProgramFailed."""
        self.refill()
        is_typed = version.FAITHFUL_HANDOVER.is_active(self._run.context.txn)
        self._session.assign(self._thread, name, value, is_typed=is_typed, is_strict=is_strict)

    def rename(self, names: Iterable[str], kept: Mapping[str, str]) -> None:
        self._session.rename(self._thread, names, kept)

    def leave_to(self, successor: Programs) -> None:
        self._session.leave_to(successor.module)

    def refill(self) -> None:
        """Gives new fuel to what follows a session, which cannot be sliced. If that is long, it waits in the queue."""
        meter = self.meter
        self._note_fuel()
        meter.refill()
        if self._run.allowance and version.LARGE_RUNS.is_in(meter.language):
            meter.withhold(meter.limit - limits.FUEL_PER_ARGUMENTS, self._run.context.stop_earlier)

    def _note_fuel(self) -> None:
        if 2 * self.meter.left < self.meter.limit:
            self._note_use("fuel", 1 - self.meter.left / self.meter.limit)

    def _note_use(self, limit: str, share: float) -> None:
        context = self._run.context
        context.plans.near_limits.note(context.tenant, self._run.wf_run.wf_spec_id.name, limit, share, context.now_ms)

    def move_logs_to(self, node_run: NodeRun) -> None:
        if self.logs:
            node_run.logs.extend(self.logs)
            self.logs.clear()

    def _take_logs(self, *, masked: bool) -> None:
        for line in self._session.logs:
            if len(self.logs) < limits.LOG_LINES_MAX:
                line.text = MASK.str if masked else failures.cut(line.text, limits.LOG_LINE_BYTES_MAX)
                self.logs.append(line)
            elif len(self.logs) == limits.LOG_LINES_MAX:
                self.logs.append(LogLine(level=WARNING, text="Further log lines before the next step were dropped"))
        self._session.logs.clear()

    def _commit(self) -> None:
        """Writes the heap and the Variables, charges the fuel, and wakes the conditions that the writes concern."""
        self._note_fuel()
        most = self.meter.capacity.value_bytes
        if (output := self.host.step_output) is not None and 2 * (size := output.ByteSize()) > most:
            self._note_use("value_size", size / most)
        run, changes = self._run, self._session.commit()
        run.context.fuel += self.meter.used + limits.FUEL_PER_WRITE * len(self.host.written)
        if (stage := self._session.take_stage()) is not None:
            stages.enter(run, stage)
        if not self.host.written:
            return
        if self._session.drawn and version.VALUE_IDENTITY.is_active(run.context.txn):
            seeds.record(run, first := self._session.drawn[0][0], self.host.seed(first))
        if changes or run.plan.has_indexed_documents:
            mirror.update(run, self._session, changes, self._thread)
        if run.plan.has_conditions:
            wakeups.wake_watchers(run, self.host.written)


def _raised(run: Run, error: ProgramFailed, *, masked: bool) -> NodeFailed:
    failure = error.failure
    if (masked and (run.wf_run.masked or not error.is_literal)) or error.is_masked:
        failures.mask(run.context.txn, failure)
    return NodeFailed(failure)


def evaluator(run: Run, thread: int) -> Evaluator:
    """Returns the run's current evaluator, or a new one. Use it in a `with` block."""
    key = run.prefix + keys.PART_HEAP
    current: Evaluator | None = run.context.derived.get(key)
    if current is None:
        current = run.context.derived[key] = Evaluator(run, thread)
    return current
