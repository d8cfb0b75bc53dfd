"""Which fields of a TaskNode are options, and how they reach a TaskRun.

The code that only passes or compares options takes their names from here, and so from the contract.
"""

from typing import Final

from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.programs.steps.fields import FIELDS, OPTION
from konik.api.programs.steps.kinds import Kind

CALL: Final = frozenset(field.path for field in FIELDS[Kind.TASK] if field.role is not OPTION)
"""The fields of a TaskNode that are not options."""

CONVERTED: Final = ("retries", "retries_from", "timeout_seconds", "timeout_from", "permits", "queue")
"""The options that a run can compute. Each has its own code, which converts it into fields of the TaskRun."""

POLICY: Final = tuple(
    each.name
    for each in TaskNode.DESCRIPTOR.fields
    if each.name in TaskRun.DESCRIPTOR.fields_by_name and each.name not in (*CALL, *CONVERTED)
)
"""The options that a TaskRun has as a copy, under the same name. A repair changes them even while an attempt runs."""
