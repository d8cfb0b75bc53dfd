"""PutStandaloneTask, which stores the WfSpec of a task that is started without a workflow (`plan/standalone.py`).

Without live workers, the last choice of a job's options stands. The newest live worker sets a limit that no workflow
uses, which needs the permission to register workflows. A schedule without an id keeps the masked, sealed and stored
defaults of its caller.
"""

from copy import deepcopy
from itertools import islice

from konik.api.pb.security_pb2 import ACL_TASK, WRITE_METADATA
from konik.api.pb.standalone_pb2 import PutStandaloneTaskRequest
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import limits, version
from konik.statemachine.commands.definitions import wf_specs
from konik.statemachine.context import Context
from konik.statemachine.definitions import StoredDefinitions, fingerprint_key, latest_key, version_ids
from konik.statemachine.limits.names import TASK_PREFIX
from konik.statemachine.plan.standalone import call_of, has_same_options, inputs_of, spec_of
from konik.statemachine.registry import command
from konik.statemachine.rejection import already_exists, not_found
from konik.statemachine.runs.tasks import job_versions
from konik.statemachine.runs.tasks.job_versions import OF_CALLERS, OF_WORKERS
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import same, set_timestamp
from konik.statemachine.storage.tables import WF_SPECS, wf_spec_prefix
from konik.statemachine.values import work
from konik.statemachine.values.value import without_unset


@command(
    "PutStandaloneTask",
    PutStandaloneTaskRequest,
    (ACL_TASK, WRITE_METADATA),
    "task.task_def_id",
    since=version.STANDALONE_TASKS,
)
def put_standalone_task(context: Context, request: PutStandaloneTaskRequest) -> WfSpec:
    """Stores the next version, or returns the one that serves instead.

    Raises NOT_FOUND, INVALID_ARGUMENT or ALREADY_EXISTS.
    """
    task = request.task.task_def_id.name
    if (task_def := StoredDefinitions(context).task_def(task)) is None:
        raise not_found(f"Couldn't find TaskDef {task}")
    spec = spec_of(request, task_def, context)
    if request.is_of_caller:
        return _put_for_caller(context, spec)
    if not version.JOB_DEPLOYS.is_active(context.txn):
        return _legacy_put_for_worker(context, spec)
    if request.has_default_name:
        _require_no_namesake(context, task, request.module)
    spec.job.module, spec.job.limits_digest = request.module, request.limits_digest
    before = [each for each in job_versions.served(context, task) if each.spec.id.major_version == OF_WORKERS]
    answer = deepcopy(_put_for_worker(context, spec))
    job_versions.on_registered(context, task, answer.id.revision, before, is_named=request.is_named)
    answer.job.is_superseded = job_versions.served(context, task)[0].spec.id != answer.id
    for other in (each.spec for each in before if each.spec.id != answer.id):
        answer.job.others.add(module=other.job.module, parameters=[each.name for each in inputs_of(other)])
    return answer


def _require_no_namesake(context: Context, task: str, module: str) -> None:
    """Two services' functions can have one name by chance, and their workers would then run each other's calls."""
    if other := job_versions.namesake(context, task, module):
        raise already_exists(
            f"the task {task} is defined in {module}, but a live worker has it from {other}, so they would run "
            "each other's calls. If they are two tasks, give this one another name: @task(name='…'). If the "
            f"function has moved, write @task(name='{task}')"
        )


def _put_for_caller(context: Context, spec: WfSpec) -> WfSpec:
    """Callers with different signatures each keep their version, instead of taking turns."""
    known = _load(context, fingerprint_key(context, spec.id.name, spec.fingerprint))
    if known is not None and (known.id.major_version == OF_WORKERS or _is_stored_as(spec, known)):
        return known
    return _add(context, spec, OF_CALLERS)


def _put_for_worker(context: Context, spec: WfSpec) -> WfSpec:
    """The same code can give another WfSpec, after an upgrade or another worker's new mask. It is no newer for that."""
    prefix = wf_spec_prefix(context.tenant, spec.id.name) + keys.descending(OF_WORKERS)
    for _, raw in islice(context.scan(prefix, keys.after(prefix)), limits.COMPARED_WF_SPECS_MAX):
        context.spend(len(raw) // work.STORED_BYTES_PER_UNIT)
        if _is_alike(spec, stored := WF_SPECS.parse(raw)):
            if _is_stored_as(spec, stored):
                return stored
            if not spec.job.HasField("first_revision"):
                spec.job.first_revision = job_versions.first_revision(stored)
    return _add(context, spec, OF_WORKERS)


def _is_alike(one: WfSpec, other: WfSpec) -> bool:
    # Released workers send no unset fields, and an upgrade of the SDK is no new version.
    defaults = [[without_unset(each.default_value) for each in inputs_of(spec)] for spec in (one, other)]
    return (
        one.fingerprint == other.fingerprint
        and (one.retention_policy, one.declares_retention) == (other.retention_policy, other.declares_retention)
        and has_same_options(call_of(one), call_of(other))
        and defaults[0] == defaults[1]
    )


def _is_stored_as(spec: WfSpec, stored: WfSpec) -> bool:
    mine, theirs = deepcopy(spec), deepcopy(stored)
    for each in (mine, theirs):
        each.ClearField("id")
        each.ClearField("created_at")
        each.job.first_revision = 0
    return same(mine, theirs)


def _add(context: Context, spec: WfSpec, major: int) -> WfSpec:
    # A deleted version keeps its number, because its runs would otherwise get another signature.
    taken = (each.revision for each in version_ids(context, spec.id.name) if each.major_version == major)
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
    job_versions.on_deleted(context, task)


# Legacy: the behaviour and the data of earlier versions.


def _legacy_put_for_worker(context: Context, spec: WfSpec) -> WfSpec:
    """In version 4, the worker that has registered last has the latest version."""
    latest = _load(context, latest_key(context, spec.id.name, OF_WORKERS))
    return latest if latest is not None and _is_stored_as(spec, latest) else _add(context, spec, OF_WORKERS)
