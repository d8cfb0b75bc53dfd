"""TASK: a worker runs a task, and its exception becomes the node's failure."""

from contextlib import suppress
from typing import Final

from konik.api.pb.enums_pb2 import (
    TASK_EXCEPTION,
    TASK_INPUT_VAR_SUB_ERROR,
    TASK_OUTPUT_SERDE_ERROR,
    TASK_SUCCESS,
    TASK_TIMEOUT,
)
from konik.api.pb.node_run_pb2 import RESULT_LOST, RESULT_OF_LATER_REVISION, Failure
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.exchanges import UNKNOWN
from konik.statemachine import version
from konik.statemachine.engines.python.live.control import blocks, call_rates
from konik.statemachine.engines.python.live.steps import standalone
from konik.statemachine.engines.python.live.steps.step import StepType, optional_int
from konik.statemachine.runs import failures
from konik.statemachine.runs.failures import NodeFailed
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.standalone import renew_options
from konik.statemachine.runs.tasks import attempts, changes, creation, revisions
from konik.statemachine.runs.tasks.task_runs import OPEN, Task
from konik.statemachine.runs.variables import Scope
from konik.statemachine.storage.tables import TASK_RUNS, task_run_part
from konik.statemachine.values.value import without_unset

_INT32_MAX: Final = 2**31 - 1

_NAMES: Final = {TASK_OUTPUT_SERDE_ERROR: "VAR_MUTATION_ERROR", TASK_INPUT_VAR_SUB_ERROR: "VAR_SUB_ERROR"}


def _arrive(at: At) -> None:
    at, omitted = standalone.with_request(at) if at.run.plan.is_task else (at, [])
    node, task_run = at.plan.node.task, _with_policy(at)
    borrowed = call_rates.borrowed(at.run, at.thread, at.plan)
    creation.create(at.run, task_run, node, Scope(at.run, at.thread), omitted=omitted, borrowed=borrowed)
    at.node_run.task.task_run_id.CopyFrom(task_run.id)


def _with_policy(at: At) -> TaskRun:
    node, task_run = at.plan.node.task, _new_task_run(at)
    if not node.HasField("retries_from") and not node.HasField("timeout_from"):
        return task_run
    retries = optional_int(at, node.retries_from, "retries", 0, _INT32_MAX - 1)
    if retries is not None:
        task_run.total_attempts, task_run.unlimited_retries = 1 + retries, False
    timeout = optional_int(at, node.timeout_from, "the task's timeout in seconds", 1, _INT32_MAX)
    if timeout is not None:
        task_run.timeout_seconds = timeout
    return task_run


def _change(old: At, at: At) -> None:
    """An argument without a value keeps that of the call."""
    task, arguments = task_of(at), at.plan.node.task.variables
    for argument, stored in zip(arguments, task.task_run.input_variables, strict=False):
        stored.masked |= argument.masked
        task.task_run.masked |= argument.masked
        if argument.WhichOneof("source") is None:
            argument.literal_value.CopyFrom(stored.value)
    if task.task_run.status != TASK_SUCCESS:
        adapt(at, task, with_call=changes.is_unseen(task))


def adapt(at: At, task: Task, *, with_call: bool = False) -> None:
    """Gives the task the node's options."""
    wanted, node, scope = _with_policy(at), at.plan.node.task, Scope(at.run, at.thread)
    if with_call:
        creation.fill_call(at.run, wanted, node, scope)
    wanted.permits.extend(each for each in task.task_run.permits if each in task.task_run.locks)
    creation.fill_route(at.run, wanted, node, scope, call_rates.borrowed(at.run, at.thread, at.plan))
    task.task_run.source.wf_spec_id.CopyFrom(at.node_run.wf_spec_id)
    changes.apply(task, wanted)
    changes.expect_result_of(task, node)


def repeat_or_replace(at: At, earlier: TaskRun) -> None:
    """Like `repeat`, after an operator has set variables. If they change the inputs, it is a new call."""
    inputs = creation.inputs(at.run, at.plan.node.task, Scope(at.run, at.thread))
    # The earlier call has no unset fields if the run has since moved from an earlier language version.
    if [each.value for each in earlier.input_variables] in (inputs, list(map(without_unset, inputs))):
        repeat(at, earlier, is_recomputed=True)
    else:
        _arrive(at)


def repeat(at: At, earlier: TaskRun, *, is_recomputed: bool = False) -> None:
    """Starts a rescued task again, as the same call: its TaskRun passes to the new NodeRun, and gets more attempts.

    It therefore keeps its idempotency key and its checkpoints, with any worker. It also keeps its inputs, because
    evaluating them again would repeat their side effects.
    """
    if not version.RESCUED_CALLS.is_active(at.run.context.txn):
        _legacy_repeat(at, earlier)
        return
    at.node_run.task.task_run_id.CopyFrom(earlier.id)
    task = task_of(at)
    assert task.task_run.status not in OPEN, "a step has failed before its task has ended"
    task.task_run.source.task_node.node_run_id.CopyFrom(at.node_run.id)
    if version.WHOLE_REQUESTS.is_active(at.run.context.txn):
        if is_recomputed:
            adapt(at, task)
        elif earlier.source.wf_spec_id != at.node_run.wf_spec_id:
            with suppress(NodeFailed):  # An earlier release's handover has dropped the values of computed options.
                adapt(at, task)
    task.task_run.source.wf_spec_id.CopyFrom(at.node_run.wf_spec_id)
    if task.task_run.status != TASK_SUCCESS:
        renew_options(at.run, task)
        changes.expect_result_of(task, at.plan.node.task)
        attempts.reopen(task)
    task.save()


