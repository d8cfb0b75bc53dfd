"""The operations of `runs/engine.py` with Python's semantics."""

from collections.abc import Mapping
from typing import override

from konik.api.pb.expressions_pb2 import VariableAssignment
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.ids_pb2 import NodeRunId, WfRunId
from konik.api.pb.node_run_pb2 import Failure, FailureHold
from konik.api.pb.repairs_pb2 import RepairAction, RepairResult, StepVariables
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.api.programs.notes import Note
from konik.api.programs.tree import Json
from konik.statemachine.context import Context, Reader
from konik.statemachine.engines.python import scheduler
from konik.statemachine.engines.python.live import timeouts
from konik.statemachine.engines.python.live.control import abort, failure_holds, pause, termination
from konik.statemachine.engines.python.live.repairs import rescue, unread_outputs
from konik.statemachine.engines.python.live.scheduling import races
from konik.statemachine.engines.python.live.sessions import (
    checks,
    declared_results,
    inputs,
    loop_items,
    mirror,
    placeholders,
    results,
)
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.steps import answers, standalone
from konik.statemachine.engines.python.live.steps.task import TASK
from konik.statemachine.moves import operations
from konik.statemachine.moves.handover import migration_plans
from konik.statemachine.plan.compiled import PYTHON, Plan
from konik.statemachine.rejection import invalid, not_found
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.engine import Engine
from konik.statemachine.runs.node_type import at_node, current_node
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.values.errors import EvaluationError


class PythonEngine(Engine):
    semantics = PYTHON

    @override
    def wake(self, run: Run, thread: int | None) -> None:
        scheduler.wake(run, thread or 0)

    @override
    def start_task(self, run: Run) -> None:
        try:
            TASK.arrive(current_node(run, run.threads[0]))
        except (failures.NodeFailure, EvaluationError) as error:
            raise invalid(f"the task cannot start: {failures.of(error, run.plan).message}") from None

    @override
    def deliver(self, run: Run, event: ExternalEvent) -> None:
        scheduler.on_event(run, event)

    @override
    def fail_step(self, run: Run, thread: int, position: int, reason: str) -> None:
        at = at_node(run.context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=thread, position=position))
        if at is not None:
            timeouts.cancel(at, failures.technical("VAR_SUB_ERROR", reason))

    @override
    def fail(self, run: Run, reason: str) -> None:
        termination.terminate(run, failures.technical("INTERNAL_ERROR", reason))

    @override
    def is_beaten(self, run: Run, thread: int) -> bool:
        return races.is_beaten(current_node(run, run.thread(thread)))

    @override
    def pause(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        pause.pause(run, thread, by_parent=by_parent)

    @override
    def resume(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        pause.resume(run, thread, by_parent=by_parent)

    @override
    def pausing_thread(self, run: Run, thread: ThreadRun) -> ThreadRun | None:
        return pause.catch_up(run, thread)

    @override
    def abort(self, run: Run, reason: str, *, by_parent: bool = False) -> None:
        if not run.wf_run.is_delayed:
            abort.abort_run(run, reason, by_parent=by_parent)
        elif run.wf_run.status not in wf_runs.TERMINAL:  # No code has run, so there is nothing to clean up.
            run.threads[0].aborted = True
            termination.terminate(run, failures.aborted(reason))

    @override
    def terminate(self, run: Run, failure: Failure, *, is_deleted_next: bool = False) -> None:
        termination.terminate(run, failure)
        if is_deleted_next:
            termination.end_other_threads(run, failure)

    @override
    def migrate(self, run: Run) -> None:
        standalone.require_code(run.plan)
        migration_plans.check(run)

    @override
    def is_rescuable(self, thread: ThreadRun) -> bool:
        return thread.rescuable

    @override
    def rescue(self, run: Run, thread: int | None, *, skip: bool) -> None:
        operations.refuse_plain_rescue(run)
        rescue.rescue(run, thread or 0, skip=skip)

    @override
    def end_hold(self, run: Run, thread: int, outcome: FailureHold.Outcome) -> None:
        at = current_node(run, run.thread(thread))
        if not failure_holds.is_held(at):
            return  # The retry of another thread's code has continued this one too.
        if outcome == FailureHold.RETRIED and failure_holds.is_of_code(at) and not unread_outputs.step_before(at):
            operations.retry_failed_code(run)
        else:
            rescue.end_hold(at, outcome)

    @override
    def on_child_rescued(self, parent: Run, child: Run) -> None:
        rescue.on_child_rescued(child)

    @override
    def repair(self, run: Run, action: RepairAction, *, is_of_job: bool = False) -> RepairResult:
        return operations.repair(run, action, is_of_job=is_of_job)

    @override
    def preview(self, reader: Reader, id: WfRunId, plan: Plan, request: RepairAction.Migrate) -> RepairResult:
        return operations.preview(reader, id, plan, request)

    @override
    def variables_at(self, reader: Reader, id: NodeRunId) -> StepVariables:
        return operations.variables_at(reader, id)

    @override
    def evaluate(self, run: Run, thread: int, assignment: VariableAssignment) -> VariableValue:
        with evaluator(run, thread) as programs:
            return programs.evaluate(assignment)

    @override
    def read(self, reader: Reader, plan: Plan, stored: Variable, fuel: int) -> Variable:
        return mirror.current(reader, plan, stored, fuel)

    @override
    def check_inputs(self, context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> None:
        if not plan.is_task and (reason := placeholders.obstacle(plan)):
            raise not_found(reason)
        if refusal := checks.of_inputs(context, plan, given):
            raise refusal
        (standalone.check_start if plan.is_task else inputs.check)(context, plan, given)

    @override
    def reads_alike(
        self, context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]
    ) -> bool:
        return inputs.reads_alike(context, plan, pairs)

    @override
    def loop_items(self, run: Run, thread: ThreadRun) -> dict[str, bytes]:
        return loop_items.digests(run, thread)

    @override
    def check_answer(
        self, run: Run, form: UserTaskRun, sent: Mapping[str, VariableValue], *, is_strict: bool
    ) -> dict[str, str]:
        at = at_node(run.context, form.node_run_id)
        return {} if at is None else answers.wrong_parts(at, form, sent, is_strict)

    @override
    def joined_answer(self, context: Context, results: Mapping[str, VariableValue]) -> VariableValue | None:
        return answers.as_sent(context, results)

    @override
    def check_event(
        self, context: Context, plan: Plan, name: str, content: VariableValue, sent: VariableValue
    ) -> dict[str, str]:
        return checks.of_event(context, plan, name, content, sent)

    @override
    def check_value(
        self, context: Context, plan: Plan, described: Json, value: VariableValue, note: Note, rounded: set[float]
    ) -> dict[str, str]:
        return checks.of_value(context, plan, described, value, note, rounded)

    @override
    def complete_result(self, context: Context, plan: Plan, task_run: TaskRun, sent: VariableValue) -> dict[str, str]:
        return declared_results.complete(context, plan, task_run, sent)

    @override
    def takes_result(self, run: Run, step: NodeRunId, result: VariableValue) -> bool:
        return results.fits(run, step, result)

    @override
    def check_completion(self, run: Run, step: NodeRunId, task: str, result: VariableValue) -> dict[str, str]:
        return results.wrong_parts(run, step, task, result)

    @override
    def results_read_alike(self, run: Run, step: NodeRunId, one: VariableValue, other: VariableValue) -> bool:
        return results.read_alike(run, step, one, other)

    @override
    def on_assigned(self, run: Run, name: str, by: Run) -> None:
        with evaluator(run, 0) as programs:
            programs.reset(name)
