"""The messages that make `membership` look at a WfRun or a TaskRun again. A healthy WfRun sends none."""

from typing import Final

from konik.api.pb.ids_pb2 import TaskRunId, WfRunId
from konik.statemachine import messages, version
from konik.statemachine.context import Context

WF_RUN: Final = messages.MessageKind("ReviewIncidentOfWfRun", WfRunId)
TASK_RUN: Final = messages.MessageKind("ReviewIncidentOfTaskRun", TaskRunId)


def review_wf_run(context: Context, id: WfRunId) -> None:
    """Call it when a WfRun fails or is rescued."""
    if version.INCIDENTS.is_active(context.txn):
        context.send(WF_RUN, id)


def review_task_run(context: Context, id: TaskRunId) -> None:
    """Call it when a TaskRun gets another attempt, and when a TaskRun that had several ends or is cancelled."""
    if version.INCIDENTS.is_active(context.txn):
        context.send(TASK_RUN, id)
