"""PutStandaloneTask, which stores the WfSpec of a task that is started without a workflow (`plan/standalone.py`)."""

from typing import Final

from konik.api.pb.security_pb2 import ACL_TASK, WRITE_METADATA
from konik.api.pb.standalone_pb2 import PutStandaloneTaskRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import version
from konik.statemachine.commands.definitions import wf_specs
from konik.statemachine.context import Context
from konik.statemachine.definitions import StoredDefinitions, fingerprint_key, latest_key, version_ids
from konik.statemachine.names import TASK_PREFIX
from konik.statemachine.plan.standalone import spec_of
from konik.statemachine.registry import command
from konik.statemachine.rejection import not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import WF_SPECS, wf_spec_prefix

_OF_CALLERS: Final = 0
_OF_WORKERS: Final = 1
"""The major versions. Starts take the highest, so a caller's version never displaces a worker's."""


@command(
    "PutStandaloneTask",
    PutStandaloneTaskRequest,
    (ACL_TASK, WRITE_METADATA),
    "task.task_def_id",
    since=version.STANDALONE_TASKS,
)
def put_standalone_task(context: Context, request: PutStandaloneTaskRequest) -> WfSpec:
    """Stores the next version, or returns the one that serves instead. Raises NOT_FOUND or INVALID_ARGUMENT."""
    task = request.task.task_def_id.name
    if (task_def := StoredDefinitions(context).task_def(task)) is None:
        raise not_found(f"Couldn't find TaskDef {task}")
    spec = spec_of(request, task_def, context)
    name, major = spec.id.name, _OF_CALLERS if request.is_of_caller else _OF_WORKERS
    known = _load(context, fingerprint_key(context, name, spec.fingerprint))
    if known is not None and known.id.major_version > major:
        return known
    # Callers with different signatures each keep their version, instead of taking turns.
    if (stored := known if request.is_of_caller else _load(context, latest_key(context, name, major))) is not None:
        spec.id.CopyFrom(stored.id)
        spec.created_at.CopyFrom(stored.created_at)
        if same(spec, stored):
            return stored
    # A deleted version keeps its number, because its runs would otherwise get another signature.
    taken = (each.revision for each in version_ids(context, name) if each.major_version == major)
    spec.id.major_version, spec.id.revision = major, max(taken, default=-1) + 1
    set_timestamp(spec.created_at, context.now_ms)
    wf_specs.store(context, spec)
    return spec


def _load(context: Context, key: bytes | None) -> WfSpec | None:
    return None if key is None else context.load(WF_SPECS, key)


def retire(context: Context, task: str) -> None:
    """Deletes all versions, along with their TaskDef."""
    prefix = wf_spec_prefix(context.tenant, TASK_PREFIX + task)
    for _, raw in list(context.scan(prefix, keys.after(prefix))):
        wf_specs.retire(context, WF_SPECS.parse(raw))
