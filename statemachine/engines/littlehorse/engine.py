"""The operations of `runs/engine.py` with LittleHorse's semantics."""

from collections.abc import Mapping
from typing import override

from konik.api.pb.enums_pb2 import ERROR
from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.node_run_pb2 import Failure, FailureHold
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine.context import Context, Reader
from konik.statemachine.engines.littlehorse import advance, failure_handlers, halts, interrupts, rescue
from konik.statemachine.plan.compiled import LITTLEHORSE, Plan
from konik.statemachine.runs import failures, termination, wf_runs
from konik.statemachine.runs.engine import Engine
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.node_type import current_node
from konik.statemachine.runs.tasks import pauses
from konik.statemachine.runs.wf_runs import TERMINAL, Run


class LittleHorseEngine(Engine):
    semantics = LITTLEHORSE

    @override
    def wake(self, run: Run, thread: int | None) -> None:
        advance.advance(run, None if thread is None else run.threads.get(thread))

    @override
    def deliver(self, run: Run, event: ExternalEvent) -> None:
        interrupts.interrupt(run, event)
        advance.advance(run)

    @override
    def fail_step(self, run: Run, thread: int, position: int, reason: str) -> None:
        node_run = run.find_node_run(thread, position)
        if node_run is not None and node_run.status not in TERMINAL:
            failure_handlers.fail_node(run, run.threads[thread], node_run, NodeFailure("VAR_SUB_ERROR", reason))
            run.save()
            wf_runs.wake(run.context, run.wf_run.id)

    @override
    def fail(self, run: Run, reason: str) -> None:
        if run.threads[0].status not in TERMINAL:
            advance.fail_wf_run(run, reason)
            run.save()

    @override
    def pause(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        halts.stop(run, thread)

    @override
    def resume(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        halts.resume(run, thread)

    @override
    def pausing_thread(self, run: Run, thread: ThreadRun) -> ThreadRun | None:
        """As in LittleHorse, a thread is HALTING until its task has finished, retries included."""
        return None

    @override
    def abort(self, run: Run, reason: str, *, by_parent: bool = False) -> None:
        """Terminates the run, because such a WfSpec has no code that cleans up after an abort."""
        main = run.threads[0]
        if main.status not in TERMINAL and not main.aborted:
            main.aborted = True
            self.terminate(run, failures.aborted(reason))

    @override
    def terminate(self, run: Run, failure: Failure, *, is_deleted_next: bool = False) -> None:
        main = run.threads[0]
        if main.status in TERMINAL:
            return
        failures.shorten(failure)
        for thread in run.threads.values():
            if thread.status not in TERMINAL:
                termination.stop_work(current_node(run, thread), failure)
        ending = NodeFailure(failure.failure_name, failure.message)
        failure_handlers.fail_node(run, main, run.node_run(main), ending, may_be_handled=False)
        run.wf_run.failure.CopyFrom(failure)
        pauses.withdraw_queued(run)
        run.save()

    @override
    def migrate(self, run: Run) -> None:
        """Accepts every plan. A thread that the plan does not name stays in its version."""

    @override
    def is_rescuable(self, thread: ThreadRun) -> bool:
        return thread.status == ERROR

    @override
    def rescue(self, run: Run, thread: int | None, *, skip: bool) -> None:
        rescue.rescue(run, thread, skip=skip)

    @override
    def end_hold(self, run: Run, thread: int, outcome: FailureHold.Outcome) -> None:
        raise AssertionError("a WfSpec without a module holds no failures")

    @override
    def on_child_rescued(self, parent: Run, child: Run) -> None:
        rescue.on_child_rescued(parent, child)

    @override
    def evaluate(self, run: Run, thread: int, assignment: VariableAssignment) -> VariableValue:
        raise AssertionError("a WfSpec without a module has a program, which its registration should have refused")

    @override
    def read(self, reader: Reader, plan: Plan, stored: Variable, fuel: int) -> Variable:
        return stored

    @override
    def check_inputs(self, context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> None:
        """A variable has no other type than its TypeDefinition."""

    @override
    def reads_alike(
        self, context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]
    ) -> bool:
        return False

    @override
    def on_assigned(self, run: Run, name: str, by: Run) -> None:
        if by is run:
            run.on_variable_changed()
        else:
            wf_runs.wake(run.context, run.wf_run.id)
