"""Completes and checks the result of a declared task at its report, so that all its readers get the same value."""

import json
from itertools import islice
from typing import Final

from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.exchanges import UNKNOWN
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.sessions import checks
from konik.statemachine.engines.python.live.sessions.inputs import GivenInputs
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec import WireType
from konik.statemachine.programs.codec.foreign import Completion, Part
from konik.statemachine.programs.codec.messages import document_of, message_of
from konik.statemachine.programs.codec.wire_type import VARIABLE
from konik.statemachine.programs.session import ProgramFailed, Session
from konik.statemachine.runs import wf_runs
from konik.statemachine.values.value import is_null

_CHARACTERS_MAX: Final = 200


def complete(context: Context, plan: Plan, task_run: TaskRun, sent: VariableValue) -> dict[str, str]:
    """Implements `Engine.complete_result`."""
    programs, output = plan.programs.typed, task_run.attempts[-1].output
    declared = programs.declared_result(task_run.task_def_id.name)
    if declared is None or not declared.needs_check(output):
        return {}
    is_strict, session = declared.task.is_strict, Session(programs.module, GivenInputs(context, {}))
    completion = Completion(session.meter, is_strict, hides_keys=programs.has_masks)
    try:
        completed = session.call(_completed, completion, declared.type, output, sent)
    except ProgramFailed:
        if is_strict:
            return {"": checks.SMALLER_RESULT}
        completed = output
    finally:
        context.fuel += session.meter.used
    if not completion.misspelt:
        output.CopyFrom(completed)
    if is_strict:
        wrong = completion.misspelt | checks.of_result(context, plan, declared.task, completed)
    else:  # The run itself raises an error for every other wrong part.
        wrong = completion.misspelt if completion.is_misread and _is_read(context, plan, task_run) else {}
    return {path: text[:_CHARACTERS_MAX] for path, text in islice(wrong.items(), limits.WRONG_FIELDS_MAX)}


def _completed(completion: Completion, of: WireType, output: VariableValue, sent: VariableValue) -> VariableValue:
    """A struct is left as it is, because its StructDef has already decided about its fields."""
    if is_null(output):
        written = None
    elif (output.json_obj or output.json_arr) and (text := sent.json_obj or sent.json_arr):
        written = json.loads(text, parse_float=str, parse_int=str)
    else:
        return output
    document = document_of(output, completion.meter, with_tags=True)
    made = completion.completed(of, Part(document, written, "", VARIABLE))
    return output if made == document else message_of(made, completion.meter)


def _is_read(context: Context, plan: Plan, task_run: TaskRun) -> bool:
    """Any client can read a job's result. Nothing reads that of a reminder or a compensation."""
    if plan.is_task or not task_run.source.HasField("task_node"):
        return plan.is_task
    id, run = task_run.source.task_node.node_run_id, wf_runs.find(context, task_run.id.wf_run_id)
    step = None if run is None else run.find_node_run(id.thread_run_number, id.position)
    if step is None or step.wf_spec_id != plan.spec.id:
        return False
    return bool(plan.programs.output_type(step.thread_spec_name, step.node_name) != UNKNOWN)
