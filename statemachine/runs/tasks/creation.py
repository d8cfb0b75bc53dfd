"""Creates a TaskRun from a task node of a WfSpec: finds its TaskDef and evaluates its inputs."""

from collections.abc import Iterable, Sequence

from konik.api.pb.expressions_pb2 import TaskNode, VariableAssignment
from konik.api.pb.permits_pb2 import Permit
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import size_refusal
from konik.statemachine.indexing.call_lists import DEFAULT_QUEUE
from konik.statemachine.runs.failures import NodeFailure
from konik.statemachine.runs.permits import requests
from konik.statemachine.runs.tasks import attempts, revisions
from konik.statemachine.runs.tasks.revisions import Signatures
from konik.statemachine.runs.tasks.task_runs import Task
from konik.statemachine.runs.variables import Scope
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage.encoding import milliseconds, set_timestamp
from konik.statemachine.storage.tables import TASK_RUNS, VARIABLES, task_run_part, variable_part
from konik.statemachine.values import work
from konik.statemachine.values.casts import to_text
from konik.statemachine.values.conform import conform
from konik.statemachine.values.errors import EvaluationError, shortened
from konik.statemachine.values.expressions.evaluate import evaluate
from konik.statemachine.yielding import yield_after


def create(
    run: Run,
    task_run: TaskRun,
    node: TaskNode,
    scope: Scope,
    *,
    may_be_paused: bool = False,
    omitted: Iterable[int] = (),
    borrowed: Sequence[Permit] = (),
) -> None:
    """Completes a new TaskRun that has its `task_guid` and `source`, stores it, and offers it to the workers.

    A thread that has just moved is not paused. Every other caller passes `may_be_paused`. `omitted` are the positions
    of the arguments that a job's start has left out. `borrowed` are permits from the blocks around the call.

    Raises NodeFailure or EvaluationError if the TaskDef does not exist or an input cannot be evaluated, and Rejection
    if the inputs are too large to store.
    """
    fill_call(run, task_run, node, scope)
    for position in omitted:
        task_run.input_variables[position].is_default = True
    fill_route(run, task_run, node, scope, borrowed)
    schedule(run, task_run, may_be_paused=may_be_paused)


def fill_call(run: Run, task_run: TaskRun, node: TaskNode, scope: Scope) -> None:
    task_def = _task_def(run, node, scope)
    task_run.task_def_id.CopyFrom(task_def.id)
    task_run.id.wf_run_id.CopyFrom(run.wf_run.id)
    _fill_inputs(run, task_run, node, task_def, scope)
    for position in node.omitted:
        task_run.input_variables[position].is_default = True
    if task_def.first.is_result_masked and run.plan.semantics.follows_masks:
        task_run.masked |= version.MASKED_RESULTS.is_active(run.context.txn)


def fill_route(run: Run, task_run: TaskRun, node: TaskNode, scope: Scope, borrowed: Sequence[Permit] = ()) -> None:
    if node.permits or borrowed:
        wanted = node.permits[:]  # A list is faster to iterate.
        requests.require_limits(run, wanted, scope)
        task_run.permits.extend(requests.with_borrowed(requests.permits(run, wanted, scope), borrowed))
    if node.HasField("queue") and (queue := requests.text(node.queue, scope, "the queue")) not in ("", DEFAULT_QUEUE):
        task_run.queue, task_run.is_queue_masked = queue, run.masks(node.queue)


def inputs(run: Run, node: TaskNode, scope: Scope) -> list[VariableValue]:
    """Returns the inputs that `create` would give a TaskRun."""
    task_run = TaskRun()
    _fill_inputs(run, task_run, node, _task_def(run, node, scope), scope)
    return [each.value for each in task_run.input_variables]


