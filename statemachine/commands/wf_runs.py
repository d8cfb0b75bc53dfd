"""RunWf and DeleteWfRun."""

import re
from collections.abc import Collection
from copy import deepcopy
from typing import Final

from google.protobuf.empty_pb2 import Empty

from konik.api.pb.enums_pb2 import COMPLETED
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_actions_pb2 import RunAction
from konik.api.pb.run_requests_pb2 import (
    IF_EXISTS_FAIL,
    IF_EXISTS_REPLACE,
    IF_EXISTS_USE,
    IF_EXISTS_USE_RUNNING,
    DeleteWfRunRequest,
    IfExists,
    RunWfRequest,
)
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ, RUN, WRITE_METADATA
from konik.api.pb.values_pb2 import Header
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import limits, version
from konik.statemachine.commands import events, repetitions
from konik.statemachine.context import Context
from konik.statemachine.dedup import idempotency
from konik.statemachine.definitions import latest_key
from konik.statemachine.limits.names import is_name, is_task_name
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.registry import StoredAnswer, Traits, command
from konik.statemachine.rejection import (
    Code,
    RefusalTag,
    Rejection,
    already_exists,
    failed_precondition,
    invalid,
    not_found,
    wrong_fields,
)
from konik.statemachine.runs import (
    delays,
    deletion,
    expiry,
    ids,
    run_actions,
    standalone,
    starts,
    termination,
    twins,
    variables,
    wf_runs,
)
from konik.statemachine.runs.class_verdicts import Building, Owner
from konik.statemachine.runs.engine import engine_of
from konik.statemachine.runs.events import memory, successors
from konik.statemachine.runs.incidents import compensations, membership
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key
from konik.statemachine.topology import routing, slots
from konik.statemachine.values.value import ancestors

TRACE_PARENT: Final = re.compile(r"00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}")


@command(
    "RunWf",
    RunWfRequest,
    (ACL_WORKFLOW, RUN),
    "wf_spec_name",
    traits=Traits(adds_work=True, derives_id=True, answers_with=WF_RUNS),
)
def run_wf(context: Context, request: RunWfRequest) -> StoredAnswer | WfRun:
    """Starts a WfRun, and advances it until it waits or finishes. `if_exists` decides about an id that is taken."""
    return start_or_use(context, request, is_id_generated=not request.HasField("id"), starter=context.principal)


def start_or_use(
    context: Context, request: RunWfRequest, *, is_id_generated: bool, starter: str, is_scheduled: bool = False
) -> StoredAnswer | WfRun:
    check_request(request)
    plan, request = resolved(context, request)
    require_version(request, plan)
    wf_run = _new_run(request)
    id = wf_run.id
    id.id = request.id if request.HasField("id") else generated_id(context, request)
    if request.HasField("parent_wf_run_id"):
        id.parent_wf_run_id.CopyFrom(request.parent_wf_run_id)
    if request.if_exists in (IF_EXISTS_REPLACE, IF_EXISTS_USE_RUNNING):
        context.require((ACL_WORKFLOW, WRITE_METADATA), request.wf_spec_name)
    if (existing := context.load(WF_RUNS, wf_run_key(context.tenant, id))) is not None:
        _require_reusable(request, existing)
        if _uses(context, request, existing):
            return _use(context, request, existing)
    if request.unless_waiting:
        if (twin := twins.waiting(context, request)) is not None:
            twins.on_dropped(context, twin, request)
            return _use(context, request, twin)
        twins.on_started(context, id.id)
    if not is_scheduled:  # A stored schedule keeps its rules.
        request = _with_built_inputs(context, plan, request)
        require_strings(context, plan, request)
    is_id_generated &= existing is None
    inherited = _start(context, request, plan, wf_run, existing, is_id_generated=is_id_generated, starter=starter)
    answer = _started(context, request, id, is_first=not inherited)
    converted = converted_inputs(context, plan, request) if plan.string_inputs else None
    if request.answer_with_id:
        return WfRun(id=id, converted_inputs=converted)
    return answer._replace(additions=WfRun(converted_inputs=converted).SerializeToString()) if converted else answer


def _with_built_inputs(context: Context, plan: Plan, request: RunWfRequest) -> RunWfRequest:
    """Raises NeedsVerdicts, or INVALID_ARGUMENT for inputs that their types or their classes refuse."""
    if not plan.programs.class_checks:
        return request
    building = building_of_inputs(context, plan, ("runs", request.id) if request.HasField("id") else ())
    inputs = building.built(plan, "input", sent := request.variables)
    if building.is_unfinished:
        checked = variables.check_inputs(plan.entrypoint, inputs, context, plan.capacity.value_bytes)
        engine_of(plan).check_inputs(context, plan, checked)
        building.finish()
    if inputs is sent:
        return request
    built = deepcopy(request)
    for name, value in inputs.items():
        built.variables[name].CopyFrom(value)
    return built


