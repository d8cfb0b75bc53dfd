"""Reads the sizes and ages of a partition's backlogs, for a node's metrics.

The reading is a generator of short steps, between which the state may change. It holds no scan open across a step.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from heapq import merge
from itertools import groupby, islice
from typing import Final, NamedTuple

from konik.api.pb.enums_pb2 import TASK_SCHEDULED
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun
from konik.api.pb.user_task_pb2 import ASSIGNED, UNASSIGNED
from konik.statemachine.context import Reader
from konik.statemachine.feed import queues, subscriptions
from konik.statemachine.indexing import call_lists, indexes
from konik.statemachine.queries import calls, forms
from konik.statemachine.queries.incidents import is_business_error
from konik.statemachine.queries.queues import of_task
from konik.statemachine.runs.incidents import records
from konik.statemachine.runs.permits import waiters
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import INCIDENTS, LIMIT_DEFS, TASK_DEFS, TASK_RUNS, TENANTS, task_run_key

_PAGE_ROWS: Final = 32
_COUNTED_PER_STEP: Final = 1_000
_OPEN_FORMS_MAX: Final = 100_000
"""Forms have no stored count. Counting more of one name would delay the other metrics."""


class TaskBacklog(NamedTuple):
    """The TaskRuns of one TaskDef that wait for a worker."""

    waiting: int
    since_s: float | None


class QueueBacklog(NamedTuple):
    """One queue of one TaskDef, as in a QueueSummary."""

    queued: int
    limited: int
    retrying: int
    running: int
    delayed: int
    paused: int
    workers: int
    is_paused: bool
    growth_per_second: float
    since_s: float | None


class LimitBacklog(NamedTuple):
    """The waiters of one limit, over all its keys."""

    waiting: int
    since_s: float


class SubscriptionBacklog(NamedTuple):
    """The changes of one subscription that are not acknowledged."""

    has_gap: bool
    fill_ratio: float
    waiting: float
    dropped_s: float
    since_s: float | None


class IncidentBacklog(NamedTuple):
    """The WfRuns in the incidents of one WfSpec that have one state."""

    wf_runs: int


class FormBacklog(NamedTuple):
    """The open UserTaskRuns of one UserTaskDef."""

    open: int
    since_s: float


class NamedBacklog(NamedTuple):
    """One backlog. `of` is its tenant and its name, followed by a queue's name or the incidents' state."""

    of: tuple[str, ...]
    values: TaskBacklog | QueueBacklog | LimitBacklog | SubscriptionBacklog | IncidentBacklog | FormBacklog


Steps = Iterator[NamedBacklog | None]
"""Yields after each bounded piece of work, with None if that has completed no backlog."""

Read = Callable[[str], Reader]
"""Returns a reader of a tenant's current state, which is valid for one step."""


def read_all(read: Read) -> Steps:
    for _, raw in _rows(read, keys.TENANT):
        for of_kind in (_tasks, _queues, _limits, _subscriptions, _incidents, _forms):
            yield from of_kind(read, TENANTS.parse(raw).id.id)
        yield None


def _rows(read: Read, prefix: bytes) -> Iterator[tuple[bytes, bytes]]:
    start = prefix
    while page := list(islice(read("").txn.scan(start, keys.after(prefix)), _PAGE_ROWS)):
        yield from page
        start = page[-1][0] + b"\0"


def _tasks(read: Read, tenant: str) -> Steps:
    prefix = counts.task_queues(tenant)
    counted = (key.removeprefix(prefix) for key, _ in _rows(read, prefix))
    listed = (call_lists.parse(*row).task for row in _rows(read, call_lists.counts_of(tenant)))
    for encoded, _ in groupby(merge(counted, listed)):
        reader = read(tenant)
        task_def = reader.load(TASK_DEFS, keys.TASK_DEF + keys.text(tenant) + encoded)  # The key truncates a long name.
        name = keys.shown(encoded) if task_def is None else task_def.id.name
        waiting = calls.count_scheduled(reader, name)
        yield NamedBacklog((tenant, name), TaskBacklog(waiting, _oldest_task_s(reader, name))) if waiting else None


