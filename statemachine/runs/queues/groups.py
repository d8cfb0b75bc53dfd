"""Finds groups of calls, and decides whether a connected worker can serve them."""

from collections.abc import Iterator
from hashlib import sha256
from typing import Final

from konik.api.pb.calls_pb2 import OpenCall, QueueSelection
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine.context import Reader
from konik.statemachine.indexing import call_lists
from konik.statemachine.indexing.call_lists import CallGroup
from konik.statemachine.limits.names import TASK_PREFIX
from konik.statemachine.runs.tasks import plain_workers, queue_pauses, task_sets
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import TASK_RUNS, task_run_key

ALL: Final = QueueSelection()

_ID_DIGITS: Final = 12


def find(reader: Reader, queues: QueueSelection = ALL, wf_spec: str = "", begin: bytes = b"") -> Iterator[CallGroup]:
    """Yields the groups in the order of their keys, from that of the index key `begin` on."""
    task, queue, spec = (keys.rare_text(name) if name else b"" for name in (queues.task, queues.queue, wf_spec))
    prefix = call_lists.counts_of(reader.tenant) + (task and task + queue)
    for pair in reader.scan(call_lists.count_key(begin) if begin else prefix, keys.after(prefix)):
        group = call_lists.parse(*pair)
        if queue in (b"", group.queue) and spec in (b"", group.wf_spec):
            yield group


def entries(reader: Reader, group: CallGroup, begin: bytes = b"") -> Iterator[tuple[bytes, TaskRunId]]:
    found = reader.scan(max(group.prefix, begin), keys.after(group.prefix))
    return ((key, TaskRunId.FromString(id)) for key, id in found)


def task_run_of(reader: Reader, id: TaskRunId) -> TaskRun:
    return reader.load_existing(TASK_RUNS, task_run_key(reader.tenant, id))


def oldest(reader: Reader, group: CallGroup) -> TaskRunId:
    return next(entries(reader, group))[1]


def has_jobs(group: CallGroup) -> bool:
    return group.wf_spec.startswith(TASK_PREFIX.encode())


def is_unserved(reader: Reader, group: CallGroup) -> bool:
    """Returns whether its calls wait for a worker that is not there. Of several masked queues, the oldest decides."""
    return group.state == OpenCall.QUEUED and lacks_worker(reader, task_run_of(reader, oldest(reader, group)))


def lacks_worker(reader: Reader, task_run: TaskRun) -> bool:
    is_paused = queue_pauses.is_paused(reader, task_run.task_def_id.name, task_run.queue)
    return not (is_paused or task_sets.is_served(reader, task_run) or plain_workers.can_serve(reader, task_run))


def incident_id(group: CallGroup) -> str:
    """Returns the id of the incident that the group is in while it is unserved."""
    return sha256(group.wf_spec + group.task + group.queue).hexdigest()[:_ID_DIGITS]


def of_incident(reader: Reader, wf_spec: str, id: str, begin: bytes = b"") -> Iterator[CallGroup]:
    return (each for each in find(reader, ALL, wf_spec, begin) if incident_id(each) == id and is_unserved(reader, each))
