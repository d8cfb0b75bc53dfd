"""Computes the arguments of a step again, after an operator or a handler has changed variables that they depend on."""

import json
from collections.abc import Iterable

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
