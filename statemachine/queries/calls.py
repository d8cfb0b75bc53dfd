"""Lists unfinished calls by their state, and finds the WfRuns that have such calls."""

import heapq
from collections.abc import Iterable, Iterator, Sequence

from konik.api.pb.calls_pb2 import ListCallsRequest, OpenCall, OpenCallList, QueueSelection
from konik.api.pb.enums_pb2 import TASK_RUNNING, TASK_SCHEDULED
from konik.api.pb.ids_pb2 import TaskRunId
from konik.api.pb.security_pb2 import ACL_TASK, READ
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine.context import Reader
from konik.statemachine.indexing import call_lists, indexes
from konik.statemachine.limits import PAGE_LOOKUPS_MIN
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.pagination import Pair, Scan, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.queues import backfill, delayed_runs, groups
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.security import carriers
from konik.statemachine.storage import counts, keys
from konik.statemachine.storage.tables import TASK_DEFS, WF_RUNS, wf_run_key


@query("ListCalls", ListCallsRequest, (ACL_TASK, READ), "queues.task")
def list_calls(reader: Reader, request: ListCallsRequest) -> OpenCallList:
    """Raises INVALID_ARGUMENT without a state."""
    if not request.state:
        raise invalid("state is missing")

    def pick(id: bytes) -> bytes | None:
        call = describe(reader, TaskRunId.FromString(id))
        matches = request.queues.queue in ("", call.queue) and request.worker_id in ("", call.worker_id)
        return call.SerializeToString() if matches else None

    wanted, scan = everything(common_prefix(reader)), in_state(reader, request.state, request.queues)
    return fill(reader, request, OpenCallList(), wanted, scan=scan, pick=pick, at_least=PAGE_LOOKUPS_MIN)


def describe(reader: Reader, id: TaskRunId) -> OpenCall:
    if not id.task_guid:
        return delayed_runs.describe(reader, get(reader, WF_RUNS, wf_run_key(reader.tenant, id.wf_run_id)))
    task_run = groups.task_run_of(reader, id)
    attempt, state = task_run.attempts[-1], call_lists.state_of(task_run)
    times = {OpenCall.QUEUED: attempt.schedule_time, OpenCall.RUNNING: attempt.start_time}
    return OpenCall(
        id=id,
        wf_spec_name=task_run.source.wf_spec_id.name,
        task=task_run.task_def_id.name,
        queue=call_lists.queue_of(task_run),
        state=state,
        since=times.get(state, task_run.scheduled_at),
        worker_id="" if attempt.HasField("completion_deadline") else attempt.task_worker_id,
    )


def states_of(reader: Reader, wf_run: WfRun) -> set[OpenCall.State]:
    """Returns the states of the calls that the WfRun waits for."""
    if wf_run.status in TERMINAL:
        return set()
    if wf_run.is_delayed:
        return {OpenCall.DELAYED}
    task_runs = (steps.task_run_of(reader, each) for each in steps.waiting(reader, wf_run))
    return {call_lists.state_of(each) for each in task_runs if each is not None}


def in_state(reader: Reader, state: OpenCall.State, queues: QueueSelection = groups.ALL, wf_spec: str = "") -> Scan:
    """Returns a `union`. Running calls are selected only by their task. Raises UNAVAILABLE during the backfill."""
    names = carriers.wf_specs(reader.txn, reader.tenant, wf_spec)
    return union(reader, [prefix for name in names for prefix in _prefixes(reader, state, queues, name)])


def _prefixes(reader: Reader, state: OpenCall.State, queues: QueueSelection, wf_spec: str) -> list[bytes]:
    task = wf_spec.removeprefix(TASK_PREFIX) if is_task_name(wf_spec) else queues.task
    if state == OpenCall.RUNNING:
        task_defs = keys.TASK_DEF + keys.text(reader.tenant)
        every = (TASK_DEFS.parse(raw).id.name for _, raw in reader.scan(task_defs, keys.after(task_defs)))
        tasks: Iterable[str] = [task] if task else every
        return [indexes.task_runs(reader.tenant, each, TASK_RUNNING) for each in tasks]
    backfill.require_complete(reader)
    found = groups.find(reader, QueueSelection(task=task, queue=queues.queue), wf_spec)
    return [each.prefix for each in found if each.state == state]


def scheduled(reader: Reader, *tasks: str) -> Scan:
    """Returns a Scan of the tasks' scheduled TaskRuns, with the fresh ones. It has the keys of the first's index."""
    indexed = [indexes.task_runs(reader.tenant, task, TASK_SCHEDULED) for task in tasks]
    return union(reader, [*indexed, *(each.prefix for task in tasks for each in _fresh(reader, task))], indexed[0])


def count_scheduled(reader: Reader, task: str) -> int:
    others = counts.number(reader.txn.get(counts.waiting_task_runs(reader.tenant, task)))
    return others + sum(each.calls for each in _fresh(reader, task))


def _fresh(reader: Reader, task: str) -> list[call_lists.CallGroup]:
    return [each for each in groups.find(reader, QueueSelection(task=task)) if each.is_fresh] if task else []


def common_prefix(reader: Reader) -> bytes:
    return keys.INDEX + keys.text(reader.tenant) + call_lists.LETTER


def union(reader: Reader, prefixes: Sequence[bytes], common: bytes = b"") -> Scan:
    """Returns a Scan of several groups in the order of time. Each key starts with `common` or `common_prefix`."""
    common = common or common_prefix(reader)
    read = reader.scan_back if reader.last_first else reader.scan
    if list(prefixes) == [common]:
        return read

    def of_group(prefix: bytes, start: bytes, stop: bytes) -> Iterator[Pair]:
        end = prefix + stop.removeprefix(common) if stop.startswith(common) else keys.after(prefix)
        return ((common + key.removeprefix(prefix), id) for key, id in read(prefix + start.removeprefix(common), end))

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        yield from heapq.merge(*(of_group(each, start, stop) for each in prefixes), reverse=reader.last_first)

    return scan
