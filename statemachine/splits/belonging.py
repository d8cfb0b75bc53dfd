"""Decides which half of a split each stored key belongs to.

* A key with a home belongs to the half that owns its slot. So does a key that refers to one: a timer, an index entry, a
  queued or supervised attempt, a thread in the backlog, a row of a limit's backlog, or a WfRun in an incident's list.
* Metric windows from before the fork belong to the parent, because queries add up the windows of all partitions.
* Everything else belongs to both, unless `fork` removes it from the child.
"""

from collections.abc import Callable
from typing import Any, Final

from google.protobuf.message import Message

from konik.api.pb import ids_pb2 as ids
from konik.api.pb.forks_pb2 import SplitState
from konik.api.pb.incidents_pb2 import IncidentRun
from konik.api.pb.internal_pb2 import Computation
from konik.statemachine.indexing import call_lists, indexes, samples
from konik.statemachine.indexing.index_keys import letter
from konik.statemachine.runs.incidents import records as incidents
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_QUEUE
from konik.statemachine.timing import timers
from konik.statemachine.topology import slots

DIVIDED: Final = (
    keys.TIMER,
    keys.TASK_QUEUE,
    keys.BACKLOG,
    keys.COMPUTATION,
    keys.LIMIT_BACKLOG,
    keys.INCIDENT,
    keys.INDEX,
    keys.METRIC_WINDOW,
    keys.WORKER_ATTEMPT,
    *sorted(table for table, parts in keys.HOMES.items() if parts),
)
"""The tables that can hold the other half's keys, in the sweep's order. Those that every entry reads come first."""

_TIME_BYTES: Final = len(keys.long(0))
_TIMER_OWNER: Final = len(timers.key(0, b""))

_Home = Callable[[bytes, bytes], bytes]
"""Maps an encoded tenant and a stored value to a key in the home that the value refers to."""


def _wf_run(tenant: bytes, id: ids.WfRunId) -> bytes:
    return keys.WF_RUN + tenant + keys.rare_text(keys.wf_run_text(id))


def _in_wf_run(kind: type[Message]) -> _Home:
    parse: Callable[[bytes], Any] = kind.FromString
    return lambda tenant, raw: _wf_run(tenant, parse(raw).wf_run_id)


def _wf_run_itself(tenant: bytes, raw: bytes) -> bytes:
    return _wf_run(tenant, ids.WfRunId.FromString(raw))


def _correlation(tenant: bytes, raw: bytes) -> bytes:
    id = ids.CorrelatedEventId.FromString(raw)
    return keys.CORRELATED_EVENT + tenant + keys.rare_text(id.external_event_def_id.name) + keys.rare_text(id.key)


def _schedule(tenant: bytes, raw: bytes) -> bytes:
    return keys.SCHEDULED_WF_RUN + tenant + keys.rare_text(ids.ScheduledWfRunId.FromString(raw).id)


def _bulk_job(tenant: bytes, raw: bytes) -> bytes:
    return keys.BULK_JOB + tenant + keys.rare_text(ids.BulkJobId.FromString(raw).id)


