"""PutWfSpec and DeleteWfSpec.

A deleted version cannot be started or read, but its WfRuns continue. It moves to a separate table that they still read,
and is removed some time after the last of them. Its version number is free again, and a new WfSpec that gets that
number replaces the deleted one.
"""

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.metadata_requests_pb2 import DeleteWfSpecRequest, PutWfSpecRequest
from konik.api.pb.security_pb2 import ACL_EXTERNAL_EVENT, ACL_WORKFLOW, RUN, WRITE_METADATA
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import meta, version
from konik.statemachine.commands.definitions import declared_events, name_owners
from konik.statemachine.commands.definitions.usage import require_unused, wf_spec_version
from konik.statemachine.context import Context, Reader
from konik.statemachine.definitions import StoredDefinitions, fingerprint_key, latest_key
from konik.statemachine.limits import DELETED_WF_SPEC_LOOK_MS
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.moves.switch import rules as switch_rules
from konik.statemachine.plan.check import check, normalised
from konik.statemachine.plan.checks.python import check_use_of_definitions
from konik.statemachine.plan.checks.references import dialect_for
from konik.statemachine.plan.versions import copy_sources, succeed
from konik.statemachine.registry import command, survey
from konik.statemachine.rejection import already_exists, failed_precondition, not_found
from konik.statemachine.runs.events import receivers
from konik.statemachine.runs.tasks import job_versions
from konik.statemachine.storage import counts
from konik.statemachine.storage.encoding import milliseconds, same, set_timestamp
from konik.statemachine.storage.tables import DELETED_WF_SPECS, WF_SPECS, deleted_wf_spec_key, wf_spec_key
from konik.statemachine.timing import timers
from konik.statemachine.version.released import superseded


@command("PutWfSpec", PutWfSpecRequest, (ACL_WORKFLOW, WRITE_METADATA))
def put_wf_spec(context: Context, request: PutWfSpecRequest) -> WfSpec:
    """Stores the next version, or returns the latest one if it is equal, regardless of `allowed_updates`.

    With `unless_known`, it returns any version that has the request's fingerprint. Raises INVALID_ARGUMENT,
    ALREADY_EXISTS, FAILED_PRECONDITION or PERMISSION_DENIED.
    """
    if not version.PLAIN_REGISTRATION.is_active(context.txn) and (earlier := superseded.repeated(context, request)):
        return earlier
    definitions = StoredDefinitions(context)
    active = version.active(context.txn)
    spec = check(request, definitions, allows_fingerprint=version.SUPERSEDED_REGISTRATION.is_in(active), active=active)
    known = _known_key(context, request)
    key = known or latest_key(context, request.name)
    latest = None if key is None else context.load(WF_SPECS, key)
    successor = latest if known and latest else succeed(spec, latest, request.allowed_updates, definitions)
    if key is not None and successor is latest:
        if latest.module and copy_sources(spec, latest):  # Failures should name the current lines.
            context.save(WF_SPECS, key, latest)
        return latest
    if request.HasField("if_latest") and (latest is None or latest.id != request.if_latest):
        raise already_exists(f"another version of the workflow {request.name} was deployed at the same time. Try again")
    _require_right_to_send(context, successor)
    _require_public_url(context, successor)
    set_timestamp(successor.created_at, context.now_ms)
    if version.LITTLEHORSE_DIALECTS.is_active(context.txn):
        successor.json_path_dialect = dialect_for(successor)
    switch_rules.on_registering(context, successor)
    store(context, successor)
    receivers.on_deployed(context, successor)
    declared_events.on_deployed(context, successor)
    return successor


def _known_key(reader: Reader, request: PutWfSpecRequest) -> bytes | None:
    return fingerprint_key(reader, request.name, request.fingerprint) if request.unless_known else None


def identical(reader: Reader, request: PutWfSpecRequest) -> WfSpec | None:
    """Returns the version that `put_wf_spec` would return, if it has the same programs and sources. Raises like it.

    Linking the programs is most of that command's work, and they were linked when the version was stored.
    """
    key = _known_key(reader, request) or latest_key(reader, request.name)
    if not request.module or key is None:
        return None
    stored = reader.load_existing(WF_SPECS, key)
    definitions = StoredDefinitions(reader)
    spec = normalised(request, definitions)
    spec.id.CopyFrom(stored.id)
    spec.created_at.CopyFrom(stored.created_at)
    spec.frozen_variables.extend(stored.frozen_variables)
    spec.json_path_dialect = stored.json_path_dialect
    if not same(spec, stored):
        return None
    check_use_of_definitions(spec, definitions)
    return stored


