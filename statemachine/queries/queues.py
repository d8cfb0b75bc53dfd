"""The view of the queues: their calls by state, their workers and their trend. It reads counts, not waiting calls."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, islice
from math import ceil
from operator import attrgetter
from typing import Final

from konik.api.pb.calls_pb2 import OpenCall, QueueSelection, QueueSummary
from konik.api.pb.enums_pb2 import TASK_RUNNING
from konik.api.pb.overview_pb2 import ListTaskQueuesRequest, TaskQueue, TaskQueueList
from konik.api.pb.security_pb2 import ACL_TASK, ACL_TASK_WORKER_GROUP, READ
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.indexing.call_lists import DEFAULT_QUEUE, READING_MS, CallGroup
from konik.statemachine.limits import PAGE_LOOKUPS_MIN, PAGE_RESULTS_MAX
from konik.statemachine.queries import calls
from konik.statemachine.queries.shared.pagination import ShareReader, everything, fill
from konik.statemachine.queries.tasks import workers_of
from konik.statemachine.registry import query
from konik.statemachine.runs.queues import backfill, groups
from konik.statemachine.runs.tasks import presence, queue_pauses, task_sets
from konik.statemachine.runs.tasks.plain_workers import heartbeats_of, is_plain
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import TASK_DEFS

_RUNNING_COUNTED_MAX: Final = 10_000
_TREND_MS_MIN: Final = 5_000
_SUMMED: Final = ("delayed", "retrying", "paused", "limited", "queued", "running", "waiting_jobs", "growth_per_minute")


@query("ListTaskQueues", ListTaskQueuesRequest, (ACL_TASK_WORKER_GROUP, READ))
def list_task_queues(reader: Reader, request: ListTaskQueuesRequest) -> TaskQueueList:
    """Lists the TaskDefs by name. The caller also needs the permission to read them."""
    reader.require((ACL_TASK, READ), request.task)

    def pick(raw: bytes) -> bytes:
        share = _share(reader, TASK_DEFS.parse(raw).id.name)
        reader.loaded_bytes += share.ByteSize()
        return (share if isinstance(reader, ShareReader) else added_up([share])).SerializeToString()

    paused = queue_pauses.stored(reader.txn, reader.tenant).paused
    page = TaskQueueList(paused=paused, incomplete=not backfill.is_complete(reader))
    wanted = everything(keys.TASK_DEF + keys.text(reader.tenant) + (keys.text(request.task) if request.task else b""))
    return fill(reader, request, page, wanted, pick=pick, at_least=PAGE_LOOKUPS_MIN)


def of_task(reader: Reader, task: str) -> TaskQueue:
    """Returns what this partition has of a task."""
    return added_up([_share(reader, task)])


def added_up(shares: Sequence[TaskQueue]) -> TaskQueue:
    """Adds up the partitions' shares. A worker that several know is listed once, with its last heartbeat."""
    known = (worker for share in shares for worker in share.workers)
    oldest_first = sorted(known, key=lambda worker: milliseconds(worker.latest_heartbeat))
    workers = {keys.rare_text(worker.task_worker_id): worker for worker in oldest_first}
    of_all_queues = {id for share in shares for id in share.workers_of_all_queues}
    queues = [_sum(alike, of_all_queues) for alike in _by_name(each for share in shares for each in share.queues)]
    in_use = [each for each in queues if each.workers or any(attrgetter(*_SUMMED)(each))]
    return TaskQueue(
        name=shares[0].name,
        waiting=sum(share.waiting for share in shares),
        workers=[workers[key] for key in sorted(workers)[:PAGE_RESULTS_MAX]],
        queues=in_use or [each for each in queues if each.name == DEFAULT_QUEUE],
    )


def _by_name(parts: Iterable[QueueSummary]) -> list[list[QueueSummary]]:
    name = attrgetter("name")
    return [list(alike) for _, alike in groupby(sorted(parts, key=name), name)][:PAGE_RESULTS_MAX]


