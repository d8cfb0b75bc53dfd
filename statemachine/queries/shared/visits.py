"""Reads from a WfRun's history when it has arrived at each step, and when it has moved on."""

from collections.abc import Generator, Iterator
from itertools import islice
from typing import NamedTuple

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.incidents_pb2 import Step
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.step_times_pb2 import RunVisits, StepTime
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.queries.shared.pagination import Pair
from konik.statemachine.runs.incidents import steps
from konik.statemachine.runs.wf_runs import TERMINAL
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import NODE_RUNS, RUN_ACTIONS, node_run_part


class _GraphNode(NamedTuple):
    step: bytes
    """As in `RunVisits.Visit`."""
    is_code: bool
    continues: bytes | None
    """The step whose visit it prolongs if it comes next: the first wait of a batch, or the start of a child."""


class VisitReader:
    """Reads the visits of one workflow's runs, within the limits of one query."""

    def __init__(self, reader: Reader) -> None:
        self._reader, self._read = reader, 0
        self._nodes = dict[tuple[int, int, str, str, bool], _GraphNode]()

    @property
    def is_exhausted(self) -> bool:
        return self._read >= limits.NODE_RUNS_TIMED_MAX or self._reader.loaded_bytes > limits.TIMED_BYTES_MAX

    def of(self, wf_run: WfRun) -> RunVisits:
        found = RunVisits(wf_run_id=wf_run.id)
        current = {} if wf_run.status in TERMINAL else {_place(x): x for x in steps.waiting(self._reader, wf_run)}
        history = {_place(each): each for each in self._history(wf_run)} | current
        self._read += len(history)
        found.is_truncated = len({thread for thread, _ in history}) <= wf_run.greatest_threadrun_number
        visit, has_failed = None, False
        for (thread, position), node_run in sorted(history.items()):
            if (thread, position - 1) not in history:
                visit = None
                found.is_truncated |= position > 0
            node = self._node(node_run, node_run.node_name)
            if node.is_code and not node_run.HasField("hold"):
                continue
            start_ms, end_ms = milliseconds(node_run.arrival_time), None
            if (following := history.get((thread, position + 1))) is not None:
                end_ms = milliseconds(following.arrival_time)
                if node_run.status == HALTED and end_ms <= start_ms:
                    continue  # A migration has replaced the wait by one that is dated back to its start.
            elif (thread, position) not in current:
                end_ms = _last_end_ms(wf_run, node_run)
            # Only a rescue repeats a step after an unhandled failure, and that is no new visit.
            if visit is None or not (visit.step == node.continues or (has_failed and visit.step == node.step)):
                visit = found.visits.add(step=node.step, start_ms=start_ms)
            visit.is_aborted = any("Aborted" in each.classes for each in node_run.failures)
            has_failed = bool(node_run.failures) and not node_run.failures[-1].was_properly_handled
            if end_ms is None:
                visit.ClearField("end_ms")
            else:
                visit.end_ms = max(start_ms, end_ms)
        self._add_stages(wf_run, found)
        return found

    def _add_stages(self, wf_run: WfRun, found: RunVisits) -> None:
        prefix = keys.wf_run(self._reader.tenant, wf_run.id) + keys.PART_ACTION
        stored = islice(self._reader.scan(prefix, keys.after(prefix)), limits.NODE_RUNS_TIMED_PER_END_MAX)
        actions = [RUN_ACTIONS.parse(raw) for _, raw in stored]
        entered = [each for each in actions if each.kind == RunAction.STAGE]
        ends: list[int | None] = [milliseconds(each.time) for each in entered[1:]]
        if len(actions) < limits.NODE_RUNS_TIMED_PER_END_MAX:  # Otherwise the end of the last one is unknown.
            ends.append(milliseconds(wf_run.end_time) if wf_run.status in TERMINAL else None)
        else:
            found.is_truncated |= bool(entered)
        self._read += len(actions)
        for action, end_ms in zip(entered, ends, strict=False):
            if action.detail:
                step = StepTime(stage=action.detail).SerializeToString()
                found.visits.add(step=step, start_ms=milliseconds(action.time), end_ms=end_ms)

    def _history(self, wf_run: WfRun) -> Iterator[NodeRun]:
        """Reads both ends of thread 0 and of the other threads, so that a long loop hides no step around it."""
        prefix = keys.wf_run(self._reader.tenant, wf_run.id)
        first, others = prefix + keys.PART_NODE_RUN, prefix + node_run_part(1, 0)
        for start, stop in (first, others), (others, keys.after(first)):
            if (last := (yield from self._take(self._reader.scan(start, stop)))) is not None:
                yield from self._take(self._reader.scan_back(last, stop))

    def _take(self, stored: Iterator[Pair]) -> Generator[NodeRun, None, bytes | None]:
        """Yields NodeRuns up to the limits. Returns the last key if it has stopped early."""
        bytes_max = self._reader.loaded_bytes + limits.TIMED_BYTES_MAX
        for count, (key, raw) in enumerate(stored, 1):
            self._reader.loaded_bytes += len(raw)
            yield NODE_RUNS.parse(raw)
            if count == limits.NODE_RUNS_TIMED_PER_END_MAX or self._reader.loaded_bytes > bytes_max:
                return key
        return None

    def _node(self, node_run: NodeRun, name: str) -> _GraphNode:
        """Describes a graph node in the NodeRun's thread."""
        spec, thread = node_run.wf_spec_id, node_run.thread_spec_name
        awaits_permits = node_run.HasField("continuation") and node_run.continuation.awaits_permits
        key = spec.major_version, spec.revision, thread, name, awaits_permits
        if (known := self._nodes.get(key)) is not None:
            return known
        plan = self._reader.existing_plan(spec)
        node = plan.threads[thread].nodes[name].node
        if node.external_event.gives_way and (batch := plan.batches[thread].get(name)) is not None:
            first = self._node(node_run, batch.first)
            return self._nodes.setdefault(key, first._replace(continues=first.step))
        # The description must be the same for all runs, so it gets neither a failure nor a dynamic task's name.
        blank = NodeRun(wf_spec_id=spec, thread_spec_name=thread, node_name=name)
        blank.continuation.awaits_permits = awaits_permits
        step = steps.describe(self._reader, blank)
        named = StepTime(wf_spec_id=spec, thread_spec_name=thread, node_name=name, step=step)
        source = plan.threads[thread].nodes.get(node.wait_for_child_wf.child_wf_run_source_node)
        continues = self._node(node_run, source.name).step if source and source.kind == Kind.RUN_CHILD_WF else None
        return self._nodes.setdefault(key, _GraphNode(named.SerializeToString(), step.kind == Step.CODE, continues))


def _place(node_run: NodeRun) -> tuple[int, int]:
    id = node_run.id
    return id.thread_run_number, id.position


def _last_end_ms(wf_run: WfRun, node_run: NodeRun) -> int | None:
    """Returns the end of a visit without a successor. LittleHorse leaves some NodeRuns open when their run ends."""
    if node_run.HasField("end_time") and not steps.is_held(node_run):
        return milliseconds(node_run.end_time)
    return milliseconds(wf_run.end_time) if wf_run.status in TERMINAL else None