def _new_task_run(at: At) -> TaskRun:
    assert at.plan.fresh_task is not None
    task_run = TaskRun()
    task_run.CopyFrom(at.plan.fresh_task)
    step = at.node_run.id
    task_run.id.task_guid = at.run.guid(step) + at.run.guid_suffix(at.plan.node.task)
    task_run.source.task_node.node_run_id.CopyFrom(step)
    return task_run


def task_of(at: At) -> Task:
    context, key = at.run.context, at.run.prefix + task_run_part(at.node_run.task.task_run_id.task_guid)
    if (task_run := context.load(TASK_RUNS, key)) is None:
        raise AssertionError(f"the TASK NodeRun {at.node_run.id.position} has no TaskRun")
    return Task(context, key, task_run)


def _proceed(at: At) -> bool:
    task = at.work = task_of(at)
    if task.task_run.status == TASK_SUCCESS and _has_usable_result(at, task):
        return True
    if task.task_run.status in OPEN or task.task_run.cancelled:
        return False
    # An operator's retry of the compensation has no thread to hold these locks, so the TaskRun records them.
    if at.plan.node.compensates and not task.task_run.locks and version.KEPT_LOCKS.is_active(at.run.context.txn):
        task.task_run.locks.extend(blocks.locks_of_compensation(at))
        task.save()
    raise NodeFailed(_failure(at, task))


def _has_usable_result(at: At, task: Task) -> bool:
    """Fails a successful call if the code is about to read its lost result. A rescue can then repeat it."""
    if not task.attempt.error.is_result_lost:
        if revisions.may_get_new_members(at.run.context, task.task_def, task.task_run.task_def_revision):
            at.node_run.task.doubt = RESULT_OF_LATER_REVISION
        return True
    if at.run.plan.programs.output_type(at.thread.thread_spec_name, at.plan.name) == UNKNOWN:
        at.node_run.task.doubt = RESULT_LOST
        return True
    task.set_status(TASK_OUTPUT_SERDE_ERROR)
    task.save()
    return False


def _failure(at: At, task: Task) -> Failure:
    status, plan = task.task_run.status, at.run.plan
    if status == TASK_TIMEOUT:
        return failures.task_timeout(task.task_def, is_lost=task.attempt.is_lost)
    raised, error = task.attempt.exception, task.attempt.error
    if error.is_result_lost and plan.outlasts_lost_results:
        failure = failures.lost_result(task.task_def, error.message)
        if task.task_run.masked:
            failures.mask(at.run.context.txn, failure)
        return failure
    if error.is_too_large and failures.holds_at_limits(plan):
        return failures.limit_exceeded(f"task {task.task_def}: {error.message}", _NAMES.get(status, "TASK_FAILURE"))
    reported = raised if status == TASK_EXCEPTION else error
    classes = failures.reported_classes(plan, reported.classes, reported.origins)
    if status == TASK_EXCEPTION:
        failure = failures.business(plan, raised.name, raised.message, raised.content, classes)
    else:
        text = error.text if error.classes else error.message
        described = ": ".join(filter(None, (f"Task {task.task_def} failed", *error.classes[:1], text)))
        failure = failures.technical(_NAMES.get(status, "TASK_FAILURE"), described, classes, text)
    failures.keep_origins(plan, failure, reported.origins)
    failure.attributes = reported.attributes
    failures.add_causes(plan, failure, reported.causes)
    # Clients act on a business error, whose class declares its own mask. A masked result does not hide it from them.
    is_for_clients = status == TASK_EXCEPTION and not any(each.masked for each in task.task_run.input_variables)
    if classes[:1] == ("ValueError",) and plan.programs.is_validation(at.plan.node):
        is_for_clients = not at.run.wf_run.masked  # The reason quotes no part of a value whose type has a mask.
    if (task.task_run.masked and not is_for_clients) or raised.masked:
        failures.mask(at.run.context.txn, failure)
    return failure


def _output(at: At) -> VariableValue:
    task: Task = at.work
    if at.run.plan.is_task:
        standalone.keep_result(at, task.attempt.output, is_masked=task.task_run.masked)
    return task.attempt.output


def _cancel(at: At) -> bool:
    task = task_of(at)
    attempts.cancel(task)
    return task.task_run.status not in OPEN


TASK = StepType(_arrive, _proceed, _output, _cancel, lambda at: task_of(at).attempt.output, _change)


# Legacy: the behaviour and the data of earlier versions.


def _legacy_repeat(at: At, earlier: TaskRun) -> None:
    """Version 2 makes a new call with the same inputs, which has another idempotency key and no checkpoints."""
    task_run = _new_task_run(at)
    task_run.id.wf_run_id.CopyFrom(earlier.id.wf_run_id)
    task_run.task_def_id.CopyFrom(earlier.task_def_id)
    task_run.task_def_revision = earlier.task_def_revision
    task_run.input_variables.extend(earlier.input_variables)
    task_run.total_attempts, task_run.timeout_seconds = earlier.total_attempts, earlier.timeout_seconds
    task_run.unlimited_retries = earlier.unlimited_retries
    task_run.masked = earlier.masked
    creation.schedule(at.run, task_run)
    at.node_run.task.task_run_id.CopyFrom(task_run.id)