def _oldest_task_s(reader: Reader, task_def: str) -> float | None:
    scheduled = indexes.task_runs(reader.tenant, task_def, TASK_SCHEDULED)
    if (found := next(calls.scheduled(reader, task_def)(scheduled, keys.after(scheduled)), None)) is None:
        return None
    task_run = reader.load(TASK_RUNS, task_run_key(reader.tenant, TaskRunId.FromString(found[1])))
    return None if task_run is None else milliseconds(task_run.attempts[-1].schedule_time) / 1000


def _queues(read: Read, tenant: str) -> Steps:
    for _, raw in _rows(read, keys.TASK_DEF + keys.text(tenant)):
        task = of_task(read(tenant), TASK_DEFS.parse(raw).id.name)
        for each in task.queues:
            by_state = each.queued, each.limited, each.retrying, each.running, each.delayed, each.paused
            since_s = milliseconds(each.waiting_since) / 1000 if each.HasField("waiting_since") else None
            values = QueueBacklog(*by_state, len(each.workers), each.is_paused, each.growth_per_minute / 60, since_s)
            yield NamedBacklog((tenant, task.name, each.name), values) if any(values) else None


def _limits(read: Read, tenant: str) -> Steps:
    for _, raw in _rows(read, keys.LIMIT_DEF + keys.text(tenant)):
        name = LIMIT_DEFS.parse(raw).name
        count, since_ms = waiters.backlog(read(tenant).txn, tenant, name)
        yield None if since_ms is None else NamedBacklog((tenant, name), LimitBacklog(count, since_ms / 1000))


def _subscriptions(read: Read, tenant: str) -> Steps:
    for subscription in subscriptions.of(read(tenant)):
        reader = read(tenant)
        queue = queues.Queue(reader, subscription.id)
        state = queue.state
        _, oldest = queue.changes_after(state.acknowledged)
        values = SubscriptionBacklog(
            has_gap=queue.has_gap,
            fill_ratio=state.size_bytes / subscription.max_bytes,
            waiting=queue.waiting_share(len(queues.own_slots(reader))),
            dropped_s=state.dropped_ms / 1000,
            since_s=None if oldest is None else oldest.time_ms / 1000,
        )
        yield NamedBacklog((tenant, subscription.name), values)


def _incidents(read: Read, tenant: str) -> Steps:
    stored = (INCIDENTS.parse(raw) for _, raw in _rows(read, records.incidents_prefix(tenant)))
    for wf_spec, incidents in groupby(stored, lambda each: each.wf_spec_name):
        by_state = Counter[str]()
        for incident in incidents:
            if (state := _state_of(read(tenant), incident)) is not None:
                by_state[state] += incident.wf_runs
            yield None
        for state, count in by_state.items():
            yield NamedBacklog((tenant, wf_spec, state), IncidentBacklog(count))


def _state_of(reader: Reader, incident: Incident) -> str | None:
    """Returns None if the incident has ended since its page was read."""
    members = records.wf_runs_prefix(reader.tenant, incident.wf_spec_name, incident.id)
    if (first := reader.txn.first(members, keys.after(members))) is None:
        return None
    if is_business_error(reader, incident, IncidentRun.FromString(first[1])):
        return "business_error"
    return Incident.State.Name(incident.state).lower()


def _forms(read: Read, tenant: str) -> Steps:
    name = None
    while (name := next(forms.stored_names(read(tenant), after=name), None)) is not None:
        count, oldest_ms = 0, list[int]()
        for status in (UNASSIGNED, ASSIGNED):
            start = prefix = indexes.user_task_runs(tenant, status, name, None, None)
            while page := list(islice(read(tenant).scan(start, keys.after(prefix)), _COUNTED_PER_STEP)):
                if start == prefix:
                    oldest_ms.append(milliseconds(forms.load(read(tenant), page[0][1]).scheduled_time))
                count, start = min(count + len(page), _OPEN_FORMS_MAX), page[-1][0] + b"\0"
                yield None
                if count == _OPEN_FORMS_MAX:
                    break
        yield NamedBacklog((tenant, name), FormBacklog(count, min(oldest_ms) / 1000)) if count else None
