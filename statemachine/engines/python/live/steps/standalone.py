"""Where a standalone task differs from a step of a workflow: its request, and its result.

It has no code around its step, and therefore no heap. `plan/standalone.py` describes its WfSpec.
"""

from collections.abc import Iterable, Mapping
from copy import deepcopy
from dataclasses import replace
from functools import partial

from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.standalone_pb2 import TaskOptions
from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.kernel import requests
from konik.statemachine.limits.names import TASK_OPTIONS
from konik.statemachine.plan.compiled import Plan, fresh_task_run
from konik.statemachine.plan.standalone import call_of, options_in, with_options
from konik.statemachine.rejection import failed_precondition, invalid, not_found
from konik.statemachine.runs import outputs
from konik.statemachine.runs.node_type import At
from konik.statemachine.runs.standalone import newer_call, options_of
from konik.statemachine.storage.tables import (
    LIMIT_DEFS,
    TASK_DEFS,
    limit_def_key,
    task_def_key,
)
from konik.statemachine.values.value import is_null


def check_start(context: Context, plan: Plan, given: Mapping[str, VariableValue]) -> None:
    """Raises INVALID_ARGUMENT for invalid options or a missing mask, and NOT_FOUND for a missing limit."""
    newer = newer_call(context, plan)
    if newer is None and not plan.has_limits and TASK_OPTIONS not in given:
        return
    call = newer or call_of(plan.spec)
    if TASK_OPTIONS in given:
        options = options_in(given[TASK_OPTIONS].bytes)
        call = with_options(call, options, partial(context.release.has_field, context.txn))
        _require_masks(context, call, options.masked)
    for permit in call.permits:
        if context.definition(LIMIT_DEFS, limit_def_key(context.tenant, permit.limit)) is None:
            raise not_found(
                f"the task {call.task_def_id.name} needs the limit {permit.limit}, which is not declared. Start its "
                "worker or this caller with the permission to declare limits, which is that to register workflows"
            )


def _require_masks(context: Context, call: TaskNode, wanted: Iterable[str]) -> None:
    masked, name = {each.variable_name for each in call.variables if each.masked}, call.task_def_id.name
    task_def = context.definition(TASK_DEFS, task_def_key(context.tenant, name))
    if masked or (task_def is not None and task_def.return_type.return_type.masked):
        masked.add("return")
    for each in wanted:
        if each not in masked:
            what = "result" if each == "return" else f"input {each[:100]}"
            raise invalid(f"the caller masks the {what} of {name}, and its worker does not. Mask it there first")


def with_request(at: At) -> tuple[At, list[int]]:
    """Returns the thread at a step that has the job's options, and the positions of the omitted arguments."""
    run = at.run
    newer, options = newer_call(run.context, run.plan), options_of(run)
    omitted = _omitted(at, options)
    if newer is None and options is None:
        return at, omitted
    request = deepcopy(at.plan.node)
    request.task.CopyFrom(with_options(newer or request.task, options or TaskOptions()))
    step = requests.as_step(at.plan, request)
    step.fresh_task = fresh_task_run(request.task, run.wf_run.wf_spec_id)
    return replace(at, plan=step), omitted


def _omitted(at: At, options: TaskOptions | None) -> list[int]:
    passed, sent = at.run.wf_run.passed_inputs, () if options is None else set(options.defaulted)
    if not (passed or sent) or not version.JOB_DEPLOYS.is_active(at.run.context.txn):
        return []
    arguments = enumerate(at.plan.node.task.variables[:])
    return [position for position, each in arguments if position in sent or not passed.get(each.variable_name, True)]


def keep_result(at: At, result: VariableValue, *, is_masked: bool) -> None:
    """No code of a workflow has chosen to publish the result, so it is masked whenever the TaskRun's is."""
    outputs.store(at.run, at.thread, result)
    at.thread.output_masked = is_masked and not is_null(result)


def require_code(plan: Plan) -> None:
    """Raises FAILED_PRECONDITION for a standalone task."""
    if plan.is_task:
        raise failed_precondition(
            "a standalone task has no code to migrate, rewind or assign to. Rescue it, or start the task again"
        )
