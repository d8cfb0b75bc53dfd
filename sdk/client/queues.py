"""Shows the queues of tasks, pauses them, and aborts or moves the calls that wait in them."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, TypeAlias

from konik.api.pb.calls_pb2 import PauseQueuesRequest, QueuePauses, QueueSelection, QueueSummary
from konik.api.pb.incidents_pb2 import ResolveIncidentRequest
from konik.api.pb.overview_pb2 import ListTaskQueuesRequest, TaskQueueList
from konik.sdk.client import incidents, standalone
from konik.sdk.client.incidents import OnProgress, Resolution
from konik.sdk.errors import WorkflowError, abridged
from konik.sdk.language.tasks import Task
from konik.sdk.logs import logger
from konik.sdk.names import TASK_PREFIX
from konik.sdk.resources.machine_version import require_konik
from konik.sdk.resources.searches import pages
from konik.sdk.transport.interfaces import ApiClient

log = logger(__name__)

NamedTask: TypeAlias = Task[Any] | str | None


@dataclass(frozen=True, slots=True)
class Queue:
    """One queue of one task, with the numbers of its unfinished calls, those of jobs and of workflows alike.

    A call is `delayed` until its start time, `limited` while it waits for a limit, `queued` until a worker takes it,
    and `retrying` during a backoff. It is `paused` with its run, or with its queue if it has a limit.

    The limited and the queued calls are the backlog. `waiting_since` is the time of the oldest, and `growth_per_minute`
    its recent change. `empty_in` is the time that it needs at that rate, or None unless it shrinks. `workers` has the
    ids of the live workers.
    """

    task: str
    name: str
    delayed: int
    limited: int
    queued: int
    running: int
    retrying: int
    paused: int
    waiting_since: datetime | None
    growth_per_minute: float
    empty_in: timedelta | None
    workers: tuple[str, ...]
    is_paused: bool


def selection(task: NamedTask, queue: str | None) -> QueueSelection:
    """Raises ValueError for an empty name, which must not select every queue."""
    name = None if task is None else _name_of(task)
    if "" in (name, queue) or name is queue is None:
        raise ValueError('name a task, a queue or both; the default queue is named "default"')
    return QueueSelection(task=name, queue=queue)


def _name_of(task: Task[Any] | str) -> str:
    name: str = task if isinstance(task, str) else standalone.typed(task).name
    return name.removeprefix(TASK_PREFIX)


async def list_queues(client: ApiClient, task: NamedTask) -> list[Queue]:
    wanted = QueueSelection() if task is None else selection(task, None)
    return [_queue(*each) for each in await _summaries(client, wanted)]


async def _summaries(client: ApiClient, wanted: QueueSelection) -> list[tuple[str, QueueSummary]]:
    """Raises WorkflowError for an unknown task, because an empty list would say that nothing waits."""
    await require_konik(client, "the view of the queues")
    request = ListTaskQueuesRequest(task=wanted.task)
    read = [page async for page in pages(client, "ListTaskQueues", request, TaskQueueList)]
    if any(page.incomplete for page in read):
        log.warning("The cluster is still counting the calls from before its upgrade, so some may be missing.")
    tasks = [each for page in read for each in page.results]
    if wanted.task and not tasks:
        raise WorkflowError(f"no task named {abridged(wanted.task)} is registered; `konik queue` lists those that are")
    return [(task.name, queue) for task in tasks for queue in task.queues if wanted.queue in ("", queue.name)]


def _queue(task: str, found: QueueSummary) -> Queue:
    return Queue(
        task=task,
        name=found.name,
        delayed=found.delayed,
        limited=found.limited,
        queued=found.queued,
        running=found.running,
        retrying=found.retrying,
        paused=found.paused,
        waiting_since=found.waiting_since.ToDatetime(UTC) if found.HasField("waiting_since") else None,
        growth_per_minute=found.growth_per_minute,
        empty_in=timedelta(seconds=found.empty_in_seconds) if found.HasField("empty_in_seconds") else None,
        workers=tuple(found.workers),
        is_paused=found.is_paused,
    )


async def pause(client: ApiClient, wanted: QueueSelection, *, resume: bool = False) -> None:
    await require_konik(client, "pausing a queue")
    left = await client.call("PauseQueues", PauseQueuesRequest(queues=wanted, resume=resume), QueuePauses)
    # The cluster ends narrower pauses, and refuses to leave a wider one. A whole task and a whole queue only overlap.
    for each in left.paused if resume else ():
        if not wanted.queue and not each.task:
            log.warning("The queue %s is still paused, also for %s. Resume that queue too.", each.queue, wanted.task)
        elif not wanted.task and not each.queue:
            log.warning("The task %s is still paused, also in %s. Resume that task too.", each.task, wanted.queue)


async def abort(
    client: ApiClient, wanted: QueueSelection, reason: str, dry_run: bool, on_progress: OnProgress | None
) -> Resolution:
    found = await _summaries(client, wanted)
    if dry_run:
        return incidents.counted(sum(each.waiting_jobs for _, each in found))
    request = ResolveIncidentRequest(action=ResolveIncidentRequest.ABORT, queues=wanted, reason=reason)
    request.wf_spec_name = wanted.task and TASK_PREFIX + wanted.task  # The permission for these jobs is then enough.
    return await incidents.resolve(client, request, on_progress)


async def move(
    client: ApiClient, wanted: QueueSelection, to: str, dry_run: bool, on_progress: OnProgress | None, reason: str = ""
) -> Resolution:
    found = [each for _, each in await _summaries(client, wanted) if each.name != to]
    if dry_run:
        return incidents.counted(sum(it.delayed + it.retrying + it.paused + it.limited + it.queued for it in found))
    request = ResolveIncidentRequest(action=ResolveIncidentRequest.MOVE, queues=wanted, to_queue=to, reason=reason)
    return await incidents.resolve(client, request, on_progress)