def building_of_inputs(context: Context, plan: Plan, owner: Owner) -> Building:
    return Building(context, owner, f"the inputs do not fit {plan.name}")


def check_request(request: RunWfRequest) -> None:
    """Raises INVALID_ARGUMENT for what is wrong whatever the WfSpec is."""
    if not request.wf_spec_name:
        raise invalid("wf_spec_name is missing")
    _check_id(request)
    if request.trace_parent and TRACE_PARENT.fullmatch(request.trace_parent) is None:
        raise invalid("trace_parent is not a W3C traceparent of the form 00-TRACE_ID-SPAN_ID-FLAGS")


def require_version(request: RunWfRequest, plan: Plan) -> None:
    if request.HasField("if_version") and request.if_version != plan.spec.id:
        message = "another version has become the current one, so nothing was started; try again"
        raise Rejection(Code.ABORTED, message, body=RefusalTag.OTHER_VERSION.value)


def converted_inputs(context: Context, plan: Plan, request: RunWfRequest) -> list[str]:
    """LittleHorse converts a number for a STR, and Python does not."""
    given = request.variables
    names = [x for x in plan.string_inputs if x in given and given[x].WhichOneof("value") not in ("str", None)]
    return names if names and version.START_REMARKS.is_active(context.txn) else []


def require_strings(context: Context, plan: Plan, request: RunWfRequest) -> None:
    """Raises INVALID_ARGUMENT if an input of a job or a strict workflow would be converted to a string."""
    names = converted_inputs(context, plan, request)
    if names and version.UNCONVERTED_INPUTS.is_active(context.txn) and (plan.is_task or plan.is_strict_in(context.txn)):
        raise wrong_fields(f"the inputs do not fit {plan.name}", {f"/{name}": "a string" for name in names})


def generated_id(context: Context, request: RunWfRequest) -> str:
    """The request id decides the partition in every version, so that each retry finds the first answer."""
    routed = ids.for_request(context)
    if context.is_partitioned and not request.HasField("parent_wf_run_id"):
        routing.require_slot(context.txn, slots.of_wf_run(context.tenant, WfRunId(id=routed)))
    if not version.SORTED_IDS.is_active(context.txn):
        return routed
    # An Idempotency-Key can be used again once it has expired, but a generated id must never repeat.
    is_reusable = context.command is not None and idempotency.key_of(context.txn, context.command)
    return ids.in_this_partition(context, ids.generate(context) if is_reusable else routed)


def _new_run(request: RunWfRequest, id: WfRunId | None = None) -> WfRun:
    pass_on(request, wf_run := WfRun(id=id))
    return wf_run


def pass_on(request: RunWfRequest, wf_run: WfRun) -> None:
    """Gives a run what its tasks get from its caller. Raises INVALID_ARGUMENT if that is too large."""
    wf_run.trace_parent = request.trace_parent
    if headers := request.headers:
        check_headers(headers)
        wf_run.headers.extend(headers)


def check_headers(headers: Collection[Header]) -> None:
    """Raises INVALID_ARGUMENT if they are too large."""
    size = sum(len(each.name.encode()) + len(each.value.encode()) for each in headers)
    if len(headers) > limits.HEADERS_MAX or size > limits.HEADERS_BYTES_MAX:
        raise invalid(
            f"the run has {len(headers)} headers of {size:,} bytes; "
            f"the limits are {limits.HEADERS_MAX} headers and {limits.HEADERS_BYTES_MAX:,} bytes"
        )


def _start(
    context: Context,
    request: RunWfRequest,
    plan: Plan,
    wf_run: WfRun,
    existing: WfRun | None,
    *,
    is_id_generated: bool = False,
    origin: bytes | None = None,
    starter: str,
) -> int:
    """Starts the run in place of the existing one. Returns how many events it has inherited from that."""
    id, inherited, received = wf_run.id, [], b""
    _check_parent(context, plan.spec, id)
    inputs = variables.check_inputs(plan.entrypoint, request.variables, context, plan.capacity.value_bytes)
    engine_of(plan).check_inputs(context, plan, inputs)
    if existing is not None:
        replaced = wf_runs.require(context, id, or_erased=True)
        if request.if_exists == IF_EXISTS_USE_RUNNING:
            _require_nothing_owed(replaced)
            inherited, received = successors.left_by(replaced), memory.received(context, replaced.prefix)
        wf_run.generation = existing.generation + 1
        termination.replace(replaced, RunAction(caller=starter))
        memory.set_received(context, keys.wf_run(context.tenant, id), received)
    delays.schedule(context, request, wf_run)
    if request.HasField("expires_ms"):
        expiry.schedule(context, request, wf_run)
    at_task = plan.is_task and not wf_run.is_delayed
    starts.start_wf_run(
        context, plan, wf_run, inputs, is_id_generated=is_id_generated, origin=origin, at_task=at_task, starter=starter
    )
    if inherited:
        successors.inherit(wf_runs.require(context, id), request, inherited)
    return len(inherited)


