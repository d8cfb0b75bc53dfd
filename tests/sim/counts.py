"""Compares each tenant's counts, metrics and search results with its stored runs."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import TypeVar

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import COMPLETED, TASK_SCHEDULED, TASK_SUCCESS
from konik.api.pb.metrics_pb2 import ListTaskMetricsRequest, ListWfMetricsRequest, MetricsList, MetricWindow
from konik.api.pb.queries_pb2 import Count, CountNodeRunRequest, CountTaskRunRequest, SearchWfRunRequest
from konik.statemachine.machine import Machine
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import METRIC_WINDOWS, NODE_RUNS, PARTS, TASK_RUNS, WF_RUNS, Table
from konik.statemachine.storage.transaction import Readable
from tests.sim.guarantees import found, query
from tests.sim.workload import FIRST, OTHER
from tests.sim.world import Violation

Part = TypeVar("Part", bound=Message)


def stored(state: Readable, tenant: str, table: Table[Part]) -> list[Part]:
    """Returns the objects of that table which belong to the tenant's runs."""
    prefix = keys.WF_RUN + keys.text(tenant)
    parts = []
    for key, raw in state.scan(prefix, keys.after(prefix)):
        part = keys.end_of_text(key, len(prefix))
        if PARTS.get(key[part : part + 1]) is table:
            parts.append(table.parse(raw))
    return parts


def check_counts_and_metrics(machine: Machine, state: Readable) -> None:
    """Checks an idle cluster with one partition."""
    check_counts(machine, state)
    check_metrics([(machine, state)])


def check_metrics(partitions: Sequence[tuple[Machine, Readable]]) -> None:
    """Compares the metrics of the first tenant, where only replaced runs are deleted, with the stored runs."""
    wf_runs = [run for _, state in partitions for run in stored(state, FIRST, WF_RUNS)]
    task_runs = [task for _, state in partitions for task in stored(state, FIRST, TASK_RUNS)]
    replaced = sum(run.generation for run in wf_runs)
    expected = {
        "started": len(wf_runs) + replaced,
        "running_to_completed": sum(run.status == COMPLETED for run in wf_runs),
    }
    if not replaced:  # The tasks of a replaced run were counted, and are gone.
        expected["taskrun_created_to_completed"] = sum(task.status == TASK_SUCCESS for task in task_runs)
    changes = sum((_status_changes(machine, state, FIRST) for machine, state in partitions), Counter[str]())
    if expected != (reported := {change: changes[change] for change in expected}):
        raise Violation(f"the tenant {FIRST} has {expected}, and the metrics say {reported}")


def check_counts(machine: Machine, state: Readable) -> None:
    """Compares the counts and the search of one partition with its stored runs."""
    for tenant in (FIRST, OTHER):
        wf_runs, task_runs = stored(state, tenant, WF_RUNS), stored(state, tenant, TASK_RUNS)
        expected: dict[str, object] = {
            "WfRuns": {keys.wf_run_text(run.id) for run in wf_runs},
            "NodeRuns": len(stored(state, tenant, NODE_RUNS)),
            "TaskRuns that wait": sum(task.status == TASK_SCHEDULED for task in task_runs),
        }
        reported: dict[str, object] = {
            "WfRuns": found(machine, SearchWfRunRequest(), tenant),
            "NodeRuns": _count(machine, "CountNodeRun", CountNodeRunRequest(), tenant),
            "TaskRuns that wait": _count(machine, "CountTaskRun", CountTaskRunRequest(task_def_name="add"), tenant),
        }
        if expected != reported:
            raise Violation(f"the tenant {tenant} has {expected}, and the cluster says {reported}")


def _count(machine: Machine, method: str, request: Message, tenant: str) -> int:
    return Count.FromString(query(machine, method, request, tenant).body).value


def _status_changes(machine: Machine, state: Readable, tenant: str) -> Counter[str]:
    """Counts each kind of status change, in the tenant's closed and open metric windows."""
    changes = Counter[str]()
    for window in (*_closed_windows(machine, tenant), *_open_windows(state, tenant)):
        for figures in (window.workflow, window.task):
            changes.update({field.name: timing.count for field, timing in figures.ListFields()})
    return changes


def _closed_windows(machine: Machine, tenant: str) -> Iterator[MetricWindow]:
    """Yields the windows of all finished minutes."""
    for method, request in (("ListWfMetrics", ListWfMetricsRequest()), ("ListTaskMetrics", ListTaskMetricsRequest())):
        yield from MetricsList.FromString(query(machine, method, request, tenant).body).windows


def _open_windows(state: Readable, tenant: str) -> Iterator[MetricWindow]:
    for _, raw in state.scan(keys.METRIC_COUNT, keys.after(keys.METRIC_COUNT)):
        window = METRIC_WINDOWS.parse(raw)
        if window.id.tenant_id.id == tenant:
            yield window
