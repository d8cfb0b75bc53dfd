"""Computes the arguments of a step again, after an operator or a handler has changed variables that they depend on."""

import json
from collections.abc import Iterable, Mapping

from konik.api.pb.retracing_pb2 import KeptRepair
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.engines.python.live import kept
from konik.statemachine.engines.python.live.host import RunHost
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.dataflow import Preamble, lists_in, names_in
from konik.statemachine.programs.probe import ProbingSession
from konik.statemachine.programs.session import ProgramFailed
from konik.statemachine.runs.wf_runs import Run


class Recomputation:
    def __init__(self, run: Run, plan: Plan, thread_spec: str, step: str, changed: Iterable[str]) -> None:
        self._run, self._module, flow = run, plan.programs.module, plan.programs.dataflow_of(thread_spec)
        self._programs, self._flow, self._step = plan.programs, flow, plan.threads[thread_spec].nodes[step]
        names = {kept.name_in(plan, run, name) for name in changed}
        self.names = sorted(names if flow is None else names & flow.sources(step))
        """The changed variables that the step depends on."""
        self.preamble: Preamble | None = None if flow is None else flow.recomputation(step, self.names)

    def is_possible(self, thread: int, trial: ProbingSession | None = None) -> bool:
        """Tries the statements in a session that is thrown away. Like `pop()`, some must not run twice."""
        if self.preamble is None or not (statements := self.preamble.statements):
            return self.preamble is not None or not self.names
        trial = trial or ProbingSession(self._module, RunHost(self._run))
        read = sorted(set(names_in(statements)) - {each[1][1] for each in statements})
        try:
            before = [trial.show(thread, name) for name in read]
            trial.run(self._module.statements(json.dumps(statements)), thread)
            advances = None in before and any(part[:2] == ["call", "next"] for part in lists_in(statements))
            return not advances and before == [trial.show(thread, name) for name in read]
        except ProgramFailed:
            return False
        finally:
            self._run.context.fuel += trial.meter.used

    def keeps_arguments(self, thread: int, since: int) -> bool:
        """Returns True if the values that were set after that sequence provably do not affect the step's arguments.

        A comparison with the earlier call cannot show that: the time, random values, other variables and the defaults
        of a new version change them too. So they are computed twice now, with and without those values.
        """
        run, firsts = self._run, dict[str, KeptRepair]()
        for _, repair in kept.repairs_since(run, since):
            firsts.setdefault(kept.name_in(run.plan, run, repair.name), repair)
        previous = {name: each.previous for name, each in firsts.items() if each.HasField("previous")}
        if not all(name in previous and self._is_undisturbed(name) for name in self.names):
            return False
        try:
            return self._arguments(thread, {name: previous[name] for name in self.names}) == self._arguments(thread, {})
        except ProgramFailed:
            return False

    def _is_undisturbed(self, name: str) -> bool:
        """Returns whether the value that an operator has replaced is the one that the statement had read."""
        body = self._programs.dataflow_of(self._run.plan.entrypoint.name)
        if body is None or self._flow is None:
            return False
        return not body.is_used_by_handlers(name) and not self._flow.is_read_early(self._step.name, name)

    def _arguments(self, thread: int, values: Mapping[str, VariableValue]) -> list[VariableValue]:
        trial = ProbingSession(self._module, RunHost(self._run))
        try:
            for name, value in values.items():
                trial.assign(0, name, value, is_strict=True)
            if self.preamble is not None:
                trial.run(self._module.statements(json.dumps(self.preamble.statements)), thread)
            programs = [each.program for each in requests.given(self._step) if each.program]
            return [trial.evaluate(self._programs.expression(each), thread) for each in programs]
        finally:
            self._run.context.fuel += trial.meter.used
