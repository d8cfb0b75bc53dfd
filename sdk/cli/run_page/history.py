"""The history of a run as `konik show` reads it: its steps, the origin of its failure, and how to rescue it."""

import re
import shlex
from dataclasses import dataclass, field
from functools import cached_property

from konik.api.pb.enums_pb2 import ERROR, EXCEPTION, RUNNING
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.node_run_pb2 import Failure, FailureHold, LogLine, NodeRun
from konik.api.pb.queries_pb2 import ListNodeRunsRequest, NodeRunList
from konik.api.pb.runs_pb2 import ListThreadRunsRequest, ThreadRunList
from konik.api.pb.wf_run_pb2 import ThreadRun, WfRun
from konik.sdk.client.async_client import Client
from konik.sdk.client.recordings import dropped_steps
from konik.sdk.errors import NotFound, PermissionDenied
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.primitives import BLOCK_TIMED_OUT
from konik.sdk.names import step_label
from konik.sdk.resources.inspection import log_lines
from konik.sdk.resources.searches import every_page

UNDONE = "undone"
"""The failure with which a workflow that release 0.1 compiled ends after its compensations."""

DEADLINE_REACHED = "DeadlineReached"
_TIMEOUTS = re.compile(f"^(NotInTime|{DEADLINE_REACHED})(?=:|$)")

PAGE = 500
FAILED = (ERROR, EXCEPTION)


@dataclass
class History:
    """A run and its NodeRuns, in the order of their arrival."""

    run: WfRun
    node_runs: list[NodeRun]

    @property
    def has_python_failure(self) -> bool:
        """Whether the run has failed and its WfSpec has Python's semantics."""
        return bool(self.run.failure.classes)

    @property
    def is_undone(self) -> bool:
        return any(map(_is_undone, self.node_runs))

    @property
    def steps(self) -> list[NodeRun]:
        """The NodeRuns that the author of the workflow knows as its steps."""
        return [] if self.run.is_delayed else [each for each in self.node_runs if _is_step(each)]

    @property
    def switches(self) -> list[NodeRun]:
        return [each for each in self.node_runs if each.HasField("switch")]

    @property
    def dropped_steps(self) -> int:
        return dropped_steps(self.node_runs)

    def is_abandoned(self, step: NodeRun) -> bool:
        """Whether a rewind or a migration has given up the step."""
        id = step.id
        return any(id.thread_run_number == thread and id.position in span for thread, span in self._abandoned)

    @cached_property
    def _abandoned(self) -> list[tuple[int, range]]:
        """The number of a thread, with positions in it."""
        firsts = (each for each in self.node_runs if each.HasField("abandoned"))
        return [(each.id.thread_run_number, range(each.id.position, each.abandoned.resumes_at)) for each in firsts]

    def of_thread(self, number: int) -> list[NodeRun]:
        return [each for each in self.node_runs if each.id.thread_run_number == number]


@dataclass
class Origin:
    """The NodeRun at which a failure began, which may be one of a child workflow."""

    step: NodeRun
    through: list[NodeRun] = field(default_factory=list)
    """The groups and the waits for child workflows through which the failure has passed, the outermost first."""


def is_program(step: NodeRun) -> bool:
    """Whether it is a NOP node, which holds the code between two steps. Its NodeRun has the type of an entrypoint."""
    return step.HasField("entrypoint")


def has_lost_result(step: NodeRun) -> bool:
    """Whether the run is held at this call, because its code reads a result that could not be sent."""
    return step.task.HasField("task_run_id") and _holds_unreadable_result(step)


def has_newer_result(step: NodeRun) -> bool:
    """Whether the run is held in this code, because a task's result has a member that the code does not know."""
    return is_program(step) and _holds_unreadable_result(step)


def _holds_unreadable_result(step: NodeRun) -> bool:
    return is_held(step) and step.failures[-1].classes[:1] == ["UnreadableResult"]


def is_held(step: NodeRun) -> bool:
    """Whether the run holds the step's failure, and nothing has been decided."""
    return step.HasField("hold") and step.hold.outcome == FailureHold.UNDECIDED


def as_written(error: str) -> str:
    """Replaces the internal class of a timeout with the one that workflows catch."""
    return _TIMEOUTS.sub("TimeoutError", error)


def _is_step(step: NodeRun) -> bool:
    if is_program(step):
        return step.status == RUNNING or step.HasField("hold") or step.HasField("switch") or bool(step.repairs)
    if step.HasField("exit"):
        return step_label(step.node_name) == "restart" or (bool(step.failures) and not _is_undone(step))
    return True


def _is_undone(step: NodeRun) -> bool:
    return bool(step.failures) and step.failures[-1].failure_name == UNDONE and not step.failures[-1].classes


