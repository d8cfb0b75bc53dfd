"""The operations of `runs/engine.py` with Python's semantics."""

from collections.abc import Mapping
from functools import partial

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
from konik.statemachine import limits
from konik.statemachine.context import Context, Reader
from konik.statemachine.engines.python import early_switches, scheduler
from konik.statemachine.engines.python.live import migration, timeouts
from konik.statemachine.engines.python.live.control import abort, failure_holds, pause, termination
from konik.statemachine.engines.python.live.repairs import rescue, unread_outputs
from konik.statemachine.engines.python.live.scheduling import races
from konik.statemachine.engines.python.live.sessions import checks, declared_results, inputs, mirror, results
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.engines.python.live.steps import answers, standalone
from konik.statemachine.engines.python.live.steps.task import TASK
from konik.statemachine.engines.python.retrace import assignments, inspection, rewinds
from konik.statemachine.engines.python.retrace.failures import cleanups
from konik.statemachine.engines.python.retrace.migration import moves
from konik.statemachine.engines.python.retrace.tracing import workspace
from konik.statemachine.plan.compiled import PYTHON, Plan
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import failures, wf_runs
from konik.statemachine.runs.engine import Engine
from konik.statemachine.runs.node_type import at_node, current_node
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.tables import wf_spec_key
from konik.statemachine.values.errors import EvaluationError


