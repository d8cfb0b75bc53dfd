"""Checks RUN_CHILD_WF and WAIT_FOR_CHILD_WF: the WfSpec exists and takes the inputs, and a wait refers to a start.

The major version is pinned at registration. The revision is pinned too if the parent has a module, and is otherwise
chosen when the child starts.
"""

from konik.api.pb.enums_pb2 import STR, WF_RUN_ID
from konik.api.pb.wf_spec_pb2 import Node, RunChildWfNode
from konik.statemachine.plan.definitions import Definitions, child_version
from konik.statemachine.plan.nodes.threads import check_inputs
from konik.statemachine.plan.scope import NodeRules, ThreadScope, always
from konik.statemachine.rejection import invalid
from konik.statemachine.values import types
from konik.statemachine.values.static import inference
from konik.statemachine.values.static.inference import UNKNOWN
from konik.statemachine.values.static.static_type import known


def _pin_version(node: Node, definitions: Definitions) -> None:
    run = node.run_child_wf
    if run.HasField("wf_spec_name") and run.major_version < 0:
        found = definitions.wf_spec(run.wf_spec_name, None)
        if found is not None:
            run.major_version = found.id.major_version


def pin_revision(run: RunChildWfNode, definitions: Definitions) -> None:
    """Makes the node start the child's current revision, whatever is registered later."""
    if run.HasField("wf_spec_name") and (found := definitions.wf_spec(run.wf_spec_name, *child_version(run))):
        run.revision = found.id.revision


def _check_run(node: Node, scope: ThreadScope) -> None:
    run = node.run_child_wf
    match run.WhichOneof("wf_spec"):
        case "wf_spec_name":
            _check_named(node, scope)
        case "wf_spec_var":
            if not inference.can_be(run.wf_spec_var, types.primitive(STR), scope):
                raise invalid("Only STR variables are valid as the name of a WfSpec")
        case _:
            raise invalid("A valid WfSpec name must be specified")
    if run.HasField("child_id"):
        inference.type_of_assignment(run.child_id, scope)


def _check_named(node: Node, scope: ThreadScope) -> None:
    run = node.run_child_wf
    major, revision = child_version(run)
    child = scope.definitions.wf_spec(run.wf_spec_name, major, revision)
    if child is None:
        version = "" if major is None else f" with version {major}{'' if revision is None else f'.{revision}'}"
        raise invalid(f"Could not find WfSpec {run.wf_spec_name}{version}")
    entrypoint = child.entrypoint_thread_name
    check_inputs(run.inputs, entrypoint, child.thread_specs[entrypoint], scope)


def _check_wait(node: Node, scope: ThreadScope) -> None:
    wait = node.wait_for_child_wf
    source = scope.thread.nodes.get(wait.child_wf_run_source_node)
    if source is None or not source.HasField("run_child_wf"):
        raise invalid(f"{wait.child_wf_run_source_node} is no RUN_CHILD_WF node of this thread")
    if not inference.can_be(wait.child_wf_run_id, types.primitive(WF_RUN_ID), scope):
        raise invalid("child_wf_run_id must be a WF_RUN_ID")


RUN = NodeRules(_check_run, always(known(WF_RUN_ID)), _pin_version)
# The output type is unknown, because the child can be a later version by the time it runs.
WAIT = NodeRules(_check_wait, always(UNKNOWN))