def _sum(parts: Sequence[QueueSummary], workers: Iterable[str] = ()) -> QueueSummary:
    times = [each.waiting_since for each in parts if each.HasField("waiting_since")]
    total = QueueSummary(
        name=parts[0].name,
        waiting_since=min(times, key=milliseconds, default=None),
        workers=sorted({*workers, *(id for each in parts for id in each.workers)})[:PAGE_RESULTS_MAX],
        is_paused=any(each.is_paused for each in parts),
    )
    for field in _SUMMED:
        setattr(total, field, sum(getattr(each, field) for each in parts))
    if total.growth_per_minute < 0 and total.workers and not total.is_paused:
        total.empty_in_seconds = ceil(60 * (total.limited + total.queued) / -total.growth_per_minute)
    return total


def _share(reader: Reader, task: str) -> TaskQueue:
    heartbeats = list(islice(heartbeats_of(reader, task), PAGE_RESULTS_MAX))
    plain = QueueSummary(name=DEFAULT_QUEUE, workers=[each.task_worker_id for each in heartbeats if is_plain(each)])
    queues = [_sum(alike) for alike in _by_name([plain, *_parts(reader, task)])]
    for each in queues:
        each.is_paused = queue_pauses.is_paused(reader, task, each.name)
    return TaskQueue(
        name=task,
        waiting=calls.count_scheduled(reader, task),
        workers=islice(workers_of(reader, task), PAGE_RESULTS_MAX),
        workers_of_all_queues=[each.task_worker_id for each in heartbeats if not is_plain(each)],
        queues=queues,
    )


def _parts(reader: Reader, task: str) -> Iterator[QueueSummary]:
    listed = 0
    for _, of_queue in islice(
        groupby(groups.find(reader, QueueSelection(task=task)), attrgetter("queue")), PAGE_RESULTS_MAX
    ):
        for group in of_queue:
            yield (part := _of_group(reader, group))
            listed += part.running
    prefix = indexes.task_runs(reader.tenant, task, TASK_RUNNING)
    running = sum(1 for _ in islice(reader.scan(prefix, keys.after(prefix)), listed + _RUNNING_COUNTED_MAX))
    yield QueueSummary(name=DEFAULT_QUEUE, running=running - listed)
    for digest, queue in islice(task_sets.served_queues(reader, task), PAGE_RESULTS_MAX):
        workers = islice(presence.with_set(reader, digest), PAGE_RESULTS_MAX)
        yield QueueSummary(name=queue or DEFAULT_QUEUE, workers=[each.worker_id for each in workers])


def _of_group(reader: Reader, group: CallGroup) -> QueueSummary:
    oldest = calls.describe(reader, groups.oldest(reader, group))
    part = QueueSummary(name=oldest.queue)
    setattr(part, OpenCall.State.Name(group.state).lower(), group.calls)
    if groups.has_jobs(group):
        part.waiting_jobs = group.calls - part.running
    if part.limited or part.queued:
        part.growth_per_minute = _growth_per_minute(group, reader.now_ms + reader.lag_ms)
        part.waiting_since.CopyFrom(oldest.since)
    return part


def _growth_per_minute(group: CallGroup, now_ms: int) -> float:
    """Compares the count with an earlier reading. A count that has missed two of its readings stands still."""
    age_ms = now_ms - group.newer_ms
    if age_ms > 2 * (group.newer_ms - group.older_ms if group.older_ms else READING_MS):
        return 0
    if group.older_ms and (age_ms < _TREND_MS_MIN or group.calls == group.newer_calls):
        return 60_000 * (group.calls - group.older_calls) / (now_ms - group.older_ms)
    if age_ms > 2 * READING_MS:
        return 0
    return 60_000 * (group.calls - group.newer_calls) / max(age_ms, _TREND_MS_MIN)