def schedule(run: Run, task_run: TaskRun, *, may_be_paused: bool = False) -> None:
    """Stores a TaskRun that has its inputs, and offers it to the workers. Raises Rejection if it is too large."""
    set_timestamp(task_run.scheduled_at, run.now_ms)
    if trace_parent := run.wf_run.trace_parent:
        task_run.source.trace_parent = trace_parent
    if headers := run.wf_run.headers:
        task_run.source.headers.extend(headers)
    if run.plan.is_task and run.wf_run.HasField("expires_at"):
        task_run.expiry_ms = milliseconds(run.wf_run.expires_at)
    given = task_run.input_variables[:]  # A list is faster to iterate.
    if run.plan.semantics.follows_masks and any(each.masked for each in given):
        task_run.masked = version.MASKED_TASKS.is_active(run.context.txn)
    key = run.prefix + task_run_part(task_run.id.task_guid)
    run.context.create(TASK_RUNS, key, task_run, grows_by=limits.TASK_RUN_MARGIN_BYTES)
    (attempts.schedule_or_park if may_be_paused else attempts.schedule)(Task(run.context, key, task_run))


def _task_def(run: Run, node: TaskNode, scope: Scope) -> Signatures:
    dynamic = node.HasField("dynamic_task")
    name = to_text(evaluate(node.dynamic_task, scope)) if dynamic else node.task_def_id.name
    task_def = revisions.signatures(run.context, name)
    if task_def is None and dynamic:
        raise EvaluationError(
            "Failed calculating dynamic task: there is no TaskDef of that name",
            with_values=f"Failed calculating dynamic task: No TaskDef named {shortened(name)}!",
            source=node.dynamic_task,
        )
    if task_def is None:
        raise NodeFailure("TASK_ERROR", f"there is no TaskDef {name}")
    return task_def


def _fill_inputs(run: Run, task_run: TaskRun, node: TaskNode, task_def: Signatures, scope: Scope) -> None:
    given, taken = node.variables[:], task_def.first.inputs  # A list is faster to iterate.
    evaluated: list[VariableValue] = []
    if task_def.has_several:
        evaluated = _evaluate_all(given, scope)
        if (revision := revisions.called(task_def.task_def, node.task_def_revision, evaluated)) > revisions.FIRST:
            task_run.task_def_revision, taken = revision, task_def.of(revision).inputs
    if len(given) != len(taken):
        raise NodeFailure(
            "VAR_SUB_ERROR",
            f"TaskDef {task_def.id.name} takes {len(taken)} inputs, the node gives {len(given)}",
        )
    size = 0
    for position, assignment in enumerate(given):
        name, type_def, is_masked = taken[position]
        try:
            if evaluated:
                value = evaluated.pop(0)
            else:
                value = _argument(run, assignment) if run.plan.is_task else evaluate(assignment, scope)
            value = conform(value, type_def, scope)
        except EvaluationError as error:
            message = f"Failed calculating TaskRun Input Vars: Variable {name} invalid: {error}"
            raise NodeFailure("VAR_SUB_ERROR", message) from error
        if run.plan.has_large_values and (size := size + value.ByteSize()) > (most := limits.LARGE_VALUE_BYTES_MAX):
            message = f"the arguments of {task_def.id.name} exceed the limit of {most:,} bytes"
            raise size_refusal(run.context.txn, f"{message}. Pass less in each call. {limits.USE_STORED}")
        yield_after(size)
        filled = task_run.input_variables.add()
        filled.var_name = name
        filled.value.CopyFrom(value)
        filled.masked = is_masked or run.masks(assignment)


def _argument(run: Run, assignment: VariableAssignment) -> VariableValue:
    """Like `evaluate`, with the same work. The arguments of a standalone task are whole variables of its one thread."""
    variable = run.context.load(VARIABLES, run.prefix + variable_part(0, assignment.variable_name))
    assert variable is not None, "a standalone task lacks an argument"
    run.context.spend(work.PER_PART + work.of_passing(variable.value))
    return variable.value


def _evaluate_all(given: list[VariableAssignment], scope: Scope) -> list[VariableValue]:
    try:
        return [evaluate(assignment, scope) for assignment in given]
    except EvaluationError as error:
        raise NodeFailure("VAR_SUB_ERROR", f"Failed calculating TaskRun Input Vars: {error}") from error
