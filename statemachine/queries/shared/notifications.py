"""Finds the notifications and reminders of a form that have reached nobody."""

from collections.abc import Iterable, Iterator
from typing import Final

from konik.api.pb.enums_pb2 import TASK_PENDING, TASK_RUNNING, TASK_SCHEDULED, TASK_SUCCESS
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import UserTaskEvent
from konik.statemachine.context import Reader
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key

_NOT_FAILED: Final = (TASK_SCHEDULED, TASK_PENDING, TASK_RUNNING, TASK_SUCCESS)
_EXAMINED_MAX: Final = 50


def failed_notifications(reader: Reader, events: Iterable[UserTaskEvent]) -> Iterator[tuple[int, TaskRun]]:
    """Yields each failed call among the latest ones, after the number of its event."""
    started = [(number, each) for number, each in enumerate(events) if each.HasField("task_executed")]
    for number, event in started[-_EXAMINED_MAX:]:
        call = reader.load(TASK_RUNS, task_run_key(reader.tenant, event.task_executed.task_run))
        if call is not None and call.status not in _NOT_FAILED and not call.cancelled:
            yield number, call
