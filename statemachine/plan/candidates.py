"""Checks a WfSpec that is not going to be registered, for the dry run of a migration.

A deploy registers a workflow's tasks, events, forms and children first, and a dry run must not. The check therefore
assumes that each of them fits its use. All other rules apply, so the engine can rely on them.
"""

from konik.api.pb.expressions_pb2 import VariableDef
from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import StructDefId, WfSpecId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.user_task_pb2 import UserTaskDef
from konik.api.pb.wf_spec_pb2 import Node, WfSpec
from konik.statemachine.plan.check import check
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.definitions import Definitions
from konik.statemachine.rejection import invalid


def compiled(request: PutWfSpecRequest, id: WfSpecId, stored: Definitions, active: int) -> Plan:
    """Returns the Plan that the request would have as version `id`. Raises INVALID_ARGUMENT."""
    if not request.module:
        raise invalid("the candidate has no module; only the runs of a @workflow function can be retraced")
    nodes = [node for thread in request.thread_specs.values() for node in thread.nodes.values()]
    spec = check(request, _Assumed(nodes, stored), active=active)
    spec.id.CopyFrom(id)
    return Plan(spec, active)


class _Assumed:
    """Definitions without types, made from the nodes that use them."""

    def __init__(self, nodes: list[Node], stored: Definitions) -> None:
        self._stored = stored
        self._arguments: dict[str, set[int]] = {}
        self._inputs: dict[str, set[str]] = {}
        for node in nodes:
            self._arguments.setdefault(node.task.task_def_id.name, set()).add(len(node.task.variables))
            self._inputs.setdefault(node.run_child_wf.wf_spec_name, set()).update(node.run_child_wf.inputs)

    def spend(self, units: int) -> None:
        self._stored.spend(units)

    def task_def(self, name: str) -> TaskDef:
        task_def = TaskDef(id={"name": name})
        task_def.revisions.add()  # The first revision repeats the TaskDef's own signature.
        for count in sorted(self._arguments.get(name, ())):
            self.spend(count)
            task_def.revisions.add(input_vars=[VariableDef()] * count)
        return task_def

    def external_event_def(self, name: str) -> ExternalEventDef:
        return ExternalEventDef(id={"name": name})

    def wf_spec(self, name: str, major: int | None, revision: int | None = None) -> WfSpec:
        spec, inputs = WfSpec(id=WfSpecId(name=name)), sorted(self._inputs.get(name, ()))
        self.spend(len(inputs))
        variables = spec.thread_specs[spec.entrypoint_thread_name].variable_defs
        for each in inputs:
            variables.add(var_def=VariableDef(name=each))
        return spec

    def user_task_def(self, name: str, version: int | None) -> UserTaskDef:
        return self._stored.user_task_def(name, version) or UserTaskDef(name=name)

    def has_workflow_event_def(self, name: str) -> bool:
        return True

    def struct_def(self, id: StructDefId) -> StructDef:
        return self._stored.struct_def(id) or StructDef(id=StructDefId(name=id.name))
