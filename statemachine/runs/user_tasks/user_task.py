"""Operations on a UserTaskRun within a transaction: its assignee, its events, and its cancellation."""

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.user_task_pb2 import ASSIGNED, CANCELLED, UNASSIGNED, UserTaskEvent, UserTaskRun, UserTaskRunStatus
from konik.statemachine.context import Context
from konik.statemachine.rejection import not_found
from konik.statemachine.storage.tables import USER_TASK_RUNS, user_task_run_key
from konik.statemachine.timing.timestamps import set_timestamp

OPEN: frozenset[UserTaskRunStatus] = frozenset((UNASSIGNED, ASSIGNED))


def require(context: Context, id: UserTaskRunId) -> UserTaskRun:
    """Loads a UserTaskRun. Raises NOT_FOUND."""
    found = context.load(USER_TASK_RUNS, user_task_run_key(context.tenant, id))
    if found is None:
        raise not_found(f"Couldn't find UserTaskRun {id.user_task_guid}")
    return found


def save(context: Context, task: UserTaskRun) -> None:
    context.save(USER_TASK_RUNS, user_task_run_key(context.tenant, task.id), task)


def add_event(context: Context, task: UserTaskRun) -> UserTaskEvent:
    """Appends an event with the current time. The caller fills in its content."""
    event = task.events.add()
    set_timestamp(event.time, context.now_ms)
    return event


def set_assignee(context: Context, task: UserTaskRun, user_id: str | None, user_group: str | None) -> None:
    """Sets the task's user and group. None clears the field."""
    assigned = add_event(context, task).assigned
    assigned.SetInParent()
    for field, new in (("user_id", user_id), ("user_group", user_group)):
        if task.HasField(field):
            setattr(assigned, f"old_{field}", getattr(task, field))
        if new is None:
            task.ClearField(field)
        else:
            setattr(task, field, new)
            setattr(assigned, f"new_{field}", new)
    task.epoch += 1
    task.status = UNASSIGNED if user_id is None else ASSIGNED


def cancel(context: Context, task: UserTaskRun) -> None:
    """Ends the task without a result. Its graph node fails when the thread next runs."""
    task.status = CANCELLED
    add_event(context, task).cancelled.message = "UserTaskRun was cancelled"
    save(context, task)