def _require_nothing_owed(run: wf_runs.Run) -> None:
    """The incident of a failed compensation would be deleted with the run, and no operator has asked for that."""
    if version.COMPENSATION_INCIDENTS.is_active(run.context.txn) and compensations.is_owed(run):
        raise failed_precondition(
            f"WfRun {keys.wf_run_text(run.wf_run.id)} has a failed compensation, so a new run cannot take its place. "
            f"Rescue or dismiss that first: see `konik incidents {run.wf_run.wf_spec_id.name}`"
        )


@wf_runs.START_SUCCESSOR.on_receipt(otherwise=lambda context, id, reason: None)
def _on_finished(context: Context, id: WfRunId) -> None:
    """If the start is refused, the run stays, and shows its events as dropped."""
    run = wf_runs.find(context, id)
    if run is not None and run.wf_run.status == COMPLETED and successors.left_by(run):
        plan, request = resolved(context, successors.request_of(run))
        starter = successors.starter_of(run)
        _start(context, request, plan, _new_run(request, id), run.wf_run, origin=ids.origin(run), starter=starter)


def _uses(context: Context, request: RunWfRequest, existing: WfRun) -> bool:
    """Returns whether the request uses the existing run instead of replacing it."""
    if request.if_exists != IF_EXISTS_USE_RUNNING:
        return request.if_exists == IF_EXISTS_USE
    is_running = existing.status not in wf_runs.TERMINAL
    return is_running or events.repeats_start_event(wf_runs.require(context, existing.id, or_erased=True), request)


def _use(context: Context, request: RunWfRequest, existing: WfRun) -> StoredAnswer | WfRun:
    """Answers with the existing run, and tells a caller that may read it which of its values are ignored."""
    may_read, ignored = _may_read(context, request), WfRun()
    if may_read and not existing.HasField("erasure") and version.COMPARED_REPETITIONS.is_active(context.txn):
        run = wf_runs.require(context, existing.id)
        ignored.differing_inputs.extend(repetitions.differing_inputs(run, request.variables))
        ignored.event_content_differs = events.start_event_differs(run, request)
        ignored.was_stopped = membership.is_stopped(existing) and version.START_REMARKS.is_active(context.txn)
    answer = _started(context, request, existing.id, is_first=False)
    if request.answer_with_id:
        ignored.id.CopyFrom(existing.id)
        return ignored
    return answer._replace(additions=ignored.SerializeToString()) if may_read else _without_data(existing)


def _may_read(context: Context, request: RunWfRequest) -> bool:
    try:
        context.require((ACL_WORKFLOW, READ), request.wf_spec_name)
    except Rejection:
        return False
    return True


def _without_data(wf_run: WfRun) -> WfRun:
    """Omits the result and the failure, because another caller may have started the run."""
    return WfRun(id=wf_run.id, wf_spec_id=wf_run.wf_spec_id, status=wf_run.status, start_time=wf_run.start_time)


def _started(context: Context, request: RunWfRequest, id: WfRunId, *, is_first: bool) -> StoredAnswer:
    """Gives the new or existing run the request's event, if it has one, and answers with the run."""
    if events.has_start_event(request):
        event = events.deliver_start_event(run := wf_runs.require(context, id, or_erased=True), request)
        outlives = request.if_exists == IF_EXISTS_USE_RUNNING and not is_first
        # The existing run may end without reading the event, and a successor must then receive it.
        if event is not None and outlives and version.SUCCESSORS.is_active(context.txn):
            successors.provide(run, request, event, context.principal)
    return StoredAnswer(WF_RUNS, wf_run_key(context.tenant, id))


