"""Completes and checks a declared task's result or business error at its report, so that all readers get one value.

* A job is checked by its caller's declaration. If the caller could not register one, the declaration that was
  registered last applies, and none once a Python worker has registered the task.
* Only the SDKs of 0.7.0 and earlier have stored declarations that are not strict.
* Limits: completing and checking each have `checks.fuel_for`. A strict task's result that needs more is an error.
  A `@struct` is checked but not completed.
"""

from itertools import islice
from typing import Final

from konik.api.pb.task_run_pb2 import LHTaskException, TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.programs.exchanges import UNKNOWN
from konik.api.programs.notes import UNREAD
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.sessions import checks
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec.foreign import Completion
from konik.statemachine.programs.errors import Error
from konik.statemachine.programs.session import ProgramFailed
from konik.statemachine.programs.values.classes import ExceptionClass
from konik.statemachine.runs import failures, wf_runs

_CHARACTERS_MAX: Final = 200


def complete(context: Context, plan: Plan, task_run: TaskRun, sent: VariableValue) -> dict[str, str]:
    """Implements `Engine.complete_result`."""
    programs, attempt = plan.programs.typed, task_run.attempts[-1]
    declared, output, cls = programs.declared_result(task_run.task_def_id.name), attempt.output, None
    if declared is not None and attempt.HasField("exception"):
        if (cls := _class_of(plan, attempt.exception)) is None or cls.content is None:
            return {}
        declared, output = programs.declared_content(cls, declared.task.is_strict), attempt.exception.content
    if declared is None or not declared.needs_check(output):
        return {}
    is_strict = declared.task.is_strict
    hides_keys = programs.has_masks or cls is not None  # The WfSpec does not show the mask of an error's class.
    unread = programs.notes.on_value(UNREAD, task_run.task_def_id.name).parts
    if not version.UNREAD_KEYS.is_active(context.txn):
        unread = {}
    session = checks.checking_session(context, plan, programs, checks.fuel_for(context, output, is_strict))
    completion = Completion(session.meter, is_strict, hides_keys, unread)
    try:
        completed = session.call(completion.of_value, declared.type, output, sent)
    except ProgramFailed:
        if is_strict:
            return {"": checks.SMALLER_RESULT}
        completed = output
    finally:
        context.fuel += session.meter.used
    if not completion.misspelt:
        output.CopyFrom(completed)
    if is_strict:
        wrong = completion.misspelt | checks.of_result(context, plan, declared.task, completed, hides_keys)
    elif cls is not None:
        wrong = completion.misspelt if completion.is_misread and cls.id in programs.notes.read_contents else {}
    else:  # The run itself raises an error for every other wrong part.
        wrong = completion.misspelt if completion.is_misread and _is_read(context, plan, task_run) else {}
    return {path: text[:_CHARACTERS_MAX] for path, text in islice(wrong.items(), limits.WRONG_FIELDS_MAX)}


def _class_of(plan: Plan, raised: LHTaskException) -> ExceptionClass | None:
    """Returns the class by which the run will read a business error's content."""
    module, reported = plan.programs.module, failures.reported_classes(plan, raised.classes, raised.origins)
    return module.definitions.exception_class(Error(module.failure_classes(raised.name, reported), []))[0]


def _is_read(context: Context, plan: Plan, task_run: TaskRun) -> bool:
    """Any client can read a job's result. Nothing reads that of a reminder or a compensation."""
    if plan.is_task or not task_run.source.HasField("task_node"):
        return plan.is_task
    id, run = task_run.source.task_node.node_run_id, wf_runs.find(context, task_run.id.wf_run_id)
    step = None if run is None else run.find_node_run(id.thread_run_number, id.position)
    if step is None or step.wf_spec_id != plan.spec.id:
        return False
    return bool(plan.programs.output_type(step.thread_spec_name, step.node_name) != UNKNOWN)
