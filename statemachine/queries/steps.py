"""Counts the WfRuns at each step of a WfSpec.

Nothing is stored for it, because a stored count would cost every step two more writes. The query reads the status
index instead, so it touches the WfRuns that it counts and no others.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final

from konik.api.pb.enums_pb2 import ERROR, HALTED, HALTING, RUNNING
from konik.api.pb.ids_pb2 import WfRunId, WfSpecId
from konik.api.pb.incidents_pb2 import CountStepsRequest, CurrentStep, Step, StepCount, StepCountList
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.queries.shared.pagination import Pair, check_bookmark, in_key
from konik.statemachine.registry import query
from konik.statemachine.rejection import not_found
from konik.statemachine.runs.incidents import patterns, steps
from konik.statemachine.runs.wf_runs import FAILED, TERMINAL
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key, wf_spec_key, wf_spec_prefix

_STATUSES: Final = (RUNNING, HALTING, HALTED, ERROR)

_Node = tuple[str, str, str]
"""The names of a thread and of a graph node in it, and a place, because a program can fail at each of its lines."""


@query("CountSteps", CountStepsRequest, (ACL_WORKFLOW, READ), "wf_spec_id")
def count_steps(reader: Reader, request: CountStepsRequest) -> StepCountList:
    """Raises NOT_FOUND for an unknown version, and INVALID_ARGUMENT for the bookmark of another search."""
    counted, bookmark = count_each(reader, request)
    return added_up([counts for _, counts in counted], bookmark)


def count_each(reader: Reader, request: CountStepsRequest) -> tuple[list[tuple[bytes, list[StepCount]]], bytes | None]:
    """Returns the index key and the counts of each WfRun of the page, and the page's bookmark."""
    spec = request.wf_spec_id
    if not (in_key(spec.major_version) and in_key(spec.revision) and reader.plan(wf_spec_key(reader.tenant, spec))):
        raise not_found(f"Couldn't find WfSpec {spec.name} {spec.major_version}.{spec.revision}")
    counted, described = list[tuple[bytes, list[StepCount]]](), dict[_Node, Step]()
    for key, id in _entries(reader, spec, request.bookmark):
        is_late = len(counted) >= limits.PAGE_LOOKUPS_MIN and reader.is_overdue()
        # A page counts a minimum of WfRuns however late it is, so that paging makes progress.
        if len(counted) == limits.PAGE_RESULTS_MAX or reader.loaded_bytes > limits.PAGE_BYTES_MAX or is_late:
            return counted, key
        wf_run = reader.load_existing(WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(id)))
        # The versions of a standalone task share their index. A run with another name is a member's.
        is_of_version = wf_run.wf_spec_id == spec or wf_run.wf_spec_id.name != spec.name
        counted.append((key, _count(reader, wf_run, described) if is_of_version else []))
    return counted, None


def added_up(wf_runs: Sequence[Iterable[StepCount]], bookmark: bytes | None) -> StepCountList:
    """Returns the page for the counts of some WfRuns. It changes these counts."""
    totals = dict[_Node, StepCount]()
    for count in chain.from_iterable(wf_runs):
        node = count.thread_spec_name, count.node_name, count.step.place
        if (total := totals.setdefault(node, count)) is not count:
            total.waiting += count.waiting
            total.retrying += count.retrying
            total.failed += count.failed
            total.held += count.held
    return StepCountList(results=[totals[node] for node in sorted(totals)], bookmark=bookmark, wf_runs=len(wf_runs))


def _entries(reader: Reader, spec: WfSpecId, bookmark: bytes) -> Iterator[Pair]:
    """Yields the index entries of the WfRuns to count, from the bookmark onwards.

    Callers add up the versions, so the members of a carrier count only for its latest one.
    """
    versions = wf_spec_prefix(reader.tenant, spec.name)
    latest = reader.first(versions, keys.after(versions))
    is_latest = latest is not None and latest[0] == wf_spec_key(reader.tenant, spec)
    names = carriers.wf_specs(reader.txn, reader.tenant, spec.name) if is_latest else [spec.name]
    prefixes = sorted(
        indexes.wf_runs(reader.tenant, name, spec.major_version, spec.revision, each)
        for name in names
        for each in _STATUSES
    )
    check_bookmark(bookmark, *prefixes)
    for prefix in prefixes:
        if bookmark < keys.after(prefix):
            yield from reader.scan(max(prefix, bookmark), keys.after(prefix))


def _count(reader: Reader, wf_run: WfRun, described: dict[_Node, Step]) -> list[StepCount]:
    """Returns a count for each node at which the WfRun stands. `described` caches the nodes' steps."""
    counts = dict[_Node, StepCount]()
    for node_run in _node_runs(reader, wf_run):
        if node_run.wf_spec_id != wf_run.wf_spec_id:
            continue  # The thread has not migrated yet, so its node is not in this version's graph.
        failed_at = node_run.failures[-1].place if node_run.failures and node_run.HasField("entrypoint") else ""
        node = node_run.thread_spec_name, node_run.node_name, failed_at
        if node not in described:
            described[node] = steps.describe(reader, node_run)
        if node not in counts:
            counts[node] = StepCount(thread_spec_name=node[0], node_name=node[1], step=described[node])
        count = counts[node]
        if wf_run.status in FAILED:
            count.failed = 1
            continue
        count.waiting = 1
        count.held |= steps.is_held(node_run)
        if not count.retrying and steps.retried_attempt(steps.task_run_of(reader, node_run)) is not None:
            count.retrying = 1
    return list(counts.values())


def _node_runs(reader: Reader, wf_run: WfRun) -> list[NodeRun]:
    if wf_run.status not in TERMINAL:
        return list(steps.waiting(reader, wf_run))
    origin = steps.failed(reader, wf_run) if wf_run.status in FAILED else None
    return [] if origin is None else [origin]


def current_steps(reader: Reader, wf_run: WfRun) -> list[CurrentStep]:
    """Returns the distinct steps at which a WfRun waits, held and retried ones first, or the step where it has failed.

    A thread that only waits for other threads is left out if those are at steps of their own.
    """
    found = dict[str, CurrentStep]()
    for node_run in _node_runs(reader, wf_run):
        step = steps.describe(reader, node_run)
        current = found.setdefault(step.label, CurrentStep(step=step))
        if wf_run.status in FAILED:
            current.failure = patterns.excerpt(steps.failure_of(reader, wf_run, node_run)[1])
        elif steps.is_held(node_run):
            current.failure = patterns.excerpt(steps.held_failure_of(reader, node_run)[1])
            current.held_until.CopyFrom(node_run.hold.until)
        elif (task_run := steps.task_run_of(reader, node_run)) and (attempt := steps.retried_attempt(task_run)):
            current.retried_error = patterns.excerpt(steps.error_of(attempt, task_run, wf_run))
    passing = (Step.BRANCHES, Step.CODE)
    own = [each for each in found.values() if each.step.kind not in passing or each.HasField("held_until")]
    ordered = sorted(
        own or found.values(), key=lambda each: (not each.HasField("held_until"), not each.HasField("retried_error"))
    )
    return ordered[: limits.STEPS_SUMMARISED_MAX]
