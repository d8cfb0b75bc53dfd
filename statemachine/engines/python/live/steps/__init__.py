"""What a thread does at each type of node, other than a program."""

from collections.abc import Mapping
from typing import Final

from konik.statemachine.engines.python.live.steps import acquire, child_wf, group, send, simple, task, waits
from konik.statemachine.engines.python.live.steps.step import StepType

STEPS: Final[Mapping[str, StepType]] = {
    "entrypoint": simple.ENTRYPOINT,
    "exit": simple.EXIT,
    "throw_event": simple.THROW_EVENT,
    "send_event": send.SEND_EVENT,
    "task": task.TASK,
    "sleep": waits.SLEEP,
    "external_event": waits.EXTERNAL_EVENT,
    "user_task": waits.USER_TASK,
    "wait_for_condition": waits.CONDITION,
    "acquire": acquire.ACQUIRE,
    "run_child_wf": child_wf.RUN,
    "wait_for_child_wf": child_wf.WAIT,
    "start_multiple_threads": group.GROUP,
}
"""By the name of the node's case in the contract."""
