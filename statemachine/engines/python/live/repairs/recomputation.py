"""Computes the arguments of a step again, after an operator or a handler has changed variables that they depend on."""

from collections.abc import Iterable, Mapping

from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.serialization import dump, parse_argument
from konik.api.programs.walker import names_in
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.engines.python.live.sessions.host import RunHost
from konik.statemachine.plan.clauses import is_finally
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import Preamble
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import ProgramFailed
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import TASK_RUNS, task_run_part
from konik.statemachine.values.value import without_unset


class Recomputation:
    def __init__(self, run: Run, plan: Plan, thread_spec: str, step: str, changed: Iterable[str]) -> None:
        self._run, self._module, flow = run, plan.programs.module, plan.programs.dataflow_of(thread_spec)
        self._programs, self._flow, self._step = plan.programs, flow, plan.threads[thread_spec].nodes[step]
        self._search = plan.programs.search
        names = {recording.name_in(plan, run, name) for name in changed}
        self.names = sorted(names if flow is None else names & flow.sources(step))
        """The changed variables that the step depends on."""
        self.preamble: Preamble | None = None if flow is None else flow.recomputation(step, self.names)

    def is_possible(self, thread: int, trial: ProbingSession | None = None) -> bool:
        """Tries the statements in a session that is thrown away. Like `pop()`, some must not run twice."""
        if self.preamble is None or not (statements := self.preamble.statements):
            return self.preamble is not None or not self.names
        trial = trial or ProbingSession(self._module, RunHost(self._run))
        read = sorted(set(self._search.names_in(statements)) - set(self.preamble.targets))
        try:
            before = [trial.show(thread, name) for name in read]
            trial.run(self._module.statements(dump(statements)), thread)
            advances = None in before and self._search.calls(statements, "next")
            return not advances and before == [trial.show(thread, name) for name in read]
        except ProgramFailed:
            return False
        finally:
            self._run.context.fuel += trial.meter.used

    def keeps_arguments(self, thread: int, call: NodeRun) -> bool | None:
        """Returns whether the values that were set since the call leave its arguments alone. None if that is unknown.

        A comparison with the earlier call cannot show that: the time, random values, other variables and the defaults
        of a new version change them too. So they are computed twice now, with and without those values.
        """
        run, firsts = self._run, dict[str, KeptRepair]()
        for _, repair in recording.repairs_since(run, call.sequence):
            firsts.setdefault(recording.name_in(run.plan, run, repair.name), repair)
        previous = {name: each.previous for name, each in firsts.items() if each.HasField("previous")}
        try:
            if not all(name in previous and self._is_undisturbed(name) for name in self.names):
                return self._matches(thread, call)
            return self._arguments(thread, {name: previous[name] for name in self.names}) == self._arguments(thread, {})
        except ProgramFailed:
            return False

    def _is_undisturbed(self, name: str) -> bool:
        """Returns whether the value that an operator has replaced is the one that the statement had read."""
        body = self._programs.dataflow_of(self._run.plan.entrypoint.name)
        # A `finally` block may have changed the value between the call and the `set`.
        if body is None or self._flow is None or any(map(is_finally, self._step.node.failure_edges)):
            return False
        is_shared = self._run.wf_run.greatest_threadrun_number > 0 and body.is_used_by_handlers(name)
        return not is_shared and not self._flow.is_read_early(self._step.name, name)

    def _matches(self, thread: int, call: NodeRun) -> bool | None:
        """Compares the arguments that depend on the variables with the call's. None if only volatile ones differ."""
        run, host = self._run, RunHost(self._run)
        earlier = run.context.load_existing(TASK_RUNS, run.prefix + task_run_part(call.task.task_run_id.task_guid))
        trial, dependent, volatile = ProbingSession(self._module, host), set(self.names), set[str]()
        is_known = True
        try:
            for statement in self.preamble.statements if self.preamble else ():
                host.is_volatile = not volatile.isdisjoint(self._search.names_in(statement))
                trial.run(self._module.statements(dump([statement])), thread)
                dependent.update(names_in(statement.target))
                if host.is_volatile:
                    volatile.update(names_in(statement.target))
            passed = (each.value for each in earlier.input_variables)
            for argument in self._step.node.task.variables:
                old = next(passed, None)
                read = self._search.names_in(argument.program and parse_argument(argument.program))
                if not dependent.isdisjoint(read):
                    host.is_volatile = not volatile.isdisjoint(read)
                    new = trial.evaluate(self._programs.expression(argument.program), thread)
                    if old not in (new, without_unset(new)):
                        if not host.is_volatile:
                            return False
                        is_known = False
            return is_known or None
        finally:
            run.context.fuel += trial.meter.used

    def _arguments(self, thread: int, values: Mapping[str, VariableValue]) -> list[VariableValue]:
        trial = ProbingSession(self._module, RunHost(self._run))
        try:
            for name, value in values.items():
                trial.assign(0, name, value, is_strict=True)
            if self.preamble is not None:
                trial.run(self._module.statements(dump(self.preamble.statements)), thread)
            programs = [each.program for each in requests.given(self._step) if each.program]
            return [trial.evaluate(self._programs.expression(each), thread) for each in programs]
        finally:
            self._run.context.fuel += trial.meter.used
