"""Finds out what the validators of a form's class have made of its answer."""

from collections.abc import Iterator
from typing import Final

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.forms_pb2 import Form
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.statemachine.context import Reader
from konik.statemachine.runs import form_secrets
from konik.statemachine.storage import tables

_EXAMINED_MAX: Final = 8
"""Only the compiler's own programs lie between an answer, its validation and the next form."""


def add_verdict(reader: Reader, form: Form) -> None:
    """Sets `is_being_validated` or `asked_again` of an answered form."""
    steps = (step for step in _steps_after(reader, form.user_task_run) if step.WhichOneof("node_type"))
    check = next(steps, None)
    if check is None or check.status == COMPLETED or not _is_validation(reader, check):
        return
    form.is_being_validated = not check.HasField("end_time")
    following = next(steps, NodeRun())
    if following.user_task.HasField("user_task_run_id"):
        key = tables.user_task_run_key(reader.tenant, following.user_task.user_task_run_id)
        again = reader.load(tables.USER_TASK_RUNS, key)
        if again is not None and again.user_task_def_id == form.user_task_run.user_task_def_id:
            form_secrets.hide_ballot(reader, again)
            form.asked_again.CopyFrom(UserTaskRun(id=again.id, scheduled_time=again.scheduled_time, notes=again.notes))


def is_refused(reader: Reader, task: UserTaskRun, step: NodeRun) -> bool:
    """Takes an answered form and its step."""
    plan = reader.plan(tables.wf_spec_key(reader.tenant, step.wf_spec_id))
    if plan is None or not plan.programs.may_validate:
        return False
    add_verdict(reader, form := Form(user_task_run=task))
    return form.HasField("asked_again")


def _steps_after(reader: Reader, task: UserTaskRun) -> Iterator[NodeRun]:
    id = NodeRunId()
    id.CopyFrom(task.node_run_id)
    for _ in range(_EXAMINED_MAX):
        id.position += 1
        if (step := reader.load(tables.NODE_RUNS, tables.node_run_key(reader.tenant, id))) is None:
            return
        yield step


def _is_validation(reader: Reader, step: NodeRun) -> bool:
    plan = reader.plan(tables.wf_spec_key(reader.tenant, step.wf_spec_id))
    if plan is None:
        return False
    return plan.programs.is_validation(plan.threads[step.thread_spec_name].nodes[step.node_name].node)