def _require_right_to_send(context: Context, spec: WfSpec) -> None:
    """A run has no principal, so the caller that registers its code must be allowed to send its events."""
    nodes = (node for thread in spec.thread_specs.values() for node in thread.nodes.values())
    for name in sorted({node.send_event.external_event_def_id.name for node in nodes if node.HasField("send_event")}):
        context.require((ACL_EXTERNAL_EVENT, RUN), name)


def _require_public_url(reader: Reader, spec: WfSpec) -> None:
    nodes = (node for thread in spec.thread_specs.values() for node in thread.nodes.values())
    if any(node.user_task.HasField("guest") for node in nodes) and not meta.members(reader.txn).public_url:
        raise failed_precondition(
            f"the workflow {spec.id.name} asks a guest, and the cluster has no address for the link. "
            "Set public.listen and public.url on every node, and deploy again"
        )


def store(context: Context, spec: WfSpec) -> None:
    """Stores the version. It replaces a deleted one with the same number."""
    key = wf_spec_key(context.tenant, spec.id)
    context.save(WF_SPECS, key, spec)
    context.remove(DELETED_WF_SPECS, deleted_wf_spec_key(key))


@survey("DeleteWfSpec")
def _check_deletion(reader: Reader, request: DeleteWfSpecRequest) -> None:
    id = request.id
    if latest_key(reader, id.name, id.major_version, id.revision) is None:
        raise not_found(f"Couldn't find provided WfSpec {id.name} {id.major_version}.{id.revision}")
    require_unused(reader, request, wf_spec_version(id))


@command("DeleteWfSpec", DeleteWfSpecRequest, (ACL_WORKFLOW, WRITE_METADATA), "id")
def delete_wf_spec(context: Context, request: DeleteWfSpecRequest) -> Empty:
    """Deletes exactly the given version. Raises NOT_FOUND or FAILED_PRECONDITION."""
    _check_deletion(context, request)
    spec = context.load(WF_SPECS, wf_spec_key(context.tenant, request.id))
    assert spec is not None, "the check has found a version that is not stored"
    switch_rules.on_deleting(context, spec.id)
    retire(context, spec)
    if is_task_name(spec.id.name):
        job_versions.on_deleted(context, spec.id.name.removeprefix(TASK_PREFIX))
    elif version.NAME_OWNERS.is_active(context.txn) and latest_key(context, spec.id.name) is None:
        name_owners.on_deleted(context, spec.id.name)
    return Empty()


def retire(context: Context, spec: WfSpec) -> None:
    """Deletes the version, but keeps it for as long as this partition's WfRuns need it."""
    key = wf_spec_key(context.tenant, spec.id)
    context.remove(WF_SPECS, key)
    context.save(DELETED_WF_SPECS, deleted_wf_spec_key(key), spec)
    _schedule_usage_check(context, spec)


def _schedule_usage_check(context: Context, deleted: WfSpec) -> None:
    owner = deleted_wf_spec_key(wf_spec_key(context.tenant, deleted.id))
    timer = Timer(deleted_wf_spec=deleted.id, subject_created_ms=milliseconds(deleted.created_at))
    timers.start(context, context.now_ms + DELETED_WF_SPEC_LOOK_MS, owner, timer)


@timers.on("deleted_wf_spec")
def _on_usage_check(context: Context, id: WfSpecId, created_ms: int) -> None:
    """Removes a deleted version once it has no NodeRuns.

    A WfRun keeps a NodeRun of each version that it needs, until the parts that need that version are deleted.
    """
    live = wf_spec_key(context.tenant, id)
    deleted = context.load(DELETED_WF_SPECS, deleted_wf_spec_key(live))
    if deleted is None or milliseconds(deleted.created_at) != created_ms:
        return
    if context.txn.get(counts.node_runs(context.tenant, id.name, id.major_version, id.revision)) is not None:
        _schedule_usage_check(context, deleted)
        return
    context.remove(DELETED_WF_SPECS, deleted_wf_spec_key(live))
    context.plans.evict(live)
