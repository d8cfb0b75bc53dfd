"""The registration rules of each node type."""

from collections.abc import Mapping

from konik.api.programs.steps.kinds import Kind, require_all
from konik.statemachine.plan.nodes import child_wf, permits, plain, task, threads, user_task, waits
from konik.statemachine.plan.scope import NodeRules

RULES: Mapping[Kind, NodeRules] = {
    Kind.ENTRYPOINT: plain.NOP,
    Kind.EXIT: plain.EXIT,
    Kind.TASK: task.RULES,
    Kind.NOP: plain.NOP,
    Kind.USER_TASK: user_task.RULES,
    Kind.RUN_CHILD_WF: child_wf.RUN,
    Kind.WAIT_FOR_CHILD_WF: child_wf.WAIT,
    Kind.START_THREAD: threads.ONE,
    Kind.START_MULTIPLE_THREADS: threads.MANY,
    Kind.WAIT_FOR_THREADS: threads.WAIT,
    Kind.ACQUIRE: permits.ACQUIRE,
    **waits.RULES,
}
require_all(RULES, "RULES", without=[Kind.UNKNOWN])
