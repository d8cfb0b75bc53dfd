"""Reads what a run has stored: its variables, its log lines, and the attempts of its tasks."""

from collections.abc import Iterable, Mapping
from typing import Any

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_TIMEOUT
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.node_run_pb2 import LogLine, NodeRun
from konik.api.pb.queries_pb2 import ListVariablesRequest, VariableList
from konik.api.pb.task_run_pb2 import TaskAttempt, TaskRun
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.sdk.errors import ValueAccessError, ValueConversionError
from konik.sdk.names import TASK_OPTIONS
from konik.sdk.resources.searches import pages
from konik.sdk.values.conversion import from_value
lazy from konik.sdk.transport.interfaces import ApiClient


async def main_variables(client: ApiClient, run: WfRunId) -> list[Variable]:
    """Returns the current Variables of a run's main thread. They come first, so other threads' pages are not read."""
    found = list[Variable]()
    async for page in pages(client, "ListVariables", ListVariablesRequest(wf_run_id=run), VariableList):
        own = [each for each in page.results if each.id.thread_run_number == 0]
        found += [await whole(client, each) for each in own]
        if len(own) < len(page.results):
            break
    return found


async def whole(client: ApiClient, listed: Variable) -> Variable:
    """Reads a Variable that was too large for its list."""
    return await client.call("GetVariable", listed.id, Variable) if listed.value.HasField("omitted_bytes") else listed


def values_of(variables: Iterable[Variable], types: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the variables of the main thread by name, each as its type in `types`.

    A value that does not fit is returned as JSON would give it. That happens to masked values, to values from
    another version of the workflow, and to envelopes that this process cannot open.
    """
    own = (each for each in variables if each.id.thread_run_number == 0 and each.id.name != TASK_OPTIONS)
    return {each.id.name: value_of(each.value, each.masked, types.get(each.id.name, object)) for each in own}


def value_of(value: VariableValue, is_masked: bool, wanted: Any) -> Any:
    """Returns one value of `values_of`."""
    if value.HasField("omitted_bytes"):
        return ...
    try:
        return from_value(value, object if is_masked else wanted)
    except ValueAccessError, ValueConversionError:
        return from_value(value)


def log_lines(node_runs: Iterable[NodeRun], threads: Iterable[ThreadRun]) -> list[tuple[NodeRun, LogLine]]:
    """Returns the lines in order of time, each with its NodeRun.

    All NodeRuns of one Raft log entry have the same timestamp. Among those, a branch's lines are placed at the position
    of its group in the parent thread.
    """
    paths: dict[int, tuple[int, ...]] = {0: ()}
    for thread in sorted(threads, key=lambda each: each.number):
        if thread.number:
            paths[thread.number] = (*paths.get(thread.parent_thread_id, ()), thread.group_position, thread.number)

    def order(step: NodeRun) -> tuple[int, ...]:
        return step.arrival_time.ToMilliseconds(), *paths.get(step.id.thread_run_number, ()), step.id.position

    return [(step, line) for step in sorted((each for each in node_runs if each.logs), key=order) for line in step.logs]


def dropped_attempts(task: TaskRun) -> int:
    """If there are any, the first item of `attempts` is a placeholder for them."""
    first = task.attempts[0]
    return 0 if first.HasField("schedule_time") else first.log_output.int


def last_failed_attempt(task: TaskRun) -> TaskAttempt | None:
    """Skips an attempt that was cancelled before it started, which the cluster also records as failed."""
    kept = task.attempts[bool(dropped_attempts(task)) :]
    if task.cancelled and kept and not kept[-1].HasField("start_time"):
        kept = kept[:-1]
    return next(filter(_has_failed, reversed(kept)), None)


def _has_failed(attempt: TaskAttempt) -> bool:
    """An attempt that no worker started has an error, unlike one that really timed out."""
    return attempt.status == TASK_FAILED or (attempt.status == TASK_TIMEOUT and not attempt.HasField("error"))


def attempt_count(task: TaskRun) -> int:
    """The number of attempts so far, including the latest and the dropped ones."""
    return len(task.attempts) + max(dropped_attempts(task) - 1, 0)