def _check_id(request: RunWfRequest) -> None:
    """LittleHorse's rule applies unless the request has `if_exists`, and always to the id of a child."""
    if request.HasField("if_exists"):
        if request.if_exists not in IfExists.values():
            raise invalid(f"if_exists is {request.if_exists}, which is not one of {', '.join(IfExists.keys())}")
        if not request.HasField("id"):
            raise invalid("if_exists needs an id")
    if request.HasField("if_exists") and not request.HasField("parent_wf_run_id"):
        ids.require_valid(request.id)
    elif request.HasField("id") and not is_name(request.id):
        raise invalid(f"{request.id!r} is no WfRun id: letters, digits and inner hyphens only")


def _require_reusable(request: RunWfRequest, existing: WfRun) -> None:
    """Raises ALREADY_EXISTS unless the request may use or replace the run that has its id."""
    taken = f"WfRun with id {request.id} already exists"
    if request.if_exists == IF_EXISTS_FAIL:
        raise already_exists(f"{taken}!")
    if existing.wf_spec_id.name != request.wf_spec_name:
        raise already_exists(f"{taken}, and is a run of another workflow than {request.wf_spec_name}")
    if existing.HasField("parent_trigger"):
        raise already_exists(f"{taken}, and another run has started it as its child")
    if not existing.thread_runs:
        raise already_exists(f"{taken}, and is being deleted; try again in a moment")


def _check_parent(context: Context, spec: WfSpec, id: WfRunId) -> None:
    """Checks that the run has a parent exactly if its WfSpec names one, and that the parent runs that WfSpec."""
    has_parent = id.HasField("parent_wf_run_id")
    if has_parent != spec.HasField("parent_wf_spec"):
        what = "has no parent WfSpec, so its runs have no" if has_parent else "is that of child workflows: give a"
        raise invalid(f"WfSpec {spec.id.name} {what} parent_wf_run_id")
    if not has_parent:
        return
    if ancestors(id) > limits.WF_RUN_ID_ANCESTORS_MAX:
        raise invalid(f"a WfRun has {limits.WF_RUN_ID_ANCESTORS_MAX} ancestors at most")
    parent = context.load(WF_RUNS, wf_run_key(context.tenant, id.parent_wf_run_id))
    if parent is None:
        raise failed_precondition(f"there is no parent WfRun {keys.wf_run_text(id.parent_wf_run_id)}")
    wf_runs.refuse_erased(parent)
    wanted = spec.parent_wf_spec.wf_spec_name
    if parent.wf_spec_id.name != wanted:
        raise invalid(f"the parent must be a run of WfSpec {wanted}, but is one of {parent.wf_spec_id.name}")
    if version.STORED_PARENT_ID.is_active(context.txn):
        id.parent_wf_run_id.CopyFrom(parent.id)  # A caller that parsed the id may have taken an `_` for a separator.


def resolved(context: Context, request: RunWfRequest) -> tuple[Plan, RunWfRequest]:
    """Returns the requested version (an exact one, or the latest of a major version or of all) and its request."""
    # A negative major version asks for the latest one, and a revision counts only with a major version.
    major = request.major_version if request.HasField("major_version") and request.major_version >= 0 else None
    revision = request.revision if major is not None and request.HasField("revision") else None
    if _is_chosen_by_signature(context, request.wf_spec_name, major):
        return standalone.start_of(context, request)
    plan = plan_to_start(context, request.wf_spec_name, major, revision, request.variables)
    if plan is None:
        raise not_found(f"Couldn't find specified WfSpec {request.wf_spec_name}")
    return plan, request


def _is_chosen_by_signature(context: Context, name: str, major: int | None) -> bool:
    return major is None and is_task_name(name) and version.STANDALONE_TASKS.is_active(context.txn)


def plan_to_start(
    context: Context, name: str, major: int | None, revision: int | None, inputs: Collection[str], signature: str = ""
) -> Plan | None:
    """Returns None if the version does not exist. For a task without any, it raises NOT_FOUND with advice."""
    if _is_chosen_by_signature(context, name, major):
        return standalone.callers_version(context, name, inputs, signature)
    key = latest_key(context, name, major, revision)
    return None if key is None else context.plan(key)


@command("DeleteWfRun", DeleteWfRunRequest, (ACL_WORKFLOW, WRITE_METADATA), "id")
def delete_wf_run(context: Context, request: DeleteWfRunRequest) -> Empty:
    """Deletes the WfRun with its parts and its awaited children, in any status. Succeeds if it does not exist."""
    run = wf_runs.find(context, request.id, or_erased=True)
    if version.RUN_ACTIONS.is_active(context.txn) and run is not None:
        run_actions.record(run, RunAction.DELETED, run_actions.by_caller(context))
    deletion.delete_on_request(context, request.id)
    return Empty()
