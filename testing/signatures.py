"""Keeps a job from a function with an incompatible signature, as a cluster does.

The kit's worker otherwise claims the highest revision, so that a test's fake need not repeat a signature exactly.
"""

from typing import Any

from konik.api.pb.internal_pb2 import WithdrawTickets
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.task_run_pb2 import TaskRun
from konik.sdk import Task
from konik.sdk.names import TASK_PREFIX
from konik.sdk.registration.signatures import Signature
from konik.sdk.registration.tasks import revision_of
from konik.statemachine.limits import TASK_DEF_REVISIONS_MAX
from konik.statemachine.runs.tasks import revisions, tickets
from konik.statemachine.runs.tasks.task_sets import queue_prefix
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_DEFS, task_def_key, wf_spec_prefix
from konik.testing.engine import NODE, NONCE, Engine


def has_incompatible_jobs(engine: Engine, task: str) -> bool:
    """Whether the task can be started as a job, and has changed incompatibly."""
    if not any(each.is_forced for each in _task_def(engine, task).revisions):
        return False
    versions = wf_spec_prefix(engine.tenant, TASK_PREFIX + task)
    return engine.view.first(versions, keys.after(versions)) is not None


def revision_for(engine: Engine, task: Task[Any], call: TaskRun) -> int | None:
    """Returns the revision of a ticket for the call, or None if the task must not get it."""
    if not has_incompatible_jobs(engine, task.name):
        return TASK_DEF_REVISIONS_MAX
    task_def, lane = _task_def(engine, task.name), revisions.lane_of(engine.view, call)
    first, last = sorted((lane.revision, revision_of(task_def, Signature.of(task)) or lane.revision))
    return last if revisions.can_serve(task_def, last, lane._replace(revision=first)) else None


def withdraw_tickets(engine: Engine, task: str) -> None:
    request, prefix = WithdrawTickets(node=NODE, nonce=NONCE), queue_prefix(keys.TICKET, engine.tenant, task)
    for _, raw in engine.view.scan(prefix, keys.after(prefix)):
        for ticket in tickets.in_row(raw):
            request.tickets.add(stream=ticket.stream, number=ticket.number)
    engine.call("konik.WithdrawTickets", request)


def _task_def(engine: Engine, task: str) -> TaskDef:
    return TASK_DEFS.parse(engine.view.get(task_def_key(engine.tenant, task)) or b"")
