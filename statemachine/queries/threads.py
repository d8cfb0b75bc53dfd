"""Reading ThreadRuns, including those that are stored outside of their WfRun."""

from collections.abc import Iterator
from heapq import merge
from itertools import chain, islice
from operator import attrgetter

from konik.api.pb.ids_pb2 import InactiveThreadRunId
from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.wf_run_pb2 import InactiveThreadRun, ThreadRun, WfRun
from konik.statemachine.context import Reader
from konik.statemachine.limits import PAGE_BYTES_MAX, THREADS_SHOWN_MAX
from konik.statemachine.queries.shared.lookups import get, require_natural
from konik.statemachine.queries.shared.masks import hide_inputs, visible
from konik.statemachine.queries.shared.pagination import Pair, everything, fill
from konik.statemachine.registry import query
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    INACTIVE_THREAD_RUNS,
    WF_RUNS,
    inactive_thread_run_part,
    wf_run_key,
    wf_spec_key,
)


@query("GetInactiveThreadRun", InactiveThreadRunId, (ACL_WORKFLOW, READ), "wf_run_id")
def get_inactive_thread_run(reader: Reader, request: InactiveThreadRunId) -> InactiveThreadRun:
    require_natural(request.thread_run_number)
    key = keys.wf_run(reader.tenant, request.wf_run_id) + inactive_thread_run_part(request.thread_run_number)
    found = get(reader, INACTIVE_THREAD_RUNS, key)
    plan = reader.existing_plan(found.thread_run.wf_spec_id)
    hide_inputs(found.queued.input_vars, plan.threads[found.thread_run.thread_spec_name].variables)
    return visible(found)


@query("ListThreadRuns", ListThreadRunsRequest, (ACL_WORKFLOW, READ), "wf_run_id")
def list_thread_runs(reader: Reader, request: ListThreadRunsRequest) -> ThreadRunList:
    """Merges the threads inside the WfRun with those outside of it. Raises NOT_FOUND."""
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, request.wf_run_id))
    prefix = keys.wf_run(reader.tenant, request.wf_run_id) + keys.PART_INACTIVE_THREAD_RUN

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        inside = [
            (key, InactiveThreadRun(thread_run=thread).SerializeToString())
            for thread in wf_run.thread_runs
            if start <= (key := prefix + keys.number(thread.number)) < stop
        ]
        if reader.last_first:
            return merge(reversed(inside), reader.scan_back(start, stop), reverse=True)
        return merge(inside, reader.scan(start, stop))

    def pick(raw: bytes) -> bytes | None:
        thread = INACTIVE_THREAD_RUNS.parse(raw).thread_run
        return thread.SerializeToString() if not request.statuses or thread.status in request.statuses else None

    return visible(fill(reader, request, ThreadRunList(), everything(prefix), scan=scan, pick=pick))


def add_threads(reader: Reader, wf_run: WfRun) -> None:
    """Adds to a loaded run whose threads are separate those threads that matter most to a reader."""
    plan = reader.plan(wf_spec_key(reader.tenant, wf_run.wf_spec_id))
    # A WfRun without threads is being deleted.
    if plan is None or not plan.semantics.has_separate_threads or not wf_run.thread_runs:
        return
    prefix = keys.wf_run(reader.tenant, wf_run.id)
    live_or_failed = reader.scan(prefix + keys.LIVE_THREADS, keys.after(prefix + keys.FAILED_THREADS))
    latest = range(wf_run.greatest_threadrun_number, 0, -1)
    numbers = [keys.last_number(key) for key, _ in islice(live_or_failed, THREADS_SHOWN_MAX)]
    shown: list[ThreadRun] = []
    for number in islice(dict.fromkeys(chain(numbers, latest[:THREADS_SHOWN_MAX])), THREADS_SHOWN_MAX):
        found = reader.load(INACTIVE_THREAD_RUNS, prefix + inactive_thread_run_part(number))
        if reader.loaded_bytes > PAGE_BYTES_MAX:
            break
        if found is not None:  # Otherwise it was dropped.
            shown.append(found.thread_run)
    wf_run.thread_runs.extend(sorted(shown, key=attrgetter("number")))
