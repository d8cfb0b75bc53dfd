"""Tells whether a NodeRun takes the place of one that a repair has given up: the same step, branch and round.

A history is a tree, because a rewind or a move continues from an earlier position. Two NodeRuns are in the same round
if their histories have reached their step equally often since they parted. In a branch or a child workflow, that must
also hold for the steps above them.
"""

from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.ids_pb2 import NodeRunId
from konik.api.pb.node_run_pb2 import NodeRun, Repair
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.statemachine import limits
from konik.statemachine.plan import counterparts
from konik.statemachine.plan.dataflow import step_label
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run


class Placement(Enum):
    """Where the new NodeRun is, seen from the old one."""

    SAME = auto()
    UNCLEAR = auto()
    """The same branch and round, of a step that the new code has changed beyond recognition."""
    LATER_ROUND = auto()
    OTHER = auto()


class Step(NamedTuple):
    run: Run
    node_run: NodeRun

    @property
    def thread(self) -> ThreadRun:
        return self.run.thread(self.node_run.id.thread_run_number)


def paths(run: Run, id: NodeRunId) -> Iterator[list[Step]]:
    """Yields the steps that lead to a NodeRun from the top of its run, and then from that of each run that awaits it.

    They are the groups that have started its branches, the steps that have started its runs, and the NodeRun itself.
    """
    path: list[Step] = []
    while (node_run := run.find_node_run(id.thread_run_number, id.position)) is not None:
        path = [Step(run, node_run), *path]
        if (thread := path[0].thread).type == CHILD:
            id = NodeRunId(thread_run_number=thread.parent_thread_id, position=thread.group_position)
            continue
        yield path
        if (parent := wf_runs.awaiting_parent(run)) is None:
            return
        id = run.wf_run.parent_trigger.triggering_node_run
        run = parent


def branch(path: list[Step]) -> list[int]:
    """Names the threads by numbers that a rewind keeps, although it starts new threads."""
    return [step.thread.group_index if step.thread.type == CHILD else step.thread.number for step in path]


def compare(old: list[Step], new: list[Step]) -> Placement:
    """The paths must start in the same run, and have the same `branch`."""
    found = Placement.SAME
    for before, after in zip(old, new, strict=True):
        if before.node_run.id == after.node_run.id:
            continue
        step = _compare_steps(after.run, before.node_run, after.node_run)
        if step is Placement.OTHER or (lead := _lead(before, after)) is None or lead < 0:
            return Placement.OTHER
        if lead > 0:
            return Placement.LATER_ROUND if step is found is Placement.SAME else Placement.OTHER
        found = Placement.UNCLEAR if step is Placement.UNCLEAR else found
    return found


def _compare_steps(run: Run, old: NodeRun, new: NodeRun) -> Placement:
    if old.WhichOneof("node_type") != new.WhichOneof("node_type"):
        return Placement.OTHER
    if old.wf_spec_id == new.wf_spec_id:
        is_same = (old.thread_spec_name, old.node_name) == (new.thread_spec_name, new.node_name)
        return Placement.SAME if is_same else Placement.OTHER
    if step_label(old.node_name) != step_label(new.node_name):
        return Placement.OTHER
    before, after = (run.context.existing_plan(step.wf_spec_id).threads[step.thread_spec_name] for step in (old, new))
    run.context.fuel += limits.FUEL_PER_PROGRAM * (len(before.nodes) + len(after.nodes))
    olds, news = ([node.name for node in nodes] for nodes in counterparts.candidates(before, old.node_name, after))
    if new.node_name not in news:
        return Placement.OTHER
    if len(olds) != len(news):
        return Placement.UNCLEAR
    return Placement.SAME if olds.index(old.node_name) == news.index(new.node_name) else Placement.OTHER


def _lead(old: Step, new: Step) -> int | None:
    """Returns by how many rounds `new` is ahead, or None if their histories are too long or no longer stored."""
    is_same_thread = (old.run.prefix, old.thread.number) == (new.run.prefix, new.thread.number)
    positions = [old.node_run.id.position - 1, new.node_run.id.position - 1]
    rounds = [0, 0]
    for _ in range(limits.STEPS_SEARCHED_MAX):
        if positions[0] == positions[1] and (is_same_thread or not positions[0]):
            return rounds[1] - rounds[0]
        side = int(positions[1] > positions[0])
        run, last = (old, new)[side]
        run.context.fuel += limits.FUEL_PER_WAKEUP
        if (step := run.find_node_run(last.id.thread_run_number, positions[side])) is None:
            return None
        rounds[side] += not _is_given_up(step) and _compare_steps(run, step, new.node_run) is Placement.SAME
        positions[side] = min(positions[side], step.continuation.replaces_from or positions[side]) - 1
    return None


def _is_given_up(step: NodeRun) -> bool:
    """Whether a move or a rescue has started the step again."""
    is_rescued = any(repair.kind == Repair.RESCUE for repair in step.repairs)
    return step.status == HALTED or (is_rescued and bool(step.failures))
