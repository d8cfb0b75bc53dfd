"""The definitions that a WfSpec can refer to: those registered in its tenant at the time of the PutWfSpec."""

from typing import Protocol

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.user_task_pb2 import UserTaskDef
from konik.api.pb.wf_spec_pb2 import RunChildWfNode, WfSpec
from konik.statemachine.values.struct_defs import StructDefs


class Definitions(StructDefs, Protocol):
    """Looks up definitions. Each method returns None, or False, if the definition does not exist."""

    def task_def(self, name: str) -> TaskDef | None: ...

    def external_event_def(self, name: str) -> ExternalEventDef | None: ...

    def wf_spec(self, name: str, major: int | None, revision: int | None = None) -> WfSpec | None:
        """Returns the latest version that matches the given numbers."""

    def user_task_def(self, name: str, version: int | None) -> UserTaskDef | None:
        """Returns that version, or the latest one if `version` is None."""

    def has_workflow_event_def(self, name: str) -> bool: ...


def child_version(node: RunChildWfNode) -> tuple[int | None, int | None]:
    """Returns the major version and the revision that a node asks for. None stands for the latest."""
    if node.major_version < 0:
        return None, None
    return node.major_version, node.revision if node.HasField("revision") else None
