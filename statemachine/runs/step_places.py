"""Tells whether a NodeRun takes the place of one that a repair has given up: the same step, branch and round.

A history is a tree, because a rewind or a move continues from an earlier position. Two NodeRuns are in the same round
if their paths have reached their step equally often since they parted. In a branch, that must also hold for the groups
above them.
"""

from enum import Enum, auto
from itertools import pairwise

from konik.api.pb.enums_pb2 import HALTED
from konik.api.pb.node_run_pb2 import NodeRun, Repair
from konik.api.pb.wf_run_pb2 import CHILD, ThreadRun
from konik.statemachine import limits
from konik.statemachine.plan import counterparts
from konik.statemachine.plan.dataflow import step_label
from konik.statemachine.runs.wf_runs import Run


class Place(Enum):
    """Where the new NodeRun is, seen from the old one."""

    SAME = auto()
    UNCLEAR = auto()
    """The same branch and round, of a step that the new code has changed beyond recognition."""
    LATER_ROUND = auto()
    OTHER = auto()


def lineage(run: Run, number: int) -> list[ThreadRun]:
    """Returns thread 0 or a handler, and the branches that lead from it to this thread."""
    threads = [run.thread(number)]
    while threads[0].type == CHILD:
        threads.insert(0, run.thread(threads[0].parent_thread_id))
    return threads


def branch(run: Run, number: int) -> list[int]:
    """Names the thread by numbers that a rewind keeps, although it starts new threads."""
    root, *branches = lineage(run, number)
    return [root.number, *(thread.group_index for thread in branches)]


def compare(run: Run, old: NodeRun, new: NodeRun) -> Place:
    """Their threads must have the same `branch`."""
    found = Place.SAME
    for before, after in zip(_with_groups(run, old), _with_groups(run, new), strict=True):
        if before.id == after.id:
            continue
        step = _compare_steps(run, before, after)
        if step is Place.OTHER or (lead := _lead(run, before, after)) is None or lead < 0:
            return Place.OTHER
        if lead > 0:
            return Place.LATER_ROUND if step is found is Place.SAME else Place.OTHER
        found = Place.UNCLEAR if step is Place.UNCLEAR else found
    return found


def _with_groups(run: Run, step: NodeRun) -> list[NodeRun]:
    threads = lineage(run, step.id.thread_run_number)
    groups = (run.node_run(parent, member.group_position) for parent, member in pairwise(threads))
    return [*groups, step]


def _compare_steps(run: Run, old: NodeRun, new: NodeRun) -> Place:
    if old.WhichOneof("node_type") != new.WhichOneof("node_type"):
        return Place.OTHER
    if old.wf_spec_id == new.wf_spec_id:
        is_same = (old.thread_spec_name, old.node_name) == (new.thread_spec_name, new.node_name)
        return Place.SAME if is_same else Place.OTHER
    if step_label(old.node_name) != step_label(new.node_name):
        return Place.OTHER
    before, after = (run.context.existing_plan(step.wf_spec_id).threads[step.thread_spec_name] for step in (old, new))
    run.context.fuel += limits.FUEL_PER_PROGRAM * (len(before.nodes) + len(after.nodes))
    olds, news = ([node.name for node in nodes] for nodes in counterparts.candidates(before, old.node_name, after))
    if new.node_name not in news:
        return Place.OTHER
    if len(olds) != len(news):
        return Place.UNCLEAR
    return Place.SAME if olds.index(old.node_name) == news.index(new.node_name) else Place.OTHER


def _lead(run: Run, old: NodeRun, new: NodeRun) -> int | None:
    """Returns by how many rounds `new` is ahead, or None if their paths are too long or no longer stored."""
    threads = [old.id.thread_run_number, new.id.thread_run_number]
    positions = [old.id.position - 1, new.id.position - 1]
    rounds = [0, 0]
    for _ in range(limits.STEPS_SEARCHED_MAX):
        if positions[0] == positions[1] and (threads[0] == threads[1] or not positions[0]):
            return rounds[1] - rounds[0]
        side = int(positions[1] > positions[0])
        run.context.fuel += limits.FUEL_PER_WAKEUP
        if (step := run.find_node_run(threads[side], positions[side])) is None:
            return None
        rounds[side] += not _is_given_up(step) and _compare_steps(run, step, new) is Place.SAME
        positions[side] = min(positions[side], step.continuation.replaces_from or positions[side]) - 1
    return None


def _is_given_up(step: NodeRun) -> bool:
    """Whether a move or a rescue has started the step again."""
    is_rescued = any(repair.kind == Repair.RESCUE for repair in step.repairs)
    return step.status == HALTED or (is_rescued and bool(step.failures))