class PythonEngine(Engine):
    semantics = PYTHON

    def wake(self, run: Run, thread: int | None) -> None:
        scheduler.wake(run, thread or 0)

    def start_task(self, run: Run) -> None:
        try:
            TASK.arrive(current_node(run, run.threads[0]))
        except (failures.NodeFailure, EvaluationError) as error:
            raise invalid(f"the task cannot start: {failures.of(error, run.plan).message}") from None

    def deliver(self, run: Run, event: ExternalEvent) -> None:
        scheduler.on_event(run, event)

    def fail_step(self, run: Run, thread: int, position: int, reason: str) -> None:
        at = at_node(run.context, NodeRunId(wf_run_id=run.wf_run.id, thread_run_number=thread, position=position))
        if at is not None:
            timeouts.cancel(at, failures.technical("VAR_SUB_ERROR", reason))

    def fail(self, run: Run, reason: str) -> None:
        termination.terminate(run, failures.technical("INTERNAL_ERROR", reason))

    def is_beaten(self, run: Run, thread: int) -> bool:
        return races.is_beaten(current_node(run, run.thread(thread)))

    def pause(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        pause.pause(run, thread, by_parent=by_parent)

    def resume(self, run: Run, thread: ThreadRun, *, by_parent: bool = False) -> None:
        pause.resume(run, thread, by_parent=by_parent)

    def holder_of_attempts(self, run: Run, thread: ThreadRun) -> ThreadRun | None:
        return pause.catch_up(run, thread)

    def abort(self, run: Run, reason: str, *, by_parent: bool = False) -> None:
        if not run.wf_run.is_delayed:
            abort.abort_run(run, reason, by_parent=by_parent)
        elif run.wf_run.status not in wf_runs.TERMINAL:  # No code has run, so there is nothing to clean up.
            run.threads[0].aborted = True
            termination.terminate(run, failures.aborted(reason))

    def terminate(self, run: Run, failure: Failure, *, is_deleted_next: bool = False) -> None:
        termination.terminate(run, failure)
        if is_deleted_next:
            termination.end_other_threads(run, failure)

    def migrate(self, run: Run) -> None:
        standalone.require_code(run.plan)
        migration.check(run)

    def is_rescuable(self, thread: ThreadRun) -> bool:
        return thread.rescuable

    def rescue(self, run: Run, thread: int | None, *, skip: bool) -> None:
        cleanups.refuse_plain_rescue(run)
        rescue.rescue(run, thread or 0, skip=skip)

    def end_hold(self, run: Run, thread: int, outcome: FailureHold.Outcome) -> None:
        at = current_node(run, run.thread(thread))
        if not failure_holds.is_held(at):
            return  # The retry of another thread's code has continued this one too.
        if outcome == FailureHold.RETRIED and failure_holds.is_of_code(at) and not unread_outputs.step_before(at):
            moves.retry(run)
        else:
            rescue.end_hold(at, outcome)

    def on_child_rescued(self, parent: Run, child: Run) -> None:
        rescue.on_child_rescued(child)

    def repair(self, run: Run, action: RepairAction, *, is_of_job: bool = False) -> RepairResult:
        standalone.require_code(run.plan)
        if run.wf_run.has_earlier_heap:
            raise failed_precondition("it has not finished a restart; try again")
        fuel = limits.FUEL_PER_RETRACED_SLICE // limits.JOB_SLICES_PER_SLICE if is_of_job else 0
        match action.WhichOneof("action"):
            case "migrate":
                plan = run.context.plan(key := wf_spec_key(run.context.tenant, action.migrate.wf_spec_id))
                # `plan` also finds a deleted version. A run may be retried in that, but must not move to it.
                if plan is None or (run.context.txn.get(key) is None and plan.spec.id != run.wf_run.wf_spec_id):
                    raise not_found("the version to which the run is to move is not registered")
                move = early_switches.switch if action.migrate.from_now_on else moves.migrate
                result = move(run, plan, action.migrate, fuel)
            case "rewind":
                result = rewinds.rewind(run, action.rewind, fuel)
            case "assign":
                result = RepairResult(is_done=True, unread=assignments.assign(run, action.assign))
            case _:
                raise invalid("the action is missing: migrate, assign or rewind")
        return result

    def preview(self, reader: Reader, id: WfRunId, plan: Plan, request: RepairAction.Migrate) -> RepairResult:
        with reader.as_context() as context:
            run = wf_runs.require(context, id)
            standalone.require_code(run.plan)
            return workspace.in_query(run, request, plan, partial(moves.preview, run, plan, request))

    def variables_at(self, reader: Reader, id: NodeRunId) -> StepVariables:
        with reader.as_context() as context:
            run = wf_runs.require(context, id.wf_run_id)
            standalone.require_code(run.plan)
            return workspace.in_query(run, id, None, partial(inspection.variables_at, run, id))

    def evaluate(self, run: Run, thread: int, assignment: VariableAssignment) -> VariableValue:
        with evaluator(run, thread) as programs:
            return programs.evaluate(assignment)

    def read(self, reader: Reader, plan: Plan, stored: Variable) -> Variable:
        return mirror.current(reader, plan, stored)

    def check_inputs(self, context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> None:
        (standalone.check_start if plan.is_task else inputs.check)(context, plan, given)

    def reads_alike(
        self, context: Context, plan: Plan, pairs: Mapping[str, tuple[VariableValue, VariableValue]]
    ) -> bool:
        return inputs.reads_alike(context, plan, pairs)

    def check_answer(
        self, run: Run, form: UserTaskRun, sent: Mapping[str, VariableValue], *, is_strict: bool
    ) -> dict[str, str]:
        at = at_node(run.context, form.node_run_id)
        return {} if at is None else answers.wrong_parts(at, form, sent, is_strict)

    def check_event(
        self, context: Context, plan: Plan, name: str, content: VariableValue, sent: VariableValue
    ) -> dict[str, str]:
        return checks.of_event(context, plan, name, content, sent)

    def check_value(
        self, context: Context, plan: Plan, described: Json, value: VariableValue, note: Note, rounded: set[float]
    ) -> dict[str, str]:
        return checks.of_value(context, plan, described, value, note, rounded)

    def complete_result(self, context: Context, plan: Plan, task_run: TaskRun, sent: VariableValue) -> dict[str, str]:
        return declared_results.complete(context, plan, task_run, sent)

    def takes_result(self, run: Run, step: NodeRunId, result: VariableValue) -> bool:
        return results.fits(run, step, result)

    def results_read_alike(self, run: Run, step: NodeRunId, one: VariableValue, other: VariableValue) -> bool:
        return results.read_alike(run, step, one, other)

    def on_assigned(self, run: Run, name: str, by: Run) -> None:
        with evaluator(run, 0) as programs:
            programs.reset(name)
