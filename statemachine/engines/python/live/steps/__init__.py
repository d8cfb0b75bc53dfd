"""What a thread does at each type of node, other than a program."""

from collections.abc import Mapping
from typing import Final

from konik.api.programs.steps.kinds import Kind, require_all
from konik.api.programs.steps.traits import TRAITS
from konik.statemachine.engines.python.live.steps import acquire, child_wf, group, send, simple, task, waits
from konik.statemachine.engines.python.live.steps.step import StepType

STEPS: Final[Mapping[Kind, StepType]] = {
    Kind.ENTRYPOINT: simple.ENTRYPOINT,
    Kind.EXIT: simple.EXIT,
    Kind.THROW_EVENT: simple.THROW_EVENT,
    Kind.SEND_EVENT: send.SEND_EVENT,
    Kind.TASK: task.TASK,
    Kind.ACQUIRE: acquire.ACQUIRE,
    Kind.RUN_CHILD_WF: child_wf.RUN,
    Kind.WAIT_FOR_CHILD_WF: child_wf.WAIT,
    Kind.START_MULTIPLE_THREADS: group.GROUP,
    **waits.STEPS,
}
require_all(STEPS, "STEPS", without=[Kind.UNKNOWN, Kind.NOP, *(kind for kind in Kind if TRAITS[kind].is_builder_only)])
