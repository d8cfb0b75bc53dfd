"""WAIT_FOR_CONDITION: waits until a condition holds.

The condition is evaluated whenever the WfRun advances, and when a variable that it reads in another WfRun changes.
"""

from konik.statemachine.runs import variable_waiters
from konik.statemachine.runs.node_type import At, NodeType, register
from konik.statemachine.runs.variables import Scope
from konik.statemachine.values.expressions.evaluate import condition


def _proceed(at: At) -> bool:
    node, scope = at.plan.node.wait_for_condition, Scope(at.run, at.thread)
    if condition(getattr(node, node.WhichOneof("node_condition") or ""), scope):
        return True
    for variable in scope.foreign_variables():
        variable_waiters.wait(at.run.context, variable, at.node_run.id)
    return False


register(NodeType("wait_for_condition", proceed=_proceed))
