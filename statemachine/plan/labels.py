"""Names the step of a graph node in a way that does not depend on the version of its WfSpec."""

from typing import NamedTuple

from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps import fields
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.api.programs.steps.traits import TRAITS


class Label(NamedTuple):
    kind: Kind
    name: str
    """That of the task, event, form, limit or child workflow, or else the word that the code has for the step."""
    compensates: bool


def label(node: Node) -> Label:
    kind, group = kind_of(node), node.start_multiple_threads.group
    word = "first" if group.first else "TaskGroup" if group.is_task_group else TRAITS[kind].word
    return Label(kind, word or fields.subject(node), node.compensates)
