"""The operations of `runs/engine.py` with Python's semantics."""

from collections.abc import Mapping

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import Failure, FailureHold
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine.context import Context, Reader
from konik.statemachine.engines.python import inputs, migration, mirror, rescue, scheduler, timeouts
from konik.statemachine.engines.python.control import abort, pause, termination
from konik.statemachine.engines.python.evaluation import evaluator
from konik.statemachine.plan.compiled import PYTHON, Plan
from konik.statemachine.runs import failures
from konik.statemachine.runs.engine import Engine
from konik.statemachine.runs.node_type import at_node, current_node
from konik.statemachine.runs.wf_runs import Run


class PythonEngine(Engine):
    semantics = PYTHON

    def wake(self, run: Run, thread: int | None) -> None:
        scheduler.wake(run, thread or 0)

    def deliver(self, run: Run, event: ExternalEvent) -> None:
        scheduler.on_event(run, event)

    def fail_step(self, run: Run, thread: int, position: int, reason: str) -> None:
        at = at_node(run.context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=thread, position=position))
        if at is not None:
            timeouts.cancel(at, failures.technical("VAR_SUB_ERROR", reason))

    def fail(self, run: Run, reason: str) -> None:
        termination.terminate(run, failures.technical("INTERNAL_ERROR", reason))

    def pause(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        pause.pause(run, thread, by_parent=by_parent)

    def resume(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        pause.resume(run, thread, by_parent=by_parent)

    def holder_of_attempts(self, run: Run, thread: ThreadRun) -> ThreadRun | None:
        return pause.catch_up(run, thread)

    def abort(self, run: Run, reason: str, *, by_parent: bool = False) -> None:
        abort.abort_run(run, reason, by_parent=by_parent)

    def terminate(self, run: Run, failure: Failure, *, is_deleted_next: bool = False) -> None:
        termination.terminate(run, failure)
        if is_deleted_next:
            termination.end_other_threads(run, failure)

    def migrate(self, run: Run) -> None:
        migration.check(run)

    def is_rescuable(self, thread: ThreadRun) -> bool:
        return thread.rescuable

    def rescue(self, run: Run, thread: int | None, *, skip: bool) -> None:
        rescue.rescue(run, thread or 0, skip=skip)

    def end_hold(self, run: Run, thread: int, outcome: FailureHold.Outcome) -> None:
        rescue.end_hold(current_node(run, run.thread(thread)), outcome)

    def on_child_rescued(self, parent: Run, child: Run) -> None:
        rescue.on_child_rescued(child)

    def evaluate(self, run: Run, thread: int, assignment: VariableAssignment) -> VariableValue:
        with evaluator(run, thread) as programs:
            return programs.evaluate(assignment)

    def read(self, reader: Reader, plan: Plan, stored: Variable) -> Variable:
        return mirror.current(reader, plan, stored)

    def reads_alike(
        self, context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]
    ) -> bool:
        return inputs.reads_alike(context, plan, pairs)

    def on_assigned(self, run: Run, name: str, by: Run) -> None:
        with evaluator(run, 0) as programs:
            programs.reset(name)
