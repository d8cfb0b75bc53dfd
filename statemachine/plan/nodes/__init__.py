"""The registration rules of each node type."""

from collections.abc import Mapping

from konik.statemachine.plan.nodes import child_wf, permits, plain, task, threads, user_task, waits
from konik.statemachine.plan.scope import NodeRules

RULES: Mapping[str, NodeRules] = {
    "entrypoint": plain.NOP,
    "exit": plain.EXIT,
    "task": task.RULES,
    "external_event": waits.EXTERNAL_EVENT,
    "nop": plain.NOP,
    "sleep": waits.SLEEP,
    "user_task": user_task.RULES,
    "throw_event": waits.THROW_EVENT,
    "run_child_wf": child_wf.RUN,
    "wait_for_child_wf": child_wf.WAIT,
    "start_thread": threads.ONE,
    "start_multiple_threads": threads.MANY,
    "wait_for_threads": threads.WAIT,
    "wait_for_condition": waits.CONDITION,
    "acquire": permits.ACQUIRE,
    "send_event": waits.SEND_EVENT,
}
"""The rules by the name of the node's protobuf case."""