_INDEXES: Final[dict[bytes, _Home]] = {
    letter(indexes.wf_runs("", "")): _wf_run_itself,
    letter(indexes.all_wf_runs("")): _wf_run_itself,
    letter(indexes.wf_runs_of_parent("", ids.WfRunId())): _wf_run_itself,
    letter(indexes.switched_wf_runs("", "", 0, 0, 0)): _wf_run_itself,
    letter(indexes.wf_runs_with_input("", "", "", "")): _wf_run_itself,
    indexes.INPUT_WORDS: _wf_run_itself,
    indexes.CHILD_IDS: _wf_run_itself,
    indexes.STARTERS: _wf_run_itself,
    letter(indexes.requested_wf_runs("", "", 0)): _wf_run_itself,
    indexes.VARIABLE_WORDS: _in_wf_run(ids.VariableId),
    samples.LETTER: _wf_run_itself,
    letter(indexes.task_runs("", "")): _in_wf_run(ids.TaskRunId),
    call_lists.LETTER: _in_wf_run(ids.TaskRunId),
    letter(indexes.node_runs("", "")): _in_wf_run(ids.NodeRunId),
    letter(indexes.variables("", "", "", "")): _in_wf_run(ids.VariableId),
    letter(indexes.external_events("", "")): _in_wf_run(ids.ExternalEventId),
    letter(indexes.user_task_runs("", None, None, None, None)): _in_wf_run(ids.UserTaskRunId),
    indexes.RANKED_FORMS: _in_wf_run(ids.UserTaskRunId),
    indexes.ANSWERS: _in_wf_run(ids.UserTaskRunId),
    letter(indexes.workflow_events("", "")): _in_wf_run(ids.WorkflowEventId),
    letter(indexes.correlated_events("", "")): _correlation,
    letter(indexes.webhook_deliveries("", "")): _wf_run_itself,
    letter(indexes.scheduled_wf_runs("", "", None, None)): _schedule,
    letter(indexes.bulk_jobs("", 0)): _bulk_job,
}
"""The indexes of objects that have a slot, by their letter."""

_METRIC_INDEX: Final = letter(indexes.metric_windows(""))
_INCIDENT_LISTS: Final = letter(incidents.wf_runs_prefix("", "", ""))


def slot_of(key: bytes, value: bytes) -> int | None:
    """Returns the slot of the home that a stored pair is in or refers to, or None if there is no such home."""
    table = key[:1]
    if table in keys.HOMES:
        return slots.of_key(key)
    if table == keys.TIMER:
        return slots.of_key(key[_TIMER_OWNER:])
    if table == keys.LIMIT_BACKLOG:
        return keys.last_number(key)
    if table == keys.COMPUTATION:
        computation = Computation.FromString(value)
        return slots.of_wf_run(computation.tenant, computation.thread.wf_run_id)
    if table == keys.INDEX:
        home = _INDEXES.get(letter(key))
        return None if home is None else slots.of_key(home(_tenant(key), value))
    if table == keys.TASK_QUEUE:
        wf_run = TASK_QUEUE.parse(value).task_run_id.wf_run_id
    elif table == keys.WORKER_ATTEMPT:
        wf_run = ids.TaskRunId.FromString(value).wf_run_id
    elif table == keys.BACKLOG:
        wf_run = ids.NodeRunId.FromString(value).wf_run_id
    elif table == keys.INCIDENT and letter(key) == _INCIDENT_LISTS:
        wf_run = IncidentRun.FromString(value).wf_run_id
    else:
        return None
    return slots.of_key(_wf_run(_tenant(key), wf_run))


def _tenant(key: bytes) -> bytes:
    """Returns the encoded tenant. A long id cannot be decoded."""
    return key[1 : keys.end_of_text(key, 1)]


def _window_start_ms(key: bytes, value: bytes) -> int | None:
    """Returns the start of the metric window that the pair is or indexes, or None for any other pair."""
    if key[:1] == keys.METRIC_WINDOW:
        return int.from_bytes(key[-_TIME_BYTES:], "big")
    if key[:1] == keys.INDEX and letter(key) == _METRIC_INDEX:
        return ids.MetricWindowId.FromString(value).window_start.ToMilliseconds()
    return None


class Half:
    """The parent or the child of a split that has forked."""

    def __init__(self, split: SplitState) -> None:
        self._moved = range(split.plan.first_slot, split.plan.end_slot)
        self._is_child = split.is_child
        self._first_window_ms = split.first_window_ms

    def is_foreign(self, key: bytes, value: bytes) -> bool:
        """Returns whether the pair belongs to the other half only."""
        slot = slot_of(key, value)
        if slot is not None:
            return (slot in self._moved) != self._is_child
        start_ms = _window_start_ms(key, value) if self._is_child else None
        return start_ms is not None and start_ms < self._first_window_ms