async def read_history(client: Client, run: WfRun) -> History:
    request = ListNodeRunsRequest(wf_run_id=run.id, limit=PAGE)
    found: list[NodeRun] = await every_page(client, "ListNodeRuns", request, NodeRunList)
    return History(run, _by_arrival(found))


def _by_arrival(node_runs: list[NodeRun]) -> list[NodeRun]:
    """A wait that a switch has replaced keeps its earlier start, but is listed after the switch."""
    switched_ns = {each.id.position: each.arrival_time.ToNanoseconds() for each in node_runs if each.HasField("switch")}

    def order(step: NodeRun) -> tuple[int, int, int]:
        thread, position = step.id.thread_run_number, step.id.position
        earliest_ns = 0 if thread else switched_ns.get(position - 1, 0)
        return max(step.arrival_time.ToNanoseconds(), earliest_ns), thread, position

    return sorted(node_runs, key=order)


async def read_log(client: Client, history: History) -> list[tuple[NodeRun, LogLine]]:
    threads = list[ThreadRun]()
    if any(each.logs and each.id.thread_run_number for each in history.node_runs):
        request = ListThreadRunsRequest(wf_run_id=history.run.id, limit=PAGE)
        threads = await every_page(client, "ListThreadRuns", request, ThreadRunList)
    return log_lines(history.node_runs, threads)


async def _read_child(client: Client, step: NodeRun) -> History | None:
    """The child workflow that the step has waited for, unless it is deleted or the caller may not read it."""
    if not step.wait_for_child_wf.HasField("child_wf_run_id"):
        return None
    try:
        return await read_history(client, await client.get_wf_run(step.wait_for_child_wf.child_wf_run_id))
    except NotFound, PermissionDenied:
        return None


async def find_origin(client: Client, history: History) -> Origin | None:
    """Follows the run's failure into branches and child workflows. A live run has only a held one, if any."""
    if history.run.status not in FAILED:
        return next((Origin(each) for each in history.node_runs if is_held(each)), None)
    if not history.has_python_failure:
        failed = [each for each in history.node_runs if each.status in FAILED and not _is_undone(each)]
        return Origin(failed[-1]) if failed else None
    path, node_runs = list[NodeRun](), history.of_thread(0)
    while (step := _where_raised(history.run.failure, node_runs)) is not None:
        path.append(step)
        group = step.start_multiple_threads.group
        if group.HasField("deciding_thread"):
            node_runs = history.of_thread(group.deciding_thread)
        elif (child := await _read_child(client, step)) is not None and child.has_python_failure:
            history, node_runs = child, child.of_thread(0)
        else:
            break
    return Origin(path[-1], path[:-1]) if path else None


def _where_raised(failure: Failure, node_runs: list[NodeRun]) -> NodeRun | None:
    """The latest step with this failure or its cause. Otherwise the program that raised it, perhaps again."""
    matching = [each for each in reversed(node_runs) if each.failures and _is_same(each.failures[-1], failure)]
    step = next((each for each in matching if not is_program(each)), None)
    if step is None and failure.HasField("cause"):
        step = _where_raised(failure.cause, node_runs)
    return step or next(iter(matching), None)


def _is_same(one: Failure, other: Failure) -> bool:
    if one.classes[:1] == [DEADLINE_REACHED] and other.text == BLOCK_TIMED_OUT:
        return True  # A `timeout` block raises its own exception for the step that it has cancelled.
    return (one.failure_name, one.place, one.text) == (other.failure_name, other.place, other.text)


async def find_rescues(client: Client, history: History) -> list[tuple[WfRunId, int]]:
    """The threads to rescue so that the run continues, each with its run. Empty if it cannot be rescued."""
    run = history.run
    if history.has_python_failure:
        return [(run.id, 0)] if run.rescuable else []
    if run.status != ERROR or history.is_undone:
        return []
    # In LittleHorse's semantics, a thread that has failed because of its children is rescued through them.
    found = list[tuple[WfRunId, int]]()
    for thread in _failed_leaves(run.thread_runs[0], {each.number: each for each in run.thread_runs}):
        last = history.of_thread(thread.number)[-1:]
        child = await _read_child(client, last[0]) if last else None
        below = [(run.id, thread.number)] if child is None else await find_rescues(client, child)
        if not below:
            return []
        found += below
    return found


def _failed_leaves(thread: ThreadRun, threads: dict[int, ThreadRun]) -> list[ThreadRun]:
    unhandled = (number for number in thread.child_thread_ids if number not in thread.handled_failed_children)
    failed = [threads[number] for number in unhandled if number in threads and threads[number].status == ERROR]
    return [leaf for child in failed for leaf in _failed_leaves(child, threads)] or [thread]


def rescue_command(id: WfRunId, thread: int) -> str:
    return f"konik rescue {shlex.quote(wf_run_id_text(id))}" + (f" --thread {thread}" if thread else "")
