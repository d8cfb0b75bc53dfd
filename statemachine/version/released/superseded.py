"""Recognises a restarted process of release 0.1 in versions 3 to 8, so that its `register()` does not undo a deploy.

From PLAIN_REGISTRATION on, such a request becomes the current version, as on LittleHorse.

The SDK of 0.1 sends no fingerprint, and its requests are those of any LittleHorse client. It is recognised because
the current version has a fingerprint, and the request repeats the code of a stored version. A workflow whose current
version has no fingerprint is not affected, so it is versioned as on LittleHorse.

A rollback repeats a stored version too, but must take effect. Today's SDK gives its copy a fingerprint. That of release
0.2.0 does not, and is told apart by the values that only the server fills in, such as a task's default timeout.
"""

from itertools import islice

from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.ids_pb2 import StructDefId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import RunChildWfNode, UserTaskNode, WfSpec
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.definitions import StoredDefinitions, latest_key
from konik.statemachine.plan.check import normalised
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import same
from konik.statemachine.storage.tables import WF_SPECS, wf_spec_prefix
from konik.statemachine.values.struct_defs import LATEST
from konik.statemachine.values.walk import walk


def repeated(context: Context, request: PutWfSpecRequest) -> WfSpec | None:
    """Returns the recent version that an old process registers again, or None. Raises INVALID_ARGUMENT.

    Call it before the request is checked, because the old code may not fit the child workflows deployed since.
    """
    if request.module or request.fingerprint or not version.SUPERSEDED_REGISTRATION.is_active(context.txn):
        return None
    key = latest_key(context, request.name)
    if key is None or (current := context.load(WF_SPECS, key)) is None or not current.fingerprint:
        return None
    prefix, left_bytes = wf_spec_prefix(context.tenant, request.name), limits.COMPARED_WF_SPEC_BYTES_MAX
    spec = normalised(request, StoredDefinitions(context))
    code = _code(spec)
    wanted = _without_defaults(code)
    if same(_code(request), code) and not same(code, wanted):
        return None  # The request already has the server's defaults, so a rollback has copied it from a stored version.
    for _, raw in islice(context.scan(prefix, keys.after(prefix)), limits.COMPARED_WF_SPECS_MAX):
        stored = WF_SPECS.parse(raw)
        # Comparing the node names first is cheap, and rules out most versions.
        if not stored.module and _node_names(stored) == _node_names(spec) and same(_without_defaults(stored), wanted):
            return stored
        left_bytes -= len(raw)
        if left_bytes <= 0:
            break
    return None


def _node_names(spec: WfSpec) -> dict[str, list[str]]:
    return {name: sorted(thread.nodes) for name, thread in spec.thread_specs.items()}


def _code(source: WfSpec | PutWfSpecRequest) -> WfSpec:
    """Returns the parts that a LittleHorse client chooses."""
    return WfSpec(
        thread_specs=source.thread_specs,
        entrypoint_thread_name=source.entrypoint_thread_name,
        retention_policy=source.retention_policy if source.HasField("retention_policy") else None,
        parent_wf_spec=source.parent_wf_spec if source.HasField("parent_wf_spec") else None,
    )


def _without_defaults(spec: WfSpec) -> WfSpec:
    """Returns the code without the default timeouts, and without the versions of forms, children and structs.

    The server fills in the latest versions, and the deploy may have changed those.
    """
    bare = _code(spec)
    for _, part in walk(bare, ""):
        match part:
            case TaskNode(timeout_seconds=limits.TASK_TIMEOUT_DEFAULT_S):
                part.timeout_seconds = 0
            case UserTaskNode():
                part.ClearField("user_task_def_version")
            case RunChildWfNode():
                part.major_version = LATEST
            case StructDefId():
                part.version = LATEST
    return bare
