"""Decides what it means when the code asks for another step than the one that the run has taken.

The comparison of two steps is exact. The explanation of a difference is a guess, based on the statements that one
version has and the other lacks, so each difference needs a consent.
"""

from enum import Enum, auto
from typing import Final

from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.moves.retrace.tracing import history, outcomes
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.plan.compiled import NodePlan, Plan
from konik.statemachine.plan.labels import label
from konik.statemachine.runs.wf_runs import TERMINAL

_LOOK_AHEAD: Final = 8


class Difference(Enum):
    ARGUMENTS = auto()
    """It is the same step, with other arguments."""
    MISSING = auto()
    """The run has not taken the step that the code asks for."""
    EXTRA = auto()
    """The code would not have taken the run's step."""


def explain(plan: Plan, asked: NodePlan, taken: PastStep) -> Difference | None:
    """Returns None if the code and the run have gone different ways."""
    # A run of an earlier version may have been moved with the consents for another explanation.
    if label(asked.node) == label(taken.plan.node) and is_rewritten(plan, asked, taken):
        if version.WHOLE_REQUESTS.is_in(taken.run.wf_run.machine_version):
            return Difference.ARGUMENTS
    is_new = (label(asked.node), asked.node.source) not in taken.version.programs.statements_of_steps
    is_gone = lacks(plan, taken)
    # A statement that only one version has is the likeliest explanation, so these two cases come first.
    if is_gone and not is_new and _can_drop(taken, is_gone=True):
        return Difference.EXTRA
    if is_new and not is_gone and _can_skip(asked, is_new=True):
        return Difference.MISSING
    if label(asked.node) == label(taken.plan.node) and taken.node_run.wf_spec_id != plan.spec.id:
        return Difference.ARGUMENTS
    # If the run took the requested step shortly afterwards, the new code has probably only dropped the calls before it.
    if _can_drop(taken, is_gone=is_gone) and (is_gone or _follows(asked, taken)):
        return Difference.EXTRA
    return Difference.MISSING if _can_skip(asked, is_new=is_new) else None


def lacks(plan: Plan, taken: PastStep) -> bool:
    """Returns whether the version no longer has the step's statement."""
    return (label(taken.plan.node), taken.plan.node.source) not in plan.programs.statements_of_steps


def is_rewritten(plan: Plan, asked: NodePlan, taken: PastStep) -> bool:
    """Returns whether the version has the asked statement more often, and the taken one less often."""
    old, new = taken.version.programs.statements_of_steps, plan.programs.statements_of_steps
    added, removed = ((label(each.node), each.node.source) for each in (asked, taken.plan))
    return new[added] > old[added] and new[removed] < old[removed]


def _can_skip(node: NodePlan, *, is_new: bool) -> bool:
    is_spawn = node.kind == Kind.RUN_CHILD_WF and node.node.run_child_wf.detached
    # A wait that both versions have decides when the run continues, so only a newly added one can be skipped.
    return not node.node.compensates and (node.traits.is_call or is_spawn or (is_new and node.traits.is_wait))


def _can_drop(step: PastStep, *, is_gone: bool) -> bool:
    if outcomes.is_cancellation(step.failure) or step.plan.node.compensates:
        return False
    if step.plan.traits.is_wait:
        return is_gone
    return step.plan.traits.is_call and step.node_run.status in TERMINAL


def _follows(asked: NodePlan, taken: PastStep) -> bool:
    """Returns whether the run has taken such a step after a few more calls."""
    last = min(taken.position + _LOOK_AHEAD, taken.thread.current_node_position)
    for position in range(taken.position + 1, last + 1):
        later = history.record(taken.run, taken.thread, position)
        if label(later.plan.node) == label(asked.node):
            return True
        if not later.plan.traits.is_call and not later.is_a_note:
            break
    return False
