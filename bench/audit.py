"""Checks whether a cluster has lost a command or run it twice.

It compares the journal of the replies that callers and workers received with the cluster's final state. An acknowledged
command must have taken effect exactly once. A command with an unknown outcome may have taken effect once or not at all.
This module makes no calls.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import override

from konik.api.pb.enums_pb2 import LHStatus, TaskStatus
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.task_run_pb2 import TaskRun

# A gap counts for a kill if it started at most this long before the kill.
BEFORE_KILL_S = 1.0

TASKS_PER_RUN = 2
EVENTS_PER_RUN = 1


@dataclass(frozen=True, order=True)
class Attempt:
    """Identifies one attempt of one task."""

    run: str
    guid: str
    number: int

    @override
    def __str__(self) -> str:
        return f"{self.run}/{self.guid}#{self.number}"


@dataclass
class Observations:
    """The replies that the callers and the worker received.

    The callers choose the ids of runs and the guids of events, and use each only once.
    """

    runs: set[str] = field(default_factory=set)  # for which RunWf was acknowledged
    events: dict[str, str] = field(default_factory=dict)  # run → guid, for which PutExternalEvent was acknowledged
    reports: dict[Attempt, int] = field(default_factory=dict)  # → output, for which ReportTask was acknowledged
    executions: Counter[Attempt] = field(default_factory=Counter)  # how often the worker received each attempt
    unknown: list[str] = field(default_factory=list)  # commands whose outcome the caller did not learn
    refused: list[str] = field(default_factory=list)  # commands that were refused although no failure explains it
    asked: set[str] = field(default_factory=set)  # all runs for which RunWf was called, with any outcome
    acknowledged_at: list[float] = field(default_factory=list)  # when, in monotonic seconds, ascending

    @property
    def acknowledged(self) -> int:
        """How many commands were acknowledged."""
        return len(self.runs) + len(self.events) + len(self.reports)


@dataclass(frozen=True)
class Held:
    """The cluster's final state of one run. `status` is None if the run does not exist."""

    status: LHStatus | None
    task_runs: Sequence[TaskRun] = ()
    events: Sequence[ExternalEvent] = ()
    node_runs: Sequence[NodeRun] = ()


@dataclass(frozen=True)
class Verdict:
    """The findings of the audit. Each is a line that names the command."""

    lost: list[str]
    duplicated: list[str]
    superseded: list[str]


def audit(journal: Observations, held: Mapping[str, Held]) -> Verdict:
    """Compares the journal with the final state of each of its runs."""
    superseded = sorted(str(attempt) for attempt in journal.reports if _is_superseded(attempt, held))
    lost = [*_lost_runs(journal, held), *_lost_events(journal, held), *_lost_reports(journal, held)]
    return Verdict(sorted(lost), sorted(_duplicates(journal, held)), superseded)


def _lost_runs(journal: Observations, held: Mapping[str, Held]) -> Iterator[str]:
    for run in journal.runs:
        status = held[run].status
        if status != LHStatus.COMPLETED:
            yield f"RunWf {run}: {'unknown to the cluster' if status is None else LHStatus.Name(status)}"


def _lost_events(journal: Observations, held: Mapping[str, Held]) -> Iterator[str]:
    for run, guid in journal.events.items():
        mine = [event for event in held[run].events if event.id.guid == guid]
        if not mine:
            yield f"PutExternalEvent {run}/{guid}: absent"
        elif not mine[0].claimed:
            yield f"PutExternalEvent {run}/{guid}: not claimed"


def _lost_reports(journal: Observations, held: Mapping[str, Held]) -> Iterator[str]:
    for attempt, output in journal.reports.items():
        task_run = _task_run(attempt, held)
        if task_run is None or attempt.number >= len(task_run.attempts):
            yield f"ReportTask {attempt}: no such attempt"
            continue
        kept = task_run.attempts[attempt.number]
        if kept.status == TaskStatus.TASK_TIMEOUT:
            if task_run.status != TaskStatus.TASK_SUCCESS:
                yield f"ReportTask {attempt}: timed out, and the TaskRun is {TaskStatus.Name(task_run.status)}"
        elif kept.status != TaskStatus.TASK_SUCCESS:
            yield f"ReportTask {attempt}: {TaskStatus.Name(kept.status)}"
        elif kept.output.int != output:
            yield f"ReportTask {attempt}: reported {output}, but {kept.output.int} is kept"


def _is_superseded(attempt: Attempt, held: Mapping[str, Held]) -> bool:
    """Whether the attempt had timed out before its report came, and a later attempt has succeeded."""
    task_run = _task_run(attempt, held)
    return (
        task_run is not None
        and attempt.number < len(task_run.attempts)
        and task_run.attempts[attempt.number].status == TaskStatus.TASK_TIMEOUT
        and task_run.status == TaskStatus.TASK_SUCCESS
    )


def _task_run(attempt: Attempt, held: Mapping[str, Held]) -> TaskRun | None:
    found = [task_run for task_run in held[attempt.run].task_runs if task_run.id.task_guid == attempt.guid]
    return found[0] if found else None


def _duplicates(journal: Observations, held: Mapping[str, Held]) -> Iterator[str]:
    for attempt, times in journal.executions.items():
        if times > 1:
            yield f"attempt {attempt} was executed {times} times"
    for run, state in held.items():
        if len(state.task_runs) > TASKS_PER_RUN:
            yield f"run {run} has {len(state.task_runs)} TaskRuns instead of {TASKS_PER_RUN}"
        if len(state.events) > EVENTS_PER_RUN:
            yield f"run {run} has {len(state.events)} events instead of {EVENTS_PER_RUN}"
        for guid, times in _claims(state.node_runs).items():
            if times > 1:
                yield f"event {run}/{guid} was claimed {times} times"


def _claims(node_runs: Iterable[NodeRun]) -> Counter[str]:
    return Counter(
        node_run.external_event.external_event_id.guid
        for node_run in node_runs
        if node_run.external_event.HasField("external_event_id")
    )


def gap(acknowledged_at: Sequence[float], killed_at: float, until: float) -> float:
    """Returns the longest time without an acknowledgement, in seconds, from shortly before a kill to `until`.

    A gap that is still open at `until` is cut off there.
    """
    start = killed_at - BEFORE_KILL_S
    moments = [start, *(moment for moment in acknowledged_at if start < moment < until), until]
    # A gap that ended before the kill was not caused by it.
    return max(later - earlier for earlier, later in zip(moments, moments[1:], strict=False) if later > killed_at)
